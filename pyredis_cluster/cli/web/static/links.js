/** Draws arrows: from primaries to their replicas, along moving slots, and the route of a command. */

import { find, redraw, svg } from "./dom.js";
import { towards } from "./layout.js";
import { colour } from "./names.js";

/** @import { Layout, Point } from "./layout.js" */
/** @import { Frame, Hop } from "./types.js" */
/** @typedef {{slot: number | undefined, hops: Hop[], isError: boolean}} Route */

const CENTRE = { x: 0, y: 0 };
const CENTRE_RADIUS = 45;

/**
 * An arrow between two nodes, which bends towards the centre of the ring by `bend`.
 * @param {Layout} layout
 * @param {string} source
 * @param {string} target
 * @param {number} bend
 * @param {Record<string, string | number>} attributes
 */
function arrow({ places, radius }, source, target, bend, attributes) {
  const [from, to] = [places.get(source), places.get(target)];
  if (!from || !to) return [];
  const middle = { x: (from.x + to.x) / 2, y: (from.y + to.y) / 2 };
  // The centre is kept free for the console's client.
  const isAcross = Math.hypot(middle.x, middle.y) < CENTRE_RADIUS;
  const side = { x: middle.x + to.y - from.y, y: middle.y + from.x - to.x };
  const away = Math.sign(side.x * middle.x + side.y * middle.y) || 1;
  const via = isAcross ? towards(middle, side, away * 2 * CENTRE_RADIUS) : towards(middle, CENTRE, bend);
  const [start, end] = [towards(from, via, radius + 3), towards(to, via, radius + 3)];
  return [svg("path", { d: `M${start.x} ${start.y}Q${via.x} ${via.y} ${end.x} ${end.y}`, ...attributes })];
}

/**
 * @param {Frame} frame
 * @param {Layout} layout
 */
export function drawLinks({ nodes, transfers }, layout) {
  const pairs = nodes.flatMap((replica) => {
    const primary = nodes.find((node) => node.name === replica.primary);
    if (!primary) return [];
    const isBroken = !replica.lag || replica.lag.startsWith("link down") || replica.side !== primary.side;
    return {
      from: primary.name,
      to: replica.name,
      style: { class: isBroken ? "broken" : "", ...colour(primary) },
    };
  });
  const moving = transfers.map(({ source, target }) => ({ source, target }));
  redraw(find("#links", SVGGElement), [pairs, moving, [...layout.places]], () => [
    ...pairs.flatMap(({ from, to, style }) => arrow(layout, from, to, layout.isRoomy ? 34 : 62, style)),
    ...moving.flatMap(({ source, target }) => arrow(layout, source, target, 40, { class: "transfer" })),
  ]);
}

/**
 * @param {Point} point
 * @param {string} text
 */
function tag({ x, y }, text) {
  const width = text.length * 7.5 + 14;
  return [
    svg("rect", { x: x - width / 2, y: y - 11, width, height: 22, rx: 11 }),
    svg("text", { x, y }, text),
  ];
}

/**
 * Show the console's last command as a client in the centre, with an arrow for each node that it has asked.
 * @param {Route | null} route
 * @param {Layout} layout
 */
export function drawRoute(route, { places, radius }) {
  redraw(find("#route", SVGGElement), [route, [...places]], () => {
    if (!route?.hops.length) return [];
    const arrows = route.hops.flatMap(([name, redirection], at) => {
      const place = places.get(name);
      if (!place) return [];
      const end = towards(place, CENTRE, radius + 4);
      const step = route.hops.length > 1 ? `${at + 1}. ` : "";
      const label = tag(
        { x: end.x * 0.56, y: end.y * 0.56 },
        step + (redirection || (route.isError ? "error" : "reply")),
      );
      const tone = redirection ? "warn" : route.isError ? "bad" : "";
      return svg("g", { class: tone }, svg("path", { d: `M0 0L${end.x} ${end.y}` }), ...label);
    });
    // The client's own label goes to the side that its arrows leave free.
    const ends = route.hops.map(([name]) => towards(CENTRE, places.get(name) ?? CENTRE, 1));
    const sum = ends.reduce((a, b) => ({ x: a.x + b.x, y: a.y + b.y }), CENTRE);
    const isLevel = Math.abs(sum.x) > 2 * Math.abs(sum.y);
    const spot = isLevel ? { x: -Math.sign(sum.x) * 50, y: 0 } : { x: 0, y: sum.y > 0 ? -26 : 26 };
    const name = route.slot === undefined ? "client" : `slot ${route.slot}`;
    return [...arrows, svg("circle", { r: 6 }), svg("text", { class: "label", ...spot }, name)];
  });
}
