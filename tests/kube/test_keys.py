"""Changing the Secret rotates the encryption keys without a restart."""

import base64
import json
import secrets
import time

from edge.wire.keys import KEY_BYTES, key_id
from kube.commands import kubectl, until
from kube.releases import SECRET_S


def test_a_changed_secret_rotates_the_keys_without_a_restart(live, note):
    release, names = live.release, live.names()

    def write_secret(*keys):
        patch = json.dumps({"stringData": {"keys": "".join(f"{key}\n" for key in keys)}})
        kubectl("patch", "secret", "edge-keys", "-n", release.namespace, "-p", patch)

    def keys():
        """The keys that each pod lists, the primary one first."""
        return [release.edge(name, "keys", "list")["keys"] for name in names]

    uids, restarts = {pod.uid for pod in release.pods()}, [release.restarts(name) for name in names]
    old = base64.b64decode(release.secret("edge-keys")["keys"]).decode().split()
    new = secrets.token_bytes(KEY_BYTES)
    new_id, new_text, began = f"{key_id(new):02x}", base64.b64encode(new).decode(), time.time()

    write_secret(new_text, *old)
    until(
        lambda: all(one[0]["id"] == new_id and sorted(one[0]["seals"]) == names for one in keys()),
        SECRET_S,
        "all pods encrypt with the new key",
    )
    encrypted_s = time.time() - began
    write_secret(new_text)
    until(
        lambda: all([key["id"] for key in one] == [new_id] for one in keys()), SECRET_S, "the old key is gone"
    )
    note(f"new key in use after {encrypted_s:.0f} s, old key removed after {time.time() - began:.0f} s")
    live.wait_until_agreed()
    assert {pod.uid for pod in release.pods()} == uids
    assert [release.restarts(name) for name in names] == restarts
    assert not live.observer.suspicions(began)
