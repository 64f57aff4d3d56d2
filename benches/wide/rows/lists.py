"""The rows `list.*`: the tasks for lists beside the jq program that a user would write instead.

The two sides return groups and unique rows in different orders. So both end with the same small expression, whose value
does not depend on an order that the task does not promise.
"""

import json
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from typing import Any

from ..bench import Bench
from ..comparison import Comparison, Row
from ..orders import SMALL_ORDER_COUNT, regions
from ..workflows import call, expression, http_get
from .interfaces import job_and_run, jq


@dataclass(frozen=True)
class ListWork:
    task: str
    arguments: dict[str, Any]
    jq_program: str
    summary: str = "[length, .[0], .[-1]]"


FILTER = ListWork("list.filter", {"column": "amount", "is": "atLeast", "value": 500}, "map(select(.amount >= 500))")
SORT = ListWork("list.sort", {"by": "amount"}, "sort_by(.amount)")
GROUP = ListWork(
    "list.group",
    {"by": "region", "sum": "amount"},
    "group_by(.region) | map({region: .[0].region, count: length, amount: (map(.amount) | add)})",
    summary="[length, min_by(.region), max_by(.region)]",
)
UNIQUE = ListWork(
    "list.unique",
    {"by": ["customer", "region"], "keep": "first"},
    "unique_by([.customer, .region])",
    summary="[length, (map(.id) | add)]",
)


def apply(work: ListWork, bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    orders = bench.orders(SMALL_ORDER_COUNT * scale)
    tasks = [
        http_get(bench.url_of(orders.json_file)),
        call(work.task, {"rows": expression("."), **work.arguments}, output=f".rows | {work.summary}"),
    ]
    peer = jq(f"{work.jq_program} | {work.summary}", orders.json_file)
    return Comparison(orders.label, "jq", peer, job_and_run(bench, cleanup, tasks))


def join(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    depots = [{"region": region, "depot": number} for number, region in enumerate(regions(bench.shape))]
    jq_program = f"({json.dumps(depots)} | INDEX(.region)) as $depots | map(. + $depots[.region])"
    return apply(ListWork("list.join", {"other": depots, "by": "region"}, jq_program), bench, cleanup, scale)


ROWS = [*(Row(work.task, partial(apply, work)) for work in (FILTER, SORT, GROUP, UNIQUE)), Row("list.join", join)]
