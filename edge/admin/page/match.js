/** Buttons for moments of a match, which bring or take viewers, and what the cluster does about it; in the demo only. */
import { DemoControl } from "./demo_control.js";
import { element, setText } from "./dom.js";

export class MatchButtons {
  /** @param {HTMLElement} root hidden if there is no control */
  constructor(root) {
    this.root = root;
    this.group = root.querySelector(".group > div");
    this.story = root.querySelector(".story");
    this.buttons = new Map();
    this.control = new DemoControl("/v1/match", this.story, (state) => this.draw(state));
  }

  update(view) {
    this.control.update(view);
  }

  draw({ moments, latest, story }) {
    if (!this.buttons.size) for (const moment of moments) this.addButton(moment);
    for (const [name, button] of this.buttons) button.ariaCurrent = String(name === latest);
    setText(this.story, story);
    this.root.hidden = this.root.parentElement.hidden = false;
  }

  addButton({ name, title }) {
    const button = element("button", "", title.toLowerCase());
    button.type = "button";
    button.dataset.moment = name;
    button.addEventListener("click", () => this.control.send({ moment: name }));
    this.buttons.set(name, button);
    this.group.append(button);
  }
}
