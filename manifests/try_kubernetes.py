"""Installs three cities on a kind or minikube cluster of its own, and forwards the stream, the live page and Grafana.

The cluster has its own kubeconfig, so your contexts are neither used nor changed. A second run reuses the cluster.
"""

from __future__ import annotations

import argparse
import base64
import sys
import time
from pathlib import Path

from trial.cluster import CLUSTER, RELEASE, Cluster
from trial.commands import TrialError, run
from trial.forwards import HOST, Forwards, choose_ports
from trial.image import BUILT, Image, build
from trial.prerequisites import choose_programs, inotify_problem
from trial.program import create_parser, run_program


def deploy(cluster: Cluster, image: Image, values: list[Path], port: int, *, one_node: bool) -> None:
    """The steps from an image to a tested release, whose viewers come by a `port` of this machine."""
    try:
        print(f"==> starting the {cluster.tool} cluster {CLUSTER}")
        cluster.start(one_node=one_node)
        print("==> loading the image")
        cluster.load(image)
    except TrialError as error:
        raise TrialError(f"{error}\nTo begin again with a new cluster: {cluster.remove_command}") from None
    try:
        print(
            "==> installing the chart; the first time, the cluster downloads nginx, HAProxy, Prometheus and Grafana"
        )
        files = [f"--values={path.resolve()}" for path in values]
        cluster.install([*image.helm_options(), f"--set=domain=localhost:{port}", *files])
        print("==> testing it")
        run(*cluster.helm, "test", RELEASE, quiet=True)
    except TrialError as error:
        raise TrialError(f"{error}\nTo see why: {cluster.look_command}") from None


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
stream      http://localhost:{ports["stream"]}/v1/route/live/main.m3u8
live page   http://{HOST}:{ports["live page"]}/
its token   {token}
Grafana     {grafana}

To play a match with a peak in Mumbai and a cut of Pune, in another terminal:
  make try-match ARGS='--cut pune --tool {cluster.tool}'

The addresses work until Ctrl-C. The cluster stays; to remove it:
  {cluster.remove_command}""")
        while True:
            time.sleep(1)
            forwards.update()
    finally:
        forwards.close()


def try_out(options: argparse.Namespace) -> None:
    """Check all that is needed, and then take all steps."""
    programs = choose_programs(options.tool, installs=not options.remove)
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
    deploy(cluster, image, options.values, ports["stream"], one_node=bool(problem))
    serve(cluster, ports)


if __name__ == "__main__":
    parser = create_parser("try-kubernetes", __doc__, "image")
    parser.add_argument("--remove", action="store_true", help="delete the cluster")
    parser.add_argument(
        "--values", type=Path, action="append", default=[], metavar="FILE", help="more values for the chart"
    )
    arguments = parser.parse_args()
    after_stop = "`make try-kubernetes` continues with the same cluster"
    sys.exit(run_program("try-kubernetes", lambda: try_out(arguments), after_stop))
