"""Facts of a release: a name and what is true of it, e.g. "option edge purge --soft": {"flag": true}."""

import json

CONSTRAINTS = (
    "type", "const", "enum", "pattern", "format", "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum",
    "minLength", "maxLength", "minItems", "maxItems", "maxProperties",
)  # fmt: skip


def differences(released, today):
    """One line for each released fact that is gone or differs; facts and words of a list may be added."""
    found, gone = [], ()
    for name, fact in sorted(released.items()):
        if name not in today:
            if not (gone and name.startswith(gone)):  # one line covers a field and its parts
                found.append(f"{name}: is gone")
                gone = tuple(name + mark for mark in ".[(<")
            continue
        for key in sorted(fact.keys() | today[name].keys()):
            was, now = fact.get(key), today[name].get(key)
            if key == "pattern" and fact.get("type") in ("integer", "number"):
                continue  # it limits only text, which the release did not accept
            if key == "maxLength" and name.startswith("body ") and was and now and now > was:
                continue  # a request may be longer than before
            if key == "pattern" and name.startswith("body ") and str(now).startswith(f"{was}|"):
                continue  # a request may have more forms than before
            if (name, key) == ("value.nginx.image.tag", "default"):
                continue  # it follows the version of nginx that gets fixes
            if name.startswith("scenario.") and _became_optional(key, fact, today[name]):
                continue
            if isinstance(now, list) and isinstance(was, str):
                was = [was]
            if isinstance(was, list) and isinstance(now, list):
                if lost := [word for word in was if word not in now]:
                    found.append(f"{name}: {key} no longer has {lost}")
            elif was != now:
                found.append(f"{name}: {key} is {now!r}, but was {was!r}")
    return found


def _became_optional(key, released, today):
    """Whether a difference only lets a file leave out what it had to have."""
    if not released.get("required") or today.get("required"):
        return False
    return key in ("required", "default") or (key == "minItems" and key not in today)


def of_schema(name, schema, definitions=None):
    """Facts of a JSON Schema: one for each field, named by its path below `name`."""
    definitions = definitions or schema.get("$defs") or schema.get("definitions") or {}
    while "$ref" in schema:
        target = definitions[schema["$ref"].rpartition("/")[2]]
        schema = target | {key: value for key, value in schema.items() if key != "$ref"}
    fact = {key: schema[key] for key in CONSTRAINTS if key in schema}
    if "default" in schema and "properties" not in schema:  # an object has the defaults of its fields
        fact["default"] = json.dumps(schema["default"])
    facts = {name: fact}
    for key, part in schema.get("properties", {}).items():
        inner = of_schema(f"{name}.{key}", part, definitions)
        if key in schema.get("required", ()):
            inner[f"{name}.{key}"]["required"] = True
        facts |= inner
    if isinstance(schema.get("items"), dict):
        facts |= of_schema(f"{name}[]", schema["items"], definitions)
    if isinstance(schema.get("additionalProperties"), dict):
        facts |= of_schema(f"{name}.*", schema["additionalProperties"], definitions)
    for part in schema.get("anyOf", ()):
        facts |= of_schema(f"{name}<{_variant(part, definitions)}>", part, definitions)
    return facts


def _variant(part, definitions):
    """The name of one of several alternatives: the word in its field `kind`, or its type."""
    part = definitions[part["$ref"].rpartition("/")[2]] if "$ref" in part else part
    kinds = part.get("properties", {}).get("kind", {})
    return kinds.get("const") or ",".join(kinds.get("enum", ())) or part.get("type", "any")


def of_answer(name, value):
    """Facts of a JSON answer: the type of each field. Null has none, for the field may have another type."""
    if isinstance(value, dict):
        facts = {name: {"type": "object"}}
        for key, part in value.items():
            # Other keys are data; see live.py.
            facts |= of_answer(f"{name}.{key if key[:1].isalpha() else '*'}", part)
        return facts
    if isinstance(value, list):
        facts = {name: {"type": "array"}}
        for part in value:
            facts |= of_answer(f"{name}[]", part)
        return facts
    kinds = {str: "string", bool: "boolean", int: "number", float: "number"}
    return {} if value is None else {name: {"type": kinds[type(value)]}}
