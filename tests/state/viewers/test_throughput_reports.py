"""Players' reports of their throughput."""

from edge.state.viewers.throughput_reports import PLAYERS_MAX, PLAYERS_MIN, REPORT_S, ThroughputReports


def add(reports, players, kbps, address="10.0.0.{}", now=0.0):
    for number in range(players):
        reports.add(f"player-{number}", address.format(number), kbps, now)


def test_half_of_the_players_reach_the_median():
    reports = ThroughputReports()
    add(reports, PLAYERS_MIN - 1, 5000)
    assert reports.median_kbps(0) is None
    add(reports, PLAYERS_MIN, 5000)
    add(reports, PLAYERS_MIN // 2 - 1, 100, now=1)  # later reports of the same players
    assert reports.median_kbps(1) == 5000


def test_one_address_cannot_decide():
    reports = ThroughputReports()
    add(reports, PLAYERS_MIN, 5000)
    add(reports, 1000, 1, address="192.0.2.1")
    assert reports.median_kbps(0) == 5000


def test_reports_expire():
    reports = ThroughputReports()
    add(reports, PLAYERS_MIN, 5000, address="192.0.2.{}")
    add(reports, PLAYERS_MIN, 100, now=REPORT_S)
    assert reports.median_kbps(REPORT_S) == 100
    assert reports.median_kbps(2 * REPORT_S) is None


def test_the_number_of_reports_is_limited():
    reports = ThroughputReports()
    add(reports, PLAYERS_MAX, 5000)
    add(reports, PLAYERS_MAX, 100, address="192.0.2.{}")
    assert reports.median_kbps(0) == 5000
