"""The keys for buckets, and the option that makes an origin a bucket."""

import pytest

from edge.config import CacheConfig
from edge.config.origins import parse_origins
from edge.config.s3_keys import S3Keys, parse_s3_keys, s3_keys_in
from edge.config.services import parse_services
from edge.model import ConfigError
from edge.node.services import read_s3_keys, s3_key_files

KEYS = "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=hunter2/+=\n"


@pytest.mark.parametrize(
    "text",
    [
        KEYS,
        KEYS + "AWS_CREDENTIAL_EXPIRATION=2030-01-01T00:00:00+00:00",
        KEYS.replace("AWS_", "set AWS_"),
        '$Env:AWS_ACCESS_KEY_ID="id"\n$Env:AWS_SECRET_ACCESS_KEY="hunter2/+="',
        '{"Version": 1, "AccessKeyId": "id",\n"SecretAccessKey": "hunter2/+=", "Expiration": "2030-01-01"}',
        "# of the bucket\n[video]\naws_access_key_id = id\n\naws_secret_access_key = hunter2/+=",
        "export AWS_ACCESS_KEY_ID='id'\nexport AWS_SECRET_ACCESS_KEY=\"hunter2/+=\" \nAWS_SESSION_TOKEN=\n",
    ],
)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_usual_forms_of_the_file_are_read(tmp_path, text, encoding):
    (tmp_path / "keys").write_text(text, encoding, newline="\r\n")
    assert read_s3_keys(str(tmp_path / "keys")) == S3Keys("id", "hunter2/+=")


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("", "keys: AWS_ACCESS_KEY_ID is missing"),
        ("AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=", "keys: AWS_SECRET_ACCESS_KEY is missing"),
        ("id:hunter2", "keys:1: is not a key"),
        ("\nhunter2=", "keys:2: is not a key"),
        (KEYS + KEYS, "keys:3: AWS_ACCESS_KEY_ID is given twice"),
        (KEYS + "[other]\n", "keys:3: begins a second profile"),
        ("AWS_SECRET_ACCESS_KEY=hunter2 # new", "keys:1: AWS_SECRET_ACCESS_KEY has invalid characters"),
        ('AWS_SECRET_ACCESS_KEY="hunter2', "keys:1: AWS_SECRET_ACCESS_KEY has invalid characters"),
    ],
)
def test_mistake_has_its_line_but_not_its_text(text, error):
    with pytest.raises(ConfigError, match=error) as raised:
        parse_s3_keys(text, "keys")
    assert "hunter2" not in str(raised.value).lower()


def test_environment_has_keys_token_and_region():
    environ = {
        "AWS_ACCESS_KEY_ID": "id",
        "AWS_SECRET_ACCESS_KEY": "hunter2\n",
        "REGION": "of-another-program",
    }
    assert s3_keys_in(environ) == S3Keys("id", "hunter2")
    keys = s3_keys_in(environ | {"AWS_SESSION_TOKEN": "token", "AWS_DEFAULT_REGION": "ap-south-1"})
    assert keys == S3Keys("id", "hunter2", "token", "ap-south-1")
    assert repr(keys) == "S3Keys(region='ap-south-1')"
    with pytest.raises(ConfigError, match=r"AWS_ACCESS_KEY_ID is missing.*s3_keys_file"):
        s3_keys_in({})


@pytest.mark.parametrize(
    ("entry", "error"),
    [
        ("http://s3;bucket=", "is not the name of a bucket"),
        ("http://s3;bucket=media/live", "is not the name of a bucket"),
        ("http://s3;bucket=one;bucket=two", "given twice"),
        ("http://id:hunter2@s3;bucket=media", "has a user or a password"),
    ],
)
def test_invalid_bucket_is_refused(entry, error):
    with pytest.raises(ConfigError, match=error):
        parse_origins("", [entry])


def test_service_uses_its_own_keys_or_those_of_section_cache():
    cache = CacheConfig(origins=("http://s3;bucket=media",), s3_keys_file="common")
    text = """
        [[services]]
        name = "own"
        paths = ["/own/"]
        s3_keys_file = "own"
        [[services]]
        name = "other"
        paths = ["/other/"]
        origins = ["http://s3;bucket=other"]
        [[services]]
        name = "packager"
        origins = ["http://packager"]
    """
    assert s3_key_files(cache, parse_services(text, "")) == {"": "common", "own": "own", "other": "common"}
    with pytest.raises(
        ConfigError, match="service own has s3_keys_file, but none of its origins is a bucket"
    ):
        s3_key_files(CacheConfig(), parse_services(text, ""))
    with pytest.raises(ConfigError, match="no origin is a bucket"):
        s3_key_files(CacheConfig(s3_keys_file="common"), parse_services("", ""))
