"""The rows `start.*`: commands that do so little that their time is mostly the start of the program.

Help texts and diagnostics differ between programs, so for `start.help` and `start.validate` only the exit code counts.
"""

import json
import re
from contextlib import ExitStack
from pathlib import Path

from ..bench import Bench
from ..comparison import Comparison, Row
from ..http_client import Load
from ..measurement import Trial
from ..processes import command
from ..workflows import EMPTY_WORK, NAMESPACE, expression
from .interfaces import jq

SMALL_TASK_COUNT = 5
SMALL_JOB_COUNT = 10
REPETITIONS = 10

JOB_ID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
INVOCATION_ID = re.compile(r"inv_\w+")


def short_commands(label: str, peer_name: str, peer: Trial, fleetctl: Trial) -> Comparison:
    return Comparison(label, peer_name, peer.median_of(REPETITIONS), {"fleetctl": fleetctl.median_of(REPETITIONS)})


def succeeding(trial: Trial) -> Trial:
    return trial.with_result(lambda _: "success")


def additions(count: int) -> list[str]:
    return [f"(.total // 0) + {number}" for number in range(count)]


def write_workflow(folder: Path, count: int) -> Path:
    """In YAML, like the file that actionlint gets."""
    lines = ["document:", "  dsl: 1.0.3", f"  namespace: {NAMESPACE}", "  name: total", "  version: 1.0.0", "do:"]
    for position, addition in enumerate(additions(count)):
        lines += [f"  - step{position}:", "      set:", f"        total: {expression(addition)}"]

    path = folder / "total.yaml"
    path.write_text("\n".join(lines) + "\n")
    return path


def write_github_workflow(folder: Path, count: int) -> Path:
    lines = ["on: workflow_dispatch", "jobs:", "  total:", "    runs-on: ubuntu-latest", "    steps:"]
    lines += ["      - run: echo ${{ github.run_attempt || " + str(number) + " }}" for number in range(count)]

    path = folder / "github.yaml"
    path.write_text("\n".join(lines) + "\n")
    return path


def show_help(bench: Bench, _: ExitStack, __: int) -> Comparison:
    peer, fleetctl = command("restate", "--help"), bench.local_fleetctl("--help")
    return short_commands("", "restate", succeeding(peer), succeeding(fleetctl))


def validate(bench: Bench, _: ExitStack, scale: int) -> Comparison:
    count = SMALL_TASK_COUNT * scale

    # The empty options keep actionlint from starting other linters.
    peer = command("actionlint", "-pyflakes=", "-shellcheck=", write_github_workflow(bench.inputs, count))
    fleetctl = bench.local_fleetctl("validate", write_workflow(bench.inputs, count))
    return short_commands(f"{count} tasks", "actionlint", succeeding(peer), succeeding(fleetctl))


def run(bench: Bench, _: ExitStack, scale: int) -> Comparison:
    count = SMALL_TASK_COUNT * scale
    peer = jq("--null-input", " | ".join(f"{{total: ({addition})}}" for addition in additions(count)))
    fleetctl = bench.local_fleetctl("run", write_workflow(bench.inputs, count)).with_result(json.loads)
    return short_commands(f"{count} tasks", "jq", peer, fleetctl)


def list_jobs(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    """Both sides print a table for people. The result is the number of ids in it."""
    count = SMALL_JOB_COUNT * scale
    all_at_once = Load(clients=count, seconds=0)

    restate = bench.new_restate(cleanup)
    restate.invocations("steps", {"count": 1}, all_at_once).run(False)
    peer = command(
        "restate", "invocations", "list", "--all", "--limit", count,
        servers=restate.pids, variables=restate.client_variables(),
    ).with_result(lambda table: len(set(INVOCATION_ID.findall(table))))

    fleet = bench.new_fleet(cleanup)
    fleet.jobs(fleet.deploy("empty", EMPTY_WORK), {}, all_at_once).run(False)
    listing = fleet.fleetctl_text("job", "list", "--limit", count)
    fleetctl = listing.with_result(lambda table: len(JOB_ID.findall(table)))

    return short_commands(f"{count} jobs", "restate", peer, fleetctl)


ROWS = [
    Row("start.help", show_help, has_sizes=False),
    Row("start.validate", validate),
    Row("start.run", run),
    Row("start.list", list_jobs),
]
