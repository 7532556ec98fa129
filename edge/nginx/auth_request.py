"""Signed URLs and restrictions in nginx's configuration: nginx asks the node about a viewer (`auth_request`).

It asks about a token without a valid seal, and about each new address of a restricted service. Such a request
is moved to a location that is like its own but asks, so other requests cost no more. nginx stores the answer for at
most `ANSWER_CACHED_S`, and not longer than the token is valid. No token is written to disk.

The key has the token's signature and the folder of the path; the node lets nginx store an answer only if the token is
valid for the whole folder. It is not used for a new address (`edge.nginx.addresses`).
"""

from edge.config import TOKEN_FIELD, Config
from edge.decide.restrictions import REASONS as PLACE_REASONS
from edge.nginx import addresses, flags, proxies, seals
from edge.nginx.headers import CACHE_FILL, VIEWER_ADDRESS
from edge.nginx.http3 import HOST
from edge.nginx.keys import CHECKED
from edge.nginx.shared_folder import SharedFolder
from edge.public.restrictions import REFUSAL

ANSWER_CACHED_S = 60
AUTHORIZE_PATH = "/v1/authorize"
ADDRESS_ONLY = "address"  # its query is the name of the restricting service, a colon, and perhaps this
# Headers of the authorization request, and of its response.
URI_HEADER = "Edge-Uri"
SCOPE_HEADER = "Edge-Scope"  # of the service that nginx has selected, with a slash after it
TOKEN_HEADER = "Edge-Token"  # noqa: S105  (the name of a header; it has the tokens in query and cookie)
REFUSAL_HEADER = "Edge-Refusal"
COOKIE_HEADER = "Edge-Cookie"
RENEWED_HEADER = "Edge-Renewed"  # a cookie with a new token
HOLDER_HEADERS = ("Edge-Token-Id", "Edge-Subscriber-Id")
_INTERNAL_PATH = "/-/authorize"  # location of the authorization request in nginx; viewers cannot request it
_ARGUMENT = TOKEN_FIELD.lower()
# Internal status codes that move requests to the locations that ask.
SIGNED_OBJECTS, SIGNED_PLAYLISTS = 421, 422
_ANSWERS_PER_VIEWER, _ANSWERS_MIN = 4, 128_000
_ANSWERS_PER_MIB, _ANSWER_BYTES = 8000, 4096  # in memory, and on disk


def http_directives(config: Config, folder: SharedFolder) -> list[str]:
    """The directives in the `http` block."""
    if not config.may_need_tokens:
        unused = ("token_folder", "token_secret_id", "token_id", "subscriber_id")
        return [f'map "" $edge_{name} {{ default ""; }}' for name in unused]
    answers = max(_ANSWERS_MIN, _ANSWERS_PER_VIEWER * config.node.capacity)
    return [
        *seals.http_directives(folder),
        f"proxy_cache_path {folder.root}/agreed levels=1:2 use_temp_path=off "
        f"keys_zone=edge-agreed:{answers // _ANSWERS_PER_MIB}m max_size={answers * _ANSWER_BYTES} "
        f"inactive={ANSWER_CACHED_S}s manager_files=10000;",
        f'map $edge_signed $edge_checked {{ default ""; 1 "{CHECKED}"; }}',
        'map "$edge_signed:$edge_sealed:$edge_new_address" $edge_must_ask { default 1; :: ""; :1: ""; 1:1: ""; }',
        *addresses.http_directives(config, folder),
        *_question_maps(),
        f'map $edge_token_jwt $edge_query_token {{ default ""; "" $arg_{_ARGUMENT}; }}',
        "map $edge_token_jwt$edge_query_token $edge_token {",
        "    default $edge_token_jwt$edge_query_token;",
        f'    "" $cookie_{TOKEN_FIELD};',
        "}",
        "map $edge_token $edge_signature {",
        '    default "";',
        r'    "~^[^.]+\.[^.]+\.(?<edge_token_end>[A-Za-z0-9_-]+)$" $edge_token_end;',
        "}",
        # For pages of other sites and players without the cookie, this process adds the token to playlists' URIs.
        f'map "$edge_query_token $edge_entry$http_origin $cookie_{TOKEN_FIELD}" $edge_personal {{',
        '    default "";',
        '    "~^[^ ]+ ([^ ]| $)" 1;',
        "}",
        "map $uri $edge_folder {",
        '    default "";',
        '    "~^(?<edge_uri_folder>.*/)" $edge_uri_folder;',
        "}",
        'map "$edge_query_token $edge_cookie_attributes" $edge_set_cookie {',
        '    default "";',
        f'    "~^(?<edge_cookie_value>[^ ]+) (?<edge_cookie_rest>.+)$" '
        f'"{TOKEN_FIELD}=$edge_cookie_value; $edge_cookie_rest";',
        "}",
    ]


