"""Installs the chart on a kind or minikube cluster of its own, and forwards the stream, the live page and Grafana.

The cluster has its own kubeconfig, so your contexts are neither used nor changed. A second run reuses the cluster.
"""

from __future__ import annotations

import argparse
import base64
import shlex
import signal
import sys
import time
from pathlib import Path

from trial.cluster import CLUSTER, RELEASE, Cluster
from trial.commands import ROOT, TrialError, run
from trial.forwards import HOST, Forwards, choose_ports
from trial.image import BUILT, Image, build
from trial.prerequisites import TOOLS, choose_programs, inotify_problem


def deploy(cluster: Cluster, image: Image, values: list[Path], *, one_node: bool) -> None:
    """The steps from an image to a tested release."""
    try:
        print(f"==> starting the {cluster.tool} cluster {CLUSTER}")
        cluster.start(one_node=one_node)
        print("==> loading the image")
        cluster.load(image)
    except TrialError as error:
        raise TrialError(f"{error}\nTo begin again with a new cluster: {cluster.remove_command}") from None
    try:
        print("==> installing the chart; the first time, the cluster downloads nginx, Prometheus and Grafana")
        cluster.install([*image.helm_options(), *(f"--values={path.resolve()}" for path in values)])
        print("==> testing it")
        run(*cluster.helm, "test", RELEASE, quiet=True)
    except TrialError as error:
        look = f"kubectl --kubeconfig {shlex.quote(str(cluster.kubeconfig))} -n {cluster.namespace} get pods,events"
        raise TrialError(f"{error}\nTo see why: {look}") from None


def serve(cluster: Cluster, ports: dict[str, int]) -> None:
    """Forward the ports and print their addresses; runs until it is interrupted."""
    if not cluster.get("service", f"{RELEASE}-grafana"):
        del ports["Grafana"]
    token = base64.b64decode(cluster.get("secret", f"{RELEASE}-admin")["data"]["token"]).decode()
    grafana = f"http://{HOST}:{ports['Grafana']}/" if "Grafana" in ports else "not installed"
    forwards = Forwards(cluster, ports)
    try:
        forwards.wait_until_open()
        print(f"""
stream      http://{HOST}:{ports["stream"]}/v1/route/live/main.m3u8
live page   http://{HOST}:{ports["live page"]}/
its token   {token}
Grafana     {grafana}

To see a pod leave and come back, in another terminal:
  export KUBECONFIG={shlex.quote(str(cluster.kubeconfig))}
  kubectl -n {cluster.namespace} delete pod {RELEASE}-1

The addresses work until Ctrl-C. The cluster stays; to remove it:
  {cluster.remove_command}""")
        while True:
            time.sleep(1)
            forwards.update()
    finally:
        forwards.close()


def parse_arguments() -> argparse.Namespace:
    """The options of the command line."""
    parser = argparse.ArgumentParser(prog="make try-kubernetes ARGS=…", description=__doc__)
    add = parser.add_argument
    add("--tool", choices=TOOLS, help="default: kind if it is installed, else minikube")
    add("--remove", action="store_true", help="delete the cluster")
    add("--values", type=Path, action="append", default=[], metavar="FILE", help="more values for the chart")
    add(
        "--image",
        type=Path,
        metavar="ARCHIVE",
        help="use this archive of `make image` instead of building one",
    )
    add("--namespace", default="edge", help="default: edge")
    add(
        "--folder",
        type=Path,
        default=ROOT / "build",
        help="for the cluster's kubeconfig, the image and a log; default: build",
    )
    return parser.parse_args()


def try_out(options: argparse.Namespace) -> None:
    """Check all that is needed, and then take all steps."""
    installs = not options.remove
    programs = choose_programs(options.tool, builds=installs and not options.image, installs=installs)
    folder = options.folder.resolve()
    cluster = Cluster(programs, folder, options.namespace)
    if options.remove:
        cluster.remove()
        return
    for path in options.values:
        if not path.is_file():
            raise TrialError(f"--values: {path} is not a file")
    ports = choose_ports()
    folder.mkdir(parents=True, exist_ok=True)
    if options.image:
        image, built = Image.read(options.image), ""
    else:
        print(f"==> building the image with {programs.engine}")
        image, built = build(programs.engine, folder / f"{CLUSTER}.tar"), BUILT
    if problem := inotify_problem(programs.engine, built):
        print(problem)
    deploy(cluster, image, options.values, one_node=bool(problem))
    serve(cluster, ports)


def main() -> int:
    """Run the command; returns its exit status."""
    options = parse_arguments()
    sys.stdout.reconfigure(line_buffering=True)  # type: ignore[union-attr]
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        try_out(options)
    except (TrialError, OSError) as error:
        print(f"try-kubernetes: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("\nstopped; `make try-kubernetes` continues with the same cluster")
    return 0


if __name__ == "__main__":
    sys.exit(main())
