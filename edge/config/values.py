"""Declares settings, converts a raw value to the type of its setting, and describes the accepted values in errors."""

import dataclasses
from dataclasses import MISSING, fields
from typing import (
    Annotated,
    Any,
    Literal,
    NamedTuple,
    dataclass_transform,
    get_args,
    get_origin,
    get_type_hints,
)

import msgspec
from msgspec import inspect

from edge.config.quantities import read_number, unit_of
from edge.config.urls import explain_url, without_password
from edge.model import ConfigError

_BOOLEANS = {"yes": "true", "on": "true", "no": "false", "off": "false"}
_SERVER_URLS = ("the URL of an origin", "a URL without a path")  # titles of settings
_SHOWN_MAX = 100
_MIB = 1 << 20
_REQUIRED: Any = MISSING


def setting[Value](
    description: str, *, default: Value = _REQUIRED, default_factory: Any = MISSING, **limits: Any
) -> Value:
    """A field of a `settings_class`. The limits are those of `msgspec.Meta`, such as `ge`."""
    metadata = {"meta": msgspec.Meta(description=description, **limits)}
    return dataclasses.field(default=default, default_factory=default_factory, metadata=metadata)


@dataclass_transform(frozen_default=True, kw_only_default=True, field_specifiers=(setting,))
def settings_class[Settings](cls: type[Settings]) -> type[Settings]:
    """Make a frozen dataclass. Each `setting` is added to the annotation of its field, where msgspec looks for it."""
    hints = dict(cls.__annotations__)
    for name, field in vars(cls).items():
        if isinstance(field, dataclasses.Field):
            if field.default is None:  # its limits do not apply to None
                hints[name] = Annotated[get_args(hints[name])[0], field.metadata["meta"]] | None
            else:
                hints[name] = Annotated[hints[name], field.metadata["meta"]]
    cls.__annotations__ = hints
    return dataclasses.dataclass(frozen=True, slots=True, kw_only=True)(cls)


class FieldType(NamedTuple):
    """One setting."""

    section: str
    name: str
    type: Any
    default: Any  # `dataclasses.MISSING` if it is required; None if it may be left unset
    description: str

    @property
    def path(self) -> str:
        """`section.field`."""
        return f"{self.section}.{self.name}"

    @property
    def flag(self) -> str:
        """Name of the command-line flag."""
        return f"--{self.section}-{self.name}".replace("_", "-")

    @property
    def variable(self) -> str:
        """Name of the environment variable."""
        return f"EDGE_{self.section}_{self.name}".upper()


def fields_of(settings: type[Any], section: str) -> list[FieldType]:
    """The settings of a section or of a table such as `[[services]]`, whose class is a dataclass."""
    hints = get_type_hints(settings, include_extras=True)
    found = []
    for field in fields(settings):
        default = field.default_factory() if field.default_factory is not MISSING else field.default
        kind = get_args(hints[field.name])[0] if default is None else hints[field.name]  # without `| None`
        meta = next(annotation for annotation in get_args(kind) if isinstance(annotation, msgspec.Meta))
        found.append(FieldType(section, field.name, kind, default, meta.description or ""))
    return found


def convert(field: FieldType, raw: Any, where: str) -> Any:
    """Convert a value from a flag, a variable or a TOML file.

    Raises:
        ConfigError: the setting does not accept the value; the error names `where`.
    """
    if field.default is None and raw == "":
        return None
    plain = get_args(field.type)[0]
    try:
        return msgspec.convert(_read(raw, plain, field.name, where), field.type, strict=False)
    except msgspec.ValidationError:
        example = example_of(field)
        hint = f"use e.g. {example}" if example else "see `edge run --help`"
        if isinstance(raw, str) and (title := _extra(field).get("title")) in _SERVER_URLS:
            raise ConfigError(where, *explain_url(raw, title, hint)) from None
        raise ConfigError(where, f"{_shown(raw)} is not {accepted(field)}", hint) from None


def _read(raw: Any, kind: Any, name: str, where: str) -> Any:
    """A value as `msgspec.convert` takes it: lists are split, words are in lower case, and numbers have no unit."""
    if get_origin(kind) is Annotated:
        kind = get_args(kind)[0]
    if isinstance(raw, str) and get_origin(kind) is tuple:
        raw = _split(raw)
    if isinstance(raw, str) and get_origin(kind) is dict:
        pairs = [item.partition("=") for item in _split(raw)]
        if all(key and sign for key, sign, _ in pairs):
            raw = {key.strip(): value.strip() for key, _, value in pairs}
    match raw:
        case list() if get_origin(kind) is tuple:
            return [_read(item, get_args(kind)[0], name, where) for item in raw]
        case dict() if get_origin(kind) is dict:
            return {key: _read(item, str, name, where) for key, item in raw.items()}
        case str():
            return _read_text(raw if kind is str else raw.strip(), kind, name, where)
        case int() if kind is str and not isinstance(raw, bool):
            return str(raw)
    return raw


