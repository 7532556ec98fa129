"""`edge init` reads the cluster file and the keys of a release, and nodes read the settings that it wrote."""

import shutil
import tomllib

import pytest

from edge.config import Source, load
from edge.hosts.folders import write_folders
from surface.releases import STORED, with_stored

NODES = ("pune-1", "pune-2", "mumbai-1")


def settings_in(file):
    sections = tomllib.loads(file.read_text("utf-8"))
    return {f"{name}.{key}": value for name, fields in sections.items() for key, value in fields.items()}


@pytest.mark.parametrize("release", with_stored("cluster"))
def test_nodes_keep_their_keys_and_settings(release, tmp_path):
    stored = STORED / release / "cluster"
    shutil.copytree(stored / "keys", tmp_path / "keys")
    write_folders(stored / "cluster.toml", tmp_path)
    for name in NODES:
        then, folder = settings_in(stored / f"{name}.toml"), tmp_path / name / "etc/edge"
        assert load(Source(then, "{path}")).node.name == name
        now = settings_in(folder / "edge.toml")
        steering = load(Source(now, "{path}")).steering  # its defaults stand for these two settings
        assert (then.pop("steering.enabled"), then.pop("steering.ttl_s")) == (
            steering.enabled is None,
            steering.ttl_s,
        )
        assert then.items() <= now.items()
        for key in ("cluster.key", "admin.token", "keys.json"):
            assert (folder / key).read_bytes() == (stored / "keys" / key).read_bytes()
