"""Compares the results of `sheet.calculate` with those of LibreOffice and Excel.

`create FILE` writes a workbook with the cases of `formulas.txt`, without results.
`compare OURS THEIRS` prints the cases that differ, and then the number of all cases.
`same OURS THEIRS` does that for the formulas in two folders of workbooks.
"""

import json
import math
import sys
import warnings
from datetime import date, time, timedelta
from pathlib import Path

import openpyxl
from openpyxl.utils.datetime import to_excel
from openpyxl.workbook.defined_name import DefinedName
from openpyxl.worksheet.formula import ArrayFormula
from openpyxl.worksheet.table import Table

FIRST_ROW = 30
TIMES = (date, time, timedelta)
DATA = [
    ["Item", "Qty", "Price", "Day", "Paid", "Mixed", "From", "Grade", "Holiday"],
    ["Apple", 10, 1.1, date(2025, 1, 31), True, None, 0, "low", date(2025, 2, 3)],
    ["pear", 20, 0.1, date(2025, 2, 28), False, "12", 10, "mid"],
    ["apple", 30, 2.675, date(2024, 2, 29), True, "text", 10, "mid2", date(2025, 2, 5)],
    ["plum", -50, 0.3, date(2025, 3, 31), True, "=NA()", 50, "high"],
    ["a.b*", 20, 4, date(2026, 2, 28), False, '=""'],
    ["Äpfel", 45, 19.99, date(2024, 12, 30), True, "a_x0041 <&>"],
]


def cases():
    for line in Path(__file__).with_suffix(".txt").read_text(encoding="utf-8").splitlines():
        if line and not line.startswith("#"):
            for case in line.split(" | "):
                yield case.partition(" => ")[::2]


def create(path):
    book = openpyxl.Workbook()
    data = book.active
    data.title = "Data"
    for row in DATA:
        data.append(row)
    data.add_table(Table(displayName="Sales", ref="A1:E7"))
    others = {"P&L's": [7], "First": [1, 2], "Middle": [10, 20], "Last": [100, 200], "Filtered": ["n", 1, 2, 4]}
    for name, values in {**others, "Hidden": [1, 2, 4, "=SUBTOTAL(9,A1:A3)"]}.items():
        sheet = book.create_sheet(name)
        for value in values:
            sheet.append([value])
    book["Hidden"].row_dimensions[2].hidden = book["Filtered"].row_dimensions[3].hidden = True
    book["Filtered"].auto_filter.ref = "A1:A4"
    book["Filtered"].auto_filter.add_filter_column(0, ["1", "4"])
    for name, text in {"Rate": "0.19", "Amounts": "Data!$B$2:$B$7", "Twice": "Data!$B$2+Rate", "Local": "1"}.items():
        book.defined_names[name] = DefinedName(name, attr_text=text)
    data.defined_names["Local"] = DefinedName("Local", attr_text="Data!$B$3")
    for row, (formula, _) in enumerate(cases(), FIRST_ROW):
        is_array = formula.startswith("{")
        data[f"K{row}"] = ArrayFormula(f"K{row}", f"={formula[1:-1]}") if is_array else f"={formula}"
    book.save(path)


def results(path):
    """The saved values by sheet and cell. Dates stay numbers."""
    book = openpyxl.load_workbook(path, data_only=True)
    cells = ((sheet.title, cell) for sheet in book.worksheets for row in sheet.iter_rows() for cell in row)
    values = (((name, cell.coordinate), cell.value) for name, cell in cells)
    return {key: to_excel(value) if isinstance(value, TIMES) else value for key, value in values}


def is_same(ours, theirs):
    if isinstance(ours, (int, float)) and isinstance(theirs, (int, float)):
        return math.isclose(ours, theirs, rel_tol=1e-9)
    return ours == theirs


def compare(ours, theirs):
    ours, theirs = results(ours), results(theirs)
    for row, (formula, given) in enumerate(cases(), FIRST_ROW):
        key = ("Data", f"K{row}")
        expected = json.loads(given) if given else theirs.get(key)
        if not is_same(ours.get(key), expected):
            print(f"{formula}: {ours.get(key)!r} instead of {expected!r}")
    print(len(list(cases())))


def same(ours, theirs):
    paths = sorted(Path(ours).glob("*.xlsx"))
    for path in paths:
        new, old = results(path), results(Path(theirs) / path.name)
        for key in sorted(key for key in {*new, *old} if not is_same(new.get(key), old.get(key))):
            print(f"{path.name} {key}: {new.get(key)!r} instead of {old.get(key)!r}")
    print(len(paths))


warnings.simplefilter("ignore")
{"create": create, "compare": compare, "same": same}[sys.argv[1]](*sys.argv[2:])
