"""`edge run`: one node."""

import asyncio
import logging

import click

from edge.app import Node
from edge.cli.examples import examples
from edge.cli.local_node import refuse_root
from edge.cli.service import run_service
from edge.cli.settings import load_node_settings, settings_options
from edge.config import changed_settings
from edge.kubernetes.platform import connect_kubernetes, with_kubernetes_zone
from edge.model import ConfigError
from edge.net.logs import configure_logging

log = logging.getLogger(__name__)


@click.command(
    epilog=examples(
        "edge run --config /etc/edge/edge.toml",
        "edge run --node-name b --gossip-seeds 10.0.0.5:7700 --gossip-keys-file cluster.key",
    )
)
@click.option("--exit-with-parent", is_flag=True, help="Leave gracefully when standard input ends.")
@settings_options
def run(file: str | None, exit_with_parent: bool, **flags: str | None) -> None:
    """Run a node: gossip, cache, routing.

    Settings come from flags, EDGE_* variables and a TOML file, in this order of strength. SIGHUP reads them again,
    applies changed services, and reports which changes need a restart.
    """
    refuse_root(file)
    config = load_node_settings(file, flags)
    configure_logging(config.log)
    node: Node | None = None

    def reload() -> None:
        if node:
            node.services.reload()
        try:
            new = load_node_settings(file, flags)
        except ConfigError as error:
            log.error("the settings stay as they are: %s", error)
            return
        configure_logging(new.log)
        changed = [path for path in changed_settings(config, new) if not path.startswith("log.")]
        if changed:
            log.warning("these settings have changed and need a restart: %s", ", ".join(changed))
        else:
            log.info("the settings were read again; nothing needs a restart")

    async def work(stop: asyncio.Event) -> None:
        nonlocal node
        async with connect_kubernetes(config) as kubernetes:
            node = Node(await with_kubernetes_zone(config, kubernetes), kubernetes)
            await node.run(stop, on_ready=lambda: None)

    run_service(work, exit_with_parent=exit_with_parent, on_hangup=reload)
