"""The picture of the comparison with nginx."""

from comparison_results import result
from loadtest.checks.comparison.plot import draw


def test_picture_has_a_labelled_bar_for_each_run():
    results = [
        result(name, stalled_s)
        for name, stalled_s in (
            ("baseline", 200),
            ("baseline-tuned", 100),
            ("edge", 0),
            ("edge-no-prewarm", 7),
        )
    ]
    stalls, starts, bitrates = draw(results).axes
    assert [bar.get_width() for bar in stalls.patches] == [20, 10, 0]
    assert [text.get_text() for text in starts.texts] == ["0.80"] * 3
    assert [text.get_text() for text in stalls.texts + bitrates.texts] == [
        "20.0%",
        "10.0%",
        "0.0%",
        *["1,234"] * 3,
    ]
