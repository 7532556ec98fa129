"""What a node reads of its machine."""

import pytest

from edge.net.machine import interface_kbps


@pytest.mark.parametrize(
    ("cards", "kbps"),
    [
        pytest.param({}, 0, id="a container"),
        pytest.param(
            {"eth0": ("up", 10_000), "eth1": ("up", 10_000), "eth2": ("down", -1)}, 20_000_000, id="a bond"
        ),
        pytest.param({"eth0": ("up", 1000), "eth1": ("up", -1)}, 0, id="a card of a virtual machine"),
    ],
)
def test_the_speed_of_the_interfaces(tmp_path, cards, kbps):
    for name, (state, speed) in (cards | {"veth0": ("up", 10_000)}).items():
        folder = tmp_path / "sys/class/net" / name
        (folder / ("device" if name in cards else "")).mkdir(parents=True)
        (folder / "operstate").write_text(f"{state}\n")
        (folder / "speed").write_text(f"{speed}\n")
    assert interface_kbps(tmp_path) == kbps
