"""Checks a page with axe-core, which is downloaded from npm if possible and not part of the project."""

import base64
import hashlib
import shutil
import subprocess
import tarfile

from wait import PATIENCE_S

VERSION = "4.14.1"
SHA512 = "FHfa+lmNjQZfJz1q8wKqIDwC6DExcHt/pkjNQb09a3NPjCKg2rhu5qb2S4r76ASyFNNtuFooJpZe37OgudVGtQ=="
# A place on the map shows its number of nodes within its name, so its label does not begin with the visible text.
_RUN = """async () => {
  const rules = { "label-content-name-mismatch": { enabled: false } };
  const { violations } = await axe.run(document, { resultTypes: ["violations"], rules });
  const excerpts = (nodes) => nodes.slice(0, 3).map((node) => node.html.slice(0, 160)).join(" | ");
  return violations.map(({ id, nodes }) => `${id}: ${excerpts(nodes)}`);
}"""


def download_axe(folder):
    """The library's source code, cached in `folder`; empty if it cannot be downloaded."""
    file, npm = folder / f"axe-{VERSION}.js", shutil.which("npm")
    if file.exists():
        return file.read_text("utf-8")
    if npm is None:
        return ""
    try:
        command = [npm, "pack", "--silent", f"axe-core@{VERSION}"]
        subprocess.run(command, cwd=folder, check=True, capture_output=True, timeout=PATIENCE_S)
    except subprocess.SubprocessError, OSError:
        return ""
    package = folder / f"axe-core-{VERSION}.tgz"
    digest = base64.b64encode(hashlib.sha512(package.read_bytes()).digest()).decode()
    assert digest == SHA512, "the package differs from the pinned one"
    with tarfile.open(package) as archive:
        file.write_bytes(archive.extractfile("package/axe.min.js").read())
    package.unlink()
    return file.read_text("utf-8")


async def find_violations(page, axe):
    """Violated rules of WCAG 2.2 level AA and of axe's best practices, with excerpts of the page."""
    await page.evaluate(f"() => {{ {axe} }}")
    return await page.evaluate(_RUN)
