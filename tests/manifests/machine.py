"""A user's machine, on which `make try-kubernetes` runs."""

import io
import json
import os
import secrets
import shutil
import signal
import subprocess
import sys
import tarfile
from pathlib import Path

from kube.commands import until
from needs import OLDEST_PYTHON
from trial.prerequisites import INOTIFY_FILE

MANIFESTS = Path(__file__).resolve().parents[2] / "manifests"
USER_KUBECONFIG = "the user's own kubeconfig, which no program may read or change"
START_S = 900


class Machine:
    """It has only the programs that a test installs, and Python 3.9 if `make tools` has installed that."""

    def __init__(self, folder):
        self.folder = folder
        self.process = None
        self.inotify_instances = None  # a limit that the trial sees in place of the real one; needs root
        (folder / "bin").mkdir()
        (folder / "user-kubeconfig").write_text(USER_KUBECONFIG)
        (folder / "environment").write_text(json.dumps(dict(os.environ)))

    def install(self, *programs):
        for name in programs:
            (self.folder / "bin" / name).symlink_to(shutil.which(name))

    def install_mocks(self, *programs):
        """Of mock_programs.py."""
        for name in programs:
            self._write(
                name, f"#!{sys.executable}\n{Path(__file__).with_name('mock_programs.py').read_text()}"
            )

    def install_scripts(self, **scripts):
        """Mocks that are one line for the shell."""
        for name, script in scripts.items():
            self._write(name, f'#!/bin/sh\necho {name} "$@" >>"$HOME/calls"\n{script}\n')

    def _write(self, name, text):
        (self.folder / "bin" / name).write_text(text)
        (self.folder / "bin" / name).chmod(0o755)

    def empty_archive(self):
        """It names an image that no cluster has."""
        manifest = [{"RepoTags": [f"localhost/edge:{secrets.token_hex(4)}"], "Config": "1.json"}]
        content, entry = json.dumps(manifest).encode(), tarfile.TarInfo("manifest.json")
        entry.size = len(content)
        with tarfile.open(self.folder / "empty.tar", "w") as archive:
            archive.addfile(entry, io.BytesIO(content))
        return self.folder / "empty.tar"

    def start(self, *options):
        """Run the trial until it has printed the addresses or has ended; returns its output."""
        self.process, output = self._run("try_kubernetes.py", options)
        until(lambda: self.process.poll() is not None or "Ctrl-C" in output.read_text(), START_S, "it is up")
        return output.read_text()

    def play_match(self, *options):
        """Run `make try-match`; its exit status and output."""
        process, output = self._run("try_match.py", options)
        try:
            return process.wait(START_S), output.read_text()
        finally:
            process.kill()

    def _run(self, script_name, options):
        python = shutil.which(OLDEST_PYTHON) or sys.executable
        command = [python, MANIFESTS / script_name, "--folder", self.folder, *options]
        if self.inotify_instances:
            (self.folder / "limit").write_text(f"{self.inotify_instances}\n")
            script = f'{shutil.which("mount")} --bind "$HOME/limit" {INOTIFY_FILE} && exec "$@"'
            command = [shutil.which("unshare"), "--mount", "/bin/sh", "-c", script, "sh", *command]
        env = {
            "PATH": str(self.folder / "bin"),
            "HOME": str(self.folder),
            "KUBECONFIG": str(self.folder / "user-kubeconfig"),
            "HELM_KUBEAPISERVER": "https://127.0.0.1:1",
        }
        output = self.folder / f"{script_name}.output"
        with output.open("w") as file:
            return subprocess.Popen(command, env=env, stdout=file, stderr=file), output

    def stop(self):
        """Ctrl-C; the exit status."""
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(30)

    def close(self):
        if self.process:
            self.stop()
        assert (self.folder / "user-kubeconfig").read_text() == USER_KUBECONFIG

    def take_calls(self, *subcommands):
        """The calls of the mocks with these subcommands since the last time, as lists of words."""
        path = self.folder / "calls"
        calls = [line.split() for line in path.read_text().splitlines()] if path.exists() else []
        path.unlink(missing_ok=True)
        return [call for call in calls if call[1] in subcommands]
