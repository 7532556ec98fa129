"""Files that commands write."""

import resource

import pytest

from edge.model import ConfigError
from edge.net.key_files import write_output


def test_failed_write_leaves_the_former_file(tmp_path):
    (file := tmp_path / "haproxy.cfg").write_text("former")
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (100, limits[1]))
    try:
        with pytest.raises(ConfigError, match=r"--to: .* cannot be written: File too large"):
            write_output(str(file), "new" * 100, "--to")
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    assert {path: path.read_text() for path in tmp_path.iterdir()} == {file: "former"}


def test_permissions_links_and_devices_stay(tmp_path):
    (file := tmp_path / "file").touch(0o640)
    (link := tmp_path / "link").symlink_to(file)
    for path in (file, link):
        write_output(str(path), path.name, "--to")
        assert (file.read_text(), file.stat().st_mode & 0o777) == (path.name, 0o640)
    with pytest.raises(ConfigError, match="No space left on device"):
        write_output("/dev/full", "text", "--to")
