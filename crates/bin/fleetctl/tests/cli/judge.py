"""Reads a schema and documents from standard input, and prints the first error of each document, or null."""

import json
import sys

from jsonschema import exceptions, validators

given = json.load(sys.stdin)
draft = validators.validator_for(given["schema"])
draft.check_schema(given["schema"])
validator = draft(given["schema"])
errors = [exceptions.best_match(validator.iter_errors(document)) for document in given["documents"]]
json.dump([error and f"{error.json_path}: {error.message[:200]}" for error in errors], sys.stdout)
