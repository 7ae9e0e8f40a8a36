/** Draws the bar of the 16,384 slots with their owners, and marks the slots that move or were asked for. */

import { find, html, redraw, set } from "./dom.js";
import { colour, letter, runText, title } from "./names.js";

/** @import { Frame, Run } from "./types.js" */

const SLOTS = 16384;

/**
 * Place an element along the bar.
 * @param {HTMLElement} element
 * @param {number} first
 * @param {number} [last]
 */
function placed(element, first, last) {
  element.style.left = `${(100 * first) / SLOTS}%`;
  if (last !== undefined) element.style.width = `${(100 * (last + 1 - first)) / SLOTS}%`;
  return element;
}

/**
 * @param {Frame} frame
 * @param {number | undefined} askedSlot The slot of the console's last key.
 * @param {number} width The width of the bar, in units of the picture.
 */
export function drawSlots({ isCluster, nodes, moves, transfers, viewer }, askedSlot, width) {
  find("#slots").hidden = !isCluster;
  const runs = nodes.flatMap((node) => node.slots.map((run) => ({ node, run })));
  runs.sort((a, b) => a.run[0] - b.run[0]);
  const dead = viewer ? "out of reach" : "not served";
  const drawnFrom = [width, dead, runs.map(({ node, run }) => [title(node), node.isDead, run])];
  /** @param {Run} run */
  const room = ([first, last]) => ((last + 1 - first) / SLOTS) * width;

  const bar = find("#slot-bar");
  redraw(bar, drawnFrom, () => {
    const told = runs.map(
      ({ node, run }) => `${runText(run)}: ${title(node)}${node.isDead ? `, ${dead}` : ""}`,
    );
    set(bar, { "aria-label": `Owners of slots. ${told.slice(0, 40).join("; ")}` });
    return runs.map(({ node, run }, at) => {
      const texts = [`${title(node)}${node.isDead ? ` · ${dead}` : ""}`, title(node), letter(node)];
      const text = texts.find((each) => each.length * 9 + 12 < room(run)) ?? "";
      const kind = `${node.isDead ? "dead" : ""} ${room(run) > 8 ? "wide" : ""}`;
      return placed(html("div", { class: kind, title: told[at] ?? "", ...colour(node) }, text), ...run);
    });
  });

  redraw(find("#slot-scale"), drawnFrom, () => {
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
