// Plays a stream in the page's video, and measures how it goes.
const video = document.querySelector("video");
const EMPTY_S = 0.3; // the browser stops with a few frames left
const totals = { first_picture_s: null, stalled_s: 0, least_buffer_s: Infinity, errors: [], fatal: [] };
let latency_s = () => null;

// `code` is that of docs/players.md. It creates `player` with the options; without it, the player has its defaults.
const create = (code, otherwise) => new Function(`${code || otherwise}\nreturn player;`)();
const PLAYERS = {
  "hls.js"(url, code) {
    const player = create(code, "const player = new Hls();");
    player.on(Hls.Events.ERROR, (_, { fatal, details }) => (fatal ? totals.fatal : totals.errors).push(details));
    player.loadSource(url);
    player.attachMedia(video);
    latency_s = () => player.playingDate && (Date.now() - player.playingDate) / 1000;
  },
  async "Shaka Player"(url, code) {
    const player = create(code, "const player = new shaka.Player();");
    const note = ({ severity, code }) => (severity === shaka.util.Error.Severity.CRITICAL ? totals.fatal : totals.errors).push(code);
    player.addEventListener("error", ({ detail }) => note(detail));
    await player.attach(video);
    player.load(url).catch(note);
  },
  "dash.js"(url, code) {
    const player = create(code, "const player = dashjs.MediaPlayer().create();");
    player.on("error", ({ error }) => totals.fatal.push(error.message ?? error));
    player.initialize(video, url, true);
  },
};

function bufferedUntil() {
  const { buffered, currentTime } = video;
  let end = currentTime;
  for (let index = 0; index < buffered.length; index += 1) {
    if (buffered.start(index) <= end + EMPTY_S) end = Math.max(end, buffered.end(index));
  }
  return end;
}

async function play(name, url, code) {
  const began = performance.now();
  video.addEventListener("playing", () => (totals.first_picture_s ??= (performance.now() - began) / 1000));
  await PLAYERS[name](url, code);
  let [position, at] = [0, began];
  // A picture that stands with media in the buffer is the doing of a busy machine. If it stays so, `position_s` shows it.
  setInterval(() => {
    const [buffer_s, now] = [bufferedUntil() - video.currentTime, performance.now()];
    if (totals.first_picture_s !== null) {
      totals.least_buffer_s = Math.min(totals.least_buffer_s, buffer_s);
      if (video.currentTime === position && buffer_s < EMPTY_S) totals.stalled_s += (now - at) / 1000;
    }
    [position, at] = [video.currentTime, now];
  }, 100);
}

/** Position, buffer and latency now; the other values since `resetTotals`. */
function state() {
  const position_s = video.currentTime;
  return { ...totals, position_s, buffer_s: bufferedUntil() - position_s, latency_s: latency_s() };
}

function resetTotals() {
  Object.assign(totals, { stalled_s: 0, least_buffer_s: Infinity, errors: [] });
}
