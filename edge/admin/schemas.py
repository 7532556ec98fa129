"""JSON Schemas of Python types, for the OpenAPI document."""

from typing import Any

import msgspec

Schema = dict[str, Any]


def schema_of(kind: Any) -> Schema:
    """The JSON Schema of a type. Nested types are inlined."""
    [reference], components = msgspec.json.schema_components([kind])
    schema: Schema = _inline(reference, components)
    if one_of := getattr(kind, "one_of", ()):
        schema["oneOf"] = [{"required": [name]} for name in one_of]
    return schema


def _inline(schema: Any, components: dict[str, Any]) -> Any:
    if isinstance(schema, list):
        return [_inline(part, components) for part in schema]
    if not isinstance(schema, dict):
        return schema
    if "$ref" in schema:
        return _inline(components[schema["$ref"].rpartition("/")[2]], components)
    return {key: _inline(part, components) for key, part in schema.items()}
