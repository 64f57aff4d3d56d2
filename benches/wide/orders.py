"""A generated table of orders, in each format that a row reads.

The seed of the shape determines the orders, so two runs have the same inputs. A file is written on its first use.
"""

import csv
import json
import random
import sqlite3
from contextlib import closing
from functools import cached_property
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import xlsxwriter

from .shapes import Shape

SMALL_ORDER_COUNT = 3_000
REGIONS_PER_WORD = 20

Order = dict[str, Any]


def regions(shape: Shape) -> list[str]:
    return [f"{word}{number}" for word in shape.vocabulary for number in range(REGIONS_PER_WORD)]


def generate_orders(shape: Shape, count: int) -> list[Order]:
    generator = random.Random(shape.seed)
    region_names = regions(shape)

    def word() -> str:
        return generator.choice(shape.vocabulary)

    def remark() -> str:
        return word() + "".join(generator.choice(shape.remark_joiners) + word() for _ in range(shape.remark_words - 1))

    return [
        {
            "id": number,
            "customer": f"{word()} {word()}",
            "region": generator.choice(region_names),
            "amount": generator.randrange(1000),
            "paid": generator.choice((True, False)),
            "remark": remark(),
            **{column: word() for column in shape.further_columns},
        }
        for number in range(1, count + 1)
    ]


class OrderFiles:
    def __init__(self, shape: Shape, count: int, folder: Path) -> None:
        self.count = count
        self.label = f"{count:,} rows"
        self.folder = folder
        self._separator = shape.separator
        self._orders = generate_orders(shape, count)
        self.columns = list(self._orders[0])
        folder.mkdir()

    @cached_property
    def json_file(self) -> Path:
        path = self.folder / "orders.json"
        path.write_text(json.dumps(self._orders, ensure_ascii=False, separators=(",", ":")), encoding="utf-8")
        return path

    @cached_property
    def csv_file(self) -> Path:
        path = self.folder / "orders.csv"
        with path.open("w", newline="", encoding="utf-8") as file:
            writer = csv.writer(file, delimiter=self._separator)
            writer.writerow(self.columns)
            writer.writerows(order.values() for order in self._orders)
        return path

    @cached_property
    def workbook(self) -> Path:
        path = self.folder / "orders.xlsx"
        with xlsxwriter.Workbook(path) as workbook:
            sheet = workbook.add_worksheet()
            sheet.write_row(0, 0, self.columns)
            for position, order in enumerate(self._orders, 1):
                sheet.write_row(position, 0, order.values())
        return path

    @cached_property
    def xml_file(self) -> Path:
        root = ElementTree.Element("orders")
        for order in self._orders:
            element = ElementTree.SubElement(root, "order")
            element.tail = "\n"
            for column, value in order.items():
                ElementTree.SubElement(element, column.replace(" ", "-")).text = str(value)

        path = self.folder / "orders.xml"
        ElementTree.ElementTree(root).write(path, encoding="utf-8")
        return path

    @cached_property
    def database(self) -> Path:
        path = self.folder / "orders.db"
        with closing(sqlite3.connect(path)) as connection, connection:
            connection.execute(self.create_statement)
            connection.executemany(self.insert_statement, (tuple(order.values()) for order in self._orders))
        return path

    @property
    def create_statement(self) -> str:
        quoted_columns = ", ".join(f'"{column}"' for column in self.columns)
        return f"CREATE TABLE orders ({quoted_columns})"

    @property
    def insert_statement(self) -> str:
        return f"INSERT INTO orders VALUES ({', '.join('?' for _ in self.columns)})"
