"""Validates events and envelopes against the bundle with `jsonschema`, and prints the schemas that were used."""

import json
import sys
from pathlib import Path

from jsonschema import FormatChecker, validators

given = json.loads(Path(sys.argv[1]).read_text(encoding="utf-8"))
schemas = {name: json.loads(text) for name, text in given["bundle"]["schemas"].items()}
for schema in schemas.values():
    validators.validator_for(schema).check_schema(schema)


def schema_of(event):
    if "specversion" not in event:
        return next(name for name, schema in schemas.items() if schema.get("title") == event["event"])
    kinds = [kind for kind in ("task", "approval", "alert", "form", "workflow") if kind in event["type"].split(".")]
    return f"cloudevents.{kinds[0] if kinds else 'webhook'}.v1.json"


pairs = [(schema_of(event), event) for event in given["events"]]
pairs += [("result-envelope.json", envelope) for envelope in given["envelopes"]]
for name, value in pairs:
    validator = validators.validator_for(schemas[name])(schemas[name], format_checker=FormatChecker())
    validator.validate(value)
    assert not validator.is_valid({}), f"{name} accepts everything"
print(*sorted({name for name, _ in pairs}))
