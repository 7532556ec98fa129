"""HTML as nested calls; all text is escaped unless it is `Markup`."""

from collections.abc import Iterable, Sequence
from importlib.resources import files

from markupsafe import Markup

_STYLE = files("edge.report") / "style.css"


def tag(element: str, /, *children: str, **attributes: str) -> Markup:
    """An element; the attribute `class_` stands for class."""
    written = (Markup(' {}="{}"').format(name.rstrip("_"), value) for name, value in attributes.items())
    return Markup("<{0}{1}>{2}</{0}>").format(element, Markup().join(written), Markup().join(children))


def join_lines(parts: Iterable[str]) -> Markup:
    """Parts, each on its own line."""
    return Markup("\n").join(parts)


def table(head: Sequence[str], rows: Iterable[Sequence[str]], numbers: Sequence[int] = ()) -> Markup:
    """A table that scrolls in a narrow window; `numbers` are the columns with numbers."""

    def row(kind: str, cells: Sequence[str]) -> Markup:
        parts = [
            tag(kind, cell, **({"class_": "number"} if index in numbers else {}))
            for index, cell in enumerate(cells)
        ]
        return tag("tr", *parts)

    body = join_lines(row("td", one) for one in rows)
    return tag("div", tag("table", tag("thead", row("th", head)), "\n", tag("tbody", body)), class_="wide")


def cards(findings: Iterable[tuple[str, str, str]]) -> Markup:
    """The main figures of a page, each with its name, its value and a detail."""
    parts = (
        tag("div", tag("dt", name), tag("dd", value), tag("dd", detail, class_="soft"))
        for name, value, detail in findings
    )
    return tag("dl", *parts, class_="findings")


def document(title: str, body: Iterable[str]) -> str:
    """A whole page, which loads nothing from elsewhere and forbids the browser to do so."""
    style = Markup(_STYLE.read_text("utf-8"))  # noqa: S704  (a file of `edge`)
    return f"""<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; img-src data:">
<link rel="icon" href="data:,">
{tag("title", title)}
{tag("style", style)}
</head>
<body>
{tag("main", join_lines(body))}
</body>
</html>
"""
