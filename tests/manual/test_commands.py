"""Runs the commands of the manual, as a reader would. Those of paid-match.md and tls.md have their own tests."""

import re
import sys
import time
from pathlib import Path

import pytest

from certificates import Authority
from manual.cluster import EXAMPLE, with_lines
from manual.pages import MANUAL, ROOT, blocks
from manual.shell import open_shell
from needs import needs
from wait import PATIENCE_S

# These pages use the two nodes of `TWO_NODES`, as they are.
WITH_TWO_NODES = (
    *("troubleshooting", "purge", "events", "report", "overload", "loadtest", "monitoring"),
    "other-cdns",  # last, because it ends with all viewers at another CDN
)
# These use the first node alone. It is restarted with the files that a page gives before its first command.
WITH_THEIR_SETTINGS = ("backup-encoders", "origins", "services", "caching", "routing", "paid-access")
OTHERS = ("README", "hosts", "operations", "by-hand", "nginx", "paid-match", "tls")
TWO_NODES = """
origins = ["http://10.0.0.9:80"]
zones.pune.nodes = { pune-1 = "10.0.0.1", pune-2 = "10.0.0.2" }
"""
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
    """The page gives these commands for the demo, which takes long to start."""
    (reader.folder / ".venv").symlink_to(Path(sys.executable).parents[1])
    reader.type("edge run --node-zone pune 2> edge.log &")
    reader.wait_for("127.0.0.1:7701/readyz")
    reader.follow(*blocks(ROOT / "README.md"))


@pytest.mark.integration
@needs("nginx", "curl", "unshare", "ip")
def test_nginx_page(reader):
    reader.follow(*page("nginx"))
    reader.type("kill $(jobs -p); wait")


@pytest.mark.integration
@needs("unshare", "ip")
def test_hosts_page(reader):
    assert len(EXAMPLE.splitlines()) <= 30
    (reader.folder / "cluster.toml").write_text(EXAMPLE)
    files = Authority(reader.folder).sign("tls", "cdn.example.com", "*.cdn.example.com")
    (reader.folder / "cdn.pem").write_text("".join(file.read_text() for file in files))
    reader.follow(*page("hosts"))


class Hosts:
    """The nodes of a cluster file, in place of the script and systemd. /etc/edge is that of the first."""

    def __init__(self, reader):
        self._reader = reader
        reader.type("ip address add 10.0.0.0/24 dev lo; edge origin --bind 0.0.0.0:80 > origin.log 2>&1 &")
        reader.type("export EDGE_ADMIN=http://10.0.0.1:7701 EDGE_ADMIN_TOKEN_FILE=/etc/edge/admin.token")

    def install(self, description):
        (self._reader.folder / "cluster.toml").write_text(description)
        self._reader.type("edge init hosts --cluster cluster.toml; cp hosts/keys/admin.token .")

    def start(self, name, job, *flags):
        root = self._reader.folder / ("" if name == "pune-1" else name)
        self._reader.type(f"mkdir -p {root}/var/lib/edge; cp -r hosts/{name}/etc {root}")
        file = root / "etc/edge/edge.toml"
        file.write_text(re.sub('"/(etc|var)/', rf'"{root}/\1/', file.read_text()))
        flags = " ".join(("--cache-backend embedded --node-drain-s 0", *flags))
        self._reader.type(f"edge run --config {file} {flags} 2>> {name}.log & {job}=$!")

    def restart_alone(self, description):
        self._reader.type("kill $first; wait $first; rm -r /var/lib/edge")
        self.install(description)
        self.start("pune-1", "first", "--gossip-seeds 10.0.0.1:7700")
        self._reader.wait_for("10.0.0.1:7701/readyz")


@pytest.mark.nightly
@pytest.mark.integration
@needs("curl", "unshare", "ip", "jq")
def test_cluster_file_and_the_pages_that_use_it(reader):
    hosts = Hosts(reader)
    hosts.install(TWO_NODES)
    hosts.start("pune-1", "first")
    hosts.start("pune-2", "second")
    reader.type("edge members", ".*2 of 2 alive.*")
    reader.wait_for("10.0.0.2:7701/readyz")
    for name in WITH_TWO_NODES:
        reader.follow(*page(name))

    operations = page("operations")
    (forget,) = (block for block in operations if "members forget" in block.text)
    reader.follow(*(block for block in operations if block != forget))
    reader.type("kill $second; wait $second")
    reader.follow(forget)

    for name in WITH_THEIR_SETTINGS:
        description, is_started = TWO_NODES, False
        for block in page(name):
            if block.file == "cluster.toml":
                description = with_lines(description, block.text)
            elif block.file == "services.toml":
                (reader.folder / block.file).write_text(block.text)
            elif block.is_run and not is_started:
                hosts.restart_alone(description)
                is_started = True
            reader.follow(block)
    assert not any("Traceback" in one.read_text() for one in reader.folder.glob("*.log"))


def write_certificates(folder):
    """The files that the page takes for granted."""
    (folder / "etc/haproxy").mkdir()
    (folder / "etc/keepalived").mkdir()
    (tls := folder / "etc/edge/tls").mkdir()
    authority = Authority(tls)
    authority.ca_file.rename(tls / "ca.crt")
    files = authority.sign("tls", "cdn.example.com", "*.cdn.example.com")
    (folder / "etc/haproxy/pune.pem").write_text("".join(one.read_text() for one in files))


@pytest.mark.nightly
@pytest.mark.integration
@needs("curl", "unshare", "ip", "haproxy", "promtool")
def test_nodes_by_hand(reader):
    reader.type("ip address add 10.0.0.0/24 dev lo; edge origin --bind 0.0.0.0:80 > origin.log 2>&1 &")
    init, *others = page("by-hand")
    reader.follow(init)
    write_certificates(reader.folder)
    second = init.text.replace("/etc/edge", "second").replace("edge-1", "edge-2")
    reader.type("mkdir second; cp /etc/edge/cluster.key second")
    reader.type(second.replace("--address 10.0.0.1", "--address 10.0.0.2"))
    reader.type("edge run --config second/edge.toml --admin-bind 127.0.0.2:7701 2> edge-2.log &")

    file = reader.folder / "etc/edge/edge.toml"
    initial = file.read_text()
    command = re.search(r"ExecStart=(.*)", file.with_name("edge.service").read_text())[1]
    start = f"{command} --node-drain-s 0 2>> edge-1.log & first=$!"
    reader.type(start)
    for block in others:
        if block.language == "toml":
            reader.type("kill $first; wait $first")
            file.write_text(with_lines(initial, reader.localize(block.text)))
            reader.type(start)
            reader.wait_for(f"{'10' if '[admin]' in block.text else '127'}.0.0.1:7701/readyz")
        reader.follow(block)
    assert not any("Traceback" in one.read_text() for one in reader.folder.glob("*.log"))
