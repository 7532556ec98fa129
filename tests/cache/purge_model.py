"""Keys, tags and purges for random tests, and which objects a purge makes stale."""

from hypothesis import strategies as st

from edge.cache.purge import Purge

KEYS = ["/a/1.m4s", "/a/1.m4s?n=1", "/b/2.m4s"]
TAGS = [(), ("x",), ("y",), ("x", "y")]
PURGES = st.one_of(
    st.builds(Purge, st.just("url"), st.sampled_from(["/a/1.m4s", "/a/1.m4s?n=1", "/b/2.m4s"])),
    st.builds(
        Purge, st.just("prefix"), st.sampled_from(["/", "/a", "/b/", "/ except /a,/b/", "/b except /b/"])
    ),
    st.builds(Purge, st.just("tag"), st.sampled_from("xy")),
)


def tags_at(key, number):
    """The tags of a response, which differ between versions."""
    return TAGS[(len(key) + number) % len(TAGS)]


def is_stale(answer):
    """Whether Cache-Status says that a response is stale."""
    status = answer.headers["Cache-Status"]
    return "detail=" in status or int(status.partition("ttl=")[2] or 1) <= 0
