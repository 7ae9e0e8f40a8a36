/** Draws the nodes. Shape, sign and words tell their state, so that no colour has to be told from another. */

import { find, redraw, set, svg, write } from "./dom.js";
import { colour, counted, letter, short } from "./names.js";

/** @import { Layout, Place } from "./layout.js" */
/** @import { Frame, Node, Tone } from "./types.js" */
/** @typedef {{text: string, tone: Tone, sign: string}} Trouble */
/** @typedef {[text: string, look: Tone | "belief"]} Line */

const LINE = 17;
const HALF_LABEL = 78;
const LEAST_WAIT = 0.05;
const layer = find("#nodes", SVGGElement);

/** @type {Map<string, ReturnType<typeof make>>} */
const drawn = new Map();

/**
 * What is wrong with a node.
 * @param {Node} node
 * @returns {Trouble | null}
 */
export function troubleOf(node) {
  const states = { up: node.side ? "cut off" : "", down: "down", paused: "paused", unreachable: "no answer" };
  const truth = node.refusal || states[node.state];
  const text = [truth, node.doubt].filter(Boolean).join(", ");
  if (node.doubt === "failed" || node.doubt === "lost") return { text, tone: "bad", sign: "!" };
  if (node.doubt) return { text, tone: "warn", sign: "?" };
  if (truth && node.refusal) return { text, tone: node.role === "primary" ? "bad" : "warn", sign: "!" };
  if (truth === "paused") return { text, tone: "warn", sign: "‖" };
  return truth ? { text, tone: "bad", sign: "✕" } : null;
}

/**
 * @param {Node} node
 * @param {(name: string) => void} onSelect
 */
function make(node, onSelect) {
  const parts = {
    halo: svg("circle", { class: "halo" }),
    wait: svg("circle", { pathLength: 1 }),
    body: svg("rect", { class: "body" }),
    letter: svg("text", { class: "letter" }, letter(node)),
    badge: svg("g"),
    label: svg("text", { class: "label" }),
  };
  const attributes = { role: "button", tabindex: 0, "data-name": node.name, ...colour(node) };
  const tip = svg("title");
  const group = svg("g", attributes, tip, ...Object.values(parts));
  group.addEventListener("click", () => onSelect(node.name));
  group.addEventListener("keydown", (event) => {
    if (event.key !== "Enter" && event.key !== " ") return;
    event.preventDefault();
    onSelect(node.name);
  });
  layer.append(group);
  return { group, tip, ...parts };
}

/**
 * The lines of a node's label, each with its tone.
 * @param {Node} node
 * @param {Frame} frame
 * @param {number} votes
 * @returns {Line[]}
 */
function linesOf(node, frame, votes) {
  const trouble = troubleOf(node);
  const keys = node.keys !== null ? counted(node.keys, "key") : "";
  const epoch = frame.isCluster && node.role === "primary" ? `epoch ${node.epoch}` : "";
  const isBehind = node.lag && node.lag !== "in sync";
  const facts = [epoch, keys, isBehind ? "" : node.lag].filter(Boolean).join(" · ");
  const difference = frame.view?.differences[node.name];
  /** @type {Line[]} */
  const lines = [
    [`${short(node.name)} ${node.role}`, ""],
    [frame.hasSeveralVersions ? node.version : "", ""],
  ];
  if (frame.view && difference) {
    lines.push([`as ${short(frame.view.node)} sees it:`, "belief"], [difference, "belief"]);
  } else lines.push([facts, ""]);
  if (trouble) lines.push([trouble.text, trouble.tone]);
  else if (votes) lines.push([`got ${counted(votes, "vote")}`, "good"]);
  else if (isBehind) lines.push([node.lag.replace(/ for .*/, ""), "warn"]);
  return lines.filter(([text]) => text);
}

/**
 * Put a label on the outer side of its node.
 * @param {SVGElement} label
 * @param {Line[]} lines
 * @param {Place} place
 * @param {number} distance
 * @param {boolean} isRoomy
 */
function drawLabel(label, lines, { x: placeX, outward }, distance, isRoomy) {
  const isBeside = Math.abs(outward.x) > (isRoomy ? 0.5 : 0.25);
  const height = (lines.length - 1) * LINE;
  const besideX = (isRoomy ? Math.sign(outward.x) : outward.x) * distance;
  const besideY = isRoomy ? -height / 2 : outward.y * (distance + 5);
  // Labels above or below two neighbours keep to their own half of the picture.
  const isOffCentre = isRoomy && Math.abs(outward.x) > 0.05;
  const apart = Math.max(Math.abs(outward.x) * 20, isOffCentre ? HALF_LABEL - Math.abs(placeX) : 0);
  const x = isBeside ? besideX : Math.sign(outward.x) * apart;
  const top = isBeside ? besideY : outward.y < 0 ? -distance - 7 - height : distance + 7;
  set(label, { "text-anchor": isBeside ? (outward.x > 0 ? "start" : "end") : "middle" });
  redraw(label, [lines, x, top], () =>
    lines.map(([text, tone], at) => svg("tspan", { x, y: top + at * LINE, class: tone }, text)),
  );
}

/**
 * @param {Frame} frame
 * @param {Layout} layout
 * @param {{selected: string, votesFor: (name: string) => number, onSelect: (name: string) => void}} page
 */
export function drawNodes(frame, { places, radius, isRoomy }, { selected, votesFor, onSelect }) {
  for (const [name, { group }] of drawn) {
    if (places.has(name)) continue;
    group.remove();
    drawn.delete(name);
  }
  for (const [name, place] of places) {
    const node = frame.nodes.find((each) => each.name === name);
    if (!node) continue;
    const parts = drawn.get(name) ?? make(node, onSelect);
    drawn.set(name, parts);
    const trouble = troubleOf(node);
    const lines = linesOf(node, frame, votesFor(name));
    const isAbsent = node.state !== "up" && !node.refusal;
    const description = lines.map(([text]) => text).join(", ");
    write(parts.tip, description);
    set(parts.group, {
      class: `node ${node.role} ${isAbsent ? "absent" : ""} ${node.side ? "cut" : ""}`,
      "aria-pressed": name === selected,
      "aria-label": `${letter(node)} ${description}`,
    });
    parts.group.style.transform = `translate(${place.x}px, ${place.y}px)`;

    const r = node.role === "primary" ? radius : radius * 0.84;
    const rim = isRoomy ? 11 : 6;
    const corner = node.role === "sentinel" ? r / 3 : r;
    set(parts.body, { x: -r, y: -r, width: 2 * r, height: 2 * r, rx: corner });
    set(parts.letter, { "font-size": r * (letter(node).length > 1 ? 0.8 : 0.95) });
    set(parts.halo, { r: r + rim });
    const wait = node.doubt === "failed" || node.wait < LEAST_WAIT ? 0 : node.wait;
    set(parts.wait, { class: "wait", r: r * (corner < r ? 1.3 : 1) + 5, "stroke-dasharray": `${wait} 1` });
    set(parts.badge, {
      class: `badge ${trouble?.tone ?? ""}`,
      transform: `translate(${r * 0.8} ${-r * 0.8})`,
    });
    redraw(parts.badge, trouble?.sign ?? "", () =>
      trouble ? [svg("circle", { r: 9.5 }), svg("text", {}, trouble.sign)] : [],
    );
    drawLabel(parts.label, isRoomy ? lines : [[short(name), ""]], place, radius + rim + 3, isRoomy);
  }
}
