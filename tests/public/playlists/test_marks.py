"""Marks of nodes in routed paths."""

import pytest

from edge.http.marks import split_marks


@pytest.mark.parametrize(
    ("routed", "node", "path"),
    [
        ("/edge-node=a/live/1.ts", "a", "/live/1.ts"),
        ("/edge-node=a/edge-node=b/live/1.ts", "b", "/live/1.ts"),
        ("/edge-node=a", "", "/edge-node=a"),
        ("/edge-node=a!/1.ts", "", "/edge-node=a!/1.ts"),
        ("/edge-node=a/edge-node=b", "a", "/edge-node=b"),
    ],
)
def test_only_whole_folders_are_marks(routed, node, path):
    marks = split_marks(f"/v1/route{routed}")
    assert (marks.node, marks.path) == (node, path)
