"""`ignore_cookies` of a service: drops cookies of the origin that would make each response personal."""

import re
from fnmatch import fnmatchcase

from multidict import CIMultiDict

# Some load balancers add this with their cookie. It is about that field only (RFC 9111 §5.2.2.4).
_ABOUT_COOKIES = re.compile(r'\s*(no-cache|private)="?set-cookie"?\s*(,\s*|$)', re.IGNORECASE)


def drop_cookies(headers: CIMultiDict[str], names: tuple[str, ...]) -> None:
    """Remove the cookies with these names from a response. A name may end with `*`."""
    if not names or "Set-Cookie" not in headers:
        return
    for line in headers.popall("Set-Cookie"):
        if not any(fnmatchcase(line.partition("=")[0].strip(), name) for name in names):
            headers.add("Set-Cookie", line)
    for line in () if "Set-Cookie" in headers else headers.popall("Cache-Control", ()):
        if rest := _ABOUT_COOKIES.sub("", line).strip(", "):
            headers.add("Cache-Control", rest)
