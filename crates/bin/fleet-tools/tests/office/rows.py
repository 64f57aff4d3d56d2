"""XlsxWriter writes a report with its rows in two places. openpyxl judges whether a move turns one into the other.

`create FILE GAP` writes the report with GAP empty rows above its row 4.
`compare ONE OTHER` prints the differences between the workbooks in two folders, and then their number.
"""

import re
import sys
import warnings
import zipfile
from pathlib import Path

import openpyxl
import xlsxwriter


def create(path, gap):
    def moved(text):
        return re.sub(r"\[(\d+)\]", lambda row: str(int(row[1]) + int(gap) * (int(row[1]) >= 4)), text)

    with xlsxwriter.Workbook(path) as book:
        sheet, other = book.add_worksheet("P&L"), book.add_worksheet("Sums")
        for row in range(1, 7):
            sheet.write_row(moved(f"A[{row}]"), [f"item {row}", row, moved(f"=B[{row}]*$B$[6]")])
        for row in range(4, 4 + int(gap)):
            sheet.write(f"C{row}", moved(f"=B{row}*$B$[6]"))
        sheet.write(moved("B[7]"), moved("=SUM(B1:B[6])"))
        sheet.write_array_formula(moved("D[5]:D[6]"), moved("{=B[5]:B[6]*2}"))
        sheet.autofilter(moved("A1:C[6]"))
        sheet.merge_range(moved("F2:G[5]"), "over the gap")
        sheet.merge_range(moved("A[9]:C[9]"), "below")
        sheet.write_url(moved("A[10]"), "https://example.com/")
        sheet.write_comment(moved("A[6]"), "A note")
        sheet.set_row(int(moved("[30]")), 40, None, {"level": 1})
        sheet.conditional_format(moved("B1:B[6]"), {"type": "formula", "criteria": moved("=$B1>$B$[5]")})
        sheet.data_validation(moved("E[5]:E[6]"), {"validate": "list", "source": moved("=$A$1:$A$[6]")})
        sheet.add_sparkline(moved("E[7]"), {"range": moved("B1:B[6]")})
        sheet.add_table(moved("A[12]:B[14]"), {"name": "Sales", "data": [[1, 2], [3, 4]]})
        sheet.insert_textbox(moved("J[6]"), "", {"textlink": moved("=$B$[7]")})
        sheet.insert_button(moved("H[8]"), {"caption": "Run"})
        sheet.print_area(moved("A1:G[14]"))
        sheet.set_h_pagebreaks([2, int(moved("[8]"))])
        sheet.freeze_panes(int(moved("[4]")), 0)
        for place in (sheet, other):
            chart = book.add_chart({"type": "line"})
            chart.add_series({"name": moved("='P&L'!$A$[5]"), "values": moved("='P&L'!$B$1:$B$[6]")})
            place.insert_chart(moved("N[5]") if place is sheet else "N5", chart)
        book.define_name("Total", moved("='P&L'!$B$[7]"))
        other.write_row("A5", ["=Total", moved("=SUM('P&L'!C1:C[6])"), "=SUM(Sales[Column2])", "=A5+1"])
        other.write_url("A1", moved("internal:'P&L'!A[9]"), string="link")


def facts(path):
    book = openpyxl.load_workbook(path)
    yield from ((name, it.attr_text) for name, it in book.defined_names.items())
    for sheet in book.worksheets:
        for cell in (cell for row in sheet.iter_rows() for cell in row):
            value = vars(cell.value) if hasattr(cell.value, "ref") else cell.value
            link = cell.hyperlink and (cell.hyperlink.target, cell.hyperlink.location)
            if value is not None or link or cell.comment:
                yield sheet.title, cell.coordinate, value, cell.number_format, link, cell.comment and cell.comment.text
        yield from ((sheet.title, str(it)) for it in sheet.merged_cells.ranges)
        yield from ((row, it.ht, it.hidden, it.outlineLevel) for row, it in sheet.row_dimensions.items() if it.ht)
        yield from ((str(it.sqref), [rule.formula for rule in it.rules]) for it in sheet.conditional_formatting)
        yield from ((str(it.sqref), it.formula1) for it in sheet.data_validations.dataValidation)
        yield from ((it.name, it.ref, it.autoFilter and it.autoFilter.ref) for it in sheet.tables.values())
        yield sheet.title, sheet.auto_filter.ref, sheet.print_area, sheet.print_title_rows, sheet.freeze_panes
        yield sheet.title, [it.id for it in sheet.row_breaks.brk]
    # openpyxl does not read sparklines, shapes and the boxes of notes.
    pattern = r'<(?:xdr:row|xdr:rowOff|c:f|xm:f|xm:sqref|x:Row|x:Anchor)>([^<]*)|textlink="([^"]*)'
    with zipfile.ZipFile(path) as archive:
        for name in sorted(name for name in archive.namelist() if name.endswith((".xml", ".vml"))):
            if found := re.findall(pattern, archive.read(name).decode()):
                yield name, ["".join(it).strip() for it in found]


def compare(one, other):
    paths = sorted(Path(one).glob("*.xlsx"))
    for path in paths:
        for fact in sorted({*map(repr, facts(path))} ^ {*map(repr, facts(Path(other) / path.name))}):
            print(path.name, fact)
    print(len(paths))


warnings.simplefilter("ignore")
{"create": create, "compare": compare}[sys.argv[1]](*sys.argv[2:])
