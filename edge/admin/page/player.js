/**
 * The video player: hls.js if it is installed, because it changes to lower bitrates without a pause, else the browser's
 * own HLS support. Switches to another node on errors.
 */
import { element, setText } from "./dom.js";

const STREAM = "/v1/route/live/main.m3u8";
const HLS_TYPE = "application/vnd.apple.mpegurl";
const LIBRARY = "/page/vendor/hls.min.js";
const STALLED_MS = 8000;
const NODES_MAX = 4;

export class Player {
  /**
   * @param {HTMLElement} section
   * @param {string | null} forcedEngine "native" or "hlsjs", from the page's URL
   */
  constructor(section, forcedEngine) {
    this.section = section;
    this.video = section.querySelector("video");
    this.state = section.querySelector("#player-state");
    this.nodes = section.querySelector("#player-nodes");
    this.forcedEngine = forcedEngine;
    this.bases = [];
    this.nodeByHost = new Map();
    this.recentNodes = [];
    this.hls = null;
    this.base = "";
    this.progressAt = performance.now();
    this.position = 0;
    this.limit = ""; // of the bitrate, as text
    setInterval(() => this.check(), 1000);
  }

  /** Learn the nodes of a view and the bitrate that monsoon mode allows, and start with the first node. */
  update(view, monsoon) {
    const maxKbps = monsoon?.measures.cap_kbps;
    this.limit = maxKbps ? `; ${monsoon.self} allows ${maxKbps} kbit/s` : "";
    const self = view.members.find((member) => member.name === view.self);
    const alive = view.members.filter((member) => member.status === "alive" && member.public);
    this.bases = [self, ...alive].filter((member) => member?.public).map((member) => member.public);
    this.nodeByHost = new Map(view.members.filter((member) => member.public).map((member) => [new URL(member.public).host, member.name]));
    if (!this.base && this.bases.length) this.start(this.bases[0]);
  }

  /** Play the stream from the node at `base`. */
  async start(base) {
    this.base = base;
    this.progressAt = performance.now();
    const native = this.video.canPlayType(HLS_TYPE) !== "" && this.forcedEngine !== "hlsjs";
    const library = this.forcedEngine !== "native" && (await loadLibrary());
    const engine = library ? "hlsjs" : native || this.forcedEngine === "native" ? "native" : "none";
    this.section.dataset.engine = engine;
    if (engine === "none") {
      setText(this.state, "This browser cannot play HLS by itself, and this installation of edge has no hls.js. Use Chromium 142 or newer, or Safari.");
      return;
    }
    if (engine === "native") this.video.src = base + STREAM;
    else this.startLibrary(base);
    this.video.play().catch((error) => setText(this.state, error.name === "NotAllowedError" ? "press play to start" : "the stream is not available yet …"));
  }

  startLibrary(base) {
    this.hls?.destroy();
    const hls = new window.Hls({ liveSyncDurationCount: 3 });
    this.hls = hls;
    hls.on(window.Hls.Events.FRAG_LOADED, (_, data) => this.onSegment(data.networkDetails?.responseURL));
    hls.on(window.Hls.Events.ERROR, (_, data) => {
      if (!data.fatal) return;
      if (data.type === window.Hls.ErrorTypes.MEDIA_ERROR) hls.recoverMediaError();
      else this.switchNode();
    });
    hls.loadSource(base + STREAM);
    hls.attachMedia(this.video);
  }

  /** Called every second: switch to another node if playback has stalled. */
  check() {
    const { video } = this;
    if (video.currentTime !== this.position || (video.paused && !video.error)) {
      this.position = video.currentTime;
      this.progressAt = performance.now();
    } else if (this.base && performance.now() - this.progressAt > STALLED_MS) {
      this.switchNode();
      return;
    }
    this.describe();
  }

  switchNode() {
    const others = this.bases.filter((base) => base !== this.base);
    if (others.length) this.start(others[Math.floor(Math.random() * others.length)]);
  }

  onSegment(url) {
    const name = url && this.nodeByHost.get(new URL(url).host);
    if (!name) return;
    this.recentNodes = [name, ...this.recentNodes.filter((node) => node !== name)];
    this.section.dataset.nodes = this.recentNodes.join(" ");
  }

  describe() {
    const { video } = this;
    if (!this.base || this.section.dataset.engine === "none" || !video.videoHeight) return;
    const bufferedTo = video.buffered.length ? video.buffered.end(video.buffered.length - 1) : video.currentTime;
    const buffered = Math.max(0, bufferedTo - video.currentTime).toFixed(1);
    const engine = this.section.dataset.engine === "native" ? "the browser's HLS player" : "hls.js";
    setText(this.state, `${video.videoHeight}p with ${engine}, ${buffered} s buffered${this.limit}`);
    const names = this.recentNodes.slice(0, NODES_MAX).join(", ");
    setText(this.nodes, names ? `latest segments from ${names}` : "the cluster chooses a node");
  }
}

/** Load hls.js once; false if it is not installed. */
function loadLibrary() {
  if (window.Hls) return Promise.resolve(window.Hls.isSupported());
  return new Promise((resolve) => {
    const script = element("script");
    script.src = LIBRARY;
    script.onload = () => resolve(window.Hls.isSupported());
    script.onerror = () => resolve(false);
    document.head.append(script);
  });
}
