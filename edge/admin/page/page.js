/**
 * The live page: the state of the cluster, updated about twice a second.
 *
 * For tests and scripts: body[data-connection=connecting|live|lost], #total-alive, #total-streams, #source,
 * #summary [data-answer=trouble|refused|streams|places|capped][data-level=ok|warning|critical|unknown], #origins li[data-state], #map g[data-origin],
 * #nodes tr[data-node][data-status][data-side][data-level], #map g[data-node][data-status][data-side=near|far],
 * #map svg[data-picture=india|zones], in large clusters #map g[data-place][data-count][data-status][aria-expanded] and #map svg[data-zoom],
 * body[data-partition] and #banner[data-state]: majority|minority|changing or empty, #banner[data-partition][data-mode],
 * #banner li[data-kind], #streams li[data-state=stuck|moved], #reroutes li[data-phase], #timeline .mode[data-mode][data-level], #timeline .mark[data-kind],
 * in the demo only: #match button[data-moment][aria-current], #match .story, #faults button[data-fault][aria-pressed],
 * #way-in, #other-side, #silent, #audience li, #popular li, #services tr[data-service], #events li[data-kind][data-node], #purge and #override [role=status][data-outcome=waiting|done|failed],
 * #player video, #player[data-engine=native|hlsjs|dashjs|none][data-source=public|admin],
 * #player[data-nodes] (names, most recent first; hls.js only).
 */
import { Actions } from "./actions.js";
import { drawAudience } from "./audience.js";
import { findDemo } from "./demo.js";
import { byId, set, setText } from "./dom.js";
import { drawPopular, EventList } from "./lists.js";
import { ClusterMap } from "./map.js";
import { describeOrigins, drawOrigins } from "./origins.js";
import { drawBanner } from "./partition.js";
import { Player } from "./player.js";
import { Polled } from "./polled.js";
import { ServiceTable } from "./services.js";
import { drawReroutes } from "./reroutes.js";
import { drawStreams } from "./streams.js";
import { drawSummary } from "./summary.js";
import { NodeTable } from "./table.js";
import { Timeline } from "./timeline.js";
import { Token } from "./token.js";
import { watchView } from "./view_stream.js";

const token = new Token(byId("token-section"));
const map = new ClusterMap(document.querySelector("#map svg"), selectPlace);
const table = new NodeTable(byId("nodes-section"), selectPlace);
const services = new ServiceTable(byId("services"), byId("total-hits"));
const events = new EventList(byId("events"), byId("announcement"));
const timeline = new Timeline(byId("timeline"));
const monsoon = new Polled("/v1/monsoon", token);
const originStatus = new Polled("/v1/origins", token);
const player = new Player(byId("player"), new URLSearchParams(location.search).get("player"), token, monsoon);
const actions = new Actions(token);
let viewAt = null; // when the latest view came

/** Show the nodes of one place on the map and in the table; "" for all. */
function selectPlace(place) {
  map.expand(place);
  table.selectPlace(place);
}

/** Without views, the style sheet dims all figures. A page cannot be reloaded from a node that has failed, so it names the one in use. */
function drawConnection(state, text, base = location.origin) {
  document.body.dataset.connection = state;
  setText(byId("source"), text);
  byId("outdated").hidden = state === "live" || !viewAt;
  if (state === "lost" && viewAt) setText(byId("outdated"), `Not live: all figures are from ${viewAt.toLocaleString()}.`);
  byId("other-page").hidden = base === location.origin || !/^https?:/.test(base);
  set(byId("other-page"), { href: base });
  setText(byId("other-page"), `to reload, use ${base}`);
}

function drawTotals(view) {
  const { alive, members, mbps, rps } = view.totals;
  setText(byId("cluster"), view.cluster);
  setText(byId("total-alive"), alive);
  setText(byId("total-members"), ` of ${members}`);
  setText(byId("total-mbps"), mbps < 1000 ? mbps.toFixed(1) : Math.round(mbps).toLocaleString("en"));
  setText(byId("total-rps"), rps.toLocaleString("en"));
}

watchView(location.origin, token, {
  onView(view, base) {
    viewAt = new Date();
    drawConnection("live", `as seen by ${view.self}`, base);
    drawTotals(view);
    drawSummary(view);
    drawAudience(byId("audience"), view.viewers.by_stream);
    monsoon.update(base);
    originStatus.update(base);
    drawBanner(byId("banner"), view, monsoon);
    drawStreams(byId("streams"), view);
    drawReroutes(byId("reroutes"), view);
    timeline.draw(view, monsoon.status);
    const origins = describeOrigins(originStatus.status, view);
    map.draw(view, origins);
    drawOrigins(byId("origins"), origins);
    table.draw(view);
    drawPopular(byId("popular"), view.hot);
    services.draw(view);
    events.draw(view);
    player.update(view, base);
    findDemo(view);
    actions.update(base, view, monsoon.status);
  },
  onLost: (reason) => drawConnection("lost", reason),
});
