from edge.state.viewers import token_use
from edge.state.viewers.token_use import ADDRESSES_MAX, CANDIDATES_MAX, WINDOW_S, TokenUse


def test_only_tokens_with_several_addresses_are_candidates():
    use = TokenUse()
    for token, address in (("one", "a"), ("one", "a"), ("two", "a"), ("two", "b")):
        use.record(token, address, 0)
    assert use.addresses((), 1) == {"two": ["a", "b"]}
    assert use.addresses(("one", "other"), 1) == {"one": ["a"]}


def test_address_counts_for_half_the_window_at_least_and_for_all_of_it_at_most():
    use = TokenUse()
    use.record("token", "first", 0)
    use.record("token", "second", WINDOW_S / 2 - 1)
    assert use.addresses((), WINDOW_S - 1) == {"token": ["first", "second"]}
    assert use.addresses(("token",), WINDOW_S) == {}
    use.record("token", "third", WINDOW_S)
    assert use.addresses(("token",), 2 * WINDOW_S) == {}


def test_most_shared_token_is_found_among_many_viewers_who_change_networks():
    use = TokenUse()
    for number in range(4 * CANDIDATES_MAX):
        use.record(f"phone {number}", "wifi", 0)
        use.record(f"phone {number}", "mobile", 0)
        use.record("a shared one", str(number), 0)
    found = use.addresses((), 0)
    assert (len(found), next(iter(found)), len(found["a shared one"])) == (
        CANDIDATES_MAX,
        "a shared one",
        ADDRESSES_MAX,
    )


def test_number_of_tokens_has_a_bound(monkeypatch):
    monkeypatch.setattr(token_use, "TOKENS_MAX", 1)
    use = TokenUse()
    for token, address in (("one", "a"), ("two", "a"), ("one", "b")):
        use.record(token, address, 0)
    assert (use.addresses(("one", "two"), 0), use.overflowed) == ({"one": ["a", "b"]}, 1)
