"""`python -m fuzz [TARGETS]`: fuzzes several targets at a time, each in its own process."""

import base64
import hashlib
import importlib.util
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import click

from edge.model import ConfigError
from fuzz import corpus
from fuzz.campaign import Plan, fuzz, summarize
from fuzz.targets import TARGETS

FOLDER = Path("build/fuzz")
START_S = 1.5  # from the start of a process to its first input
CORPUS_MAX_BYTES = 8_000  # for each target, in base64


@click.command()
@click.argument("names", nargs=-1, metavar="[TARGETS]")
@click.option(
    "--seconds", type=click.FloatRange(1), default=60.0, show_default=True, help="Duration for all targets."
)
@click.option(
    "--inputs", type=click.IntRange(1), help="Number of inputs for all targets, instead of a duration."
)
@click.option("--seed", type=click.IntRange(1), default=1, show_default=True)
@click.option(
    "--jobs",
    type=click.IntRange(1, 64),
    default=2,
    show_default=True,
    help="Number of parallel targets.",
)
@click.option("--keep", is_flag=True, help="Write the inputs with the best coverage to the corpus.")
@click.option("--replay", metavar="BASE64", help="Try one input, with a single target.")
def main(names, replay, jobs, **options):
    """Fuzz TARGETS, by default all. The exit code is 1 if an input causes an error."""
    chosen = [_check_name(name) for name in names] or list(TARGETS)
    if replay is not None:
        for name in chosen[:1]:
            TARGETS[name].run(base64.b64decode(replay))
        return
    if importlib.util.find_spec("atheris") is None:
        hint = "it needs CPython 3.14 on Linux, x86-64; `make test` runs the corpus on all platforms"
        raise ConfigError("atheris", "is not installed", hint)
    shares = sum(TARGETS[name].share for name in chosen)
    seconds = float(options["seconds"] or 0) * jobs / len(chosen) - START_S
    plans = [
        Plan(
            TARGETS[name],
            _create_folder(name),
            int(options["seed"] or 1),
            seconds=0 if options["inputs"] else max(1, round(seconds)),
            inputs=round((options["inputs"] or 0) * TARGETS[name].share / shares),
        )
        for name in chosen
    ]
    with ThreadPoolExecutor(jobs) as pool:
        outcomes = list(pool.map(partial(_run, keep=bool(options["keep"])), plans))
    print(summarize(outcomes))
    sys.exit(any(outcome.error for outcome in outcomes))


def _run(plan, *, keep):
    outcome = fuzz(plan)
    if keep:
        outcome.stored = corpus.write(outcome.name, outcome.minimise(), CORPUS_MAX_BYTES)
    print(outcome.report, flush=True)
    return outcome


def _check_name(name):
    if name not in TARGETS:
        raise ConfigError("target", f"{name} does not exist", f"choose from {', '.join(TARGETS)}")
    return name


def _create_folder(name):
    """Create a folder with the initial inputs."""
    folder = FOLDER / name
    shutil.rmtree(folder, ignore_errors=True)
    (folder / "corpus").mkdir(parents=True)
    for data in [*TARGETS[name].seeds(), *corpus.read(name)]:
        (folder / "corpus" / hashlib.sha256(data).hexdigest()[:16]).write_bytes(data)
    return folder


try:
    main()
except ConfigError as error:
    print(f"fuzz: {error}", file=sys.stderr)
    sys.exit(2)
