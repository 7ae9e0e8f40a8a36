/** Draws the bar of the 16,384 slots with their owners, and marks the slots that move or were asked for. */

import { find, html, redraw, set, write } from "./dom.js";
import { colour, letter, runText, short, title } from "./names.js";

/** @import { Frame, Node, Run } from "./types.js" */

const SLOTS = 16384;

/**
 * Place an element along the bar. Of runs that are too narrow for their share, the shortest is in front.
 * @param {HTMLElement} element
 * @param {number} first
 * @param {number} [last]
 */
function placed(element, first, last) {
  const { style } = element;
  style.left = `${(100 * first) / SLOTS}%`;
  if (last === undefined) return element;
  style.left = `min(${style.left}, 100% - var(--sliver))`;
  style.width = `${(100 * (last + 1 - first)) / SLOTS}%`;
  style.zIndex = `${SLOTS - (last - first)}`;
  return element;
}

/**
 * The runs of slots of these nodes, in their order.
 * @param {Node[]} nodes
 */
function runsOf(nodes) {
  return nodes
    .flatMap((node) => node.slots.map((run) => ({ node, run })))
    .sort((a, b) => a.run[0] - b.run[0]);
}

/**
 * @param {HTMLElement} bar
 * @param {string} subject
 * @param {Node[]} nodes
 * @param {(run: Run) => number} room The width of a run, in units of the picture.
 */
function drawBar(bar, subject, nodes, room) {
  const runs = runsOf(nodes);
  redraw(bar, [subject, runs.map(({ node, run }) => [title(node), node.isDead, run, room(run)])], () => {
    const told = runs.map(
      ({ node, run }) => `${runText(run)}: ${title(node)}${node.isDead ? ", not served" : ""}`,
    );
    set(bar, { "aria-label": `${subject}. ${told.slice(0, 40).join("; ")}` });
    return runs.map(({ node, run }, at) => {
      const texts = [`${title(node)}${node.isDead ? " · not served" : ""}`, title(node), letter(node)];
      const text = texts.find((each) => each.length * 9 + 12 < room(run)) ?? "";
      const kind = `${node.isDead ? "dead" : ""} ${room(run) > 8 ? "wide" : ""}`;
      return placed(html("div", { class: kind, title: told[at] ?? "", ...colour(node) }, text), ...run);
    });
  });
}

/**
 * @param {Frame} frame
 * @param {number | undefined} askedSlot The slot of the console's last key.
 * @param {number} width The width of the bar, in units of the picture.
 */
export function drawSlots({ isCluster, nodes, moves, transfers, view }, askedSlot, width) {
  find("#slots").hidden = !isCluster;
  /** @param {Run} run */
  const room = ([first, last]) => ((last + 1 - first) / SLOTS) * width;
  drawBar(find("#slot-bar"), "Owners of slots", nodes, room);

  find("#believed-slots").hidden = !view?.slots;
  if (view?.slots) {
    const subject = `As ${short(view.node)} sees the slots`;
    const believed = nodes.map((node) => ({ ...node, slots: view.slots?.[node.name] ?? [], isDead: false }));
    write(find("#believed-slots span"), subject);
    drawBar(find("#believed-bar"), subject, believed, room);
  }

  const runs = runsOf(nodes);
  redraw(find("#slot-scale"), [width, runs.map(({ run }) => run)], () => {
    const starts = [0];
    for (const { run } of runs) {
      if (room([starts.at(-1) ?? 0, run[0]]) > 48 && room([run[0], SLOTS]) > 90) starts.push(run[0]);
    }
    return [
      ...starts.map((slot) => placed(html("span", {}, `${slot}`), slot)),
      html("span", {}, `${SLOTS - 1}`),
    ];
  });

  const moved = moves.flatMap((move) => move.slots);
  const open = transfers.map(({ slot }) => slot);
  redraw(find("#slot-marks"), [moved, open, askedSlot], () => [
    ...moved.map((run) => placed(html("div", { class: "moved" }), ...run)),
    ...open.map((slot) => placed(html("div", { class: "pin warn" }), slot)),
    ...(askedSlot === undefined
      ? []
      : [placed(html("div", { class: "pin", title: `slot ${askedSlot}` }), askedSlot)]),
  ]);
}
