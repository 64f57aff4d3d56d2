"""The rows `sql.*`: the SQL tools beside the command `sqlite3`, on a file of SQLite."""

import json
import sqlite3
from contextlib import ExitStack, closing
from typing import Any

from ..bench import Bench
from ..comparison import Comparison, Row
from ..orders import SMALL_ORDER_COUNT
from ..processes import command
from ..workflows import call, expression
from .interfaces import job_and_run, judged_by_file, reader_interfaces

TOTALS = """
    SELECT region, customer, count(*) AS orders, sum(amount) AS total FROM orders
    GROUP BY region, customer ORDER BY total, region, customer LIMIT 2000
"""


def query(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    orders = bench.orders(SMALL_ORDER_COUNT * scale)
    all_rows = command("sqlite3", "-json", orders.database, TOTALS).with_result(json.loads)
    peer = all_rows.with_result(lambda rows: [len(rows), rows[-1]])

    interfaces = reader_interfaces(bench, cleanup, "sql.query", {"url": f"sqlite:{orders.database}", "sql": TOTALS})
    return Comparison(orders.label, "sqlite3", peer, interfaces)


def insert(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    """Loads a CSV file into a new table."""
    orders = bench.orders(SMALL_ORDER_COUNT * scale)
    path = orders.folder / "loaded.db"

    def read_back() -> list[Any]:
        with closing(sqlite3.connect(path)) as connection:
            return connection.execute("SELECT * FROM orders ORDER BY rowid").fetchall()

    load_file = f'.import --skip 1 "{orders.csv_file}" orders'
    peer = command("sqlite3", "-csv", "-separator", bench.shape.separator, path, orders.create_statement, load_file)

    url = f"sqlite:{path}"
    tasks = [
        call("sql.execute", {"url": url, "sql": orders.create_statement}),
        call("files.readCsv", {"path": str(orders.csv_file)}),
        call("sql.execute", {
            "url": url, "sql": orders.insert_statement, "parameterSets": expression("[.rows[] | [.[]]]"),
        }),
    ]
    comparison = Comparison(orders.label, "sqlite3", peer, job_and_run(bench, cleanup, tasks))
    return judged_by_file(comparison, path, read_back)


ROWS = [Row("sql.query", query), Row("sql.insert", insert)]
