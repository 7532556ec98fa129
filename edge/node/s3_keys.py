"""Reads the keys for the origins that are buckets."""

import os
from collections.abc import Mapping
from functools import partial

from edge.cache.upstream.bucket import BucketKeys
from edge.config import CacheConfig
from edge.config.origins import parse_origins
from edge.config.s3_keys import FIELD, S3Keys, parse_s3_keys, s3_keys_in
from edge.config.services import ServiceTable, service_origins
from edge.model import ConfigError
from edge.net.file_watcher import FileWatcher
from edge.net.text_files import read_text

_NAME_BUCKET = "list it in origins as https://host;bucket=NAME"


def read_s3_keys(file: str) -> S3Keys:
    """The keys in a file; without a file, those in the environment.

    Raises:
        ConfigError: they cannot be read or are invalid.
    """
    return parse_s3_keys(read_text(file, FIELD), file) if file else s3_keys_in(os.environ)


def s3_key_files(cache: CacheConfig, table: ServiceTable) -> dict[str, str]:
    """The file with the keys of each service that has a bucket; "" for section `cache`, and for the environment.

    Raises:
        ConfigError: a file is named, but there is no bucket for it.
    """
    default = parse_origins(cache.origin, cache.origins)
    files = {"": cache.s3_keys_file} if any(origin.bucket for origin in default) else {}
    if cache.s3_keys_file and not (files or cache.services_file):
        raise ConfigError(f"cache.{FIELD}", "is set, but no origin is a bucket", _NAME_BUCKET)
    for service in table.services:
        if any(origin.bucket for origin in service_origins(service, default)):
            files[service.name] = service.s3_keys_file or cache.s3_keys_file
        elif service.s3_keys_file:
            problem = f"service {service.name} has {FIELD}, but none of its origins is a bucket"
            raise ConfigError(cache.services_file, problem, _NAME_BUCKET)
    return files


def watch_s3_keys(
    files: Mapping[str, str], known: Mapping[str, BucketKeys], watcher: FileWatcher
) -> dict[str, BucketKeys]:
    """Read the keys of `s3_key_files` and let `watcher` keep them current. Return them by file, as in `known`.

    Raises:
        ConfigError: keys cannot be read or are invalid.
    """
    found = {file: known.get(file, BucketKeys()) for file in files.values()}
    for file, keys in found.items():
        if file:
            watcher.add([file], partial(_update, keys, file))
        else:
            _update(keys, file)
    return found


def _update(keys: BucketKeys, file: str) -> None:
    keys.current = read_s3_keys(file)
