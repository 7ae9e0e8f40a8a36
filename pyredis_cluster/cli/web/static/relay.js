/**
 * The worker that all tabs share. It holds the only event stream, because a browser opens at most six
 * connections to a server. A tab sends its name, and then its requests. It gets its frames and answers, and
 * `{isClosed: true}` when the server is gone.
 */

const stream = `streams/${crypto.randomUUID()}`;
const events = new EventSource(stream);
const opened = new Promise((resolve) => events.addEventListener("open", resolve));

/** @type {Set<MessagePort>} */
const ports = new Set();

/** End this worker. A tab that is reloaded then starts a new one. */
function disconnect() {
  for (const port of ports) port.postMessage({ isClosed: true });
  events.close();
  close();
}

/**
 * Relay the messages of a tab, until it is closed.
 * @param {MessagePort} port
 * @param {string} tab
 */
function attend(port, tab) {
  let lastPost = opened;

  /**
   * Send a POST after the tab's earlier ones, which it could otherwise overtake.
   * @param {"open" | "ask" | "close"} verb
   * @param {{id?: number}} request
   */
  function post(verb, request = {}) {
    const send = async () => {
      // With the page's policy, "no-referrer", some browsers would hide the origin, too.
      const response = await fetch(`${stream}/${tab}/${verb}`, {
        method: "POST",
        body: JSON.stringify(request),
        referrerPolicy: "same-origin",
      });
      if (!response.ok) port.postMessage({ id: request.id, refusal: (await response.text()).trim() });
    };
    lastPost = lastPost.then(send).catch(disconnect);
  }

  /** @param {MessageEvent} event */
  const forward = ({ data }) => port.postMessage(JSON.parse(data));
  events.addEventListener(tab, forward);
  port.onmessage = ({ data }) => post("ask", data);
  post("open");

  // The tab holds this lock for as long as it lives. No event would tell of a tab that crashes.
  navigator.locks.request(tab, () => {
    events.removeEventListener(tab, forward);
    ports.delete(port);
    post("close");
  });
}

events.addEventListener("error", disconnect);
addEventListener("connect", (event) => {
  for (const port of /** @type {MessageEvent} */ (event).ports) {
    ports.add(port);
    port.onmessage = ({ data }) => attend(port, data);
  }
});
