"""All that may differ between the backends. docs/nginx.md has the same sentences."""

from collections.abc import Callable
from typing import NamedTuple

from parity.table import Row


class Case(NamedTuple):
    """A row in a state, with the outcomes of both backends: dicts of parts, such as `status` or `header Age`."""

    state: str
    row: Row
    embedded: dict
    nginx: dict


class Difference(NamedTuple):
    text: str
    parts: tuple[str, ...]  # the beginnings of their names
    applies: Callable[[Case], bool] = lambda _: True

    def allows(self, case, part):
        return part.startswith(self.parts) and self.applies(case)


ALL = ("",)
# With these two, nginx is compared with a node that runs.
DRAINING = "While the node drains, nginx still serves its hits and makes its own refusals. The node redirects the rest."
DEAD = (
    "After the node has crashed, nginx serves its hits for up to two minutes, without counting or logging them. "
    "Other requests get a redirect to another node, or 503."
)
DIFFERENCES = (
    Difference(
        "Hits have no `Age`, and no `ttl` in `Cache-Status`. Their `Date` is that of the object.",
        ("header Age", "header Cache-Status"),
        lambda case: case.nginx.get("cache") == case.embedded.get("cache"),
    ),
    Difference(
        "A live playlist can be up to one second older, because nginx counts whole seconds. While one request fetches "
        "the next version, others get the expired one for at most a second more, unless the origin forbids that.",
        ("header Age", "header Cache-Status", "cache", "line cache", "header Cmsd-Dynamic"),
        lambda case: case.row.is_live_playlist,
    ),
    Difference(
        "Only playlists tell players of a [bitrate cap](overload.md), because nginx stores segments for longer.",
        ("header Cmsd-Dynamic",),
        lambda case: case.row.kind != "playlist" and "header Cmsd-Dynamic" not in case.nginx,
    ),
    Difference(
        "During an override to level 3 or 4, nginx refuses all paths in `nginx.recorded`, and serves its other "
        "hits. The node goes by what playlists say, and may send a refused viewer to another CDN.",
        ALL,
        lambda case: (
            "/vod/" in case.row.folder
            and (case.embedded["status"] < 300, case.nginx["status"]) == (True, 503)
        ),
    ),
    Difference(
        "nginx sets `Server` and `Accept-Ranges` by itself.",
        ("header Server", "header Accept-Ranges"),
    ),
    Difference(
        "The redirects that nginx makes by itself have a short page as their body.",
        ("body", "header Content-Type", "line bytes"),
        lambda case: case.row.rule.status == 307,
    ),
    Difference(
        "nginx answers `HEAD` with a range as it would `GET`, with 206.",
        ("status", "line status", "header Content-Range"),
        lambda case: (case.row.rule.method, case.nginx["status"]) == ("HEAD", 206),
    ),
    Difference(
        "To nginx, `//a` is `/a`: CORS and the log follow that path. Tokens and countries are checked for both.",
        ("header Access-Control-Allow-Origin", "header Vary", "line path", "line service"),
        lambda case: case.row.rule.target.startswith("/{folder}"),
    ),
    Difference(
        "While the node starts, requests wait for it. nginx answers only those that need nothing "
        "stored, such as preflights.",
        ("is_early",),
        lambda case: case.nginx["status"] in (204, 307, 503),
    ),
    Difference(
        "The log has the ids of a token also if a draining node has redirected its viewer.",
        ("line token_id", "line subscriber_id"),
        lambda case: case.state == "drains" and case.nginx["status"] == 302,
    ),
)