def _question_maps() -> list[str]:
    """What nginx asks, and what it makes of the answer."""
    return [
        f'map "$edge_checked:$edge_sealed" $edge_address_only {{ default {ADDRESS_ONLY}; "{CHECKED}:" ""; }}',
        'map $edge_new_address $edge_is_new_address { default 1; "" ""; }',  # a service may be called 0
        "map $edge_sealed $edge_token_id { default $edge_answered_token; 1 $edge_token_ident; }",
        "map $edge_sealed $edge_subscriber_id { default $edge_answered_subscriber; 1 $edge_token_subscriber; }",
        "map $edge_refusal $edge_refusal_text {",
        '    default "signed URL: $edge_refusal";',
        *(f'    {reason} "{REFUSAL}: {reason}";' for reason in PLACE_REASONS),
        "}",
    ]


def server_directives(config: Config, folder: SharedFolder) -> list[str]:
    """The directives in the `server` block."""
    if not config.may_need_tokens:
        return []
    request_headers = (
        f"proxy_set_header {URI_HEADER} $request_uri;",
        f"proxy_set_header {TOKEN_HEADER} $edge_checked_token;",
        f"proxy_set_header {SCOPE_HEADER} $edge_checked_scope;",
        f"proxy_set_header {addresses.NAME_HEADER} $edge_address_name;",
        f"proxy_set_header Host {HOST};",
        f"proxy_set_header {VIEWER_ADDRESS} {proxies.sender(config)};",
        f'proxy_set_header {CACHE_FILL} "";',
        'proxy_set_header Connection "";',
        'proxy_set_header Content-Length "";',
        'proxy_set_header Cookie "";',
    )
    return [
        *seals.server_directives(folder),
        *addresses.server_directives(),
        'set $edge_revoking "";',
        f"if (-f {folder.flags}/{flags.REVOKING}) {{ set $edge_revoking 1; }}",
        "error_page 403 = @unsigned;",
        "error_page 500 = @unavailable;",  # the authorization request failed
        f"location = {_INTERNAL_PATH} {{",
        "    internal;",
        '    if ($edge_authorization_key = "") { return 404; }',  # a path that has lost its marks counts as internal
        "    access_log off;",
        "    proxy_cache edge-agreed;",
        "    proxy_cache_key $edge_authorization_key;",
        "    proxy_cache_bypass $edge_empty_segment $edge_purging $edge_revoking $edge_asks_address;",
        "    proxy_pass_request_body off;",
        *(f"    {line}" for line in request_headers),
        f"    proxy_pass http://$edge_worker{AUTHORIZE_PATH}?$edge_question;",
        "}",
        f"location = {AUTHORIZE_PATH} {{ return 404; }}",
        "location @unsigned {",
        '    add_header Access-Control-Allow-Origin "*" always;',
        '    add_header Cache-Control "no-store" always;',
        '    return 403 "$edge_refusal_text\\n";',
        "}",
    ]


def location_directives(config: Config, prefix: str, *, playlists: bool = False) -> list[str]:
    """The directives in a location for paths that begin with `prefix`, or for the playlists among them."""
    ask = f"return {SIGNED_PLAYLISTS if playlists else SIGNED_OBJECTS};"
    by_service = [f"if ($edge_must_ask) {{ {ask} }}"] if config.cache.services_file else []
    if any(prefix.startswith(required) for required in config.signing.required_prefixes):
        return [f'set $edge_checked "{CHECKED}";', f'if ($edge_sealed = "") {{ {ask} }}', *by_service]
    return by_service


def request_directives() -> list[str]:
    """The directives that ask the node in each request."""
    return [
        # The authorization request has its own URI and query, but shares variables that are set here.
        f'set $edge_checked_token "$edge_token_jwt$edge_query_token $cookie_{TOKEN_FIELD}";',
        f'set $edge_authorization_key "$edge_signature|$scheme://{HOST}|$edge_service|$edge_folder";',
        "set $edge_question $edge_restricted:$edge_address_only;",
        "set $edge_asks_address $edge_is_new_address;",
        'set $edge_checked_scope "$edge_scope/";',
        f"auth_request {_INTERNAL_PATH};",
        *(
            f"auth_request_set {variable} $upstream_http_{header.lower().replace('-', '_')};"
            for variable, header in (
                ("$edge_refusal", REFUSAL_HEADER),
                ("$edge_cookie_attributes", COOKIE_HEADER),
                ("$edge_renewed", RENEWED_HEADER),
                *zip(("$edge_answered_token", "$edge_answered_subscriber"), HOLDER_HEADERS, strict=True),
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
