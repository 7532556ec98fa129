/**
 * The admin token, if the node requires one. It is stored for this tab's session only, and sent to the cluster's own
 * nodes in a header, never in a URL.
 */
import { byId, setText } from "./dom.js";

const STORAGE_KEY = "edge-admin-token";

export class Token {
  /** @param {HTMLElement} section contains the form; hidden unless a token is required */
  constructor(section) {
    this.section = section;
    this.use(sessionStorage.getItem(STORAGE_KEY) ?? "");
    byId("change-token").addEventListener("click", () => this.ask("Enter another token."));
    section.querySelector("form").addEventListener("submit", (event) => {
      event.preventDefault();
      this.use(byId("token").value.trim());
    });
  }

  /** Headers for a request. A header takes only printable bytes, so that the node can judge whatever was pasted. */
  get headers() {
    const bytes = String.fromCharCode(...new TextEncoder().encode(this.value.replace(/\p{Cc}/gu, "?")));
    return bytes ? { Authorization: `Bearer ${bytes}` } : {};
  }

  ask(text) {
    setText(byId("token-state"), text);
    if (!this.section.hidden) return;
    this.section.hidden = false;
    byId("token").focus();
  }

  use(value) {
    this.value = value;
    sessionStorage.setItem(STORAGE_KEY, value);
    byId("token").value = "";
    byId("change-token").hidden = !value;
    this.section.hidden = true;
    this.next?.resolve();
    this.next = Promise.withResolvers(); // resolves when the user enters a token
  }

  /** `fetch` with the token; if the node refuses it, the user is asked for another. `timeout_ms` is for the response. */
  async fetch(url, { timeout_ms, headers, ...options } = {}) {
    const { value } = this;
    const signal = timeout_ms ? AbortSignal.timeout(timeout_ms) : undefined;
    const response = await fetch(url, { signal, ...options, headers: { ...headers, ...this.headers } });
    if (response.status === 401 && value === this.value) this.ask(value ? "The node refused this token." : "This node requires its admin token.");
    return response;
  }
}
