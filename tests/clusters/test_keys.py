"""The gossip keys of eight nodes rotate under load while one of them is down, without losing a datagram."""

import asyncio
import base64
import logging
import time

from edge.wire.keys import KEY_BYTES, key_id
from wait import until

log = logging.getLogger(__name__)  # -o log_cli=true --log-level=INFO shows the figures

OLD, NEW = (bytes([number]) * KEY_BYTES for number in (1, 2))
OLD_ID, NEW_ID = f"{key_id(OLD):02x}", f"{key_id(NEW):02x}"
NAMES = tuple(f"node-{number}" for number in range(8))
DOWN = NAMES[5]


def as_text(key):
    return base64.b64encode(key).decode()


def has_only_new_key(file):
    text = file.read_text()
    return as_text(NEW) in text and as_text(OLD) not in text


async def wait_for_keys(cluster, names, ids, within_s=10):
    """Wait until these nodes have exactly these keys, encrypt with the first one, and all report that.

    Returns the time that it took, seconds.
    """

    async def all_report():
        for name in names:
            keys = (await cluster.get(name, "/v1/keys"))["keys"]
            installed = {key["id"]: set(names) & set(key["held"]) for key in keys}
            primary = [set(names) & set(key["seals"]) for key in keys if key["id"] == ids[0]]
            if primary != [set(names)] or any(
                nodes != (set(names) if id in ids else set()) for id, nodes in installed.items()
            ):
                return False
        return True

    begin = time.monotonic()
    await until(all_report, within_s, every_s=0.1)
    return time.monotonic() - begin


async def test_keys_rotate_without_losing_datagrams(cluster, tmp_path, caplog):
    caplog.set_level(logging.INFO)
    await cluster.start_origin()
    files = {name: tmp_path / f"{name}.keys" for name in NAMES}
    for file in files.values():
        file.write_text(as_text(OLD) + "\n")
    for group in (NAMES[:1], NAMES[1:3], NAMES[3:5], NAMES[5:]):
        await asyncio.gather(*(cluster.start_node(name, gossip_keys_file=files[name]) for name in group))
    await cluster.wait_until_joined(*NAMES)
    cluster.start_viewers(20)
    others = tuple(name for name in NAMES if name != DOWN)
    await wait_for_keys(cluster, NAMES, (OLD_ID,))

    async def sum_over(names, metric, **labels):
        return sum([await cluster.metric(name, metric, **labels) for name in names])

    async def others_miss_it():
        return all([(await cluster.statuses(name))[DOWN] == "unreachable" for name in others])

    down = cluster.nodes[DOWN]
    await down.crash()
    await until(others_miss_it, 15, every_s=0.1)
    received_before = await sum_over(others, "edge_gossip_datagrams_received_total")
    assert (await cluster.post(NAMES[0], "/v1/keys", install=as_text(NEW)))[0] == 202
    installed_s = await wait_for_keys(cluster, others, (OLD_ID, NEW_ID))
    assert (await cluster.post(NAMES[1], "/v1/keys", use=NEW_ID))[0] == 202
    used_s = await wait_for_keys(cluster, others, (NEW_ID, OLD_ID))
    status, text = await cluster.post(NAMES[2], "/v1/keys", remove=OLD_ID)
    assert status == 400
    assert DOWN in text  # it still needs the old key
    await asyncio.sleep(2)

    await cluster.start_node(DOWN, gossip_keys_file=files[DOWN], gossip_bind=down.gossip)
    returned_s = await wait_for_keys(cluster, NAMES, (NEW_ID, OLD_ID))
    await cluster.wait_until_joined(*NAMES)
    assert (await cluster.post(NAMES[3], "/v1/keys", remove=OLD_ID))[0] == 202
    removed_s = await wait_for_keys(cluster, NAMES, (NEW_ID,), 15)
    await asyncio.sleep(1)
    for reason in ("unknown_key", "authentication"):
        assert await sum_over(NAMES, "edge_gossip_dropped_total", reason=reason) == 0
    assert await sum_over(others, "edge_gossip_datagrams_received_total") - received_before > 500
    assert await sum_over(NAMES, "edge_requests_total") > 100
    log.info(
        "installed after %.1f s, used after %.1f s, known to the returned node after %.1f s, removed after %.1f s",
        *(installed_s, used_s, returned_s, removed_s),
    )
    for file in files.values():
        await until(lambda file=file: has_only_new_key(file))
    assert NEW_ID in caplog.text
    assert as_text(NEW) not in caplog.text
