"""What applies in each location. nginx replaces an inherited list by a location's own lines."""

import re
from dataclasses import dataclass, field

import pytest

from edge.nginx import protocol
from nginx.configs import TLS, rendered

_TOKEN = re.compile(r"""#.*|"(?:\\.|[^"\\])*"\)?|'[^']*'|(?:\$\{\w+\}|[^\s;{}])+|[;{}]""")
PAID = {
    "cache__services_file": "services.toml",
    "signing__keys_file": "/keys.json",
    "log__access_path": "/log",
}
SETTINGS = {
    "plain": {},
    "signed": {"signing__keys_file": "/keys.json", "signing__required_prefixes": "/live/"},
    "paid": PAID,
    "everything": PAID
    | TLS
    | {"nginx__http3": "true", "nginx__recorded": "/vod/", "routing__trusted_proxies": "::1"},
}
OF_OBJECTS = {"@object", "@paced", "@playlist", "@slices"}
OF_ROUTES = {"/v1/steering/", "@redirect"}


@dataclass
class Block:
    name: str
    parent: Block | None
    directives: list = field(default_factory=list)
    blocks: list = field(default_factory=list)

    def effective(self, name):
        """The arguments of each line of a directive that applies here."""
        own = [arguments for directive, *arguments in self.directives if directive == name]
        return own or (self.parent.effective(name) if self.parent else [])

    def first_arguments(self, name):
        return {arguments[0] for arguments in self.effective(name)}


def parse(text):
    block, words = Block("", None), []
    for token in _TOKEN.findall(text):
        if token == "{":
            block = Block(" ".join(words), block)
            block.parent.blocks.append(block)
        elif token == "}":
            block = block.parent
        elif token == ";":
            block.directives.append(words)
        elif not token.startswith("#"):
            words = [*words, token.strip('"')]
            continue
        words = words if token.startswith("#") else []
    assert block.parent is None
    return block


@pytest.fixture(params=SETTINGS)
def settings(request):
    return SETTINGS[request.param]


@pytest.fixture
def locations(settings):
    """Those of the public port, by name."""
    (http,) = [one for one in parse(rendered(**settings)).blocks if one.name == "http"]
    public = next(one for one in http.blocks if one.name == "server")
    return {one.name.split()[-1]: one for one in public.blocks if one.name.startswith("location")}


def with_cache(locations):
    return {name: one for name, one in locations.items() if one.effective("proxy_cache")}


def test_only_known_locations_use_a_cache(locations):
    assert with_cache(locations).keys() - {protocol.AUTHORIZE_PATH} == OF_OBJECTS | OF_ROUTES


def test_nothing_stored_is_used_unless_the_node_vouches_for_it(locations):
    for name, location in with_cache(locations).items():
        (conditions,) = location.effective("proxy_cache_bypass")
        assert {"$edge_bypass", "$edge_empty_segment"} <= set(conditions), name


def test_purged_files_are_not_kept_open(locations):
    for name in OF_OBJECTS | OF_ROUTES:
        assert locations[name].effective("open_file_cache") == [["off"]], name


def test_every_location_fails_over_logs_and_limits_addresses(locations):
    for name, location in locations.items():
        assert ["502", "504", "=", "@unavailable"] in location.effective("error_page"), name
        assert [one[1] for one in location.effective("access_log")] == ["edge"], name
        assert location.effective("limit_conn"), name


def test_objects_are_reached_only_through_the_location_that_authorizes(locations):
    """It chooses among them. Only a large file goes on from there, by way of the main process or not."""
    for name, location in [*locations.items(), ("server", locations["/"].parent)]:
        blocks = [location, *(one for one in location.blocks if one.name.startswith("if"))]
        chosen = {one[2] for block in blocks for one in block.directives if one[:2] == ["set", "$edge_next"]}
        allowed = (
            OF_OBJECTS if name == "/" else {"@slices"} if name in ("@object", "@paced", "@node") else set()
        )
        assert chosen & OF_OBJECTS <= allowed, name


def test_viewers_cannot_send_the_fields_of_nginx(locations):
    for name, location in locations.items():
        if location.effective("proxy_pass"):
            own = {protocol.VIEWER_ADDRESS, protocol.CACHE_FILL, "Host"}
            assert own <= location.first_arguments("proxy_set_header"), name


def test_viewers_get_their_own_fields_in_place_of_the_stored_ones(locations, settings):
    private = {
        protocol.RESPONSE_ID,
        protocol.TAGS,
        protocol.VIEWER_CACHE_CONTROL,
        protocol.CACHE_STATUS_DETAIL,
    }
    private |= {protocol.NODE_URL, protocol.PACE}
    replaced = {"Age", "Cache-Control", "Cache-Status", "Access-Control-Allow-Origin"}
    for name in OF_OBJECTS | OF_ROUTES:
        assert private | replaced <= locations[name].first_arguments("proxy_hide_header"), name
        assert replaced <= locations[name].first_arguments("add_header"), name
        assert ("Set-Cookie" in locations[name].first_arguments("add_header")) == bool(settings), name


def test_every_response_has_cors_and_offers_http_3(locations, settings):
    for name, location in locations.items():
        if name == "@unsatisfiable":  # it has those of the location with the object
            continue
        added = location.first_arguments("add_header")
        assert ("Alt-Svc" in added) == ("nginx__http3" in settings), name
        if name not in ("/v1/", "@node", "@main"):  # here the node sets them
            assert ["Access-Control-Allow-Origin", "$edge_cors_origin", "always"] in location.effective(
                "add_header"
            )
            assert "Access-Control-Allow-Credentials" in added, name


def test_configuration_of_a_paid_match_stays_short():
    lines = [line.strip() for line in rendered(**SETTINGS["everything"]).splitlines()]
    assert sum(bool(line) and not line.startswith("#") for line in lines) <= 520
