"""Writes workbooks whose sheet `Sum` has a total of 30, and reads a changed one.

`create` writes them. `show FILE` prints the last two rows of the first sheet.
"""

import sys

import openpyxl
from openpyxl.worksheet.table import Table

LIST = [["Item", "Qty"], ["a", 10], ["b", 20]]
TOTAL = [["Total", "=SUM(B2:B3)"]]
INVOICE = [[], ["Net", "=SUM(B2:B3)"], ["Half", "=B5/2"], ["Total", "=B6*2"], ["Thank you"]]
LINES = [["Qty", "Price", "Total"], [5, 2, "=A2*B2"], [5, 4, "=A3*B3"]]
BOOKS = {
    "list": (LIST + TOTAL, "=Data!B4"),
    "inserted": (LIST + TOTAL, "=Data!B4"),
    "summary": (LIST, "=SUM(Data!B2:B3)"),
    "table": (LIST, "=SUM(Sales[Qty])"),
    "replaced": (LIST, "=SUM(Sales[Qty])"),
    "invoice": (LIST + INVOICE, "=Data!B7"),
    "averaged": (LIST + TOTAL + [["Average", "=AVERAGE(B2:B3)"], ["Count", "=COUNT(B2:B3)"]], "=Data!B5*Data!B6"),
    "noted": (LIST + [[], ["Amounts in EUR"]], "=SUM(Data!B2:B3)"),
    "first": (LIST + TOTAL, "=Data!B4"),
    "balance": ([["Item", "Qty", "Balance"], ["a", 10, "=B2"], ["b", 20, "=C2+B3"]], "=Data!C3"),
    "swapped": (LIST + TOTAL, "=Data!B4"),
    "lines": (LINES, "=SUM(Data!C:C)"),
}


def create():
    for name, (rows, total) in BOOKS.items():
        book = openpyxl.Workbook()
        book.active.title = "Data"
        for row in rows:
            book.active.append(row)
        if "Sales" in total:
            book.active.add_table(Table(displayName="Sales", ref="A1:B3"))
        book.create_sheet("Sum")["A1"] = total
        book.save(f"{name}.xlsx")


def show(path):
    print(*list(openpyxl.load_workbook(path).active.values)[-2:])


{"create": create, "show": show}[sys.argv[1]](*sys.argv[2:])
