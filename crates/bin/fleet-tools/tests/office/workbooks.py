"""Creates workbooks with XlsxWriter, and judges with openpyxl and a byte comparison what a write has changed.

`create FOLDER` writes the workbooks.
`judge BEFORE AFTER` compares two folders; each file in AFTER has `robot` in AZ200.
"""

import re
import sys
import warnings
import zipfile
from pathlib import Path

import openpyxl
import xlsxwriter

NEW_ROW = re.compile(rb'<row r="200"><c r="AZ200"[^>]*><is><t xml:space="preserve">robot</t></is></c></row>')
DIMENSION = re.compile(rb"<dimension [^>]*>")


def chart(book, kind):
    result = book.add_chart({"type": kind})
    extras = {"trendline": {"type": "linear"}, "y_error_bars": {"type": "fixed"}}
    result.add_series({"values": "='P&L'!$B$2:$B$3", **extras})
    result.add_series({"values": "='P&L'!$C$2:$C$3", "y2_axis": True, "data_labels": {"value": True}})
    return result


def create(folder):
    with xlsxwriter.Workbook(folder / "report.xlsx") as book:
        book.add_chartsheet().set_chart(chart(book, "line"))
        sheet = book.add_worksheet("P&L")
        columns = [
            {"header": "Item", "total_string": "Total"},
            {"header": "Qty", "total_function": "sum"},
            {"header": "Double", "formula": "=Sales[[#This Row],[Qty]]*2", "total_function": "sum"},
        ]
        sheet.add_table("A1:C4", {"name": "Sales", "data": [["a", 1], ["b", 2]], "columns": columns, "total_row": True})
        sheet.insert_chart("H2", chart(book, "column"))
        sheet.add_sparkline("E1", {"range": "B2:B3"})
        sheet.set_column("F:G", None, None, {"level": 1})
        sheet.conditional_format("B2:B3", {"type": "data_bar", "data_bar_2010": True})
        sheet.data_validation("A2:A3", {"validate": "list", "source": ["a", "b", "c"]})
        sheet.write_comment("A1", "A note")
        sheet.insert_button("H20", {"caption": "Run"})
        sums = book.add_worksheet("Sums")
        book.define_name("Total", "='P&L'!$B$4")
        sums.write_row("A1", ["=Total", "=SUM(Sales[Double])", "=SUM('P&L'!B2:B3)"])
        sums.write_array_formula("A2:C2", "{=A1:C1*10}")
        sums.write_dynamic_array_formula("A3:C3", "=A1:C1+1")
    with xlsxwriter.Workbook(folder / "streamed.xlsx", {"constant_memory": True, "date_1904": True}) as book:
        book.add_worksheet().write_row("A1", ["inline", 1.5, True])


def parts(path):
    with zipfile.ZipFile(path) as archive:
        return [(name, archive.read(name)) for name in archive.namelist()]


def values(path):
    book = openpyxl.load_workbook(path)
    cells = ((sheet.title, cell) for sheet in book.worksheets for row in sheet.iter_rows() for cell in row)
    return {(name, it.coordinate): getattr(it.value, "text", it.value) for name, it in cells if it.value is not None}


def without_change(xml):
    return DIMENSION.sub(b"", NEW_ROW.sub(b"", xml)).replace(b"<sheetData></sheetData>", b"<sheetData/>")


def judge(before, after):
    old, new = parts(before), parts(after)
    assert [name for name, _ in old] == [name for name, _ in new], f"{after} has other parts"
    changed = [(name, one, other) for (name, one), (_, other) in zip(old, new, strict=True) if one != other]
    assert len(changed) == 1, f"{after} differs in {[name for name, _, _ in changed]}"
    assert without_change(changed[0][1]) == without_change(changed[0][2]), f"{after} differs outside the cell"
    difference = values(before).items() ^ values(after).items()
    assert [(cell, value) for (_, cell), value in difference] == [("AZ200", "robot")], f"{after}: {difference}"


# openpyxl warns about each feature that it does not know.
warnings.simplefilter("ignore", UserWarning)
if sys.argv[1] == "create":
    create(Path(sys.argv[2]))
else:
    files = sorted(Path(sys.argv[3]).glob("*.xlsx"))
    for file in files:
        judge(Path(sys.argv[2]) / file.name, file)
    print(len(files))
