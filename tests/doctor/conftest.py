import pytest

from doctor.streams import Streams
from public.signing.signer import Signer


@pytest.fixture
def streams(origin):
    return Streams(origin)


@pytest.fixture
def recording(streams):
    streams.is_live = False
    return streams


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)
