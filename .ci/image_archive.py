"""Prints the sizes in an image archive, and extracts the image's SBOM, for image.py.

Reads archives of `docker save` and `buildah push … docker-archive:`.
"""

import json
import pathlib
import tarfile
import zlib
from concurrent.futures import ThreadPoolExecutor

ARCHITECTURES = ("amd64", "arm64")  # of a release
SBOM_PATH = "opt/edge/sbom.json"
CHUNK_BYTES = 1 << 20
GZIP = b"\x1f\x8b"


def layers_of(archive: tarfile.TarFile) -> list[str]:
    """Names of the layers in the archive, lowest first."""
    manifest = archive.extractfile("manifest.json")
    assert manifest is not None
    return [str(layer) for layer in json.load(manifest)[0]["Layers"]]


def architecture_of(path: pathlib.Path) -> str:
    """For which processors the image is."""
    with tarfile.open(path) as archive:
        manifest = archive.extractfile("manifest.json")
        assert manifest is not None
        config = archive.extractfile(json.load(manifest)[0]["Config"])
        assert config is not None
        return str(json.load(config)["architecture"])


def compressed_bytes(path: pathlib.Path, layer: str) -> int:
    """The size of a layer after gzip, which is what a registry stores and a node downloads."""
    compressor, size = zlib.compressobj(6, wbits=31), 0
    with tarfile.open(path) as archive:
        content = archive.extractfile(layer)
        assert content is not None
        if content.read(2) == GZIP:
            return archive.getmember(layer).size
        content.seek(0)
        while chunk := content.read(CHUNK_BYTES):
            size += len(compressor.compress(chunk))
    return size + len(compressor.flush())


def sbom_of(path: pathlib.Path) -> bytes:
    """The SBOM, which is in the top layer."""
    with tarfile.open(path) as archive:
        top = archive.extractfile(layers_of(archive)[-1])
        with tarfile.open(fileobj=top) as layer:
            content = layer.extractfile(SBOM_PATH)
            assert content is not None
            return content.read()


def main(path: pathlib.Path, sbom: pathlib.Path) -> None:
    """Write the SBOM, and print a line for each layer."""
    sbom.write_bytes(sbom_of(path))
    with tarfile.open(path) as archive:
        layers = layers_of(archive)
    with ThreadPoolExecutor() as pool:
        sizes = list(pool.map(lambda layer: compressed_bytes(path, layer), layers))
    for layer, size in zip(layers, sizes):
        print(f"  layer {layer.removesuffix('.tar')[-64:][:12]}: {size / 1e6:.1f} MB compressed")
    count = len(json.loads(sbom.read_bytes())["components"])
    print(f"{path}: {sum(sizes) / 1e6:.1f} MB compressed")
    print(f"{sbom}: {count} components")
