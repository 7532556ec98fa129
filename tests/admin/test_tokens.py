import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.admin.tokens import Caller, Role, Tokens, parse_tokens
from edge.config import AdminConfig
from edge.model import ConfigError
from edge.net.file_watcher import FileWatcher

READER, PURGER = "a-reader-s-long-token", "a-purger-s-long-token"
LINES = f"# role name token\nread grafana {READER}\n\n  purge  ci\t{PURGER}\n"


@pytest.fixture
def file(tmp_path):
    file = tmp_path / "tokens"
    file.write_text(LINES)
    return file


@pytest.fixture
def files():
    return FileWatcher()


def test_each_token_has_a_name_and_a_role(file, files, tmp_path):
    (tmp_path / "token").write_text("the-operator-s-token\n")
    tokens = Tokens(AdminConfig(token_file=str(tmp_path / "token"), tokens_file=str(file)), files)
    assert tokens.find(b"the-operator-s-token") == Caller("admin", Role.OPERATE)
    assert tokens.find(READER.encode()) == Caller("grafana", Role.READ)
    assert tokens.find(PURGER.encode()) == Caller("ci", Role.PURGE)
    for wrong in (b"", READER[:-1].encode(), READER.encode() + b" ", b"grafana"):
        assert tokens.find(wrong) is None
    assert READER not in str(vars(tokens))


def test_changed_file_replaces_all_tokens(file, files):
    tokens = Tokens(AdminConfig(tokens_file=str(file)), files)
    file.write_text(f"operate ci {PURGER}\n")
    files.reload_changed()
    assert tokens.find(READER.encode()) is None
    assert tokens.find(PURGER.encode()) == Caller("ci", Role.OPERATE)


def test_tokens_are_reloaded_when_kubernetes_replaces_a_secret(tmp_path, files):
    """The kubelet replaces the folder behind a symbolic link."""
    for version, text in (("1", LINES), ("2", f"read other {PURGER}\n")):
        (tmp_path / version).mkdir()
        (tmp_path / version / "tokens").write_text(text)
    (tmp_path / "..data").symlink_to("1")
    (tmp_path / "tokens").symlink_to("..data/tokens")
    tokens = Tokens(AdminConfig(tokens_file=str(tmp_path / "tokens")), files)
    (tmp_path / "new").symlink_to("2")
    (tmp_path / "new").replace(tmp_path / "..data")
    files.reload_changed()
    assert tokens.find(PURGER.encode()) == Caller("other", Role.READ)
    assert tokens.find(READER.encode()) is None


@pytest.mark.parametrize("text", ["", "# none\n", "read grafana short\n", "junk"])
def test_invalid_file_changes_nothing(file, files, text):
    tokens = Tokens(AdminConfig(tokens_file=str(file)), files)
    file.write_text(text)
    files.reload_changed()
    assert tokens.find(READER.encode()) == Caller("grafana", Role.READ)
    assert files.failures == 1


def test_each_token_belongs_to_one_caller(file, files):
    file.write_text(f"read a {READER}\npurge b {READER}\n")
    with pytest.raises(ConfigError, match="contains the same token twice"):
        Tokens(AdminConfig(tokens_file=str(file)), files)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("", "contains 0 tokens, not 1 to 256"),
        (f"read {READER}", "f line 1 has 2 words, not 3"),
        (f"\nwrite ci {READER}", "f line 2 does not start with a role: read, purge or operate"),
        (f"read c,i {READER}", "f line 1 has an invalid name"),
        ("read ci short", "f line 1 has a token of less than 16 characters"),
        (f"read ci {READER}\nread ci {PURGER}", "f line 2 uses a name twice"),
        (f"read admin {READER}", "f line 1 uses a name twice"),
        ("".join(f"read n{n} {n:020}\n" for n in range(257)), "contains 257 tokens"),
    ],
)
def test_error_names_the_line_but_not_the_token(text, problem):
    with pytest.raises(ConfigError, match=problem) as error:
        parse_tokens(text, "f")
    assert READER not in str(error.value)


@pytest.mark.nightly
@given(
    st.text()
    | st.lists(st.sampled_from(["read", "purge", "a", "b", READER, PURGER, "\n", " "])).map(" ".join)
)
def test_any_text_gives_valid_tokens_or_an_error_without_them(text):
    tokens, message = [], ""
    try:
        tokens = parse_tokens(text, "f")
    except ConfigError as error:
        message = str(error)
    assert bool(tokens) != bool(message)
    assert all(len(token) >= 16 for token, _ in tokens)
    assert READER not in message
    assert PURGER not in message
