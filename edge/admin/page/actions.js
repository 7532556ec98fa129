/** Purges, and overrides of the degradation level, with their outcome. */
import { byId, element, listNames, setText } from "./dom.js";
import { duration } from "./partition.js";

const TIMEOUT_MS = 5000;
const POLL_EVERY_MS = 500;
const POLL_FOR_MS = 10_000;
const NAMES_MAX = 6;

export class Actions {
  /** @param {import("./token.js").Token} token */
  constructor(token) {
    this.token = token;
    this.base = location.origin;
    this.drawn = null;
    [this.purgeForm, this.overrideForm, this.overrides] = [byId("purge"), byId("override"), byId("overrides")];
    this.purgeForm.addEventListener("submit", (event) => {
      event.preventDefault();
      this.purge(new FormData(this.purgeForm));
    });
    this.overrideForm.addEventListener("submit", (event) => {
      event.preventDefault();
      this.override(new FormData(this.overrideForm));
    });
    this.overrideForm.elements.scope.addEventListener("change", () => this.updateNames());
  }

  /** Send requests to the node at `base` from now on, and list its overrides. */
  update(base, view, monsoon) {
    this.base = base;
    if (this.view?.members.length !== view.members.length) this.drawn = null;
    this.view = view;
    const overrides = monsoon?.overrides ?? [];
    const json = JSON.stringify(overrides);
    if (json === this.drawn) return;
    this.drawn = json;
    this.updateNames();
    this.overrides.replaceChildren(...overrides.map((override) => this.overrideItem(override)));
  }

  overrideItem({ key, about, level, until, by }) {
    const text = `${about}: level ${level} until ${new Date(until * 1000).toLocaleTimeString()}, by ${by}`;
    const button = element("button", "", "end");
    button.type = "button";
    button.ariaLabel = `end the override of ${about}`;
    const [, scope, ...name] = key.split("/");
    button.addEventListener("click", () => this.sendOverride({ scope, name: name.join("/"), level: null }));
    const item = element("li", "", "", element("span", "", text), button);
    item.dataset.key = key;
    return item;
  }

  /** Suggest the names of nodes or zones; the cluster needs no name. */
  updateNames() {
    const { scope, name } = this.overrideForm.elements;
    const needsName = scope.value !== "cluster";
    name.disabled = !needsName;
    name.required = needsName;
    if (!needsName) name.value = "";
    const names = (this.view?.members ?? []).map((member) => (scope.value === "zone" ? member.zone : member.name));
    byId("names").replaceChildren(...[...new Set(names)].filter(Boolean).map((name) => new Option(name)));
  }

  async purge(form) {
    const output = this.purgeForm.querySelector("[role=status]");
    const request = { [form.get("what")]: form.get("value"), soft: form.has("soft"), majority: form.has("majority") };
    const event = await this.post("/v1/purge", request, output);
    if (event) await this.showProgress(event, output);
  }

  async override(form) {
    const request = { scope: form.get("scope"), level: Number(form.get("level")), for_s: 60 * Number(form.get("minutes")) };
    await this.sendOverride(form.get("name") ? { ...request, name: form.get("name") } : request);
  }

  async sendOverride(request) {
    const output = this.overrideForm.querySelector("[role=status]");
    const response = await this.post("/v1/monsoon", request, output);
    if (!response) return;
    const { about, level, until } = response;
    const text = level === null ? `The override of ${about} has ended.` : `Forced ${about} to level ${level} for ${duration(until - Date.now() / 1000)}.`;
    showOutcome(output, "done", text);
  }

  /** The JSON response to a POST request; null after an error, which `output` then shows. */
  async post(path, body, output) {
    showOutcome(output, "waiting", "…");
    try {
      const headers = { "Content-Type": "application/json" };
      const response = await this.token.fetch(this.base + path, { method: "POST", headers, body: JSON.stringify(body), timeout_ms: TIMEOUT_MS });
      if (response.ok) return await response.json();
      showOutcome(output, "failed", `Refused: ${(await response.text()).trim()}`);
    } catch {
      showOutcome(output, "failed", "The node did not respond. It may still have received the request.");
    }
    return null;
  }

  /** Show which nodes have confirmed a purge, until all have, for at most `POLL_FOR_MS`. */
  async showProgress(event, output) {
    const started = performance.now();
    let latest = event;
    while (isPending(latest) && performance.now() - started < POLL_FOR_MS) {
      showOutcome(output, "waiting", describePurge(latest));
      await new Promise((resolve) => setTimeout(resolve, POLL_EVERY_MS));
      latest = (await this.reload(event)) ?? latest;
    }
    showOutcome(output, latest.missing.length || unpurgedCdns(latest).length ? "failed" : "done", describePurge(latest));
  }

  async reload({ purge_id }) {
    try {
      const response = await this.token.fetch(`${this.base}/v1/events?purge_id=${purge_id}`, { timeout_ms: TIMEOUT_MS });
      return (await response.json()).events[0];
    } catch {
      return undefined;
    }
  }
}

function showOutcome(output, outcome, text) {
  output.dataset.outcome = outcome;
  setText(output, text);
}

function unpurgedCdns({ cdns }) {
  return Object.entries(cdns).filter(([, { outcome }]) => outcome !== "done");
}

function isPending(purge) {
  return purge.missing.length > 0 || unpurgedCdns(purge).some(([, { outcome }]) => outcome === "pending");
}

function describePurge(purge) {
  const cdns = unpurgedCdns(purge).map(([name, { outcome, problem }]) => ` Not purged at CDN ${name}: ${problem || outcome}.`);
  return describeNodes(purge) + cdns.join("");
}

function describeNodes({ key, reached, members, missing, acted_ms }) {
  const slowest_ms = Math.max(0, ...Object.values(acted_ms));
  if (!missing.length) return `Purged ${key} on all ${members} nodes; the slowest took ${slowest_ms} ms.`;
  return `Purged ${key} on ${reached.length} of ${members} nodes; not yet on ${listNames(missing, NAMES_MAX)}. Unreachable nodes purge it when they return.`;
}
