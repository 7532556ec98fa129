"""A copy of the repository."""

import shutil

import pytest

from project.checkouts import ROOT, VERSION, run


@pytest.fixture
def checkout(tmp_path):
    """A repository with the sources in one commit."""
    for name in (".ci", "docs/runbooks", "edge", "helm", "loadtest"):
        shutil.copytree(ROOT / name, tmp_path / name, ignore=shutil.ignore_patterns("__pycache__"))
    for name in (".gitignore", "LICENSE", "README.md", "pyproject.toml", "requirements-tracing.lock"):
        shutil.copy(ROOT / name, tmp_path)
    (tmp_path / "CHANGELOG.md").write_text(
        f"## [{VERSION}] - 2026-11-21\n\nNew.\n\n## [0.0.1] - 2026-01-01\nOld.\n"
    )
    for command in ("init", "add .", "commit --message=first"):
        run(tmp_path, "git", *command.split())
    return tmp_path
