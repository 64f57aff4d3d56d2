"""Draws the invoices in a JSON file with reportlab. Like many real programs, it ignores the order of reading."""

import json
import random

from reportlab.pdfgen.canvas import Canvas

FONTS = ["Helvetica", "Times-Roman", "Courier", "Helvetica-Bold"]

with open("invoices.json", encoding="utf-8") as file:
    invoices = json.load(file)

for number, invoice in enumerate(invoices):
    canvas = Canvas(f"{invoice['name']}.pdf")
    font, size = FONTS[number % len(FONTS)], 8 + number % 3
    canvas.setFont(font, size)
    if number % 3 == 2:
        canvas.translate(595, 0)
        canvas.rotate(90)

    # Each text has its left edge and its baseline.
    texts = [(40.0, 520 - 13 * row, line) for row, line in enumerate(invoice["address"])]
    for row, (label, value) in enumerate(invoice["facts"]):
        close = 300 + canvas.stringWidth(label) + 0.3 * size
        texts += [(300, 520 - 15 * row, label), (close if number % 2 else 420, 520 - 15 * row, value)]
    for row, (description, *amounts) in enumerate(invoice["rows"]):
        texts.append((40, 400 - 14 * row, description))
        for right, amount in zip([520, 440, 360], reversed(amounts), strict=False):
            texts.append((right - canvas.stringWidth(amount), 400 - 14 * row, amount))

    random.Random(number).shuffle(texts)
    for x, y, text in texts:
        canvas.drawString(x, y, text)
        if number == 4:
            canvas.drawString(x + 0.25, y, text)
    canvas.save()
