/** The names, letters and colours of nodes, and numbers in words. */

/** @import { Node, Run } from "./types.js" */

const COLOURS = 10;
const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";

let commonHost = "";

/**
 * If all nodes have the same host, `short` leaves it out from now on.
 * @param {Node[]} nodes
 */
export function learnHosts(nodes) {
  const hosts = new Set(nodes.map((node) => node.name.slice(0, node.name.lastIndexOf(":") + 1)));
  hosts.delete("");
  commonHost = hosts.size === 1 ? [...hosts].join() : "";
}

/** @param {string} text */
export const short = (text) => (commonHost ? text.replaceAll(commonHost, "") : text);

/**
 * A to Z, then A2 to Z2, and so on.
 * @param {Node} node
 */
export function letter({ number }) {
  const round = Math.floor(number / LETTERS.length);
  return LETTERS.charAt(number % LETTERS.length) + (round ? round + 1 : "");
}

/** @param {Node} node */
export const colour = (node) => ({ "data-colour": node.number % COLOURS });

/** @param {Node} node */
export const title = (node) => `${letter(node)} ${short(node.name)}`;

/**
 * @param {number} number
 * @param {string} one
 */
export function counted(number, one, many = `${one}s`) {
  return `${number.toLocaleString("en")} ${number === 1 ? one : many}`;
}

/** @param {Run} run */
export const runText = ([first, last]) => (first === last ? `${first}` : `${first}–${last}`);
