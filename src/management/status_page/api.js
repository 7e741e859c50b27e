// SPDX-License-Identifier: Apache-2.0
// Read-only requests to the node that served the page. The token travels in a header only, which rules out EventSource.

/** The node sends a keep-alive comment every 10 s. */
const STREAM_SILENCE_MAX_MS = 25000;
const REQUEST_TIMEOUT_MS = 5000;

/** The node may serve below a base path. */
const BASE_URL = location.origin + location.pathname.replace(/\/?$/, '/');

/** @returns {AbortSignal} */
function deadline() {
  const controller = new AbortController();
  setTimeout(() => controller.abort(), REQUEST_TIMEOUT_MS);
  return controller.signal;
}

/** A reply with an error status. */
class Refusal extends Error {
  /** @param {number} status @param {string} text */
  constructor(status, text) {
    super(text);
    this.status = status;
  }
}

class Api {
  /** @param {string} token empty if the node needs none */
  constructor(token) {
    this.token = token;
  }

  /** @param {string} path @param {AbortSignal} signal @returns {Promise<Response>} */
  async request(path, signal) {
    /** @type {Record<string, string>} */
    const headers = this.token ? {Authorization: `Bearer ${this.token}`} : {};
    const response = await fetch(BASE_URL + path, {headers, signal, redirect: 'error'});
    if (response.ok) return response;
    const body = await response.json().catch(() => ({}));
    throw new Refusal(response.status, body.message ?? `HTTP status ${response.status}`);
  }

  /** @param {string} path @returns {Promise<any>} */
  async json(path) {
    return (await this.request(path, deadline())).json();
  }

  /** @param {string} path @returns {Promise<string>} */
  async text(path) {
    return (await this.request(path, deadline())).text();
  }

  /**
   * Calls `changed` whenever the event stream brings something, until it ends, falls silent or `stop` is aborted.
   * @param {AbortController} stop @param {() => void} changed @returns {Promise<void>}
   */
  async follow(stop, changed) {
    const watchdog = () => setTimeout(() => stop.abort(), STREAM_SILENCE_MAX_MS);
    let timer = watchdog();
    try {
      const {body} = await this.request('cluster/domain-events', stop.signal);
      const reader = /** @type {ReadableStream<Uint8Array>} */ (body).getReader();
      do {
        clearTimeout(timer);
        timer = watchdog();
        changed();
      } while (!(await reader.read()).done);
    } finally {
      clearTimeout(timer);
    }
  }
}
