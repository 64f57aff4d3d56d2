"""The rows `expr.*` and `loop.set`: Fleet's expressions beside jq, which gets the same text.

A job's input is limited to 1 MiB, so the workflow fetches the orders over HTTP, while jq reads their file.
"""

from contextlib import ExitStack
from functools import partial

from ..bench import Bench
from ..comparison import Comparison, Row
from ..orders import SMALL_ORDER_COUNT
from ..shapes import Shape
from ..workflows import Task, expression, http_get, repeat
from .interfaces import job_and_run, jq

SMALL_LOOP_ITEMS = 1_000


def evaluate(source: str, bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    orders = bench.orders(SMALL_ORDER_COUNT * scale)
    tasks = [http_get(bench.url_of(orders.json_file)), {"set": expression(source)}]
    return Comparison(orders.label, "jq", jq(source, orders.json_file), job_and_run(bench, cleanup, tasks))


def set_in_loop(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    count = SMALL_LOOP_ITEMS * scale
    update = "{total: (.total + $item), latest: $item}"

    tasks: list[Task] = [{"set": {"total": 0}}, repeat([{"set": expression(update)}], count)]
    peer = jq("--null-input", f"reduce range({count}) as $item ({{total: 0}}; {update})")
    return Comparison(f"{count:,} items", "jq", peer, job_and_run(bench, cleanup, tasks))


def rows_of(shape: Shape) -> list[Row]:
    rows = [Row(f"expr.{name}", partial(evaluate, source)) for name, source in shape.expressions.items()]
    return [*rows, Row("loop.set", set_in_loop)]
