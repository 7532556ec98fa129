"""Curves of viewers from CSV files, as Grafana and spreadsheets save them."""

import pytest

from edge.model import ConfigError
from loadtest.load.drive.arrivals import create_demand, create_sessions
from loadtest.load.scenario import cells
from loadtest.load.scenario.curve import ViewerCurve
from loadtest.load.scenario.load import load, steady

POINTS = [(0, 800), (60, 1200), (180, 25_300)]
PLAIN = "time,viewers\n21:00,800\n21:01,1200\n21:03,25300\n"


@pytest.fixture
def read(tmp_path):
    def points(content, series=""):
        path = tmp_path / "derby.csv"
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        scenario = load(f"{path}{series}")
        return [(at_s, round(share * scenario.audience.peak, 3)) for at_s, share in scenario.points]

    return points


def table(times=("21:00", "21:01", "21:03"), values=(800, 1200, 25300), header="time;viewers"):
    return "\n".join([header, *(f"{time};{value}" for time, value in zip(times, values, strict=True))])


def test_csv_file_is_a_scenario_whose_curve_joins_the_points(tmp_path):
    (tmp_path / "derby.csv").write_text(PLAIN)
    scenario = load(str(tmp_path / "derby.csv"))
    assert (scenario.name, scenario.for_s, scenario.audience.peak) == ("derby", 180, 25_300)
    assert (scenario.fault, scenario.expect, len(scenario.audience.rung)) == ((), (), 1)
    curve = ViewerCurve(scenario)
    assert [curve.viewers(at_s) for at_s in (0, 30, 120, 180)] == pytest.approx([800, 1000, 13_250, 25_300])


@pytest.mark.parametrize("ramp_s", [0, 20, 600])
def test_steady_viewers_arrive_once_and_stay(ramp_s):
    scenario = steady(2000, 600, ramp_s)
    assert ViewerCurve(scenario).viewers(10) == pytest.approx(2000 * 10 / max(10, ramp_s))
    sessions = create_sessions(create_demand(scenario, 2000, 1.0), range(2000), seed=1)
    assert [one.end_s for one in sessions] == [600] * 2000


@pytest.mark.parametrize(
    "content",
    [
        PLAIN.replace("\n", "\r\n").encode("utf-8-sig"),
        PLAIN.replace(",", "\t"),
        table(header="Zeit;Zuschauer (Köln)"),
        'sep=,\r\n"Time","sum(edge_viewers{job=""a,b""})"\r\n21:00,800\r\n21:01,"1,200"\r\n21:03,"25,300"',
        PLAIN.partition("\n")[2],
        "Derby, second leg\nExported,2026-12-26\n\n" + PLAIN + ",\nTotal,27300\nSource: our analytics\n",
        "viewers,time\n25300,21:03\n1200,21:01\n800,21:00\n",
        ",seconds,viewers,note\n0,0,800,\n1,60,1200,goal\n2,180,25300,\n",
        "date,time,viewers,bitrate\n1/2/27,23:59,800,3\n2/2/27,0:00,1200,3\n2/2/27,0:02,25300,2\n",
        "time,viewers\n20:59,null\n21:00,800\n21:01,1200\n21:02,\n21:03,25300\n21:03,25300\n21:04,NaN\n",
    ],
)
def test_layouts(read, content):
    assert read(content) == POINTS


@pytest.mark.parametrize(
    ("header", "times"),
    [
        ("time", ("23:59:15", "00:00:15", "00:02:15")),
        ("time", ("11:59 AM", "12:00 PM", "12:02\u202fpm")),
        ("time", ("11:59 PM", "12 AM", "12:02 a.m.")),
        ("time", ("2026-12-31T23:59:00.000Z", "2027-01-01T00:00:00.000Z", "2027-01-01T00:02:00.000Z")),
        ("time", ("2026-10-25 02:59+02:00", "2026-10-25 02:00+01:00", "2026-10-25 06:32+0530")),
        ("time", ("01/02/2027 23:59", "02/02/2027", "02/02/2027 00:02")),
        ("time", ("1/2/27 11:59 PM", "1/3/27 12:00 AM", "1/3/27 12:02 AM")),
        ("time", ("Dec 26, 2026, 23:59 IST", "Dec 27, 2026, 00:00 IST", "Dec 27, 2026, 00:02 IST")),
        ("time", (1798300000, 1798300060, 1798300180)),
        ("Time", (1798300000000, 1798300060000, 1798300180000)),
        ("time", (30, 90, 210)),
        ("Match minute", ("0,5", "1,5", "3,5")),
        ("time", ("0 s", "1 min", "3 min")),
        ("time (mm:ss)", ("44:00", "45:00", "47:00")),
    ],
)
def test_times_in_either_order(read, header, times):
    header = f"{header};viewers"
    assert read(table(times, header=header)) == POINTS
    assert read(table(times[::-1], (25300, 1200, 800), header)) == POINTS


@pytest.mark.parametrize(
    ("header", "values"),
    [
        ("viewers", ("800", "1.200", "25.300")),
        ("viewers", ("800,0", "1.200,0", "25.300,0")),
        ("viewers", ("800.00", "1,200.00", "25,300.00")),
        ("viewers", ("800", "1\u00a0200", "25'300")),
        ("viewers", ("800", "1.200 K", "0.0253 Mil")),
        ("viewers", ("8E+02", "1,2E+03", "2,53E+04")),
        ("viewers (thousands)", ("0.8", "1.2", "25.3")),
        ("viewers (M)", ("0,0008", "0,0012", "0,0253")),
    ],
)
def test_numbers(read, header, values):
    assert read(table(values=values, header=f"time;{header}")) == POINTS


