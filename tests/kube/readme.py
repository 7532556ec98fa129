"""Runs the commands of the chart's README and reference as they are written."""

import os
import re
import shlex
import sys
from pathlib import Path

import yaml

from helm.render import CHART, PAGES, ROOT, code_blocks, documented_files, merged
from kube.commands import kubectl, run
from kube.releases import images

SECTIONS = {
    text.partition("\n")[0]: code_blocks(text, "sh")
    for page in PAGES
    for text in re.split(r"\n###? ", (CHART / page).read_text("utf-8"))
}
COMMANDS_S = 600


class Reader:
    """A user with the documented files in a folder. `helm install` also gets `values`, to scale down."""

    def __init__(self, namespace, folder, values):
        self._folder = folder
        (folder / "helm").symlink_to(ROOT / "helm")
        for name, text in documented_files().items():
            (folder / name).write_text(text)
        (folder / "small.yaml").write_text(yaml.safe_dump(merged(images(), values)))
        config = folder / "kubeconfig"
        config.touch(0o600)
        config.write_text(kubectl("config", "view", "--minify", "--flatten"))
        kubectl("config", "set-context", "--current", f"--namespace={namespace}", f"--kubeconfig={config}")

    def run(self, script):
        """The output of some commands, which must all succeed."""
        path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        start = f"""
            cd {shlex.quote(str(self._folder))}
            export KUBECONFIG=$PWD/kubeconfig PATH={shlex.quote(path)}
            helm() {{ if [ "$1" = install ]; then command helm "$@" -f small.yaml; else command helm "$@"; fi; }}
        """
        return run("bash", "-euo", "pipefail", "-c", f"{start}\n{script}", timeout_s=COMMANDS_S)

    def follow(self, heading, block=0, values=""):
        """Run a block of commands of a section; `values` is one more file for its upgrades."""
        script = SECTIONS[heading][block]
        return self.run(script.replace("helm upgrade", f"helm upgrade -f {values}") if values else script)
