"""Writes tables with merged cells, with reportlab."""

from reportlab.platypus import SimpleDocTemplate, Table

ALL = (0, 0), (-1, -1)
GRID = ("GRID", *ALL, 0.5, "black")
YEARS = [
    ["Region", "2024", "", "2025", ""],
    ["", "Units", "Amount", "Units", "Amount"],
    ["North", "1", "10.00", "2", "20.00"],
    ["South", "3", "30.00", "4", "45.00"],
    ["West", "5", "50.00", "7", "61.00"],
]
SPANS = [("SPAN", (0, 0), (0, 1)), ("SPAN", (1, 0), (2, 0)), ("SPAN", (3, 0), (4, 0))]
GROUPS = [("LINEBEFORE", (column, 0), (column, -1), 0.5, "black") for column in (1, 3)]


def write(name, rows, style):
    SimpleDocTemplate(f"{name}.pdf").build([Table(rows, 70, style=style)])


write("grid", YEARS, [GRID, *SPANS])
write("grouped", YEARS, [("BOX", *ALL, 0.5, "black"), ("LINEBELOW", *ALL, 0.5, "black"), *GROUPS])
write("plain", YEARS, [*SPANS, ("ALIGN", (1, 0), (-1, -1), "CENTER")])
ITEMS = [["Customer", "Item", "Amount"], ["North", "Bolts", "10.00"], ["", "Nuts", "20.00"], ["South", "Pins", "5.00"]]
write("tall", ITEMS, [GRID, ("SPAN", (0, 1), (0, 2))])
