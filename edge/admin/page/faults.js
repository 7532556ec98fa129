/** Buttons that simulate faults, in the demo only. */
import { DemoControl } from "./demo_control.js";
import { byId, element, setText } from "./dom.js";

const KINDS = {
  power: "cut the power in",
  city: "disconnect a city",
  region: "disconnect a region",
  isp: "degrade an ISP",
  origin: "stop the",
  encoder: "freeze the primary",
};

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
    const active = faults.filter((fault) => fault.on).map(({ kind, name }) => (kind === "power" ? `no power in ${name}` : name));
    setText(this.state, active.length ? `active faults: ${active.join(", ")}` : "no active faults");
    this.root.hidden = false;
  }

  addButtons(faults, loss) {
    for (const [kind, label] of Object.entries(KINDS)) {
      const title = kind === "isp" ? `${label} (${Math.round(100 * loss)}% loss)` : label;
      const group = element("span", "group", "", element("span", "label", title));
      group.role = "group";
      group.ariaLabel = title;
      for (const fault of faults.filter((fault) => fault.kind === kind)) group.append(this.button(fault));
      this.groups.append(group);
    }
  }

  button({ kind, name }) {
    const button = element("button", "", name);
    button.type = "button";
    button.dataset.fault = `${kind} ${name}`;
    button.addEventListener("click", () => this.control.send({ kind, name, on: button.getAttribute("aria-pressed") !== "true" }));
    this.buttons.set(`${kind} ${name}`, button);
    return button;
  }
}
