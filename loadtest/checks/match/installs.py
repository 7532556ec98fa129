"""Incidents of installing: mistakes that must change nothing, and hosts that come and go."""

import json
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager

from edge.player.access import Access, Ticket
from loadtest.checks.comparison.topology import STREAM_PATH
from loadtest.checks.match.commands import StepError, expect
from loadtest.checks.match.deployment import Deployment
from loadtest.checks.match.machine import SHARED, Machine
from loadtest.checks.match.scene import Scene
from loadtest.checks.match.topology import BALANCERS, CLUSTER, NODES, SPARE
from loadtest.load.nodes.network import Host

_LISTEN = "systemd-run --quiet --unit=squatter /opt/edge/bin/python -m http.server {port} && sleep 2"


async def refuse_setting(scene: Scene) -> None:
    """A file that only the node can judge has a mistake. The next boot must not meet it."""
    (scene.deployment.folder / "services.toml").write_text('[[services]]\nnmae = "live"\n')
    async with _overridden(scene, 'cache.services_file = "services.toml"'):
        await _install_in_vain(scene.node, "the node refuses its files", "nmae")
    await scene.node.cut_power()
    await scene.node.boot()


async def fail_in_sandbox(scene: Scene) -> None:
    """The user `edge` can read the file, but the service has a /tmp of its own."""
    await scene.node.run("echo '# none' >/tmp/services.toml && runuser -u edge cat /tmp/services.toml")
    async with _overridden(scene, 'cache.services_file = "/tmp/services.toml"'):
        await _install_in_vain(scene.node, "in its sandbox", "/tmp/services.toml")  # noqa: S108


async def fail_to_start(scene: Scene) -> None:
    """No check opens a port, so this mistake shows only at the start."""
    async with _overridden(scene, 'gossip.backup_bind = "10.77.99.1:7702"'):
        await _install_in_vain(scene.node, "edge has ended", "gossip.backup_bind", may_restart=True)


async def mistype_origins(scene: Scene) -> None:
    """The node would be ready, but without a stream."""
    typos = [(origin, f"{origin}:81") for origin in CLUSTER.origins]
    async with _described(scene.deployment, *typos):
        await _install_in_vain(scene.node, f"no longer gets {STREAM_PATH}", may_restart=True)


async def take_ports(scene: Scene) -> None:
    """Another program has a port that a node needs; then one that only HAProxy finds taken, at its reload."""
    await scene.node.run(_LISTEN.format(port=7784))
    async with _overridden(scene, 'public.proxy_protocol_bind = "0.0.0.0:7784"'):
        await _install_in_vain(scene.node, "tcp port 7784 is taken by python")
    await scene.node.run("systemctl stop squatter")
    balancer = scene.deployment.machines[scene.city.balancers[0]]
    await balancer.run(_LISTEN.format(port=81))
    edit = (
        "printf 'frontend more\\n bind :81\\n' >>edge-host/etc/haproxy/haproxy.cfg && "
        "sed -i 's/^  apply_haproxy /&0/' edge-host/install"
    )
    await _install_in_vain(balancer, "HAProxy has not taken its files", edit=edit, may_restart=True)
    await balancer.run("systemctl stop squatter")


async def add_and_remove_host(scene: Scene) -> None:
    """A further node gets the keys in use, and restarts no other. After its removal, its host is as before."""
    deployment = scene.deployment
    spare = deployment.machines[SPARE]
    before = await spare.snapshot()
    processes = [deployment.machines[host].main_pid("system.slice/edge.service") for host in NODES]
    last = f'{NODES[-1].name} = "{NODES[-1].address}"'
    async with _described(deployment, (last, f'{last}, {SPARE.name} = "{SPARE.address}"')) as changed:
        outputs = {host: await deployment.install_folder(host) for host in changed}
        expect("got the keys in use" in outputs[SPARE], f"{SPARE.name} has not asked for the keys")
        url = Ticket(Access(key_file=str(scene.audience.signer)), 0).url(
            f"https://{CLUSTER.domain}{STREAM_PATH}"
        )
        at_node = url.replace(f"https://{CLUSTER.domain}", f"http://{SPARE.address}:7780")
        proxied = ("--header", f"Host: {CLUSTER.domain}", "--header", "X-Forwarded-Proto: https")
        playlist = await deployment.curl(scene.city.balancers[0], *proxied, at_node)
        expect(playlist.startswith("#EXTM3U"), f"{SPARE.name} does not serve a viewer with a new token")
        await spare.run("edge doctor")
        join_key = await spare.ask("cat /etc/edge/join.key")
    await spare.run("edge-uninstall && rm -r edge-host")
    for host in (*BALANCERS, *NODES):
        await deployment.install_folder(host)
    await deployment.forget_folder(SPARE)
    await _expect_as_before(spare, before)
    members = json.loads(await deployment.get(scene.host, "/v1/members"))["members"]
    expect(len(members) == len(NODES), f"{SPARE.name} is still a member")
    expect(
        join_key != await scene.node.ask("cat /etc/edge/join.key"), "the removed host could get later keys"
    )
    now = [deployment.machines[host].main_pid("system.slice/edge.service") for host in NODES]
    expect(now == processes, "other nodes were restarted")


@asynccontextmanager
async def _described(deployment: Deployment, *replacements: tuple[str, str]) -> AsyncIterator[list[Host]]:
    """Write the folders of a changed description, and yield the hosts to install. Then write the former ones again."""
    former = text = deployment.description.read_text()
    for old, new in replacements:
        text = text.replace(f'"{old}"', f'"{new}"') if f'"{old}"' in text else text.replace(old, new)
    deployment.description.write_text(text)
    try:
        yield await deployment.init()
    finally:
        deployment.description.write_text(former)
        await deployment.init()


def _overridden(scene: Scene, line: str) -> AbstractAsyncContextManager[list[Host]]:
    first = f"[zones.{CLUSTER.zones[0].name}]"
    return _described(scene.deployment, (first, f"[overrides.{scene.host.name}]\n{line}\n\n{first}"))


async def _install_in_vain(
    machine: Machine, *words: str, edit: str = "true", may_restart: bool = False
) -> None:
    """The script must fail, say why, and leave the host as it was."""
    before = await machine.snapshot()
    process = machine.main_pid("system.slice/edge.service")
    copy = f"cp -aT {SHARED}/hosts/{machine.host.name} edge-host && {edit}"
    output = await machine.run(f'{copy} && {{ edge-host/install 2>&1 || echo "status $?"; }}')
    for text in (*words, "is as before", "status 1"):
        expect(text in output, f"the script does not say {text!r}: {output}")
    await _expect_as_before(machine, before)
    expect(may_restart or process == machine.main_pid("system.slice/edge.service"), "the node was restarted")


async def _expect_as_before(machine: Machine, before: set[str]) -> None:
    if differences := before ^ await machine.snapshot():
        raise StepError(f"{machine.host.name} has changed: {sorted(differences)}")
