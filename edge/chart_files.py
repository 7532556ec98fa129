"""The files that the program shares with the chart. Their source is helm/edge; the wheel has them in edge/chart."""

import re
from functools import cache
from pathlib import Path

_PACKAGE = Path(__file__).resolve().parent
_CHART = _PACKAGE / "chart" if (_PACKAGE / "chart").is_dir() else _PACKAGE.parent / "helm/edge"

ALERTS = _CHART / "files/alerts.yaml"
DASHBOARDS = _CHART / "dashboards"
NGINX_SCRIPT = _CHART / "files/nginx.sh"
RUNBOOKS = _CHART / "runbooks" if _CHART.name == "chart" else _PACKAGE.parent / "docs/runbooks"


@cache
def runbooks() -> dict[str, str]:
    """The section of each alert in the runbooks, by the alert's name."""
    pages = (page.read_text("utf-8") for page in RUNBOOKS.glob("*.md"))
    return {text.partition("\n")[0]: text for page in pages for text in re.split(r"(?m)^## ", page)[1:]}
