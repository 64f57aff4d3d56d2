"""The trials of rows whose peer is a command: Fleet's three interfaces, and the two most common peers."""

import json
import sys
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import Any

from .. import procfs
from ..bench import Bench
from ..comparison import Comparison
from ..installation import PROGRAMS
from ..measurement import Trial
from ..processes import Argument, command
from ..workflows import Task, call, definition

# Reduces the result of a task that returns rows, so that the job's output stays small.
COUNT_AND_LAST_ROW = "[.count, .rows[-1]]"


def job_and_run(bench: Bench, cleanup: ExitStack, tasks: Sequence[Task]) -> dict[str, Trial]:
    """The same workflow as a job of a new node, and in `fleetctl run`."""
    fleet = bench.new_fleet(cleanup)
    workflow = fleet.deploy("work", tasks)
    job = fleet.jobs(workflow, {}).above(idle_bytes=procfs.resident_bytes(fleet.pids))

    file = fleet.folder / "work.json"
    file.write_text(definition("work", tasks), encoding="utf-8")
    run = bench.local_fleetctl("--output", "json", "run", file, "--files", fleet.folder / "files")

    return {"job": job, "run": run.with_result(json.loads)}


def tool_call(bench: Bench, tool: str, arguments: dict[str, Any]) -> Trial:
    return command(bench.programs / "fleet-tools", "call", tool, json.dumps(arguments)).with_result(json.loads)


def jq(*arguments: Argument) -> Trial:
    return command("jq", "--compact-output", *arguments).with_result(json.loads)


def python_script(name: str, *arguments: Argument) -> Trial:
    """A function of `programs/scripts.py`, in a new interpreter."""
    return command(sys.executable, PROGRAMS / "scripts.py", name, *arguments).with_result(json.loads)


def reader_interfaces(bench: Bench, cleanup: ExitStack, tool: str, arguments: dict[str, Any]) -> dict[str, Trial]:
    """All three interfaces for a tool that returns rows. The result is their number and the last one."""
    interfaces = job_and_run(bench, cleanup, [call(tool, arguments, output=COUNT_AND_LAST_ROW)])
    called = tool_call(bench, tool, arguments).with_result(lambda result: [result["count"], result["rows"][-1]])
    return interfaces | {"call": called}


def judged_by_file(comparison: Comparison, path: Path, read_back: Callable[[], Any]) -> Comparison:
    """For sides that each create the file at `path`. Its content becomes their result."""
    interfaces = {name: trial.creating(path, read_back) for name, trial in comparison.interfaces.items()}
    return replace(comparison, peer=comparison.peer.creating(path, read_back), interfaces=interfaces)
