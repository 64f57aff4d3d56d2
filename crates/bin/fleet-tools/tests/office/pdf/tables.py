"""Writes the rows in rows.json as tables of several styles, with reportlab and fpdf2."""

import json
from pathlib import Path

from fpdf import FPDF
from reportlab.lib.styles import getSampleStyleSheet
from reportlab.pdfgen.canvas import Canvas
from reportlab.platypus import Paragraph, SimpleDocTemplate, Spacer, Table

ROWS = json.loads(Path("rows.json").read_text(encoding="utf-8"))
TEXT = getSampleStyleSheet()["Normal"]
ALL = (0, 0), (-1, -1)
STYLES = {
    "grid": [("GRID", *ALL, 0.5, "black")],
    "columns": [("BOX", *ALL, 0.5, "black"), ("LINEAFTER", *ALL, 0.5, "black"), ("VALIGN", *ALL, "TOP")],
    "lines": [("LINEBELOW", *ALL, 0.5, "black")],
    "top": [("VALIGN", *ALL, "TOP")],
    "middle": [("VALIGN", *ALL, "MIDDLE"), ("ROWBACKGROUNDS", *ALL, ["white", "lightgrey"])],
}


def footer(canvas, document):
    canvas.drawString(72, 30, "Smith & Sons")
    canvas.drawString(480, 30, f"Page {document.page}")


for name, style in STYLES.items():
    cells = [[Paragraph(row[0], TEXT), *row[1:]] for row in ROWS]
    table = Table(cells, [170, 90, 70, 80], style=[*style, ("ALIGN", (2, 0), (-1, -1), "RIGHT")], repeatRows=1)
    story = [Paragraph("We charge for these items.", TEXT), Spacer(0, 20), table, Spacer(0, 20)]
    story.append(Paragraph("Thank you.", TEXT))
    SimpleDocTemplate(f"{name}.pdf").build(story, onFirstPage=footer, onLaterPages=footer)

document = FPDF(orientation="landscape")
document.add_page()
document.set_font("Times", size=11)
with document.table(ROWS, width=160):
    pass
document.output("fpdf.pdf")

# A listing whose lines all have the same distance, and whose second page does not repeat the titles.
listing = Canvas("listing.pdf")
for lines in [["Item        Amount", "Chair        10.00", "with arms", "Desk         20.00"], ["Lamp          5.00"]]:
    listing.setFont("Courier", 10)
    for index, line in enumerate(lines):
        listing.drawString(72, 700 - 12 * index, line)
    listing.showPage()
listing.save()
