"""`edge schedule`, and numbers on the command line."""

import click
import orjson
import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.cli.numbers import format_count, parse_duration, parse_viewers, parse_zone_shares
from programs import run_edge
from wait import until

CONTEXT, OPTION = click.Context(click.Command("x")), click.Option(["--x"])


@pytest.mark.parametrize(
    ("text", "count"),
    [
        ("25M", 25_000_000),
        ("1.1m", 1_100_000),
        ("800K", 800_000),
        ("1G", 10**9),
        ("2500000", 2_500_000),
        ("2_500", 2500),
        ("2,500,000", 2_500_000),
        ("2\u202f500\u00a0000", 2_500_000),  # no-break spaces
        ("25 M", 25_000_000),
    ],
)
def test_viewers_are_parsed(text, count):
    assert parse_viewers(CONTEXT, OPTION, text) == count


@given(st.integers(1, 9999), st.sampled_from(["K", "M"]))
def test_formatted_count_is_parsed_as_the_same_number(tenths, unit):
    count = parse_viewers(CONTEXT, OPTION, f"{tenths / 10:.1f}{unit}")
    assert parse_viewers(CONTEXT, OPTION, format_count(count)) == count


@pytest.mark.parametrize(
    ("text", "seconds"), [("90", 90), ("10m", 600), ("1h30m", 5400), ("1.5 h", 5400), ("2 days", 172_800)]
)
def test_durations_are_parsed(text, seconds):
    assert parse_duration(CONTEXT, OPTION, text) == seconds


def test_zone_shares_are_parsed():
    shares = parse_zone_shares(CONTEXT, OPTION, ("mumbai = 0.5", "delhi=25%"))
    assert shares == {"mumbai": 0.5, "delhi": 0.25}


@pytest.mark.parametrize(
    ("parse", "texts", "example"),
    [
        (parse_viewers, ["", "M", "many", "-5", "1.5", "1.M", "2٣", "99999999M"], "25M"),
        (parse_duration, ["", "soon", "-5", "0.5s", "4:30", "99999999d"], "1h30m"),
        (
            lambda context, option, text: parse_zone_shares(context, option, (text,)),
            ["mumbai", "mumbai=", "=0.3", "mumbai=2", "mumbai=0", "mumbai=x"],
            "mumbai=28%",
        ),
    ],
    ids=["viewers", "durations", "shares"],
)
def test_error_for_an_invalid_number_has_an_example(parse, texts, example):
    for text in texts:
        with pytest.raises(click.BadParameter, match=example):
            parse(CONTEXT, OPTION, text)


async def test_event_is_added_listed_and_removed(running):
    nodes = await running.start_nodes("mumbai", "delhi", node__capacity="100000")
    await until(lambda: all(member.load for member in nodes[0].gossip.view().nodes))

    async def schedule(*arguments, node=nodes[0], exit_code=0):
        result = await run_edge("schedule", *arguments, f"--admin={node.member.admin}")
        assert result.exit_code == exit_code, result.output
        return result.output

    added = await schedule(
        *("add", "final", "--at=+2h", "--expected-peak=1M", "--growth-per-minute=40K"),
        *("--path=/live/main.m3u8", "--zone=mumbai=75%"),
    )
    assert "2 of 2 members" in added
    assert "add 12 nodes" in added
    assert "/live/main.m3u8" in await schedule("list")
    status = await schedule("status", node=nodes[1])
    for text in (
        "180K viewers, 90% of 200K",
        "needs 1.2M streams",
        "mumbai: 75%, 900K of 90K",
        "add 9 nodes",
    ):
        assert text in status
    data = orjson.loads(await schedule("status", "--output=json"))
    assert data["events"][0]["verdict"]["add_nodes"] == 12
    assert "final: removed" in await schedule("remove", "final")
    assert "no planned events" in await schedule("status")
    assert "'final'" in await schedule("remove", "final", exit_code=2)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("final --at=2020-01-01T19:30", "--at: the event is already over; use a time in the future\n"),
        ("final --at=+1h --zone=goa=50%", "--zone: no member is in goa; "),
        ("final --at=+1h --path=live", "--path: must be a list of paths"),
        ("final --at=+1h --path=/a/../../b", "--path: '/a/../../b': "),
        ("a/b --at=+1h", "NAME: 'a/b' is not a valid event name; "),
    ],
)
async def test_refusal_of_the_node_names_the_wrong_argument(running, arguments, message):
    admin = (await running.start("pune")).member.admin
    result = await run_edge("schedule", "add", *arguments.split(), "--expected-peak=1M", f"--admin={admin}")
    assert result.exit_code == 2
    assert result.output.startswith(f"edge: {message}")
