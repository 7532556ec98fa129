/** Receives views of the cluster as server-sent events from one node, and switches to another if it fails. */

const SILENCE_MS = 3000;
const RETRY_MS = 400;
const FAILURES_BEFORE_SWITCH = 2;
const BUFFER_MAX = 32 * 1024 * 1024; // characters of one event

/**
 * Call `onView` with every view and the URL of its node; whenever views stop, `onLost` with the reason.
 * @param {string} first origin of the admin port that served this page
 * @param {import("./token.js").Token} token
 * @param {{onView: (view: object, base: string) => void, onLost: (reason: string) => void}} handlers
 */
export async function watchView(first, token, { onView, onLost }) {
  let bases = [first];
  let index = 0;
  let failures = 0;
  for (;;) {
    const base = bases[index];
    const newToken = token.next.promise;
    try {
      const status = await readStream(base, token, (view) => {
        failures = 0;
        // The first is tried after each other one: behind a forwarded port, it is the only one that can come back.
        bases = [base, ...otherNodes(view, base).flatMap((other) => [other, first])];
        index = 0;
        onView(view, base);
      });
      if (status === 401) {
        onLost("the node needs a valid token");
        await newToken;
        continue;
      }
    } catch {
      // silent, refused and interrupted connections are handled alike
    }
    failures += 1;
    if (failures % FAILURES_BEFORE_SWITCH === 0) index = (index + 1) % bases.length;
    onLost(`the node does not respond; trying ${bases[index]}`);
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

function otherNodes(view, base) {
  return view.members.filter((member) => member.status === "alive" && member.admin && member.admin !== base).map((member) => member.admin);
}

/** Read one stream until it ends or is silent for too long, and return its status. `EventSource` cannot send a token. */
async function readStream(base, token, onView) {
  const controller = new AbortController();
  let timer = 0;
  const restartTimer = () => {
    clearTimeout(timer);
    timer = setTimeout(() => controller.abort(), SILENCE_MS);
  };
  restartTimer();
  try {
    const response = await token.fetch(`${base}/v1/stream`, { signal: controller.signal, cache: "no-store" });
    if (!response.ok) return response.status;
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let buffer = ""; buffer.length < BUFFER_MAX; ) {
      const { value, done } = await reader.read();
      if (done) return response.status;
      buffer += value;
      const end = buffer.lastIndexOf("\n\n");
      if (end < 0) continue;
      restartTimer();
      const newest = buffer.slice(0, end).split("\n\n").findLast((event) => event.startsWith("event: view\ndata: "));
      buffer = buffer.slice(end + 2);
      if (newest) onView(JSON.parse(newest.slice("event: view\ndata: ".length)));
    }
  } finally {
    clearTimeout(timer);
    controller.abort();
  }
}
