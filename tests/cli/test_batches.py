"""Commands split long lists into requests that a node accepts."""

import json

import pytest

from edge.cli.client import in_batches
from edge.model import PURGE_BATCH_MAX


@pytest.mark.parametrize("character", ["a", '"', "\u0915", "\U0001f3cf"])
@pytest.mark.parametrize("length", [1, 250, 2000])
def test_each_batch_fits_into_a_request_however_json_escapes_it(character, length):
    values = [f"{number}{character * length}" for number in range(1500)]
    batches = list(in_batches(values))
    assert [value for batch in batches for value in batch] == values
    assert all(0 < len(batch) <= PURGE_BATCH_MAX for batch in batches)
    assert all(len(json.dumps(batch)) < 1024 * 1024 for batch in batches)
