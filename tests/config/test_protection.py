"""Which paths need a token, and which changes of the services may open them."""

import pytest

from edge.config.origins import OriginServer
from edge.config.protection import Protection
from edge.config.services import parse_services
from edge.model import ConfigError

PAID = 'name = "paid"; signing = true; paths = ["/p/"]'
HOSTED = f'{PAID}; hosts = ["a"]'
OPEN = 'name = "open"'
ELSEWHERE = 'origins = ["http://elsewhere"]'


def protection(services, required=()):
    text = "".join(f"[[services]]\n{one}\n" for one in services).replace("; ", "\n")
    return Protection(parse_services(text, "services.toml"), required, (OriginServer("http://origin"),))


@pytest.mark.parametrize(
    ("services", "closed", "free"),
    [
        ([PAID], "/p/1 /p%2F1 //p/1 /%70/1 /p;a/1", "/1 /pp/1 /a%2Fb"),
        ([PAID], "/P/1 /%2570/1 /p%252F1 /p./1 /p%20/1 /p::$INDEX_ALLOCATION/1 /%EF%BD%90/1", "/p.x/1 /Q/1"),
        ([PAID.replace("/p/", "/Kids/")], "/Kids/1 /kids/1 /%E2%84%AA%C4%B1d%C5%BF/1", "/kid/1"),
        ([PAID.replace("/p/", "/v1.")], "/v1.ts /V1.ts", "/v10.ts"),
        ([PAID, f'{OPEN}; paths = ["/P/"]'], "/P/1", ""),
        ([PAID, f'{OPEN}; paths = ["/P/x/"]'], "/P/x/1", ""),
        ([PAID, f'{OPEN}; paths = ["/P/"]; signing = false'], "/p/1", "/P/1"),
        ([PAID, f'{OPEN}; paths = ["/P/"]; {ELSEWHERE}'], "/p/1", "/P/1"),
        ([PAID, f'{OPEN}; paths = ["/p/free/"]; signing = false'], "/p/FREE/1 /%70/FREE/1", "/p/free/1"),
        ([HOSTED], "/@paid/p/1 /p/1", "/1"),
        ([f"{HOSTED}; {ELSEWHERE}"], "/@paid/p/1", "/p/1"),
        ([f'{HOSTED}; origins = ["https://u:p@Origin:443", "http://b"]'], "/p/1", "/1"),
        ([f'{HOSTED}; origin_host = "other"'], "/@paid/p/1", "/p/1"),
        ([f'{PAID}; origin_path = "/x"'], "/p/1 /x/p/1", "/x/1"),
        ([f'{PAID}; origin_path = "/x"', f'{OPEN}; paths = ["/x/"]; {ELSEWHERE}'], "/x%2Fp/1", "/x/p/1"),
        ([PAID, f'{OPEN}; paths = ["/p/free/"]'], "/p/1", "/p/free/1"),
        ([HOSTED, f'{OPEN}; hosts = ["b"]'], "/@open/p/1", "/@open/1"),
        ([HOSTED, f'{OPEN}; hosts = ["b"]; {ELSEWHERE}'], "", "/@open/p/1"),
        ([HOSTED, f'{OPEN}; hosts = ["a"]; {ELSEWHERE}'], "/@open/p/1", "/@open/1"),
        ([HOSTED, f'{OPEN}; hosts = ["b"]; origin_path = "/p/x"'], "/@open/1", ""),
        ([HOSTED, f'{OPEN}; hosts = ["b"]; paths = ["/p/"]'], "/@open/p/1", ""),
        ([HOSTED, f'{OPEN}; hosts = ["b"]; paths = ["/p/"]; signing = false'], "/p/1", "/@open/p/1"),
        ([HOSTED, f'{OPEN}; hosts = ["b"]; signing = false'], "/@open/p/1", "/@open/1"),
    ],
)
def test_object_needs_a_token_at_all_its_paths(services, closed, free):
    paths = f"{closed} {free}".split()
    assert list(filter(protection(services).requirement, paths)) == closed.split()


def test_no_service_opens_required_prefixes():
    found = protection(
        [f'{OPEN}; hosts = ["a"]; paths = ["/p/x/", "/q/"]; signing = false; {ELSEWHERE}'], ("/p/",)
    )
    assert list(filter(found.requirement, ["/p/1", "/@open/p/x/1", "/@open/q/1"])) == ["/p/1", "/@open/p/x/1"]


def test_keys_of_one_service_do_not_open_the_paths_of_another():
    basic = 'name = "basic"; hosts = ["a"]; signing = true; signing_keys_file = "basic"'
    found = protection([f'{HOSTED}; signing_keys_file = "premium"', basic])
    assert [found.requirement(path).service.keys_file.path for path in ("/@basic/1", "/@basic/p/1")] == [
        "basic",
        "premium",
    ]


def test_service_that_needs_tokens_because_of_another_is_named():
    [warning] = protection([HOSTED, f'{OPEN}; hosts = ["b"]; paths = ["/p/x/", "/q/"]']).warnings()
    assert warning.startswith("/p/x/ of service open needs a token, because service paid requires")


@pytest.mark.parametrize("before", [PAID, HOSTED, f"{PAID}; {ELSEWHERE}", f"{HOSTED}; {ELSEWHERE}"])
class TestChanges:
    def test_those_that_open_a_path_are_refused(self, before):
        for after in (
            [],
            [f"{OPEN}; signing = false"],
            [before.replace("signing = true; ", "")],
            [before.replace("/p/", "/p/x/")],
            [before, f'{OPEN}; paths = ["/p/x/"]'],
        ):
            with pytest.raises(
                ConfigError, match=r"file: would serve a?/p/.* service paid .*signing = false"
            ):
                protection(after).check_change(protection([before]), "file")

    def test_others_are_accepted(self, before):
        for after in (
            [before.replace("true", "false")],
            [before.replace("paid", "renamed")],
            [before.replace('"a"', '"b"')],
            [before.replace("elsewhere", "moved")],
            [before.replace("/p/", "/")],
            [before, f'{OPEN}; hosts = ["a", "b"]'],
            [before, f'{OPEN}; paths = ["/p/x/"]; signing = false'],
        ):
            protection(after).check_change(protection([before]), "file")
        protection([]).check_change(protection([before.replace("true", "false")]), "file")


def test_former_origin_of_a_service_is_not_opened():
    with pytest.raises(ConfigError, match="would serve /p/"):
        protection([f"{HOSTED}; {ELSEWHERE}"]).check_change(protection([HOSTED]), "file")


def test_prefixes_below_a_folder_leave_out_its_neighbours():
    found = protection([], ("/p", "/p-1/", "/p/", "/p/a", "/p/~/", "/p0/"))
    assert found.prefixes_below("/p/") == ["/p/", "/p/a", "/p/~/"]
    assert found.prefixes_below("/q/") == ["/q/"]
