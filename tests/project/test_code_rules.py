"""Examples that each rule of code_rules.py finds, and rules for documents, `make` targets and lock files."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

import code_rules as rules
from code_rules import Source
from manual.pages import MARKDOWN
from wait import PATIENCE_S

ROOT = Path(__file__).resolve().parents[2]


def test_program_fails_and_names_each_violation(tmp_path):
    (tmp_path / "edge").mkdir()
    (tmp_path / "edge/model.py").write_text("import time\nnow = time.time()")
    command = [sys.executable, rules.__file__]
    done = subprocess.run(
        command, cwd=tmp_path, capture_output=True, text=True, timeout=PATIENCE_S, check=False
    )
    assert done.returncode == 1
    assert done.stderr.splitlines() == [
        "edge/model.py:2: time.time in the core: pass time and randomness in",
        "edge/model.py:1: no other module imports this one",
    ]


def test_two_classes_of_the_subjects_need_two_names():
    paths = ("edge/decide/a.py", "edge/node/b.py", "edge/player/c.py")
    sources = [Source(Path(path), "class Place: ...\nclass _Row: ...") for path in paths]
    found = [(source.name, node.name, first) for source, node, first in rules.names_used_twice(sources)]
    assert found == [("edge.node.b", "Place", "edge.decide.a")]


VIOLATIONS = [
    (rules.own_http_client, "import aiohttp\naiohttp.ClientSession()"),
    (rules.long_function, "def f():\n" + "    pass\n" * 70),
    (rules.impure_core, "import random\nrandom.random()"),
    (rules.impure_core, "import random as r\nchoose = r.choice"),
    (rules.impure_core, "from random import shuffle\nshuffle([])"),
    (rules.impure_core, "import random\nrandom.Random.__init__\nrandom.seed(1)"),
    (rules.impure_core, "import time\nnow = time.monotonic()"),
    (rules.impure_core, "from time import monotonic as clock\ndef f(now=clock): ..."),
    (rules.impure_core, "from datetime import datetime\ndatetime.now()"),
    (rules.impure_core, "import os\nos.urandom(8)"),
    (rules.impure_core, "import uuid\nuuid.uuid4()"),
    (rules.impure_core, "order = hash('name')"),
    (rules.iterates_over_set, "for x in {1, 2}: ..."),
    (rules.iterates_over_set, "for x in set('ab'): ..."),
    (rules.iterates_over_set, "[x for x in {y for y in 'ab'}]"),
    (rules.iterates_over_set, "def f(a: set[str]):\n    return list(a)"),
    (rules.iterates_over_set, "def f(a, b):\n    c = set(a) - set(b)\n    for x in c: ..."),
    (rules.iterates_over_set, "for x in a.keys() - b: ..."),
    (rules.iterates_over_set, "class A:\n    a: frozenset[str]\n    def f(self):\n        ','.join(self.a)"),
    (rules.iterates_over_set, "class A:\n    def f(self):\n        self.a = set()\n        print(*self.a)"),
    (rules.left_over, "pass  # TO" + "DO: later"),
    (rules.imports_test_file, "from gossip.test_node import Bench"),
    (rules.imports_test_file, "from gossip import test_node"),
]
ALLOWED = [
    (rules.imports_test_file, "from aiohttp.test_utils import TestServer"),
    (rules.long_function, "def f():\n" + "    pass\n" * 69),
    (rules.long_function, "def __init__(self):\n" + "    pass\n" * 70),
    (rules.long_function, "def f():\n    return [\n" + "        1,\n" * 70 + "    ]"),
    (rules.impure_core, "import random\ndef f(r: random.Random):\n    return r.random()"),
    (rules.impure_core, "def f(time):\n    return time.now"),
    (rules.iterates_over_set, "for x in sorted({1, 2}): ..."),
    (rules.iterates_over_set, "def f(a: set[int]): ...\ndef g(a: list[int]):\n    for x in a: ..."),
    (rules.iterates_over_set, "present = 1 in {1, 2} and any(x for x in [1])"),
]


@pytest.mark.parametrize(("rule", "text"), VIOLATIONS)
def test_violation_is_found(rule, text):
    assert list(rule(Source(Path("edge/gossip/a.py"), text)))


@pytest.mark.parametrize(("rule", "text"), ALLOWED)
def test_allowed_code_is_accepted(rule, text):
    assert not list(rule(Source(Path("edge/gossip/a.py"), text)))


def test_rules_of_the_core_do_not_apply_elsewhere():
    source = Source(Path("edge/net/udp.py"), "import time\nnow = time.monotonic()\nlist({1})")
    assert not [*rules.impure_core(source), *rules.iterates_over_set(source)]


def test_unused_modules_are_found():
    texts = {"edge/a.py": "", "edge/b.py": "import edge.b\nfrom edge import c", "edge/c.py": ""}
    example = [Source(Path(path), text) for path, text in texts.items()]
    assert [source.name for source in rules.dead_modules(example)] == ["edge.a", "edge.b"]


def test_all_packages_have_tests():
    packages = sorted(path.parent.name for path in ROOT.glob("edge/*/__init__.py"))
    assert not [name for name in packages if not list(ROOT.glob(f"tests/{name}*/**/test_*.py"))]


def test_tests_are_no_packages():
    assert not list((ROOT / "tests").rglob("__init__.py")), "pytest runs with importmode=importlib"


def make_targets(makefile):
    return set(re.findall(r"^([a-z][a-z0-9-]*):", makefile, re.MULTILINE))


def mentioned_targets(text):
    """The words after `make` in the code of a Markdown page."""
    code = "\n".join(re.findall(r"```.*?```|`[^`\n]+`", text, re.DOTALL))
    return {word for line in re.findall(r"\bmake((?: [a-z][a-z0-9-]*)+)", code) for word in line.split()}


@pytest.mark.parametrize("page", ["README.md", "CONTRIBUTING.md"])
def test_mentioned_make_targets_exist(page):
    assert mentioned_targets("`make fly` and make sense\n```\nmake run ARGS=1\n```") == {"fly", "run"}
    mentioned = mentioned_targets((ROOT / page).read_text("utf-8"))
    assert mentioned
    assert not mentioned - make_targets((ROOT / "Makefile").read_text("utf-8"))


def installs_by_name(text):
    """The commands in a text that would take a package of this project's name from an index."""
    without_url = r"(?:\binstall|\buvx|\buv add)\b[^\n`]*[ '\"]edge[-_]coordinator(?![-/]|(?:\[\w+\])? @ )"
    # If a URL has a package of another name, pip looks for the given name in the index.
    wrong_name = r"(?:\bpipx? install|\buvx|\buv add)\b[^\n`#]*[ '\"]edge(?![-_/\w])"
    return re.findall(f"{without_url}|{wrong_name}", text)


