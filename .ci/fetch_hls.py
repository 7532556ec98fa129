"""Fetches hls.js and dash.js for the live page, when npm is there. `make install` runs it; it never fails that.

The versions and the digests of their packages are pinned here; the libraries are not committed.
"""

import pathlib
from typing import NamedTuple

from npm_package import read_file

FOLDER = pathlib.Path(__file__).resolve().parent.parent / "edge/admin/page/vendor"


class Library(NamedTuple):
    """A player in an npm package."""

    name: str  # without ".js"
    package: str
    sha512: str
    script: str
    licenses: tuple[str, ...]  # they go with every copy, as they demand

    @property
    def target(self) -> pathlib.Path:
        """Where the page finds it."""
        return FOLDER / f"{self.name}.min.js"


LIBRARIES = (
    Library(
        "hls",
        "hls.js@1.7.4",
        "3GlxGdPvT2YHvQYOt+yOzT/DEior/qJVNIylHA77kgeoBTdQQqi70GwefNEUmHQeNGyjC8U62+bruqW/Tpm+tg==",
        "dist/hls.min.js",
        ("LICENSE",),
    ),
    Library(
        "dash",
        "dashjs@5.3.0",
        "2Pe1gl4kUX30RkjmGVywT8Frje0a5reGqmqXDqsD/YC/3EkfN1XFuDoBg1p4gnfaHIDcL2KwD/4iqpCKz8tuwA==",
        "dist/modern/umd/dash.all.min.js",
        ("LICENSE.md", "dist/modern/umd/dash.all.min.js.LICENSE.txt"),
    ),
)


def fetch(library: Library) -> str:
    """Put a library in its place; a sentence about what happened."""
    version = library.package.rpartition("@")[2]
    marker = library.target.with_suffix(".version")
    license_file = FOLDER / f"{library.name}.LICENSE.txt"
    if (
        library.target.exists()
        and license_file.exists()
        and marker.exists()
        and marker.read_text() == version
    ):
        return f"{library.name}.js {version} is here"
    try:
        script, *licenses = (
            read_file(library.package, library.sha512, f"package/{name}")
            for name in (library.script, *library.licenses)
        )
    except OSError as error:
        return (
            f"{library.name}.js not fetched: {error}; browsers with HLS of their own play that all the same"
        )
    FOLDER.mkdir(parents=True, exist_ok=True)
    library.target.write_bytes(script)
    license_file.write_bytes(b"\n".join(licenses))
    marker.write_text(version)
    return f"{library.name}.js {version} fetched"


if __name__ == "__main__":
    print("\n".join(map(fetch, LIBRARIES)))
