"""Runs the commands of the manual, as a reader would. tests/processes/test_paid_match.py runs those of that page."""

import json
import re
import sys
import time
import tomllib
from pathlib import Path

import pytest

from certificates import Authority
from manual.pages import MANUAL, ROOT, blocks
from manual.shell import open_shell
from needs import needs
from wait import PATIENCE_S

# These pages use the two nodes of reference/single-nodes.md, as they are.
WITH_TWO_NODES = (
    "troubleshooting",
    "purge",
    "events",
    "report",
    "overload",
    "loadtest",
    "keys",
    "other-cdns",  # last, because it ends with all viewers at another CDN
)
# These use the first node alone. It is restarted with the settings that a page has given before a command.
WITH_THEIR_SETTINGS = (
    *("backup-encoders", "origins", "services", "caching", "routing", "signing", "tls", "dns"),
    "monitoring",  # last, because its variables stay
)
OTHERS = ("README", "quickstart", "zone-addresses", "transport", "operations", "nginx", "paid-match")
FAILED = "-- failed --"
# Load tests are short and small. Their verdict, exit code 1, depends on how busy the machine is.
LOAD = (r"--viewers \d+ --duration \w+", "--viewers 3 --duration 2s || [ $? = 1 ]")


class Reader:
    """Types commands into one shell. `sudo` does nothing, and /etc and /var are below `folder`."""

    def __init__(self, run, folder):
        self._run, self.folder = run, folder
        run(f"sudo() {{ \"$@\"; }}; trap 'echo {FAILED}' ERR; export USER=$(id -un)")

    def localize(self, text):
        return re.sub(r"(?<![\w.])/(etc|var)/", rf"{self.folder}/\1/", text)

    def type(self, command, expected=None):
        """Run a command that must succeed. A reader takes some seconds, so it is repeated until its output fits."""
        ends_at = time.monotonic() + PATIENCE_S
        while True:
            output = self._run(re.sub(*LOAD, self.localize(command)))
            if FAILED not in output and re.fullmatch(expected or ".*", output):
                return output
            logs = "".join(one.read_text()[-2000:] for one in self.folder.glob("*.log"))
            assert expected, f"{command}\n{output}\n{logs}"
            assert time.monotonic() < ends_at, f"{command}\n{output}\n{logs}"
            time.sleep(0.1)

    def follow(self, *shown):
        for block in shown:
            for command, expected in block.commands() if block.is_run else ():
                self.type(command, expected)

    def wait_for(self, url):
        self.type(f"curl -skf -o /dev/null {url}", ".*")


@pytest.fixture
def reader(tmp_path):
    with open_shell(tmp_path) as run:
        yield Reader(run, tmp_path)


def page(name):
    return blocks(f"docs/{name}.md")


def test_each_page_with_commands_is_run():
    with_commands = {one.stem for one in MANUAL if any(block.is_run for block in blocks(one))}
    assert with_commands == {*WITH_TWO_NODES, *WITH_THEIR_SETTINGS, *OTHERS}


@pytest.mark.integration
@needs("curl", "unshare", "ip")
def test_readme(reader):
    look, start, fail, load = (block for block in blocks(ROOT / "README.md") if block.is_run)
    (reader.folder / ".venv").symlink_to(Path(sys.executable).parents[1])
    reader.type("edge origin --bind 127.0.0.1:8080 > origin.log 2>&1 &")
    reader.follow(start)
    reader.type("edge members", ".*3 of 3 alive.*")
    reader.follow(look, fail)  # the page gives the first for the demo, which takes long to start
    reader.type("edge members", ".*edge-2 unreachable.*")
    reader.follow(load)
    assert list(reader.folder.glob("build/drive/*/report.html"))


@pytest.mark.integration
@needs("nginx", "curl", "unshare", "ip")
def test_nginx_page(reader):
    reader.follow(*page("nginx"))
    reader.type("kill $(jobs -p); wait")


