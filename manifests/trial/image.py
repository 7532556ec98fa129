"""The image of the trial."""

from __future__ import annotations

import json
import os
import sys
import tarfile
from pathlib import Path
from typing import NamedTuple

from trial.commands import TrialError, query, run

BUILT = "localhost/edge:trial"


class Image(NamedTuple):
    """An image in an archive."""

    archive: Path
    name: str  # REGISTRY/REPOSITORY:TAG
    id: str

    @classmethod
    def read(cls, archive: Path) -> Image:
        """The image in an archive of `make image` or `docker save`."""
        try:
            with tarfile.open(archive) as files:
                content = files.extractfile("manifest.json")
                manifest = json.load(content)[0] if content else {}
            return cls(archive.resolve(), manifest["RepoTags"][0], Path(manifest["Config"]).stem)
        except (OSError, tarfile.TarError, LookupError, TypeError, ValueError) as error:
            raise TrialError(f"{archive} is not an archive of `make image`: {error}") from None

    def helm_options(self) -> list[str]:
        """The chart's values for this image. The annotation restarts the pods if only its content is new."""
        path, _, tag = self.name.rpartition(":")
        registry, _, repository = path.partition("/") if "/" in path else ("docker.io", "", f"library/{path}")
        values = {"image.registry": registry, "image.repository": repository, "image.tag": tag}
        values["podAnnotations.image-id"] = self.id
        return [f"--set-string={name}={value}" for name, value in values.items()]


def build(engine: str, archive: Path, *, with_loadtest: bool = False) -> Image:
    """Build the image with Docker or Podman, and write it to an archive."""
    built = f"{BUILT}-loadtest" if with_loadtest else BUILT
    run(sys.executable, ".ci/fetch_hls.py")
    # Attestations have the time of the build, so the same sources would give another id each time.
    os.environ.setdefault("BUILDX_NO_DEFAULT_ATTESTATIONS", "1")
    try:
        run(engine, "build", "--tag", BUILT, ".")
        if with_loadtest:
            on_edge = "--file=loadtest/Containerfile", f"--build-arg=EDGE={BUILT}"
            run(engine, "build", "--tag", built, *on_edge, ".")
    except TrialError as error:
        raise TrialError(
            f"{error}; the reason is above. If pip does not trust the certificates of your network, "
            "copy those of its authority to pip-ca.crt"
        ) from None
    # With the id in its name, a node that failed to load it cannot run an earlier image in its place.
    name = f"{built}-{query(engine, 'image', 'inspect', '--format={{.Id}}', built).strip()[-64:][:12]}"
    archive.unlink(missing_ok=True)
    query(engine, "tag", built, name)
    try:
        run(engine, "save", "--output", archive, name, quiet=True)
    finally:
        query(engine, "rmi", name)
    return Image.read(archive)
