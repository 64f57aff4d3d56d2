"""Writes an invoice whose address is directly above its items, with reportlab."""

from reportlab.lib.styles import getSampleStyleSheet
from reportlab.platypus import Paragraph, SimpleDocTemplate, Spacer, Table

HEAD = [
    ["Zoë Müller", "Invoice no:", "R-4711"],
    ["12 Mill Road", "Date:", "2025-03-01"],
    ["Sheffield", "Customer:", "90210"],
]
ITEMS = [
    ["Pos", "Description", "Qty", "Unit price", "Amount"],
    ["1", "Office chair", "2", "199.00", "398.00 €"],
    ["2", "Desk 160 x 80", "1", "1450.50", "1,450.50 €"],
    ["3", "Cable", "12", "3.20", "38.40 €"],
    ["4", "Setup", "1", "20.00", "20.00 €"],
    ["", "", "", "Subtotal", "1,906.90 €"],
    ["", "", "", "VAT 19 %", "362.31 €"],
    ["", "", "", "Total", "2,269.21 €"],
]
STYLE = [("ALIGN", (2, 0), (-1, -1), "RIGHT"), ("LINEBELOW", (0, 0), (-1, 0), 1, "black")]
TERMS = "Please pay within 14 days to the account DE89 3704 0044 0532 0130 00 and quote the number of this invoice."

story = [Table(HEAD, [250, 90, 90]), Spacer(0, 12), Table(ITEMS, [30, 190, 50, 80, 80], style=STYLE), Spacer(0, 14)]
SimpleDocTemplate("letter.pdf").build([*story, Paragraph(TERMS, getSampleStyleSheet()["Normal"])])
