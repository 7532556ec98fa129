"""A list is read as it was meant, or refused."""

import pytest

from edge.cli.lists import AFTER_NAME, AFTER_URL, read_list
from edge.model import ConfigError


def values_in(tmp_path, content, next_column=AFTER_NAME):
    (tmp_path / "list").write_bytes(content)
    return [value for _, value in read_list(str(tmp_path / "list"), "--from", next_column)]


@pytest.mark.parametrize(
    "content",
    [
        b'"007"\r\n"Rao Jr"\r\n',
        b'="007";;\n\n Rao Jr \n\x1a',
        "007\r\n".encode("utf-8-sig") + "Rao Jr".encode("utf-8-sig"),
        b"007\rRao Jr\r",
    ],
)
def test_forms_of_windows_and_spreadsheets(tmp_path, content):
    assert values_in(tmp_path, content) == ["007", "Rao Jr"]


@pytest.mark.parametrize(
    "line",
    [
        b"bob,unpaid",
        b"bob;",
        b"bob\t7",
        b'"bob","7"',
        b"'bob'",
        b"9.19877E+11",
        "bob".encode("utf-16-le"),
        "bob\u200b".encode(),
    ],
)
def test_doubtful_line_is_named_but_not_repeated(tmp_path, line):
    with pytest.raises(ConfigError, match="list, line 2") as raised:
        values_in(tmp_path, b"alice\n" + line)
    assert "bob" not in str(raised.value)


def test_utf16_is_refused_with_the_way_to_save_it(tmp_path):
    with pytest.raises(ConfigError, match=r"is not UTF-8 text; save it as UTF-8 .*PowerShell"):
        values_in(tmp_path, "007".encode("utf-16") + "Rao Jr".encode("utf-16"))


def test_url_may_have_commas_but_no_second_column(tmp_path):
    urls = ["/a_,360,720,.mp4.csmil/main.m3u8", "/7.ts?CMCD=su,bs", "/7.ts;v=1"]
    assert values_in(tmp_path, "\n".join(urls).encode(), AFTER_URL) == urls
    with pytest.raises(ConfigError, match="several columns"):
        values_in(tmp_path, b"/7.ts,2026-01-01", AFTER_URL)
