import pytest

from edge.config import Source, load
from edge.model import ConfigError

ZONE = {"node.name": "a", "public.zone_advertise": "https://pune.example.com"}


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        (
            {"public.zone_advertise": "pune.example.com"},
            "public.zone_advertise: .* has no scheme",
        ),
        ({"public.zone_advertise": f"https://{'a' * 60}.com"}, "up to 63 characters"),
        ({"public.advertise": "https://a.example.com/cdn"}, "has the path /, but public.advertise has /cdn"),
        ({"node.tags": ",".join(f"t{number}=1" for number in range(15))}, "has 15 labels; use at most 14"),
        ({"public.agent_bind": "7783"}, "agent.bind: .*host:port"),
    ],
)
def test_wrong_settings_say_what_would_be_right(settings, message):
    with pytest.raises(ConfigError, match=message):
        load(Source.flags(ZONE | settings))


def test_node_and_zone_may_have_the_same_path_prefix():
    urls = {
        "public.advertise": "https://a.example.com/cdn",
        "public.zone_advertise": "https://b.example.com/cdn/",
    }
    assert load(Source.flags(ZONE | urls)).public.zone_advertise.startswith("https://b.example.com/cdn")