@pytest.mark.integration
@needs("unshare", "ip")
def test_quick_start(reader):
    (description,) = (block.text for block in page("quickstart") if block.language == "toml")
    assert len(description.splitlines()) <= 30
    (reader.folder / "cluster.toml").write_text(description)
    files = Authority(reader.folder).sign("tls", "cdn.example.com", "*.cdn.example.com")
    (reader.folder / "cdn.pem").write_text("".join(file.read_text() for file in files))
    reader.follow(*page("quickstart"))


def to_toml(sections):
    lines = []
    for name, tables in sections.items():
        for table in tables if isinstance(tables, list) else [tables]:
            lines.append(f"[[{name}]]" if isinstance(tables, list) else f"[{name}]")
            lines += [f"{key} = {json.dumps(value)}" for key, value in table.items()]
    return "\n".join(lines)


class FirstNode:
    """The node of /etc/edge, in place of systemd."""

    def __init__(self, reader):
        self._reader, self._file = reader, reader.folder / "etc/edge/edge.toml"
        self._initial = self._file.read_text()
        self._command = re.search(r"ExecStart=(.*)", self._file.with_name("edge.service").read_text())[1]

    def start(self):
        self._reader.type(f"{self._command} --node-drain-s 0 2>> edge-1.log & first=$!")

    def restart_with(self, text):
        """Put the lines of `text` into their sections of the file that `edge init` wrote."""
        settings = tomllib.loads(self._initial)
        # Without seeds and stored peers, it does not wait for the second node.
        settings["gossip"]["seeds"] = []
        for name, added in tomllib.loads(self._reader.localize(text)).items():
            settings[name] = added if isinstance(added, list) else settings.get(name, {}) | added
        if "origins" in settings["cache"]:
            del settings["cache"]["origin"]
        self._reader.type("kill $first; wait $first; rm -f /etc/edge/state/* /var/cache/edge/state.db*")
        self._file.write_text(to_toml(settings))
        self.start()
        self._reader.wait_for(f"{settings['admin']['bind']}/readyz")


def write_certificates(folder):
    """The files that the pages take for granted."""
    (folder / "etc/haproxy").mkdir()
    (folder / "etc/keepalived").mkdir()
    (tls := folder / "etc/edge/tls").mkdir()
    authority = Authority(tls)
    authority.ca_file.rename(tls / "ca.crt")
    files = authority.sign("tls", "cdn.example.com", "*.cdn.example.com")
    (folder / "etc/haproxy/pune.pem").write_text("".join(one.read_text() for one in files))


@pytest.mark.nightly
@pytest.mark.integration
@needs("curl", "unshare", "ip", "jq", "haproxy", "promtool")
def test_two_nodes_and_the_pages_that_use_them(reader):
    reader.type("ip address add 10.0.0.0/24 dev lo; edge origin --bind 0.0.0.0:80 > origin.log 2>&1 &")
    init, *checks = (block for block in page("reference/single-nodes") if block.is_run)
    reader.follow(init)
    first = FirstNode(reader)
    first.start()
    second = init.text.replace("/etc/edge", "second").replace("edge-1", "edge-2")
    reader.type("mkdir second; cp /etc/edge/cluster.key second")
    reader.type(second.replace("--address 10.0.0.1", "--address 10.0.0.2"))
    reader.type("edge run --config second/edge.toml --admin-bind 127.0.0.2:7701 2> edge-2.log & second=$!")
    reader.follow(*checks)
    write_certificates(reader.folder)
    for name in (*WITH_TWO_NODES, "zone-addresses", "transport"):
        reader.follow(*page(name))

    *while_both_run, forget = page("operations")
    reader.follow(*while_both_run)
    reader.type("kill $second; wait $second")
    reader.follow(forget)

    for name in WITH_THEIR_SETTINGS:
        settings = None
        for block in page(name):
            if block.language == "toml":
                settings = block.text
            elif block.is_run and settings:
                first.restart_with(settings)
                settings = None
            reader.follow(block)
    assert not any("Traceback" in one.read_text() for one in reader.folder.glob("*.log"))
