/** The connection to the server: frames come by themselves, and each request gets one answer. */

/** @import { Frame } from "./types.js" */

/** A request that the server has not carried out. The message says why. */
export class Refusal extends Error {}

const GONE = "The connection to pyredis-cluster is closed.";

const socket = new WebSocket(new URL("socket", location.href).href.replace(/^http/, "ws"));

/** @type {Map<number, {resolve: (result: any) => void, reject: (error: Refusal) => void}>} */
const waiting = new Map();
let lastId = 0;

/**
 * @param {(frame: Frame) => void} onFrame
 * @param {() => void} onClose
 */
export function listen(onFrame, onClose) {
  socket.addEventListener("message", ({ data }) => {
    const { frame, id, result, refusal } = JSON.parse(data);
    if (frame) onFrame(frame);
    else if (refusal) waiting.get(id)?.reject(new Refusal(refusal));
    else waiting.get(id)?.resolve(result);
    waiting.delete(id);
  });
  socket.addEventListener("close", () => {
    for (const request of waiting.values()) request.reject(new Refusal(GONE));
    onClose();
  });
}

/**
 * Send a request. The promise fails with a `Refusal`.
 * @param {string} kind
 * @param {object} fields
 * @returns {Promise<any>}
 */
export function ask(kind, fields) {
  return new Promise((resolve, reject) => {
    if (socket.readyState !== WebSocket.OPEN) throw new Refusal(GONE);
    lastId += 1;
    waiting.set(lastId, { resolve, reject });
    socket.send(JSON.stringify({ ...fields, kind, id: lastId }));
  });
}

/**
 * The message of a `Refusal`. Any other error is a bug, and is thrown again.
 * @param {unknown} error
 */
export function refusalOf(error) {
  if (error instanceof Refusal) return error.message;
  throw error;
}
