from edge.state.viewers.sent_bytes import CHECKS_MAX, CORRECT_EVERY_S, GUESS_TTL_S, GUESSES_MAX, SentBytes
from edge.state.viewers.usage import OTHER


def knowing(streams):
    return lambda target, _now: streams.get(target, OTHER)


def test_guessed_bytes_move_once_to_the_stream_of_their_object():
    sent = SentBytes()
    for guess, size_bytes in (("final", 100), ("final", 20), (OTHER, 3), ("news", 5)):
        sent.add_guess("/news/1.ts", guess, size_bytes, 0.0)
    sent.correct(knowing({}), 0.0)
    assert sent.take() == {"final": 120, OTHER: 3, "news": 5}
    sent.correct(knowing({"/news/1.ts": "news"}), CORRECT_EVERY_S)
    assert sent.take() == {"final": -120, OTHER: -3, "news": 123}
    sent.correct(knowing({"/news/1.ts": "news"}), 2 * CORRECT_EVERY_S)
    assert sent.take() == {}


def test_guess_stays_if_the_stream_is_not_learned_in_time():
    sent = SentBytes()
    sent.add_guess("/logo.png", "final", 100, 0.0)
    sent.correct(knowing({}), GUESS_TTL_S)
    sent.correct(knowing({"/logo.png": "news"}), GUESS_TTL_S + CORRECT_EVERY_S)
    assert sent.take() == {"final": 100}


def test_guesses_beyond_the_bound_keep_their_bytes():
    sent = SentBytes()
    for number in range(GUESSES_MAX + 7):
        sent.add_guess(f"/news/{number}.ts", "final", 1, 0.0)
    for _ in range(GUESSES_MAX // CHECKS_MAX):
        sent.correct(lambda *_: "news", 0.0)
    assert sent.take() == {"final": 7, "news": GUESSES_MAX}


def test_one_request_checks_few_guesses_and_skips_those_that_were_evicted_meanwhile():
    sent = SentBytes()
    for number in range(GUESSES_MAX):
        sent.add_guess(f"/news/{number}.ts", "final", 1, 0.0)
    sent.correct(lambda *_: "news", 0.0)
    assert sent.take()["news"] == CHECKS_MAX
    for number in range(CHECKS_MAX + 5):
        sent.add_guess(f"/other/{number}.ts", "final", 1, 0.0)
    sent.correct(lambda *_: "news", 0.0)
    assert sent.take()["news"] == CHECKS_MAX - 5
