/** Shows messages between nodes in flight. On loopback they take microseconds, so this is a slow replay. */

import { find, svg } from "./dom.js";

/** @import { Layout } from "./layout.js" */
/** @import { Frame } from "./types.js" */

const FLIGHT_MS = 900;
const VOTES_SHOWN_MS = 10_000;
const MOST_IN_FLIGHT = 200;
const LOOKS = {
  fail: { text: "FAIL", tone: "bad" },
  request: { text: "vote?", tone: "" },
  vote: { text: "✓ vote", tone: "good" },
};

const layer = find("#flights", SVGGElement);
const calm = matchMedia("(prefers-reduced-motion: reduce)");

/** @type {{candidate: string, untilMs: number}[]} */
let votes = [];

/**
 * The number of votes that a node has just received.
 * @param {string} name
 */
export const votesFor = (name) => votes.filter(({ candidate }) => candidate === name).length;

/**
 * @param {Frame} frame
 * @param {Layout} layout
 */
export function launch({ flights, view }, { places, isRoomy }) {
  votes = votes.filter(({ untilMs }) => untilMs > performance.now());
  for (const [sender, receiver, kind] of flights) {
    if (kind === "vote") votes.push({ candidate: receiver, untilMs: performance.now() + VOTES_SHOWN_MS });
    const [from, to] = [places.get(sender), places.get(receiver)];
    if (!from || !to || from === to || document.hidden || layer.childElementCount > MOST_IN_FLIGHT) continue;
    const isOfOthers = view && view.node !== sender && view.node !== receiver;
    if (kind === "gossip" && (calm.matches || isOfOthers)) continue;

    const message = kind === "gossip" ? svg("circle", { r: 2.5, class: kind }) : strong(kind, isRoomy);
    const opacity = kind === "gossip" ? 0.45 : 1;
    /** @param {number} part */
    const at = (part) =>
      `translate(${from.x + (to.x - from.x) * part}px, ${from.y + (to.y - from.y) * part}px)`;
    const way = (calm.matches ? [0.5, 0.5] : [0, 1]).map((part) => ({ transform: at(part), opacity }));
    // A vote leaves when the request has arrived. Gossip is spread over the time between two frames.
    const delay = kind === "vote" ? FLIGHT_MS : kind === "gossip" ? Math.random() * 200 : 0;
    layer.append(message);
    message.animate(way, { duration: FLIGHT_MS, delay }).onfinish = () => message.remove();
  }
}

/**
 * @param {keyof LOOKS} kind
 * @param {boolean} isRoomy
 */
function strong(kind, isRoomy) {
  const { tone } = LOOKS[kind];
  const text = isRoomy ? LOOKS[kind].text : { fail: "!", request: "?", vote: "✓" }[kind];
  const width = text.length * 7 + 13;
  const shape = svg("rect", { x: -width / 2, y: -10, width, height: 20, rx: 10 });
  return svg("g", { class: `${kind} ${tone}` }, shape, svg("text", {}, text));
}
