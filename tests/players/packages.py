"""Players and a packager from npm. They are fetched once and kept in build/."""

import os
import platform
import runpy
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FOLDER = ROOT / "build/players"
HLS_JS = ROOT / "edge/admin/page/vendor/hls.min.js"  # `make` has fetched it
DASH_JS = HLS_JS.with_name("dash.min.js")
_read_file = runpy.run_path(str(ROOT / ".ci/npm_package.py"))["read_file"]


def shaka_player():
    """The path of the library."""
    digest = "P+6ypXX+xNJYLEB4JdZuivqnqwxkTqZ4y+LM5UoUr9Yam1t/P9OC0/aMA0o3xWwNFLXbu6Y0NkDbbs/+Tb3I2w=="
    return _fetch("shaka-player@5.3.8", digest, "package/dist/shaka-player.compiled.js")


def shaka_packager():
    """The path of the program."""
    digest = "4CN4guIvK8hIObBw2w/0kOh1JBnzpcHYMUW1LViGmfDOyFddEQ+mYtEjyYrDMkwfusHA2aR0nEBgp9MaDZEWDA=="
    machine = {"x86_64": "x64", "aarch64": "arm64"}[platform.machine()]
    return _fetch("shaka-packager@3.4.2", digest, f"package/bin/packager-linux-{machine}")


def _fetch(package, sha512, member):
    path = FOLDER / package / Path(member).name
    if not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        part = path.with_suffix(f".{os.getpid()}")
        part.write_bytes(_read_file(package, sha512, member))
        part.chmod(0o755)
        part.rename(path)
    return path