@pytest.mark.parametrize(
    "content",
    [
        "Time,north,south\n21:00,10,\n21:01,,5\n21:02,30,7\n",
        "Time,Metric,Value\n21:00,north,10\n21:01,south,5\n21:02,north,30\n21:02,south,7\n",
    ],
)
def test_one_of_several_series_or_their_sum_must_be_chosen(read, content):
    with pytest.raises(ConfigError, match=r"2 series: 'north', 'south'; write 'derby.csv#north' .*#sum"):
        read(content)
    assert read(content, "#South") == [(0, 5), (60, 7)]
    assert read(content, "#sum") == [(0, 10), (60, 25), (120, 37)]


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (table(values=("1.234", "2.345", "3.456")), r":2: '1.234' may mean 1234 or 1.234; write"),
        (table(values=("5", "5.333", "6.667")), r":3: '5.333' may mean"),
        (table(values=("1,5", "2.5", "3")), r":3: '2.5' has another decimal mark"),
        (table(values=("8OO", 1, 2), header=""), r":2: '8OO' is not a number of viewers"),
        (table(values=(1, -2, 3)), r":3: '-2' is not a number of viewers"),
        (table(values=(0, 0, 0)), r": the highest number of viewers is 0"),
        (PLAIN.replace("1200", "1,200"), r":3: has 3 columns, but the header has 2"),
        (table(("21:00", "21:05", "21:03")), r":4: '21:03' is out of order after '21:05'"),
        (table(("12:58", "12:59", "1:00")), r":4: '1:00' is out of order .* AM and PM"),
        (table(("21:00", "21:00", "21:01")), r":3: '21:00' occurs twice"),
        (table(("21:00", "", "21:01")), r":3: '' is not a time"),
        (table(("00:00", "20:00", "40:00")), r":4: '40:00' may be hours and minutes, or minutes and"),
        (table(("19.30", "20.00", "21.15")), r":2: '19.30' may be seconds, a time of day, or days"),
        (table(("1930", "1945", "2000")), r":2: '1930' may be seconds or a time of day"),
        (table((1, 2, 3), header="over;viewers"), r":2: '1' has no known unit in the column 'over'"),
        (table(("2027-01-01", "2027-01-02", "2027-01-03")), r":4: '2027-01-03' is more than a day from"),
        (table(("2027-01-01", "2027-02-01", "2027-02-01")), r":3: '2027-02-01' is more than a day from"),
        (table(("12/01/2027", "01/13/2027", "01/13/2027")), r":3: '01/13/2027' is more than a day from"),
        (table(("2/3/26", "2/3/27", "2/3/27")), r":3: '2/3/27' is more than a day from"),
        (table(("01/02/2027", "02/01/2027", "02/01/2027")), r":3: '02/01/2027' is more than a day from"),
        (table(("02:59 CEST", "02:00 CET", "02:01 CET")), r":2: .* has another zone"),
        ("time,viewers\n21:00,5\n", r":2: is the only line"),
        ("", r": has no time with a number of viewers"),
        (PLAIN.replace(",", "\t").encode("utf-16"), r": is not UTF-8 text; save it as UTF-8"),
        (PLAIN.encode("utf-16-le"), r": is not UTF-8 text; save it as UTF-8"),
        (table(header="Zeit;Zuschauer (Köln)").encode("cp1252"), r": is not UTF-8 text; .*CSV UTF-8"),
        (b"PK\x03\x04\x14\0", r": is a workbook or an archive; save the sheet as CSV"),
    ],
)
def test_what_is_wrong_or_ambiguous_is_refused_with_its_line(read, content, message):
    with pytest.raises(ConfigError, match=r"derby\.csv" + message):
        read(content)


@pytest.mark.parametrize(("limit", "message"), [("SIZE_MAX_BYTES", "is larger"), ("ROWS_MAX", "3 lines")])
def test_size_is_bounded(read, monkeypatch, limit, message):
    monkeypatch.setattr(cells, limit, 3)
    with pytest.raises(ConfigError, match=message):
        read(PLAIN)


def test_scenario_names_a_curve_beside_it_and_may_scale_it(tmp_path):
    (tmp_path / "derby.csv").write_text(PLAIN)
    path = tmp_path / "twice.toml"
    text = 'curve = "derby.csv"\naudience.peak = 50_600\n[[fault]]\nkind = "origin-outage"\nat_s = 90\nfor_s = 9\n'
    path.write_text(text)
    scenario = load(str(path))
    assert (scenario.name, scenario.for_s, len(scenario.fault)) == ("twice", 180, 1)
    assert ViewerCurve(scenario).viewers(60) == pytest.approx(2400)
    for wrong, message in (
        (text.replace("90", "200"), "200 is after the end"),
        (text.replace("derby", "final"), "twice.toml: curve: no file"),
        (text + '[[event]]\nkind = "toss"\nat_s = 0', r"and so does \[\[event\]\]"),
    ):
        path.write_text(wrong)
        with pytest.raises(ConfigError, match=message):
            load(str(path))
