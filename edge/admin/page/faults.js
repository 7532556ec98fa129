/** Buttons that simulate faults, in the demo only. */
import { DemoControl } from "./demo_control.js";
import { byId, element, setText } from "./dom.js";

// The kinds of faults in each group of buttons.
const GROUPS = [
  ["Cut a node's power", ["power"]],
  ["Disconnect a city", ["city"]],
  ["Disconnect a region", ["region"]],
  ["ISP with LOSS loss", ["isp"]],
  ["Break the origin", ["origin", "encoder"]],
];
const TITLES = { origin: "stop both origins", encoder: "freeze the primary encoder" };
const STATES = { power: "NAME has no power", isp: "NAME drops packets", origin: "the origins are stopped", encoder: "the encoder is frozen" };

export class FaultButtons {
  /** @param {HTMLElement} root hidden if there is no control */
  constructor(root) {
    this.root = root;
    this.state = root.querySelector("[role=status]");
    this.groups = root.querySelector(".groups");
    this.buttons = new Map();
    this.control = new DemoControl("/v1/faults", this.state, (state) => this.draw(state));
    byId("end-faults").addEventListener("click", () => this.control.send({ kind: "all", on: false }));
  }

  update(view) {
    this.control.update(view);
  }

  draw({ loss, faults }) {
    if (!this.buttons.size) this.addButtons(faults, loss);
    for (const { kind, name, on } of faults) this.buttons.get(`${kind} ${name}`)?.setAttribute("aria-pressed", on);
    const active = faults.filter((fault) => fault.on).map(({ kind, name }) => (STATES[kind] ?? "NAME is disconnected").replace("NAME", name));
    setText(this.state, active.length ? `active faults: ${active.join(", ")}` : "no active faults");
    this.root.hidden = this.root.parentElement.hidden = false;
  }

  addButtons(faults, loss) {
    for (const [label, kinds] of GROUPS) {
      const title = label.replace("LOSS", `${Math.round(100 * loss)}%`);
      const buttons = faults.filter(({ kind }) => kinds.includes(kind)).map((fault) => this.button(fault));
      const group = element("div", "group", "", element("span", "label", title), element("div", "", "", ...buttons));
      group.role = "group";
      group.ariaLabel = title;
      this.groups.append(group);
    }
  }

  button({ kind, name }) {
    const button = element("button", "", TITLES[kind] ?? name);
    button.type = "button";
    button.dataset.fault = `${kind} ${name}`;
    button.addEventListener("click", () => this.control.send({ kind, name, on: button.getAttribute("aria-pressed") !== "true" }));
    this.buttons.set(`${kind} ${name}`, button);
    return button;
  }
}
