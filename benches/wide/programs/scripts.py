"""The Python peers of Fleet's tools: `scripts.py FUNCTION ARGUMENT...` prints the function's result as JSON.

The start of the interpreter is part of the measured time. So each function imports its own libraries, as a separate
script would. Like Fleet's tools, the readers build an object for each row.
"""

import json
import sys


def read_csv(path: str, separator: str) -> object:
    import csv

    with open(path, newline="", encoding="utf-8") as file:
        orders = list(csv.DictReader(file, delimiter=separator))
    return len(orders), orders[-1]


def write_csv(json_path: str, path: str, separator: str) -> None:
    import csv

    with open(json_path, "rb") as source, open(path, "w", newline="", encoding="utf-8") as file:
        orders = json.load(source)
        writer = csv.DictWriter(file, fieldnames=list(orders[0]), delimiter=separator)
        writer.writeheader()
        writer.writerows(orders)


def read_sheet(path: str) -> object:
    import python_calamine

    cells = python_calamine.load_workbook(path).get_sheet_by_index(0).to_python()
    orders = [dict(zip(cells[0], values, strict=True)) for values in cells[1:]]
    return len(orders), orders[-1]


def write_sheet(json_path: str, path: str) -> None:
    import xlsxwriter

    with open(json_path, "rb") as source, xlsxwriter.Workbook(path, {"constant_memory": True}) as workbook:
        orders = json.load(source)
        sheet = workbook.add_worksheet()
        sheet.write_row(0, 0, list(orders[0]))
        for position, order in enumerate(orders, 1):
            sheet.write_row(position, 0, order.values())


def query_xml(path: str, xpath: str, *fields: str) -> object:
    from lxml import etree

    readers = [(field, etree.XPath(f"string({field})")) for field in fields]
    orders = [{field: read(element) for field, read in readers} for element in etree.parse(path).xpath(xpath)]
    return len(orders), orders[-1]


def fill_queue(csv_path: str, separator: str, database: str) -> int:
    """Stores the rows as a queue needs them: with a unique reference, and an index that finds the next one to run."""
    import csv
    import sqlite3

    with sqlite3.connect(database) as connection, open(csv_path, newline="", encoding="utf-8") as file:
        connection.execute("CREATE TABLE items (position INTEGER PRIMARY KEY, reference UNIQUE, state, data)")
        connection.execute("CREATE INDEX next_item ON items (state, position)")

        items = ((order["id"], json.dumps(order)) for order in csv.DictReader(file, delimiter=separator))
        insert = "INSERT INTO items (reference, state, data) VALUES (?, 'queued', ?)"
        return connection.executemany(insert, items).rowcount


if __name__ == "__main__":
    _, function, *arguments = sys.argv
    json.dump(globals()[function](*arguments), sys.stdout)
