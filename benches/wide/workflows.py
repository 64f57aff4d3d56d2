"""Builds the workflows that the rows give to Fleet. They are JSON, so that no value needs quoting for YAML."""

import json
from collections.abc import Sequence
from typing import Any

NAMESPACE = "wide"

Task = dict[str, Any]


def definition(name: str, tasks: Sequence[Task]) -> str:
    document = {"dsl": "1.0.3", "namespace": NAMESPACE, "name": name, "version": "1.0.0"}
    return json.dumps({"document": document, "do": named(tasks, "step")}, ensure_ascii=False)


def named(tasks: Sequence[Task], prefix: str) -> list[dict[str, Task]]:
    return [{f"{prefix}{position}": task} for position, task in enumerate(tasks, 1)]


def expression(source: str) -> str:
    return f"${{ {source} }}"


def call(function: str, arguments: dict[str, Any], output: str | None = None) -> Task:
    """`output` is an expression that reduces the result."""
    task: Task = {"call": function, "with": arguments}
    if output is not None:
        task["output"] = {"as": output}
    return task


def http_get(url: str, output: str | None = None) -> Task:
    return call("http", {"method": "get", "endpoint": url}, output)


def repeat(tasks: Sequence[Task], count: int | str = ".count") -> Task:
    """A loop in which `$item` counts from 0. By default, the member `count` of its input tells how far."""
    return {"for": {"in": f"[range({count})]"}, "do": named(tasks, "repeated")}


# A workflow for rows that need jobs, but do not time them.
EMPTY_WORK: list[Task] = [{"set": {"done": True}}]
