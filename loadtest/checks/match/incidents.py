"""Faults with their repairs, and the procedures of the manual."""

import asyncio
import json
import time
from functools import partial

from edge.demo.origin.server import FAULT_MAX_S
from loadtest.checks.match import installs, ways_in
from loadtest.checks.match.commands import StepError, retry
from loadtest.checks.match.deployment import Deployment
from loadtest.checks.match.machine import SHARED, Machine
from loadtest.checks.match.scene import Incident, Scene
from loadtest.checks.match.topology import CITIES, NODES, ORIGINS
from loadtest.checks.match.wheels import CURRENT, RELEASED
from loadtest.load.nodes.network import Hosts


async def _node_power(scene: Scene) -> None:
    await _cut_power(scene.node, scene.lasts_s)


async def _balancer_power(scene: Scene) -> None:
    await _cut_power(scene.deployment.machines[scene.city.balancers[0]], scene.lasts_s)


async def _cut_power(machine: Machine, seconds: float) -> None:
    await machine.cut_power()
    await asyncio.sleep(seconds)
    await machine.boot()


async def _crash(unit: str, scene: Scene) -> None:
    await scene.node.run(f"systemctl kill --signal=KILL {unit}")
    await asyncio.sleep(1)
    await retry(partial(scene.node.ask, f"systemctl is-active {unit}"))


async def _hang(processes: str, scene: Scene) -> None:
    await scene.node.run(f"systemctl kill --kill-whom={processes} --signal=STOP edge")
    await asyncio.sleep(scene.lasts_s)
    await scene.node.run("systemctl kill --signal=CONT edge")


async def _freeze_encoder(scene: Scene) -> None:
    async def set_mode(mode: str) -> None:
        fault = json.dumps({"mode": mode, "for_s": FAULT_MAX_S})
        url = f"http://{ORIGINS[0].address}/_origin/fault"
        await scene.deployment.curl(ORIGINS[0], "--interface", "127.0.0.1", "--json", fault, url)

    await set_mode("frozen")
    await asyncio.sleep(scene.lasts_s)
    await set_mode("ok")


async def _cut(hosts: Hosts, others: Hosts, scene: Scene) -> None:
    fault = scene.deployment.network.disconnect(hosts, others)
    await asyncio.sleep(scene.lasts_s)
    scene.deployment.network.repair(fault)


async def _cut_from_origins(scene: Scene) -> None:
    await _cut(scene.city.nodes, ORIGINS, scene)


async def _purge(scene: Scene) -> None:
    await scene.node.run("edge purge --prefix /live/")


async def _restart(scene: Scene) -> None:
    await scene.node.run("systemctl restart edge edge-nginx && edge wait")


async def _change_settings(scene: Scene) -> None:
    file = scene.deployment.description
    label = str(time.time_ns())  # it changes nothing that a node does
    hosts = file.read_text().partition("\n[settings]")[0]
    file.write_text(f'{hosts}\n[settings]\nnode.tags = {{ changed = "{label}" }}\n')
    await _apply_description(scene.deployment)
    members = json.loads(await scene.deployment.get(scene.host, "/v1/members"))["members"]
    if any(member["tags"].get("changed") != label for member in members):
        raise StepError("not all nodes have the new tag")


async def _renew_certificate(scene: Scene) -> None:
    certificate = scene.deployment.issue_certificate()
    await _apply_description(scene.deployment)
    for city in CITIES:
        await retry(
            partial(
                scene.deployment.curl,
                city.viewers,
                "--cacert",
                certificate,
                f"https://{city.zone_name}/v1/ready",
            )
        )


async def _apply_description(deployment: Deployment) -> None:
    for host in await deployment.init():
        await deployment.install_folder(host)


async def _install(version: str, scene: Scene) -> None:
    for host in NODES:
        await scene.deployment.machines[host].install_wheel(version)
        await scene.deployment.install_folder(host, "" if version == CURRENT else "--force")


async def _replace_cluster_key(scene: Scene) -> None:
    async def key_ids() -> set[str]:
        return {key["id"] for key in json.loads(await scene.node.ask("edge keys list -o json"))["keys"]}

    old = await key_ids()
    await scene.node.run("edge keygen --to new.key && edge keys install new.key && rm new.key")
    new = await key_ids() - old
    await scene.node.run(f"edge keys use {' '.join(new)} && edge keys remove {' '.join(old)}")
    await _install_old_folder(scene, "cluster.key")


