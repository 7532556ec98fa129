/**
 * The video player, for any stream that the page lists: dash.js for DASH; for HLS, hls.js if it is installed, because it changes
 * to lower bitrates without a pause, else the browser's own. Switches to another node on errors. If the browser reaches no node's public port, as with
 * `kubectl port-forward`, it plays through the admin port. It always plays a protected stream there, because
 * a public port would count it as a refused viewer.
 */
import { drawList, element, setText } from "./dom.js";

const USUAL_STREAM = "/live/main.m3u8"; // played while no other is known
const HLS_TYPE = "application/vnd.apple.mpegurl";
const NAMES = { native: "the browser's HLS player", hlsjs: "hls.js", dashjs: "dash.js" };
const NODES_MAX = 4;
const PROBED_MAX = 3; // nodes, besides the one of the page or of the latest attempt
const PROBE_WAIT_MS = 2000;
const PROBE_TIMEOUT_MS = 20000; // a late answer ends playback through the admin port
// These count calls of `check`, which a busy browser makes less often than once a second.
const [PATIENCE_MIN_S, PATIENCE_MAX_S] = [8, 128]; // for a stall; doubles with each restart, so that a slow browser gets to play
const STEADY_S = 30; // of playback, after which the patience is short again
const RETRY_S = 2; // from one attempt to the next, after an error

export class Player {
  /**
   * @param {HTMLElement} section
   * @param {string | null} forcedEngine "native" or "hlsjs", from the page's URL
   * @param {import("./token.js").Token} token
   * @param {import("./polled.js").Polled} monsoon
   */
  constructor(section, forcedEngine, token, monsoon) {
    Object.assign(this, { section, forcedEngine, token, monsoon });
    this.video = section.querySelector("video");
    this.state = section.querySelector("#player-state");
    this.nodes = section.querySelector("#player-nodes");
    this.bases = []; // public URLs; first that of the node that sends the views
    this.admin = null; // name and admin URL of that node
    this.choice = section.querySelector("select");
    this.picked = ""; // the stream that the user has chosen
    this.stream = USUAL_STREAM;
    this.preview = ""; // its path at the admin port, if it is protected
    this.nodeByHost = new Map();
    this.recentNodes = [];
    this.library = null; // the running hls.js or dash.js
    this.attempt = null; // to play from one URL; null while the player looks for a node
    this.patience_s = PATIENCE_MIN_S;
    this.video.addEventListener("error", () => this.library || this.onError());
    this.choice.addEventListener("change", () => (this.picked = this.choice.value));
    setInterval(() => this.check(), 1000);
  }

  /** Learn the nodes of a view, which came from the admin port at `base`, and start at the first call. */
  update(view, base) {
    const isFirst = !this.admin;
    const self = view.members.find((member) => member.name === view.self);
    const alive = view.members.filter((member) => member.status === "alive");
    if (this.admin?.base !== base) this.admin = { base };
    this.admin.name = view.self; // a forwarded port may lead to another node now
    this.bases = [...new Set([self, ...alive].map((member) => member?.public).filter(Boolean))];
    this.nodeByHost = new Map(view.members.filter((member) => member.public).map((member) => [new URL(member.public).host, member.name]));
    if (isFirst || this.attempt) this.selectStream(view);
    const hasChanged = this.attempt && (this.attempt.stream !== this.stream || this.attempt.preview !== this.preview);
    if (isFirst || hasChanged) this.start([...this.bases.slice(0, 1), ...sample(this.bases.slice(1), PROBED_MAX)]);
  }

  /** Offer the streams of a view. Unless the user has picked one, a stream that is not among them yields to the largest. */
  selectStream({ viewers: { by_stream = [], streams }, preview = "", protected: guarded = [] }) {
    const listed = [...[...by_stream, ...streams.stuck].map(({ stream }) => stream), ...streams.advancing].filter((name) => name.startsWith("/"));
    this.stream = this.picked || (listed.includes(this.stream) ? this.stream : (listed[0] ?? this.stream));
    const path = `/v1/preview${this.stream}`;
    const isProtected = listed.includes(this.stream) ? guarded.includes(this.stream) : this.preview === path; // a preview keeps no stream listed
    this.preview = isProtected ? path : this.stream === USUAL_STREAM ? preview : "";
    drawList(this.choice, [...new Set([this.stream, ...listed])].sort(), () => new Option(), setText);
    if (this.choice.value !== this.stream) this.choice.value = this.stream;
  }

  /** Start again, at another node if there is one. */
  restart() {
    const { base } = this.attempt;
    const others = sample(this.bases.filter((other) => other !== base), PROBED_MAX);
    this.start(base ? [...others, base] : others);
  }

