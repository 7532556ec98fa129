"""Signed URLs in nginx's configuration: nginx asks this process whether to serve a request (`auth_request`).

nginx stores the answer for at most `ANSWER_CACHED_S`, and not longer than the token is valid. The key is the token's
signature and the folder of the path; this process lets nginx store an answer only if the token is valid for the whole
folder. No token is written to disk.

Some services need tokens, and nginx learns of them only while it runs. A request for one of them is moved to a location
that is like its own but asks this process. So other requests cost no more.
"""

from edge.config import TOKEN_FIELD, Config
from edge.nginx import proxies
from edge.nginx.headers import CACHE_FILL, VIEWER_ADDRESS
from edge.nginx.http3 import HOST
from edge.nginx.keys import CHECKED
from edge.nginx.shared_folder import SharedFolder

ANSWER_CACHED_S = 60
AUTHORIZE_PATH = "/v1/authorize"
# Headers of the authorization request, and of its response.
URI_HEADER = "Edge-Uri"
SCOPE_HEADER = "Edge-Scope"  # of the service that nginx has selected, with a slash after it
TOKEN_HEADER = "Edge-Token"  # noqa: S105  (the name of a header; it has the tokens in query and cookie)
REFUSAL_HEADER = "Edge-Refusal"
COOKIE_HEADER = "Edge-Cookie"
RENEWED_HEADER = "Edge-Renewed"  # a cookie with a new token
_INTERNAL_PATH = "/-/authorize"  # location of the authorization request in nginx; viewers cannot request it
_ARGUMENT = TOKEN_FIELD.lower()
# Internal status codes that move requests to the locations of services that need tokens.
SIGNED_OBJECTS, SIGNED_PLAYLISTS = 421, 422


def http_directives(config: Config, folder: SharedFolder) -> list[str]:
    """The directives in the `http` block."""
    if not config.may_need_tokens:
        return []
    return [
        f"proxy_cache_path {folder.root}/agreed levels=1:2 use_temp_path=off keys_zone=edge-agreed:16m "
        f"max_size=256m inactive={ANSWER_CACHED_S}s;",
        f"map $arg_{_ARGUMENT} $edge_token {{",
        f"    default $arg_{_ARGUMENT};",
        f'    "" $cookie_{TOKEN_FIELD};',
        "}",
        "map $edge_token $edge_signature {",
        '    default "";',
        r'    "~^[^.]+\.[^.]+\.(?<edge_token_end>[A-Za-z0-9_-]+)$" $edge_token_end;',
        "}",
        # For pages of other sites and players without the cookie, this process adds the token to playlists' URIs.
        f'map "$arg_{_ARGUMENT} $http_origin $cookie_{TOKEN_FIELD}" $edge_personal {{',
        '    default "";',
        '    "~^[^ ]+ ([^ ]| $)" 1;',
        "}",
        "map $uri $edge_folder {",
        '    default "";',
        '    "~^(?<edge_uri_folder>.*/)" $edge_uri_folder;',
        "}",
        f'map "$arg_{_ARGUMENT} $edge_cookie_attributes" $edge_set_cookie {{',
        '    default "";',
        f'    "~^(?<edge_cookie_value>[^ ]+) (?<edge_cookie_rest>.+)$" '
        f'"{TOKEN_FIELD}=$edge_cookie_value; $edge_cookie_rest";',
        "}",
    ]


def server_directives(config: Config) -> list[str]:
    """The directives in the `server` block."""
    if not config.may_need_tokens:
        return []
    request_headers = (
        f"proxy_set_header {URI_HEADER} $request_uri;",
        f"proxy_set_header {TOKEN_HEADER} $edge_checked_token;",
        f"proxy_set_header {SCOPE_HEADER} $edge_checked_scope;",
        f"proxy_set_header Host {HOST};",
        f"proxy_set_header {VIEWER_ADDRESS} {proxies.sender(config)};",
        f'proxy_set_header {CACHE_FILL} "";',
        'proxy_set_header Connection "";',
        'proxy_set_header Content-Length "";',
        'proxy_set_header Cookie "";',
    )
    return [
        "error_page 403 = @unsigned;",
        "error_page 500 = @unavailable;",  # the authorization request failed
        f"location = {_INTERNAL_PATH} {{",
        "    internal;",
        "    access_log off;",
        "    proxy_cache edge-agreed;",
        "    proxy_cache_key $edge_authorization_key;",
        "    proxy_pass_request_body off;",
        *(f"    {line}" for line in request_headers),
        f"    proxy_pass http://edge{AUTHORIZE_PATH};",
        "}",
        f"location = {AUTHORIZE_PATH} {{ return 404; }}",
        "location @unsigned {",
        '    add_header Access-Control-Allow-Origin "*" always;',
        '    add_header Cache-Control "no-store" always;',
        '    return 403 "signed URL: $edge_refusal\\n";',
        "}",
    ]


def location_directives(config: Config, prefix: str, *, playlists: bool = False) -> list[str]:
    """The directives in a location for paths that begin with `prefix`, or for the playlists among them."""
    if any(prefix.startswith(required) for required in config.signing.required_prefixes):
        return request_directives()
    if not config.cache.services_file:
        return []
    return [
        "recursive_error_pages on;",  # or else the other location could not use `error_page`
        f"if ($edge_signed) {{ return {SIGNED_PLAYLISTS if playlists else SIGNED_OBJECTS}; }}",
    ]


def request_directives() -> list[str]:
    """The directives that ask this process in each request."""
    return [
        # The authorization request has its own URI and query, but shares variables that are set here.
        f'set $edge_checked_token "$arg_{_ARGUMENT} $cookie_{TOKEN_FIELD}";',
        f'set $edge_authorization_key "$edge_signature|$scheme://{HOST}|$edge_service|$edge_folder";',
        'set $edge_checked_scope "$edge_scope/";',
        f'set $edge_checked "{CHECKED}";',
        f"auth_request {_INTERNAL_PATH};",
        *(
            f"auth_request_set {variable} $upstream_http_{header.lower().replace('-', '_')};"
            for variable, header in (
                ("$edge_refusal", REFUSAL_HEADER),
                ("$edge_cookie_attributes", COOKIE_HEADER),
                ("$edge_renewed", RENEWED_HEADER),
            )
        ),
        "add_header Set-Cookie $edge_renewed;",
    ]


def playlist_directives(config: Config) -> list[str]:
    """The directives in a location for playlists."""
    if not config.may_need_tokens:
        return []
    return [
        "add_header Set-Cookie $edge_set_cookie;",
        "proxy_cache_bypass $edge_empty_segment $edge_personal;",
    ]
