"""A mock of `kind` or `minikube`, whichever it is called as. It hands out the cluster of the tests.

As `docker` or `podman`, it lists and starts the mock's nodes, and leaves all else to the real program. Commands for a
node run here, which suits only a cluster whose pods are all in this network namespace.

Its state is in the folder above its own: it appends its arguments to `calls`, and copies `kubeconfig`. While the file
`stopped` exists, the cluster is stopped. The next loads fail, one for each file `failing-load*`; others run E2E_LOAD.
"""

import json
import os
import shlex
import subprocess
import sys
from pathlib import Path

folder = Path(sys.argv[0]).parent.parent
call = [Path(sys.argv[0]).name, *sys.argv[1:]]
environment = json.loads((folder / "environment").read_text())  # of the tests
created, stopped = folder / "created", folder / "stopped"
NODES = ["trial-control-plane", "trial-worker"]
with (folder / "calls").open("a") as calls:
    print(*call, file=calls)


def hand_out(context):
    config = json.loads((folder / "kubeconfig").read_text())
    config["contexts"][0]["name"] = config["current-context"] = context
    Path(os.environ["KUBECONFIG"]).write_text(json.dumps(config))


def load(archive, name, status_of_failure):
    assert name == created.read_text()
    for failure in folder.glob("failing-load*"):
        failure.unlink()
        sys.exit(status_of_failure)
    subprocess.run([*shlex.split(environment["E2E_LOAD"]), archive], env=environment, check=True)


match call:
    case ["docker" | "podman", "start", *nodes]:
        assert nodes == NODES
        stopped.unlink(missing_ok=True)
    case ["docker" | "podman", "ps", "--all", label, "--format={{.Names}}"]:
        is_created = (
            created.exists() and label == f"--filter=label=io.x-k8s.kind.cluster={created.read_text()}"
        )
        sys.stdout.write("\n".join(NODES) * is_created)
    case ["docker" | "podman", "exec", _, *command]:
        os.execvpe(command[0], command, environment)
    case ["minikube", "ssh", "--profile", _, "--node", _, command]:
        os.execvpe("sh", ["sh", "-c", command.removeprefix("sudo ")], environment)
    case ["docker" | "podman", *_]:
        os.execvpe(call[0], call, environment)
    case ["kind", "version"]:
        sys.stdout.write("kind v0.31.0 go1.26.1 linux/amd64\n")
    case ["minikube", "version", "--short"]:
        sys.stdout.write("v1.38.1\n")
    case ["kind", "create", "cluster", "--name", name, *options] if not created.exists():
        assert not options or (options[0] == "--config" and Path(options[1]).is_file())
        created.write_text(name)
        hand_out(f"kind-{name}")
    case ["kind", "export", "kubeconfig", "--name", name] if created.exists() and not stopped.exists():
        hand_out(f"kind-{name}")
    case ["minikube", "start", "--profile", name, *_, "--nodes", "1" | "3"]:
        created.write_text(name)
        stopped.unlink(missing_ok=True)
        hand_out(name)
    case ["kind", "load", "image-archive", archive, "--name", name]:
        load(archive, name, 1)
    case ["minikube", "image", "load", archive, "--profile", name]:
        load(archive, name, 0)
    case ["kind", "delete", "cluster", "--name", name] | ["minikube", "delete", "--profile", name]:
        assert name == created.read_text()
        created.unlink()
    case _:
        sys.exit(f"the mock does not expect: {call}")