  /** Play from the first of these public URLs that answers, or else through the admin port. */
  async start(bases) {
    this.attempt = null;
    const engine = await this.chooseEngine();
    this.section.dataset.engine = engine;
    const probes = this.preview ? [] : bases.map((base) => probe(base, this.stream));
    const first = Promise.any(probes).catch(() => "");
    const waited = new Promise((resolve) => setTimeout(resolve, PROBE_WAIT_MS, ""));
    const base = await firstInOrder(probes, waited);
    const attempt = this.play(engine, base);
    if (!base && (await first) && this.attempt === attempt) this.play(engine, await first);
  }

  async chooseEngine() {
    if (this.stream.endsWith(".mpd")) return (await loadLibrary("dashjs", "dash.min.js"))?.supportsMediaSource() ? "dashjs" : "none";
    if (this.forcedEngine === "native") return "native";
    if ((await loadLibrary("Hls", "hls.min.js"))?.isSupported()) return "hlsjs";
    return this.video.canPlayType(HLS_TYPE) !== "" && this.forcedEngine !== "hlsjs" ? "native" : "none";
  }

  /** Play from the public URL `base`; through the admin port for "". Returns the attempt. */
  play(engine, base) {
    const { stream, preview } = this;
    const relay = base && !preview ? null : this.admin;
    const url = relay ? relay.base + (preview || `/v1/play${stream}`) : `${base}/v1/route${stream}`;
    const attempt = { base, relay, stream, preview, refusedToken: null, age_s: 0, played_s: 0, stalled_s: 0, position: 0, failed: false };
    this.attempt = attempt;
    this.section.dataset.source = relay ? "admin" : "public";
    this.library?.destroy();
    this.library = null;
    this.video.removeAttribute("src");
    if (engine === "none" || (engine === "native" && relay && this.token.value)) { // the browser's player cannot send the token
      this.video.load(); // ends the former stream
      setText(this.state, "To play this stream here, edge needs hls.js and dash.js: install npm, and build edge again.");
      attempt.refusedToken = this.token.value;
      return attempt;
    }
    // A playlist may name any host, so the token goes only to the route in use.
    const headersFor = (target) => (relay && new URL(target).href.startsWith(relay.base + (preview ? "/v1/preview/" : "/v1/play/")) ? this.token.headers : {});
    if (engine === "native") this.video.src = url;
    else this.library = engine === "dashjs" ? this.startDash(url, relay, headersFor) : this.startHls(url, relay, headersFor);
    this.video.play().catch((error) => {
      if (error.name === "NotAllowedError") setText(this.state, "press play to start");
    });
    return attempt;
  }

  startDash(url, relay, headersFor) {
    const dash = window.dashjs.MediaPlayer().create();
    dash.updateSettings({ streaming: { utcSynchronization: { enabled: false } } }); // it would ask a server on the internet
    dash.addRequestInterceptor(async (request) => Object.assign(request, { headers: { ...request.headers, ...headersFor(request.url) } }));
    dash.on("fragmentLoadingCompleted", ({ request }) => this.onSegment(relay, request.url));
    dash.on("error", ({ error }) => this.onError(error.data?.response?.status));
    dash.initialize(this.video, url, true);
    return dash;
  }

  startHls(url, relay, headersFor) {
    const xhrSetup = (request, target) => {
      request.open("GET", target, true);
      for (const [name, value] of Object.entries(headersFor(target))) request.setRequestHeader(name, value);
    };
    const hls = new window.Hls({ liveSyncDurationCount: 3, xhrSetup });
    if (!relay) leaveLostZones(hls);
    hls.on(window.Hls.Events.FRAG_LOADED, (_, data) => this.onSegment(relay, data.networkDetails?.responseURL));
    hls.on(window.Hls.Events.ERROR, (_, data) => {
      if (!data.fatal) return;
      if (data.type === window.Hls.ErrorTypes.MEDIA_ERROR) hls.recoverMediaError();
      else this.onError(data.response?.code);
    });
    hls.loadSource(url);
    hls.attachMedia(this.video);
    return hls;
  }

  onError(status) {
    if (!this.attempt) return;
    if (this.attempt.preview && (status === 403 || !this.library)) { // the browser's player does not tell the status
      setText(this.state, "The stream is protected. It plays here after a login with an admin token of the role operate.");
      this.attempt.refusedToken = this.token.value;
      this.attempt.failed = true;
      return;
    }
    setText(this.state, `the stream is not available${status ? `: status ${status}` : ""}; trying again …`);
    this.attempt.failed = true;
    if (this.attempt.age_s >= RETRY_S) this.restart();
  }

