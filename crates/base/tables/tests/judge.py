"""Writes and reads tables in the current folder, and prints the result as JSON. The argument names the task."""

import csv
import datetime
import itertools
import json
import random
import sys
from pathlib import Path

import openpyxl
import xlrd

VALUES = ["", " a ", "Müller", "crème", "1,5", "007", 'say "x"', "a;b", "a|b", "a\tb", "5 €", "# 1"]


def write_csv() -> list[dict[str, object]]:
    """Saves random tables in every dialect, and reads them again."""
    choices = random.Random(1)
    files: list[dict[str, object]] = []
    encodings = ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "cp1252"]
    dialects = itertools.product(",;\t|", ["\r\n", "\n", "\r"], [csv.QUOTE_MINIMAL, csv.QUOTE_ALL], encodings, [1, 4])
    for number, (separator, line_end, quoting, encoding, width) in enumerate(dialects):
        path = Path(f"{number}.csv")
        with path.open("w", encoding=encoding, newline="") as file:
            writer = csv.writer(file, delimiter=separator, lineterminator=line_end, quoting=quoting)
            writer.writerow(["id", *"abcd"[:width]])
            writer.writerows([row, *choices.choices([*VALUES, f"two{line_end}lines"], k=width)] for row in range(6))
        with path.open(encoding=encoding, newline="") as file:
            rows = list(csv.reader(file, delimiter=separator))
        label = {"utf-16-le": "utf-16le", "cp1252": "cp1252"}.get(encoding)
        files.append({"name": path.name, "rows": rows, "label": label})
    return files


def write_workbook() -> None:
    """Saves a sheet with merged cells, codes and a hidden row."""
    book = openpyxl.Workbook()
    sheet = book.worksheets[0]
    sheet.append(["Region", "Zip", "Phone", "Invoice", "Pairs", "Long"])
    for region in ["North", None, "South", "West"]:
        sheet.append([region, *[1234] * 5])
    for cell, code in zip(sheet[2][1:], ["00000", "000\\-000", '"INV-"0000', "00\\ 00\\ #", "0-00"], strict=True):
        cell.number_format = code
    sheet.merge_cells("A2:A3")
    sheet.row_dimensions[4].hidden = True
    book.save("a.xlsx")


def plain(value: object) -> object:
    """Converts the value of a cell as Fleet does."""
    if isinstance(value, datetime.datetime | datetime.time):
        return value.isoformat().removesuffix("T00:00:00")
    return int(value) if isinstance(value, float) and value.is_integer() else value


def read_cells() -> list[dict[str, object]]:
    """Lists row, column and value of the filled cells in each sheet of each workbook."""
    sheets = []
    for path in sorted(Path().glob("*.xlsx")):
        book = openpyxl.load_workbook(path, data_only=True)
        sheets += [(path, sheet.title, list(sheet.values)) for sheet in book.worksheets]
    for path in sorted(Path().glob("*.xls")):
        for sheet in xlrd.open_workbook(path):
            sheets.append((path, sheet.name, [sheet.row_values(row) for row in range(sheet.nrows)]))
    return [
        {
            "file": path.name,
            "sheet": name,
            "cells": [
                [row, column, plain(value)]
                for row, values in enumerate(rows, 1)
                for column, value in enumerate(values, 1)
                if value not in (None, "")
            ],
        }
        for path, name, rows in sheets
    ]


json.dump({"csv": write_csv, "workbook": write_workbook, "cells": read_cells}[sys.argv[1]](), sys.stdout)
