"""How nginx and the node tell each other things: private header fields, and flag files.

The templates use these names. During an update, nginx still has the configuration of the last release, so none may
change its meaning.
"""

# Fields of nginx's requests. nginx overwrites what a viewer sends under these names.
VIEWER_ADDRESS = "Edge-Viewer"  # the address of nginx's client
CACHE_FILL = "Edge-Asked"  # nginx may store the response, under this key (`edge.nginx.keys.NginxFill`)

# Fields of the node's responses. nginx stores them, and does not send them to viewers.
RESPONSE_ID = "Edge-Fill"  # by which a purge recognises the cache file
TAGS = "Surrogate-Key"  # by which a purge selects it
VIEWER_CACHE_CONTROL = "Edge-Control"  # viewers get it as Cache-Control; `NO_CACHE_CONTROL` if they get none
NO_CACHE_CONTROL = "-"
CACHE_STATUS_DETAIL = "Edge-Detail"  # nginx appends it to Cache-Status
NODE_URL = "Edge-Node"  # of a stored redirect; nginx adds each viewer's path and query
PACE = "Edge-Pace"  # bytes to send at once; bytes per second for the rest of a hit, and of a miss
IS_LARGE = "Edge-Large"  # with `ASK_NODE`: nginx is to fetch the object in slices
FOR_NODE = "Edge-For-Node"  # another node has sent the request, so the operators' log leaves it out

# Fields of responses that are instructions to nginx.
NO_STORE = {"X-Accel-Expires": "0"}
ASK_NODE = {"X-Accel-Redirect": "@node"}  # request it again, without the cache

# nginx's question whether a viewer may get an object. The query is the name of the restricting service, if any.
# After two colons follow the signatures under which nginx would store the answer, with commas between them.
AUTHORIZE_PATH = "/v1/authorize"
SIGNATURE_CHARACTERS = 32  # nginx takes only the last ones if a token is no JWT
URI = "Edge-Uri"  # the viewer's target
TOKENS = "Edge-Token"  # the token in the path or query, a space, and that in the cookie
SCOPE = "Edge-Scope"  # of the service that nginx has selected, with a slash after it
ADDRESS_FILE = "Edge-Address-File"  # the file to create if the address is allowed; empty if it can have none
# The answer.
ANSWER_CACHED_S = 60  # nginx stores it for at most so long
REFUSAL = "Edge-Refusal"  # the reason for a 403
REFUSAL_TEXT = "Edge-Refusal-Text"  # for the viewer; without it, the node must answer the request itself
RENEWED_COOKIE = "Edge-Renewed"  # a whole cookie with a new token
# For the log; also in responses to `keys.PERSONAL`.
TOKEN_ID = "Edge-Token-Id"  # noqa: S105  (the name of a field)
SUBSCRIBER_ID = "Edge-Subscriber-Id"
KEY_REFERENCE = "Edge-Key-Reference"

# Fields of nginx's status.
STATUS_PATH = "/status"
SERVICES_VERSION = "Edge-Services"  # of the included file that it has read
SECRETS_VERSION = "Edge-Secrets"  # likewise
SIGNED_PREFIXES = "Edge-Signed"  # `digest_of_prefixes` of the settings from which it was configured
RULES_VERSION = "Edge-Rules"  # `digest_of_rules` of the same settings
SIZING = "Edge-Sizing"  # the numbers of `NginxSizing`
CAPACITY_WARNING = "Edge-Warning"  # why its machine is too small
MODULE = "Edge-Module-"  # followed by the name of each optional module that it has

# Empty files in the folder `flags`. nginx checks once a second whether they exist, so they need no reload.
VOUCHED_FLAG = "vouched-"  # followed by a period of time in which nginx may serve what it has stored
WORKING_FLAG = "working-"  # followed by a half second in which a worker counts as running
SECRET_FLAG = "secret-"  # noqa: S105  (followed by the id of a secret whose seals count)
REVOKED_FLAG = "revoked"  # there are revocations: nginx looks for the files of each seal's ids
REVOKING_FLAG = "revoking"  # there was one lately: nginx uses no stored answer about a token
RECORDED_FLAG = "recorded"  # from level 3: nginx refuses paths below `nginx.recorded`
LONG_RETRY_FLAG = "long-retry"  # at level 4: these viewers are to wait twice as long
CAPPED_FLAG = "capped"  # the zone has a bitrate cap: nginx paces the segments that were stored with a rate
CROWDED_FLAG = "crowded"  # many viewers wait for the same media: nginx sends each to the viewer's worker

# In nginx's log, in place of the cache status: it has refused a recording.
SHED = "SHED"
