"""The rows `step.*`, `state`, `webhook.*` and `loop.nodes*`: jobs without code beside a TypeScript service of Restate.

Each handler in `programs/restate_service.mjs` does the work of one workflow here, and journals the same results.
"""

import json
from collections.abc import Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from ..bench import Bench
from ..comparison import Comparison, Row
from ..http_client import MANY_CLIENTS, ROUND_SECONDS, Load, posts
from ..orders import SMALL_ORDER_COUNT
from ..workflows import Task, call, expression, http_get, repeat

PEER_NAME = "Restate"
SMALL_WEBHOOK_BYTES = 1_000
SMALL_CALL_COUNT = 100
RESPONSE_BYTES = 10_000


def repeated_step(
    bench: Bench, cleanup: ExitStack, count: int, tasks: Sequence[Task], handler: str, **arguments: str
) -> Comparison:
    """One client runs one job after another, and each job repeats the tasks `count` times."""
    load = Load(clients=1, seconds=ROUND_SECONDS)
    peer = bench.shared_restate().invocations(handler, {"count": count, **arguments}, load)

    fleet = bench.new_fleet(cleanup)
    jobs = fleet.jobs(fleet.deploy("steps", [repeat(tasks)]), {"count": count}, load)
    return Comparison(f"{count} per job", PEER_NAME, peer, {"job": jobs})


def write_response(bench: Bench) -> Path:
    path = bench.inputs / "response.json"
    path.write_text(json.dumps({"number": 3, "filling": "." * RESPONSE_BYTES}))
    return path


def file_steps(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    path = str(write_response(bench))
    task = call("files.info", {"path": path}, output=".size")
    return repeated_step(bench, cleanup, scale, [task], "fileSize", path=path)


def sql_steps(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    path = str(bench.orders(SMALL_ORDER_COUNT).database)
    sql = "SELECT customer FROM orders WHERE rowid = 7"
    task = call("sql.query", {"url": f"sqlite:{path}", "sql": sql}, output=".rows[0]")
    return repeated_step(bench, cleanup, scale, [task], "query", path=path, sql=sql)


def shell_steps(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    command = "printf ready"
    return repeated_step(bench, cleanup, scale, [{"run": {"shell": {"command": command}}}], "shell", command=command)


def state_steps(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    tasks = [
        call("state.set", {"key": "latest", "value": expression("$item")}),
        call("state.get", {"key": "latest"}, output=".value"),
    ]
    return repeated_step(bench, cleanup, scale, tasks, "state")


def webhook(clients: int, bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    """The sender waits for the job, which counts the items of the request."""
    size = SMALL_WEBHOOK_BYTES * scale
    item = {"article": f"{bench.shape.vocabulary[0]}-0000-0000", "quantity": 1}
    body = {"items": [item] * (size // len(json.dumps([item], ensure_ascii=False).encode()))}
    load = Load(clients, ROUND_SECONDS)

    fleet = bench.new_fleet(cleanup)
    workflow = fleet.deploy("receive", [{"set": {"items": expression(".items | length")}}])
    webhook_options = ["--webhook", "--auth", "none", "--input", "body", "--wait"]
    fleet.run_fleetctl("trigger", "create", "orders", "--workflow", workflow, *webhook_options)

    peer = bench.shared_restate().invocations("receive", body, load)
    hook = posts(fleet.pids, fleet.http_port, "/hooks/orders", body, load)
    return Comparison(f"{size // 1000} kB", PEER_NAME, peer, {"hook": hook})


def call_loop(nodes: int, bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    """One job makes many HTTP calls in sequence, and sums a number from their responses."""
    count = SMALL_CALL_COUNT * scale
    url = f"{bench.url_of(write_response(bench))}?call="

    add_response = http_get(expression(f'"{url}\\($item)"'), output="{total: ($input.total + .number)}")
    fleet = bench.new_fleet(cleanup, nodes)
    workflow = fleet.deploy("calls", [repeat([add_response]) | {"output": {"as": ".total"}}])
    job = fleet.jobs(workflow, {"count": count, "total": 0})

    peer = bench.new_restate(cleanup, nodes=nodes).invocations("calls", {"count": count, "url": url})
    return Comparison(f"{count:,} calls", PEER_NAME, peer, {"job": job})


ROWS = [
    *(Row(f"loop.nodes{nodes}", partial(call_loop, nodes)) for nodes in (1, 3)),
    Row("step.files", file_steps),
    Row("step.sql", sql_steps),
    Row("step.shell", shell_steps),
    Row("state", state_steps),
    *(Row(f"webhook.clients{clients}", partial(webhook, clients)) for clients in (1, MANY_CLIENTS)),
]
