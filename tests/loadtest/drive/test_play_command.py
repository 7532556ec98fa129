"""`edge loadtest`: mistakes of the user, a missing extra, and expectations."""

import re
import subprocess
import sys

import pytest
from click.testing import CliRunner

from edge.cli import main
from loadtest.load.drive.counters import Counters
from loadtest.load.drive.report import add_results, complete
from loadtest.load.drive.verdicts import scenario_expectations
from loadtest.load.report.files import holds
from loadtest.load.scenario.load import parse
from wait import PATIENCE_S

URL = "http://127.0.0.1:9/a.m3u8"
WITHOUT_EXTRA = "import runpy, sys; sys.modules.update(hdrh=None, numpy=None, matplotlib=None, psutil=None); "


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (URL, "one viewer could not play it: unreachable"),
        ("video.example.com/a.m3u8", "is not an HTTP address"),
        ("http://[::1/a.m3u8", "is not an HTTP address"),
        (f"{URL}?t={{token}}", "add --tokens"),
        (f"{URL} --tokens tokens", "would have no effect"),
        (f"{URL}?t={{token}} --tokens words", "words, line 2: has a space"),
        (f"{URL}?zone={{city}}", "add e.g. --city"),
        (f"{URL} --city london=1", "would have no effect"),
        (f"{URL} --header secret", "--header: has no valid name and value"),
        (f"{URL} --cookie a=1;path=/", "without attributes"),
        (f"{URL} --ca-file tokens", "name a PEM file"),
        (f"{URL} --connect-to proxy", "--connect-to"),
        (f"{URL} --key-file missing", "--key-file"),
        (f"{URL} --admin http://127.0.0.1:9", "does not answer with the metrics"),
        (f"{URL} --curve world-cup-final", "scale it with --viewers"),
        (f"{URL} --curve missing.csv", "no missing.csv"),
        (f"{URL} --curve flash-crowd --speed 2 --duration 1m", "give one of them"),
        (f"{URL} --find-capacity --of 2", "on one machine"),
        (f"{URL} --media3 70", "0.7 or 70%"),
        (f"{URL} --viewers 0", "give 1 to"),
    ],
)
def test_mistakes_are_explained(arguments, message, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "tokens").write_text("\ufeffa\r\n\r\nb\r\n")
    (tmp_path / "words").write_text("a\nb c\n")
    result = CliRunner().invoke(main, ["loadtest", *arguments.split()])
    assert result.exit_code == 2
    assert message in result.stderr


@pytest.mark.parametrize("command", [f"edge loadtest {URL} --viewers 5", "loadtest sim flash-crowd"])
def test_a_missing_extra_is_one_sentence(command):
    module, *arguments = command.split()
    program = f"{WITHOUT_EXTRA}runpy.run_module('{module}', run_name='__main__')"
    done = subprocess.run(
        [sys.executable, "-c", program, *arguments],
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
        check=False,
    )
    assert done.returncode == 2
    (line,) = done.stderr.splitlines()
    assert "pip install '.[loadtest]'" in line


@pytest.mark.nightly
def test_the_load_test_loads_no_simulator():
    program = """
import runpy, sys
try:
    runpy.run_module("edge", run_name="__main__")
except SystemExit:
    import loadtest.load.report.page  # a run imports it at its end
    print(*sys.modules)
"""
    command = [sys.executable, "-c", program, "loadtest", URL]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=True)
    assert "one viewer could not play it" in done.stderr
    jobs = {name.split(".")[1] for name in done.stdout.split() if name.startswith("loadtest.")}
    assert jobs == {"extra", "load"}


def test_help_shows_the_three_jobs():
    command = [
        sys.executable,
        "-c",
        f"{WITHOUT_EXTRA}runpy.run_module('loadtest', run_name='__main__')",
        "--help",
    ]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=True)
    jobs = r"Load tests:\n  play .*Simulations:\n  sim .*Benchmarks and other checks:\n  bench "
    assert re.search(jobs, done.stdout, re.DOTALL)


@pytest.mark.parametrize(
    ("figure", "value", "hits", "is_built_in", "verdict"),
    [
        ("hit-ratio", 0.7, 3, False, (0.75, True)),
        ("hit-ratio", 0.8, 3, False, (0.75, False)),
        ("hit-ratio", 0.8, 3, True, (0.75, True)),
        ("hit-ratio", 0.0, None, False, (None, False)),
        ("balance", 1.0, 3, False, (None, True)),
    ],
)
def test_expectations_of_a_scenario_are_judged(figure, value, hits, is_built_in, verdict):
    text = "for_s = 9\naudience = {peak = 1, start = 1}\n"
    text += f'expect = [{{figure = "{figure}", op = ">=", value = {value}}}]'
    counters = Counters(0.0)
    counters.counts.update({"cache_hit": hits, "cache_origin": 1} if hits else {})
    expect = scenario_expectations(parse(text, "own.toml"), is_built_in=is_built_in)
    run = {"asked": 1, "seconds": 9, "series": {"viewers": [1]}, "expect": expect}
    report = complete(run | add_results([counters.result()], []))
    assert (report["verdicts"][0]["found"], holds(report)) == verdict
