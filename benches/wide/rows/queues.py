"""The rows `queue.check` and `queue.add`: a CSV file for a queue, beside a script that reads it or stores it in SQLite.

The queue is paused, so no job runs while the rows are added.
"""

from contextlib import ExitStack

from ..bench import Bench
from ..comparison import Comparison, Row
from ..fleet import Fleet
from ..measurement import Measurement, Trial
from ..orders import SMALL_ORDER_COUNT, OrderFiles
from ..workflows import EMPTY_WORK
from .interfaces import python_script

QUEUE = "orders"


def fleet_with_paused_queue(bench: Bench, cleanup: ExitStack) -> Fleet:
    fleet = bench.new_fleet(cleanup)
    fleet.run_fleetctl("queue", "create", QUEUE, "--workflow", fleet.deploy("order", EMPTY_WORK))
    fleet.run_fleetctl("queue", "pause", QUEUE)
    return fleet


def add_orders(fleet: Fleet, orders: OrderFiles) -> Trial:
    """The result is the number of new jobs."""
    add = fleet.fleetctl("queue", "add", QUEUE, "--data", f"@{orders.csv_file}", "--reference-field", "id")
    return add.with_result(lambda receipt: receipt["added"])


def check(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    orders = bench.orders(SMALL_ORDER_COUNT * scale)
    peer = python_script("read_csv", orders.csv_file, bench.shape.separator).with_result(lambda summary: summary[0])

    fleet = fleet_with_paused_queue(bench, cleanup)
    dry_run = fleet.fleetctl("queue", "add", QUEUE, "--data", f"@{orders.csv_file}", "--dry-run")
    return Comparison(orders.label, "Python csv", peer, {"fleetctl": dry_run.with_result(lambda plan: plan["valid"])})


def add(bench: Bench, _: ExitStack, scale: int) -> Comparison:
    orders = bench.orders(SMALL_ORDER_COUNT * scale)
    database = orders.folder / "queue.db"

    def add_to_new_database(samples_memory: bool) -> Measurement:
        database.unlink(missing_ok=True)
        return python_script("fill_queue", orders.csv_file, bench.shape.separator, database).run(samples_memory)

    def add_to_new_fleet(samples_memory: bool) -> Measurement:
        with ExitStack() as cleanup:
            return add_orders(fleet_with_paused_queue(bench, cleanup), orders).run(samples_memory)

    return Comparison(orders.label, "Python, SQLite", Trial(add_to_new_database), {"fleetctl": Trial(add_to_new_fleet)})


ROWS = [Row("queue.check", check), Row("queue.add", add)]