async def _replace_signing_key(scene: Scene) -> None:
    deployment = scene.deployment
    old = json.loads(scene.audience.signer.read_text())["keys"][0]["kid"]
    signer = deployment.folder / f"after-{old}.json"
    await deployment.edge("keygen", "--jwks=ES256", f"--to={signer}")
    (deployment.folder / "new.json").write_text(await deployment.edge("keygen", f"--public={signer}"))
    await scene.node.run(f"edge signing-keys add {SHARED}/new.json")
    scene.audience.signer = signer
    await scene.node.run(f"! edge signing-keys remove {old} 2>&1")  # too early, so it must refuse
    scene.browser.log_in(signer)
    await scene.audience.log_in_again()
    await retry(partial(scene.node.run, f"edge signing-keys remove {old}"), 10)
    await _install_old_folder(scene, "keys.json")


async def _install_old_folder(scene: Scene, key_file: str) -> None:
    """Mistakes must change nothing: the folder of another host, and one with a former key."""
    await scene.node.run(f"! {SHARED}/hosts/{scene.city.balancers[0].name}/install 2>&1")
    keys = await scene.node.ask(f"cat /etc/edge/{key_file}")
    output = await scene.deployment.install_folder(scene.host)
    if keys != await scene.node.ask(f"cat /etc/edge/{key_file}") or "restarting" in output:
        raise StepError(f"the old folder has changed {scene.host.name}: {output}")


async def _add_host_after_key_changes(scene: Scene) -> None:
    await _replace_cluster_key(scene)
    await _replace_signing_key(scene)
    await installs.add_and_remove_host(scene)


INCIDENTS = {
    "node-power": Incident("{node} loses power", _node_power),
    "balancer-power": Incident("the load balancer of {city} loses power", _balancer_power),
    "active-balancer": Incident("one of two active balancers loses power", ways_in.lose_active_balancer),
    "dead-zone": Incident("HAProxy is dead on all hosts of a zone", ways_in.kill_zone_address),
    "node-crash": Incident("the node on {node} crashes", partial(_crash, "edge")),
    "nginx-crash": Incident("nginx on {node} crashes", partial(_crash, "edge-nginx")),
    "node-hang": Incident("the main process on {node} hangs", partial(_hang, "main")),
    "node-freeze": Incident("all processes behind nginx on {node} hang", partial(_hang, "all")),
    "encoder": Incident("the primary encoder freezes", _freeze_encoder),
    "origin": Incident("the primary origin is lost", partial(_cut, ORIGINS[:1], NODES)),
    "origin-link": Incident("{city} cannot reach the origins", _cut_from_origins),
    "partition": Incident(
        "the link between the zones is cut", partial(_cut, CITIES[0].servers, CITIES[1].servers)
    ),
    "purge": Incident("purge the stream", _purge),
    "restart": Incident("restart {node}", _restart),
    "certificate": Incident("renew the certificate", _renew_certificate),
    "cluster-key": Incident("replace the cluster's key", _replace_cluster_key),
    "signing-key": Incident("replace the signing key", _replace_signing_key),
    "refused-setting": Incident("{node} refuses a setting, and boots again", installs.refuse_setting),
    "sandbox-setting": Incident("a setting of {node} fails only in the sandbox", installs.fail_in_sandbox),
    "failed-start": Incident("{node} cannot start with a setting", installs.fail_to_start),
    "wrong-origins": Incident("{node} gets origins with a typo", installs.mistype_origins),
    "taken-port": Incident("ports are taken on {node} and on a balancer", installs.take_ports),
    "new-host": Incident("add a host after both key changes", _add_host_after_key_changes),
    "removed-host": Incident("add a host, and remove it", installs.add_and_remove_host),
    "settings": Incident("change a setting of all nodes", _change_settings),
    "rollback": Incident(f"roll back to {RELEASED}", partial(_install, RELEASED)),
    "upgrade": Incident(f"upgrade from {RELEASED}", partial(_install, CURRENT)),
}
