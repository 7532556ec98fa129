"""`services` and `cdns`: the program reads them as they are written in the values, and they restart no pod."""

import pytest

from edge.config.cdns import parse_cdns
from edge.config.origins import OriginServer, parse_origins
from edge.config.services import parse_services
from helm.render import example, mounts, render, values_of

TABLES = {name: values_of(example("production"))[name] for name in ("services", "cdns")}


def read_tables(made):
    """What the program reads from the file."""
    text = made.one("ConfigMap", "node")["data"]["services.toml"]
    services = parse_services(text, "services.toml").services
    return {"services": services, "cdns": parse_cdns(text, "", frozenset(one.name for one in services))}


@pytest.mark.parametrize("table", TABLES)
def test_the_program_reads_the_values(table):
    for found, values in zip(read_tables(render(TABLES))[table], TABLES[table], strict=True):
        for name, value in values.items():
            assert getattr(found, name) == (tuple(value) if isinstance(value, list) else value), name


@pytest.mark.parametrize("values", ["", "nginx.enabled=false"])
def test_changed_services_restart_no_pod(values):
    before, after = render(values), render(TABLES | {"nginx": {"enabled": not values}})
    assert read_tables(before) == {"services": (), "cdns": ()}
    assert read_tables(after)["services"]
    assert before.one("StatefulSet") == after.one("StatefulSet")


def test_the_file_is_in_a_mounted_folder():
    """Kubernetes does not update single files (subPath) in a running pod."""
    made = render()
    folder, name = made.config().cache.services_file.rsplit("/", 1)
    assert mounts(made.edge)["config"] == (folder, True)
    assert name in made.one("ConfigMap", "node")["data"]
    assert not any("subPath" in one for one in made.edge["volumeMounts"])


def test_bucket_gets_its_keys_from_a_secret_and_fills_go_through_a_shield():
    made = render(
        {
            "origin": {"servers": [{"url": "https://s3.example.com", "bucket": "match-video"}]},
            "config": {"cache": {"s3_keys_file": "/etc/edge/s3/keys", "shield_zone": "mumbai"}},
            "extraVolumes": [{"name": "s3", "secret": {"secretName": "s3-keys"}}],
            "extraVolumeMounts": [{"name": "s3", "mountPath": "/etc/edge/s3", "readOnly": True}],
        }
    )
    cache = made.config().cache
    assert parse_origins("", cache.origins) == (OriginServer("https://s3.example.com", bucket="match-video"),)
    assert (cache.s3_keys_file, cache.shield_zone) == ("/etc/edge/s3/keys", "mumbai")
    assert mounts(made.edge)["s3"] == ("/etc/edge/s3", True)
