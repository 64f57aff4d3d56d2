"""The rows `queue.growth` and `csv.memory`, which have no peer. They show how far a large file is from a limit.

Each run gets a new node, because a node keeps some of the memory and the data of an earlier one.
"""

import statistics
import time
from contextlib import ExitStack
from dataclasses import dataclass

from .. import procfs
from ..bench import Bench
from ..comparison import Figure, Gauge
from ..measurement import RowError
from ..orders import OrderFiles
from ..workflows import call
from .queues import add_orders, fleet_with_paused_queue

SMALL_ROW_COUNT = 10_000

# The node may write its store after it has responded.
SETTLE_SECONDS = 1


@dataclass(frozen=True)
class CostPerRow:
    microseconds: float
    written_bytes: float


def require_count(count: int, orders: OrderFiles) -> None:
    if count != orders.count:
        raise RowError(f"Fleet has counted {count:,} of {orders.label}")


def cost_of_adding(bench: Bench, orders: OrderFiles) -> CostPerRow:
    with ExitStack() as cleanup:
        fleet = fleet_with_paused_queue(bench, cleanup)
        [node] = fleet.pids
        time.sleep(SETTLE_SECONDS)
        earlier_bytes = procfs.written_bytes(node)

        measurement = add_orders(fleet, orders).run(False)
        time.sleep(SETTLE_SECONDS)
        written_bytes = procfs.written_bytes(node) - earlier_bytes

    require_count(measurement.result, orders)
    if written_bytes == 0:
        raise RowError("the kernel has counted no written bytes; set TMPDIR to a folder on a disk")
    return CostPerRow(measurement.wall_seconds * 1e6 / orders.count, written_bytes / orders.count)


def median_cost(costs: list[CostPerRow]) -> CostPerRow:
    return CostPerRow(
        statistics.median(cost.microseconds for cost in costs), statistics.median(cost.written_bytes for cost in costs)
    )


def queue_growth(bench: Bench, scale: int, rounds: int) -> list[Figure]:
    many = bench.orders(SMALL_ROW_COUNT * scale)
    few = bench.orders(many.count // 10)

    pairs = [(cost_of_adding(bench, few), cost_of_adding(bench, many)) for _ in range(rounds)]
    of_few, of_many = (median_cost(list(costs)) for costs in zip(*pairs, strict=True))

    both = f"{many.label} relative to {few.label}"
    return [
        Figure(f"time per row, {few.label}", of_few.microseconds, "µs"),
        Figure(f"time per row, {many.label}", of_many.microseconds, "µs"),
        Figure(f"time per row, {both}", of_many.microseconds / of_few.microseconds, "times"),
        Figure(f"written per row, {few.label}", of_few.written_bytes, "bytes"),
        Figure(f"written per row, {many.label}", of_many.written_bytes, "bytes"),
        Figure(f"written per row, {both}", of_many.written_bytes / of_few.written_bytes, "times"),
    ]


def csv_memory(bench: Bench, scale: int, rounds: int) -> list[Figure]:
    orders = bench.orders(SMALL_ROW_COUNT * scale)
    read = call("files.readCsv", {"path": str(orders.csv_file)}, output=".rows | length")

    idle_sizes, peak_sizes = [], []
    for _ in range(rounds):
        with ExitStack() as cleanup:
            fleet = bench.new_fleet(cleanup)
            workflow = fleet.deploy("read", [read])
            idle_sizes.append(procfs.resident_bytes(fleet.pids))
            measurement = fleet.jobs(workflow, {}).run(True)

        require_count(measurement.result, orders)
        peak_sizes.append(measurement.peak_bytes)

    return [
        Figure(f"peak of the node and its descendants, {orders.label}", statistics.median(peak_sizes) / 1e6, "MB"),
        Figure("the same processes before the job", statistics.median(idle_sizes) / 1e6, "MB"),
    ]


GAUGES = [Gauge("queue.growth", queue_growth), Gauge("csv.memory", csv_memory)]
