"""Hypothesis strategies for member records."""

from hypothesis import strategies as st

from edge.model import Member, Status

names = st.text(min_size=1, max_size=63)
versions = st.integers(0, 2**62)
statuses = st.sampled_from(Status)
ports = st.integers(0, 65535)
labels = st.text(max_size=63)
members = st.builds(
    Member,
    names,
    versions,
    statuses,
    st.text(min_size=1, max_size=253),
    ports,
    admin=st.text(max_size=256),
    public=st.text(max_size=256),
    region=labels,
    zone=labels,
    isp=labels,
    tags=st.dictionaries(labels, labels, max_size=3),
    keys=st.integers(0, 255) | st.binary(max_size=8),
)
