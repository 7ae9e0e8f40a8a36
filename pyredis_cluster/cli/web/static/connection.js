/** The connection to the server: frames come by themselves, and each request gets one answer. */

/** @import { Frame } from "./types.js" */

/** A request that the server has not carried out. The message says why. */
export class Refusal extends Error {}

const GONE = "The connection to pyredis-cluster is closed.";
const PATIENCE_MS = 3000;

const relay = new SharedWorker("relay.js", { type: "module" });

// The relay takes the release of this lock for the end of the tab.
const tab = crypto.randomUUID();
navigator.locks.request(tab, () => {
  relay.port.postMessage(tab);
  return new Promise(() => {});
});

/** @type {Map<number, {resolve: (result: any) => void, reject: (error: Refusal) => void}>} */
const waiting = new Map();
let lastId = 0;
let isOpen = false;

/**
 * @param {(frame: Frame) => void} onFrame
 * @param {() => void} onStale Called when the next frame is overdue.
 * @param {() => void} onClose
 */
export function listen(onFrame, onStale, onClose) {
  let overdue = 0;
  function disconnect() {
    clearTimeout(overdue);
    isOpen = false;
    for (const request of waiting.values()) request.reject(new Refusal(GONE));
    onClose();
  }
  relay.onerror = disconnect;
  relay.port.onmessage = ({ data: { frame, id, result, refusal, isClosed } }) => {
    if (frame) {
      isOpen = true;
      clearTimeout(overdue);
      overdue = setTimeout(onStale, PATIENCE_MS + 2000 * frame.intervalS);
      onFrame(frame);
    } else if (isClosed) disconnect();
    else if (refusal) waiting.get(id)?.reject(new Refusal(refusal));
    else waiting.get(id)?.resolve(result);
    waiting.delete(id);
  };
}

/**
 * Send a request. The promise fails with a `Refusal`.
 * @param {string} kind
 * @param {object} fields
 * @returns {Promise<any>}
 */
export function ask(kind, fields) {
  return new Promise((resolve, reject) => {
    if (!isOpen) throw new Refusal(GONE);
    lastId += 1;
    waiting.set(lastId, { resolve, reject });
    relay.port.postMessage({ ...fields, kind, id: lastId });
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
