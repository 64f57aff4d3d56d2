"""Writes the types of the responses that the clients of both languages return, from the OpenAPI document of a node.

    curl http://127.0.0.1:8000/api/v1/openapi.json | python3 tests/client_types.py
"""

import json
import sys
from pathlib import Path

CODE = Path(__file__).resolve().parents[2]
RETURNED = ["Job", "Queue", "AddedJobs", "Approval", "PublishedEvent", "Event"]
# The packages use these names for workflows as code.
RENAMED = {"Job": "JobRecord", "Task": "TaskRecord", "Event": "EventRecord"}
ABOUT = "Responses of the HTTP API. Do not edit: `python/tests/client_types.py` writes this file."

PYTHON = {
    "any": "Any", "string": "str", "integer": "int", "boolean": "bool", "null": "None",
    "array": "list[{}]", "object": "dict[str, {}]",
}
TYPESCRIPT = {
    "any": "unknown", "string": "string", "integer": "number", "boolean": "boolean", "null": "null",
    "array": "{}[]", "object": "Record<string, {}>",
}


def referenced(schema):
    """The names of the schemas to which `schema` refers."""
    if isinstance(schema, dict) and "$ref" in schema:
        return [schema["$ref"].rsplit("/", 1)[1]]
    parts = schema.values() if isinstance(schema, dict) else schema if isinstance(schema, list) else []
    return [name for part in parts for name in referenced(part)]


def in_order(schemas, names):
    """`names` and the names that they need, each after those that it needs."""
    found = [each for name in names for each in [*in_order(schemas, referenced(schemas[name])), name]]
    return list(dict.fromkeys(found))


def type_of(schema, words):
    if "$ref" in schema:
        [name] = referenced(schema)
        return RENAMED.get(name, name)
    if "anyOf" in schema:
        return " | ".join(type_of(choice, words) for choice in schema["anyOf"])
    kinds = schema.get("type", "any")
    inner = schema.get("items") or schema.get("additionalProperties")
    content = type_of(inner, words) if isinstance(inner, dict) else words["any"]
    return " | ".join(words[kind].format(content) for kind in ([kinds] if isinstance(kinds, str) else kinds))


def python_type(name, about, members):
    lines = [f"\n\nclass {name}(TypedDict):", f'    """{about}"""', ""]
    for member, schema, is_required in members:
        text = type_of(schema, PYTHON)
        lines.append(f"    {member}: {text if is_required else f'NotRequired[{text}]'}")
    return "\n".join(lines) + "\n"


def typescript_type(name, about, members):
    lines = [f"\n/** {about} */", f"export interface {name} {{"]
    for member, schema, is_required in members:
        lines.append(f"  {member}{'' if is_required else '?'}: {type_of(schema, TYPESCRIPT)};")
    return "\n".join(lines) + "\n}\n"


def files(document):
    """The text of each file by its path."""
    schemas = document["components"]["schemas"]
    python, typescript = f'"""{ABOUT}"""\n\nfrom typing import Any, NotRequired, TypedDict\n', f"// {ABOUT}\n"
    for name in in_order(schemas, RETURNED):
        schema = schemas[name]
        members = [(member, value, member in schema["required"]) for member, value in schema["properties"].items()]
        parts = RENAMED.get(name, name), schema["description"].split(". ")[0].rstrip(".") + ".", members
        python += python_type(*parts)
        typescript += typescript_type(*parts)
    return {
        CODE / "python/fleet_workflows/client/responses.py": python,
        CODE / "typescript/src/client/responses.ts": typescript,
    }


if __name__ == "__main__":
    for path, text in files(json.load(sys.stdin)).items():
        path.write_text(text)