def test_nothing_tells_users_to_install_the_project_from_an_index():
    """The name is not ours there."""
    assert installs_by_name("pip install -U 'edge-coordinator[tracing]'")
    assert installs_by_name("pip install 'edge[loadtest] @ git+https://git.example.com/edge.git'")
    assert not installs_by_name("pip install edge_coordinator-1.0-py3-none-any.whl")
    assert not [page for page in MARKDOWN if installs_by_name(page.read_text("utf-8"))]
    sources = rules.read_sources(ROOT, "edge", "loadtest")
    assert not [source.path for source in sources if installs_by_name(source.text)]


LOCKS = [
    "requirements-dev.lock",
    "requirements.lock",
    "requirements-tracing.lock",
    "loadtest/requirements.lock",
]


def registries(lock):
    """Lines of a lock file that name a package registry."""
    return re.findall(r"^.*://.*$|^ *-(?:i|f|-[a-z-]*(?:index|find-links|host)).*$", lock, re.MULTILINE)


def pinned_packages(lock):
    """Name and version of each package; one package may have several versions for different Pythons."""
    return re.findall(r"^([a-z0-9.-]+(?:\[[^\]]+\])?)==(\S+)", lock, re.MULTILINE)


@pytest.mark.parametrize("name", LOCKS)
def test_lock_files_have_digests_and_name_no_registry(name):
    lock = (ROOT / name).read_text("utf-8")
    assert not registries(lock)
    assert len(re.findall(r"==.*\\\n    --hash=sha256:", lock)) == len(pinned_packages(lock)) > 0


def test_registries_in_lock_files_are_found():
    assert len(registries("--index-url x\nclick==8\n  --find-links y\nz @ https://example.org/z.whl")) == 3
    assert not registries("click==8.1 \\\n    --hash=sha256:00\n    # via edge-coordinator (pyproject.toml)")


def test_development_lock_has_the_versions_of_all_others():
    development, *others = (set(pinned_packages((ROOT / name).read_text("utf-8"))) for name in LOCKS)
    assert all(packages <= development for packages in others)