  /** Called every second: start again if playback has failed or stalled. */
  check() {
    const { video, attempt } = this;
    if (!attempt || attempt.refusedToken === this.token.value) return;
    const hasMoved = video.currentTime !== attempt.position;
    attempt.position = video.currentTime;
    attempt.age_s += 1;
    attempt.played_s += hasMoved ? 1 : 0;
    attempt.stalled_s = hasMoved || video.paused || document.hidden ? 0 : attempt.stalled_s + 1;
    if (attempt.played_s >= STEADY_S) this.patience_s = PATIENCE_MIN_S;
    if (attempt.failed) {
      if (attempt.age_s >= RETRY_S) this.restart();
    } else if (attempt.stalled_s >= this.patience_s) {
      this.patience_s = Math.min(PATIENCE_MAX_S, 2 * this.patience_s);
      this.restart();
    } else this.describe();
  }

  /** Seconds of video that can be played from the current position. */
  get buffered_s() {
    const { buffered, currentTime } = this.video;
    for (let index = 0; index < buffered.length; index += 1) {
      if (buffered.start(index) <= currentTime && currentTime < buffered.end(index)) return buffered.end(index) - currentTime;
    }
    return 0;
  }

  onSegment(relay, url) {
    const name = relay ? relay.name : url && this.nodeByHost.get(new URL(url).host);
    if (!name) return;
    this.recentNodes = [name, ...this.recentNodes.filter((node) => node !== name)];
    this.section.dataset.nodes = this.recentNodes.join(" ");
  }

  describe() {
    const { video, attempt: { relay, preview }, monsoon: { status } } = this;
    if (!video.videoHeight) return;
    const engine = NAMES[this.section.dataset.engine];
    const limit = status?.measures.cap_kbps ? `; ${status.self} allows ${status.measures.cap_kbps} kbit/s` : "";
    setText(this.state, `${video.videoHeight}p with ${engine}, ${this.buffered_s.toFixed(1)} s buffered${limit}`);
    const names = this.recentNodes.slice(0, NODES_MAX).join(", ");
    if (relay) setText(this.nodes, `through the admin port of ${relay.name}: ${preview ? "the stream is protected" : "no public port is reachable"}`);
    else setText(this.nodes, names ? `latest segments from ${names}` : "the cluster chooses a node");
  }
}

/** The options of docs/players.md. Without content steering there is no other zone, and waiting is the better choice. */
function leaveLostZones(player) {
  player.on(window.Hls.Events.MANIFEST_PARSED, () => {
    if (player.pathways.length < 2) return;
    player.config.liveSyncDurationCount = 4;
    for (const { default: policy } of [player.config.playlistLoadPolicy, player.config.fragLoadPolicy]) {
      policy.maxTimeToFirstByteMs = 1500;
    }
    player.on(Hls.Events.ERROR, (_, { details, frag, url = frag?.url }) => {
      const { pathwayId, uri } = player.loadLevelObj ?? {};
      if (!details.endsWith("TimeOut") || !uri) return;
      if (new URL(url).host === new URL(uri).host) {
        player.pathwayPriority = [...(player.pathwayPriority ?? player.pathways).filter((id) => id !== pathwayId), pathwayId];
      }
      player.stopLoad(); // ends the other requests that wait there
      player.startLoad();
    });
  });
}

/** Resolves to `base` if a node answers there, with any status; rejects otherwise. HEAD does not count as a viewer. */
async function probe(base, stream) {
  const url = `${base}/v1/route?format=json&path=${encodeURIComponent(stream)}`;
  await fetch(url, { method: "HEAD", cache: "no-store", signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) });
  return base;
}

/** The result of the first probe in the list that succeeds before `waited` resolves; "" if none does. */
async function firstInOrder(probes, waited) {
  for (const pending of probes) {
    const base = await Promise.race([pending, waited]).catch(() => "");
    if (base) return base;
  }
  return "";
}

/** Up to `count` random items. */
function sample(items, count) {
  const rest = [...items];
  return Array.from({ length: Math.min(count, rest.length) }, () => rest.splice(Math.floor(Math.random() * rest.length), 1)[0]);
}

/** The global object of a library in /page/vendor, which is loaded once; undefined if it is not installed. */
async function loadLibrary(name, file) {
  if (!window[name]) {
    const script = Object.assign(element("script"), { src: `/page/vendor/${file}` });
    await new Promise((resolve) => document.head.append(Object.assign(script, { onload: resolve, onerror: resolve })));
    script.remove();
  }
  return window[name];
}
