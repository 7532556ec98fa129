from edge.state.viewers.player_reports import INTERVAL_S, PLAYERS_PER_ADDRESS, ReportLimiter


def test_each_player_counts_once_in_an_interval():
    limiter = ReportLimiter()
    stalls = [limiter.accepts("a", "10.0.0.1", 10 + n / 10, stalled=True) for n in range(20)]
    assert stalls.count(True) == 1
    assert limiter.accepts("a", "10.0.0.1", 10.0, stalled=False)
    assert limiter.accepts("a", "10.0.0.1", 10 + INTERVAL_S, stalled=True)
    assert limiter.ignored == 19


def test_few_players_of_one_address_count_in_an_interval():
    limiter = ReportLimiter()
    accepted = [limiter.accepts(f"{n}", "10.0.0.1", 10.0, stalled=True) for n in range(100)]
    assert accepted.count(True) == PLAYERS_PER_ADDRESS
    assert limiter.accepts("a", "10.0.0.2", 10.0, stalled=True)
