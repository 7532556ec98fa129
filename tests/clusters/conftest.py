"""Clusters of whole nodes with viewers, in virtual time."""

from contextlib import AsyncExitStack

import pytest

from task_cluster import TaskCluster


@pytest.fixture
async def cluster(http):
    """Nodes in this process."""
    async with AsyncExitStack() as stack:
        yield TaskCluster(stack, http)
