/** Places the nodes on a ring, those of a shard side by side. A failover moves no node. */

import { short } from "./names.js";

/** @import { Frame, Node } from "./types.js" */

/**
 * @typedef {{x: number, y: number}} Point
 * @typedef {Point & {outward: Point}} Place
 * @typedef {{places: Map<string, Place>, radius: number, isRoomy: boolean}} Layout
 */

const MOST_WITH_DETAILS = 12;
const SENTINELS = Number.MAX_SAFE_INTEGER;

/**
 * The shard of each node. It only changes when the node becomes a replica in another shard.
 * @type {Map<string, number>}
 */
const shards = new Map();

/** @param {Frame} frame */
function learnShards({ nodes, isCluster }) {
  for (const node of nodes) {
    const own = node.role === "sentinel" ? SENTINELS : isCluster ? node.number : 0;
    if (!shards.has(node.name)) shards.set(node.name, own);
  }
  for (const node of nodes) {
    const shard = shards.get(node.primary);
    if (shard !== undefined) shards.set(node.name, shard);
  }
}

/** @param {Node} node */
const shardOf = (node) => shards.get(node.name) ?? 0;

/**
 * The places around the origin, for a picture of this size.
 * @param {Frame} frame
 * @param {number} width
 * @param {number} height
 * @returns {Layout}
 */
export function layOut(frame, width, height) {
  learnShards(frame);
  const nodes = frame.nodes.toSorted((a, b) => shardOf(a) - shardOf(b) || a.number - b.number);
  const isRoomy = nodes.length <= MOST_WITH_DETAILS && width > 480;
  const label = Math.max(...nodes.map((node) => short(node.name).length)) * 9;
  const reachY = Math.max(height / 2 - (isRoomy ? 84 : 42), 50);
  const reachX = Math.max(Math.min(width / 2 - label - (isRoomy ? 122 : 34), reachY * 1.4), 50);

  const gap = isRoomy ? 0.35 : 0.5;
  let end = 0;
  const steps = nodes.map((node, at) => {
    const next = nodes[at + 1];
    const step = end;
    end += next && shardOf(next) === shardOf(node) ? 1 : 1 + gap;
    return step;
  });
  // The first shard is centred at the top.
  const first = nodes.filter((node) => nodes[0] && shardOf(node) === shardOf(nodes[0])).length;
  /** @type {Map<string, Place>} */
  const places = new Map();
  nodes.forEach((node, at) => {
    const angle = (((steps[at] ?? 0) - (first - 1) / 2) / end) * 2 * Math.PI;
    const outward = { x: Math.sin(angle), y: -Math.cos(angle) };
    places.set(node.name, { x: outward.x * reachX, y: outward.y * reachY, outward });
  });
  const spacing = (2 * Math.PI * Math.min(reachX, reachY)) / end;
  return { places, isRoomy, radius: Math.max(Math.min(spacing * 0.4, isRoomy ? 25 : 20), 7) };
}

/**
 * The point at a distance from `from`, in the direction of `to`.
 * @param {Point} from
 * @param {Point} to
 * @param {number} distance
 */
export function towards(from, to, distance) {
  const part = distance / (Math.hypot(to.x - from.x, to.y - from.y) || 1);
  return { x: from.x + (to.x - from.x) * part, y: from.y + (to.y - from.y) * part };
}
