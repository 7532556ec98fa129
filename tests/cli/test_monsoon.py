"""`edge monsoon status` says what is short, for whom, and the remedy."""

from click.testing import CliRunner

from edge.cli.monsoon import monsoon

STATUS = {"self": "pune", "mode": "watch", "level": 0, "reason": "fills fail", "override": None}
STATUS |= {"overrides": [], "zones": [], "transitions": []}
FAILING = {
    "kind": "origin",
    "service": "",
    "what": "the origin fails",
    "remedy": "expired objects are served",
}


def status_lines(monkeypatch, **fields):
    monkeypatch.setattr("edge.cli.monsoon.request", lambda *_: STATUS | fields)
    result = CliRunner().invoke(monsoon, ["status"], catch_exceptions=False)
    return [" ".join(line.split()) for line in result.output.splitlines()[1:-1]]


def test_each_shortage_is_shown_as_text(monkeypatch):
    shortages = [FAILING | {"whom": f"viewers of {path}"} for path in ("/live", "/\x1b[2J[red]:smile:")]
    assert status_lines(monkeypatch, shortages=shortages) == [
        "origin: the origin fails",
        "for viewers of /live",
        "remedy expired objects are served",
        "origin: the origin fails",
        "for viewers of /\ufffd[2J[red]:smile:",
        "remedy expired objects are served",
    ]


def test_without_shortages(monkeypatch):
    assert status_lines(monkeypatch, shortages=[]) == ["monsoon mode applies no remedy here"]
