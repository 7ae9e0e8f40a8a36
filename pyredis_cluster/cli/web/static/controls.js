/** The panels with the selected node, the actions, the traffic and the clock. */

import { find, html, redraw, set, write } from "./dom.js";
import { colour, letter, runText, short } from "./names.js";
import { troubleOf } from "./nodes.js";
import { explain, offer, request } from "./orders.js";

/** @import { Frame, Node, Order } from "./types.js" */

const MOST_RUNS = 2;
const speeds = [...find("#clock").querySelectorAll("button")];
const trafficSwitch = find("#traffic-switch");

/** @type {string | undefined} */
let lastSelected;

for (const button of speeds) {
  const speed = Number(button.dataset.speed);
  button.addEventListener("click", () => request("speed", { speed }));
  explain(
    button,
    "Sets the pace of the nodes' clock. This moves it by a second:",
    "FAULT CLOCK ADVANCE 1000",
  );
}
trafficSwitch.addEventListener("click", () =>
  request("traffic", { on: trafficSwitch.ariaChecked !== "true" }),
);
explain(trafficSwitch, "A client counts up 60 keys, and notices if one goes back.", "INCR traffic:0");

/**
 * @param {Frame} frame
 * @param {Node | undefined} node The selected node.
 */
export function drawControls(frame, node) {
  const { allowed, isCluster, transfers, traffic } = frame;
  /** @param {Order} order */
  const ifAllowed = (order) => allowed.includes(order.action) && order;
  drawFacts(frame, node);
  find("#node-actions").hidden = !node;
  if (node) offerForNode(frame, node, ifAllowed);
  // In a small window, the buttons are below the picture.
  if (node && node.name !== lastSelected) find("#node-actions").scrollIntoView({ block: "nearest" });
  lastSelected = node?.name;

  find("#all-nodes").hidden = find("#traffic").hidden = !allowed.length;
  find("#open-partition").hidden = !allowed.includes("partition");
  find("#open-move").hidden = !isCluster;
  offer(find("#heal"), ifAllowed({ action: "heal" }));
  offer(find("#add"), ifAllowed({ action: "add" }));
  offer(find("#reset"), ifAllowed({ action: "reset" }));
  const [open] = transfers;
  offer(find("#next-step"), open ? ifAllowed({ action: "step", first: open.slot, to: open.target }) : false);
  write(find("#note"), frame.note);

  set(trafficSwitch, { "aria-checked": traffic.isOn });
  write(find("#acknowledged"), traffic.acknowledged.toLocaleString("en"));
  write(set(find("#failed"), { class: traffic.failed ? "warn" : "" }), traffic.failed.toLocaleString("en"));
  write(set(find("#lost"), { class: traffic.lost ? "bad" : "" }), traffic.lost.toLocaleString("en"));

  find("#clock").hidden = !allowed.includes("speed");
  for (const button of speeds) set(button, { "aria-pressed": Number(button.dataset.speed) === frame.speed });
}

/**
 * @param {Frame} frame
 * @param {Node | undefined} node
 */
function drawFacts(frame, node) {
  find("#node-hint").hidden = Boolean(node);
  redraw(find("#node-title"), [node?.name, node?.role], () =>
    node
      ? [html("span", { class: "chip", ...colour(node) }, letter(node)), `${short(node.name)} ${node.role}`]
      : ["Node"],
  );
  const runs = node?.slots.map(runText) ?? [];
  const more = runs.length > MOST_RUNS ? ` and ${runs.length - MOST_RUNS} more` : "";
  const facts = Object.entries(
    node
      ? {
          state: troubleOf(node)?.text,
          slots: runs.slice(0, MOST_RUNS).join(", ") + more,
          follows: [short(node.primary), node.lag].filter(Boolean).join(", "),
          keys: node.keys?.toLocaleString("en"),
          epoch: frame.isCluster && `${node.epoch}`,
        }
      : {},
  );
  redraw(find("#node-facts"), facts, () =>
    facts.flatMap(([name, value]) => (value ? [html("dt", {}, name), html("dd", {}, value)] : [])),
  );
}

/**
 * @param {Frame} frame
 * @param {Node} node
 * @param {(order: Order) => Order | false} ifAllowed
 */
function offerForNode({ isCluster, isOk }, { name, state, role, slots, isLocal }, ifAllowed) {
  /**
   * @param {string} action
   * @param {boolean} fits
   */
  const order = (action, fits) => fits && ifAllowed({ action, node: name, nodes: [name] });
  const isUp = state === "up";
  const isCandidate = isUp && isCluster && role === "replica";
  write(find("#kill"), state === "down" ? "Start" : "Kill");
  offer(find("#kill"), order(state === "down" ? "start" : "kill", isLocal));
  write(find("#pause"), state === "paused" ? "Resume" : "Pause");
  offer(find("#pause"), order(isUp ? "pause" : "resume", isLocal && state !== "down"));
  offer(find("#cut"), order("partition", isLocal && isUp));
  offer(find("#failover"), order("failover", isCandidate || (isUp && role === "sentinel")));
  offer(find("#takeover"), order("takeover", isCandidate && !isOk));
  offer(find("#add-replica"), order("add", isUp && role === "primary"));
  offer(find("#remove"), order("remove", !slots.length && (isLocal || !isUp)));
}
