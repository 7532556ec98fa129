"""nginx redirects a token that is a parameter of the path to the query, so that no cache key has it."""

from urllib.parse import quote, urlsplit

from edge.config import TOKEN_FIELD, Config
from edge.http.marks import TOKEN_PARAMETER, TOKEN_REDIRECT, WITH_TOKEN_PARAMETER

_STATUS = 428  # internal


def server_directives(config: Config) -> list[str]:
    """The directives in the `server` block, before any that reads the path."""
    prefix = quote(urlsplit(config.public.advertise).path.rstrip("/"), safe="/%")
    target = f"{prefix}$edge_before$edge_after?${{edge_fields}}{TOKEN_FIELD}=$edge_parameter"
    return [
        f"error_page {_STATUS} = @token-parameter;",
        f'if ($request_uri ~ "^[^?]*{TOKEN_PARAMETER}") {{ return {_STATUS}; }}',
        "location @token-parameter {",
        "    absolute_redirect off;",
        *(f'    add_header {name} "{value}" always;' for name, value in TOKEN_REDIRECT.items()),
        '    set $edge_fields "";',
        '    if ($args != "") { set $edge_fields "$args&"; }',
        f'    if ($request_uri ~ "{WITH_TOKEN_PARAMETER}") {{ return 307 "{target}"; }}',
        "    return 400;",
        "}",
    ]
