/** A status of the node that sends the views, such as its monsoon mode, requested every two seconds. */

const EVERY_MS = 2000;
const TIMEOUT_MS = 1500;
const CURRENT_MS = 6000; // one request may fail

export class Polled {
  /**
   * @param {string} path at the admin port
   * @param {import("./token.js").Token} token
   */
  constructor(path, token) {
    this.path = path;
    this.token = token;
    this.latest = null; // response; null before the first one
    this.answeredAt = 0; // or when this node was first asked
    this.requestedAt = -EVERY_MS;
    this.base = "";
  }

  /** Whether the node has not answered for so long that its status is unknown. */
  get isOutdated() {
    return this.base !== "" && performance.now() - this.answeredAt > CURRENT_MS;
  }

  /** The current response; null if there is none. */
  get status() {
    return this.isOutdated ? null : this.latest;
  }

  /** Request the status from `base` if the latest one is too old. */
  async update(base) {
    const now = performance.now();
    if (base === this.base && now - this.requestedAt < EVERY_MS) return;
    if (base !== this.base) [this.latest, this.answeredAt] = [null, now]; // another node has another history
    this.base = base;
    this.requestedAt = now;
    try {
      const response = await this.token.fetch(base + this.path, { timeout_ms: TIMEOUT_MS });
      const status = response.ok ? await response.json() : null;
      if (base === this.base && status) [this.latest, this.answeredAt] = [status, performance.now()];
    } catch {
      // the latest status counts until it is outdated
    }
  }
}
