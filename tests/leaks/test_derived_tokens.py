"""No derived token wider than its source. The tokens are read as the other CDNs document it; none is contacted."""

from fnmatch import fnmatchcase
from urllib.parse import urljoin
from xml.etree import ElementTree

import pytest
from aiohttp import web
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from leaks.deployment import HOST, LAYOUTS, SITE, file_at
from leaks.derived_tokens import CDN, read_token
from public.signing.signer import Signer

KINDS = ("akamai", "cloudfront", "rfc9246")
PAID = ("/paid/1.ts", "/paid/a/1.ts", "/paid/a/main.m3u8", "/paid/a/hd/1.ts", "/paid/b/1.ts")
FOLDERS = (
    "/",
    "/free/",
    "/paid/",
    "/paid/a/",
    "/paid/a/",
    "/paid/b/",
    "/*/",
    "/x!/paid/",
    '/x","Resource":"/',
)
MULTIVARIANT = "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nv.m3u8\n"


def cdn_tables(folder, services):
    """Three CDNs that get all viewers of some services."""
    pem = (serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    (folder / "cloudfront").write_bytes(rsa.generate_private_key(65537, 2048).private_bytes(*pem))
    (folder / "akamai").write_text("ab" * 32)
    Signer(folder, name="rfc9246")
    return "".join(
        f'[[cdns]]\nname = "{kind}"\nurl = "{CDN}"\nrole = "share"\npercent = {percent}\nservices = {services}\n'
        f'signing = "{kind}"\nsigning_key_file = "{folder / kind}"\n'
        + ('signing_key_id = "K"\n' * (kind == "cloudfront"))
        for kind, percent in zip(KINDS, (33, 33, 34), strict=True)
    )


def opened_by(patterns):
    """The protected files that the patterns allow, in any spelling. An escaped asterisk is no wildcard."""
    spellings = [file_at(pattern.replace("%2A", "_")) for pattern in patterns]
    return {name for name in PAID for pattern in spellings if fnmatchcase(name, pattern)}


@pytest.mark.nightly(but="other-sites-akamai")
async def test_no_derived_token_wider_than_its_source(deploy, layout, origin, rng, tmp_path):
    async def serve(_):
        return web.Response(text=MULTIVARIANT, headers={"Cache-Control": "max-age=60"})

    origin.otherwise = serve
    # At a CDN for the service "inner", every path might be a paid one.
    services = [name for name in LAYOUTS[layout].services if name != "inner"]
    site = await deploy(tables=cdn_tables(tmp_path, services))
    channel = [
        site.token("/paid/a/", 600),
        site.token("/paid/a/", 900, cdniuc=r"regex:https?://tv\.example\.com/paid/a/.*"),
    ]
    sources = [  # with the paths that they allow
        *((token, "/paid/a/*") for token in channel),
        ("", ""),
        (site.token("/paid/", 10**6), "/paid/*"),
        (site.token("/paid/", -600), ""),
        (site.token("/paid/a/main"), "/paid/a/main*"),
        (site.token_for("/paid/a/main.m3u8"), "/paid/a/main.m3u8"),
        (
            site.token_for("/paid/a/*.m3u8", cdniuc=r"regex:http://tv\.example\.com/paid/a/[a-z]*\.m3u8"),
            "/paid/a/*.m3u8",
        ),
    ]
    for number in range(300):
        host, path = HOST, f"{rng.choice(FOLDERS)}main.m3u8"
        if rng.random() < 0.4:
            host, path = site.disguise(path)
        token, allowed = rng.choice(sources)
        answer = await site.get(
            site.entry(path), token, host, as_cookie=rng.random() < 0.3, User_Agent=f"{number}"
        )
        assert answer.status < 500, (host, path)
        if (url := answer.headers.get("Location", "")).startswith(CDN):
            _, patterns, expires = read_token(url)
            assert opened_by(patterns) <= opened_by([allowed]), (host, path, allowed, patterns)
            assert not opened_by(patterns) or expires <= site.ends[token], (host, path)
            assert not (token and site.has_token(url, token))

    kinds = set()
    for number in range(30):  # those who may use the CDNs still do
        folder, token = rng.choice([("/free/", ""), *(("/paid/a/", token) for token in channel)])
        answer = await site.get(site.entry(f"{folder}main.m3u8"), token, User_Agent=f"new {number}")
        kind, patterns, _ = read_token(answer.headers["Location"])
        assert patterns == [f"{folder}*"]
        kinds.add(kind)
    assert kinds == set(KINDS)


def random_mpd(rng):
    def element(name, *below):
        bases = rng.choices(
            ["v/", "/paid/", "https://ads.test/", "//ads.test/", f"{SITE}/paid/"],
            k=rng.choice([0, 0, 0, 1, 2]),
        )
        inside = "".join(f"<BaseURL>{base}</BaseURL>" for base in bases)
        if name != "MPD" and rng.random() < 0.5:
            inside += f'<SegmentTemplate media="{rng.choice(["", "", "/paid/", "https://ads.test/"])}$Number$.m4s"/>'
        children = "".join(element(*below) for _ in range(rng.randint(1, 2))) if below else ""
        return f"<{name}>{inside}{children}</{name}>"

    return element("MPD", "Period", "AdaptationSet", "Representation")


def segment_urls(element, bases, media=None):
    """All that a player may request."""
    bases = [urljoin(base, one.text) for base in bases for one in element.findall("BaseURL")] or bases
    media = next((one.get("media") for one in element.findall("SegmentTemplate")), media)
    if element.tag == "Representation" and media:
        yield from (urljoin(base, media) for base in bases)
    for child in element:
        yield from segment_urls(child, bases, media)


@pytest.mark.nightly(but="service-and-hosts")
async def test_token_in_an_mpd_reaches_no_other_host(deploy, origin, rng):
    site = await deploy(tables=f'[[cdns]]\nname = "backup"\nurl = "{CDN}"\n')
    own = (SITE, *(node.url for node in site.nodes))
    token = site.token("/paid/")
    for number in range(60):
        path, mpd = f"/paid/{number}.mpd", random_mpd(rng)
        origin.serve(path, mpd.encode())
        answer = await site.get(site.entry(path), token)
        for url in segment_urls(ElementTree.fromstring(answer.body), [SITE + path]):
            has_token = site.has_token(url, token)
            assert url.startswith(own) or not has_token, mpd
            assert "ads.test" in mpd or has_token, mpd
