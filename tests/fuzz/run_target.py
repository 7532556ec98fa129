"""`python -m fuzz.run_target TARGET FILE [libFuzzer's options] [FOLDER]`: fuzzes one target in this process.

An input that causes an error is written to FILE, because libFuzzer does not always manage to store it.
"""

import random
import shlex
import sys
from pathlib import Path

import atheris

with atheris.instrument_imports(include=["edge", "loadtest.load.scenario", "m3u8"]):
    from fuzz import corpus
    from fuzz.targets import TARGETS

KNOWN_SHARE = 0.3  # of the inputs are mutations of known ones


def main(name, finding, *options):
    target = TARGETS[name]
    known = [*target.seeds(), *corpus.read(name)]

    def run(data):
        try:
            target.run(data)
        except BaseException:
            finding.write_bytes(data)
            raise

    def mutate(data, max_bytes, seed):
        """libFuzzer sees no branches in C code and drops useful inputs, so start again from a known one at times."""
        rng = random.Random(seed)
        start = rng.choice(known) if rng.random() < KNOWN_SHARE else data
        return atheris.Mutate(start[:max_bytes], max_bytes)

    # To merge corpora, libFuzzer starts this program again with a shell.
    command = shlex.join([sys.executable, "-m", "fuzz.run_target", name, str(finding)])
    atheris.Setup([command, *options], run, custom_mutator=mutate)
    atheris.Fuzz()


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]), *sys.argv[3:])