def _split(text: str) -> list[str]:
    return [item.strip() for item in text.split(",") if item.strip()]


def _read_text(text: str, kind: Any, name: str, where: str) -> Any:
    if get_origin(kind) is Literal:
        return next((word for word in get_args(kind) if word.lower() == text.lower()), text)
    if kind is bool:
        return _BOOLEANS.get(text.lower(), text)
    if kind is str:
        scheme, separator, rest = text.partition("://")
        return scheme.lower() + separator + rest if scheme.lower() in ("http", "https") else text
    if kind not in (int, float):
        return text
    number = read_number(text, unit_of(name, whole=kind is int), whole=kind is int)
    if isinstance(number, tuple):
        first, second = number
        raise ConfigError(where, f"{_shown(text)} has two meanings", f"write {first} or {second}")
    return text if number is None else number


def _shown(raw: Any) -> str:
    """An invalid value in a message, without the passwords of URLs."""
    if isinstance(raw, list):
        text = f"[{', '.join(map(_shown, raw))}]"
    elif isinstance(raw, str):
        text = repr(without_password(raw) if "://" in raw else raw)
    else:
        text = msgspec.json.encode(raw).decode()
    return text if len(text) <= _SHOWN_MAX else f"{text[:_SHOWN_MAX]}..."


def _info(field: FieldType) -> inspect.Metadata:
    info = inspect.type_info(field.type)
    assert isinstance(info, inspect.Metadata)
    return info


def _extra(field: FieldType) -> dict[str, Any]:
    return _info(field).extra_json_schema or {}


def accepted(field: FieldType) -> str:
    """The accepted values in words, e.g. "a number of seconds from 1 to 3600"."""
    if title := _extra(field).get("title"):
        return str(title)
    match _info(field).type:
        case inspect.LiteralType():
            *words, last = get_args(get_args(field.type)[0])
            return f"{', '.join(words)} or {last}"
        case inspect.BoolType():
            return "true or false"
        case inspect.IntType() | inspect.FloatType() as number:
            kind = "a whole number" if isinstance(number, inspect.IntType) else "a number"
            unit = unit_of(field.name, whole=isinstance(number, inspect.IntType)).words
            return f"{kind}{unit and ' '}{unit} {_bounds(field, number)}"
        case inspect.VarTupleType(min_length=least, max_length=most):
            return f"a list of {least} to {most} items" if least else f"a list of up to {most} items"
        case inspect.DictType(max_length=most):
            return f"a list of up to {most} k=v pairs"
        case inspect.StrType() if field.name.endswith("file"):
            return "the name of a file"
        case inspect.StrType(max_length=most) if most:
            return f"text of up to {most} characters"
    return "text"


def _bounds(field: FieldType, number: inspect.IntType | inspect.FloatType) -> str:
    lower = number.ge if number.gt is None else number.gt
    most = format_value(field, number.le)
    if number.gt is not None:
        return f"above {format_value(field, lower)} and up to {most}"
    return f"from {format_value(field, lower)} to {most}"


def example_of(field: FieldType) -> str:
    """A valid value: the example of the setting, or its default."""
    if examples := _extra(field).get("examples"):
        return str(examples[0])
    return default_of(field)


def default_of(field: FieldType) -> str:
    """The default as people write it; empty if there is none."""
    return "" if field.default is MISSING else format_value(field, field.default, plain=True)


def format_value(field: FieldType, value: Any, *, plain: bool = False) -> str:
    """A value as people write it; if `plain`, numbers have no commas."""
    match value:
        case None:
            return ""
        case bool():
            return str(value).lower()
        case int() if "bytes" in field.name and value >= _MIB and value % _MIB == 0:
            power = next(power for power in (4, 3, 2) if value % 1024**power == 0)
            return f"{value // 1024**power}{' KMGT'[power]}iB"
        case int() | float():
            number = int(value) if value == int(value) else value
            return str(number) if plain else f"{number:,}"
        case tuple():
            return ",".join(map(str, value))
        case dict():
            return ",".join(f"{key}={item}" for key, item in value.items())
    return str(value)
