"""Writes scans of one invoice into the current folder: turned, skewed, blank, blurred and damaged ones."""

import random
from pathlib import Path

from PIL import Image, ImageDraw, ImageFilter, ImageFont, ImageOps
from reportlab.pdfgen.canvas import Canvas

FONT = ImageFont.truetype("/usr/share/fonts/truetype/dejavu/DejaVuSans.ttf", 36)
ORIENTATION = 274


def page(rows):
    image = Image.new("L", (1600, 700), 255)
    for index, row in enumerate(rows):
        for x, text in zip((100, 800, 1300), row, strict=False):
            ImageDraw.Draw(image).text((x, 100 + 80 * index), text, font=FONT)
    return image


invoice = page(
    [
        ["Invoice R-4711 for Smith & Sons"],
        ["Description", "Quantity", "Amount"],
        ["Office chair with arms", "2", "398.00"],
        ["Delivery and setup", "7", "20.00"],
        ["Total due", "", "418.00"],
    ]
)
german = page([["Größe und Gewicht der Bürostühle"], ["Viele Grüße aus München"]])
dusty = page([])
random.seed(1)
for _ in range(40):
    x, y, size = random.randrange(1600), random.randrange(700), random.randrange(2, 9)
    ImageDraw.Draw(dusty).ellipse((x, y, x + size, y + size), fill=0)

invoice.save("upright.png")
invoice.rotate(2, Image.BICUBIC, fillcolor=255).save("skewed.png")
invoice.rotate(180).save("upside-down.bmp")
invoice.rotate(271.5, Image.BICUBIC, expand=True, fillcolor=255).save("sideways.webp", lossless=True)
exif = Image.Exif()
exif[ORIENTATION] = 6
invoice.rotate(90, expand=True).save("photo.jpg", exif=exif, quality=90)
ImageOps.mirror(invoice).save("mirrored.png")
invoice.filter(ImageFilter.GaussianBlur(7)).save("blurred.png")
receipt = Image.new("L", (1200, 520), 255)
typewriter = ImageFont.truetype("/usr/share/fonts/truetype/dejavu/DejaVuSansMono.ttf", 42)
items = [
    ("Item", "Qty", "Price"),
    ("Chair", "1 ", "9.00"),
    ("Desk", "7 ", "80.00"),
    ("Lamp", "0 ", "0.00"),
    ("Total", "", "89.00"),
]
for index, (item, quantity, price) in enumerate(items):
    ImageDraw.Draw(receipt).text((50, 40 + 72 * index), f"{item:8}{quantity:>9}{price:>11}", font=typewriter)
receipt.save("receipt.png")
smudged = invoice.copy()
ImageDraw.Draw(smudged).line((1300, 452, 1420, 430), fill=0, width=7)
smudged.save("smudged.png")
page([["Total due", "", "418.00"]]).rotate(180).save("short.png")
# Pillow keeps the settings of one format in an image, and then fails to write it in another.
dusty.copy().save("dusty.png")
invoice.copy().save("three.tif", save_all=True, append_images=[dusty, german], compression="tiff_lzw")
sideways = invoice.rotate(90, expand=True)
german.copy().save("two.pdf", save_all=True, append_images=[sideways], resolution=300, quality=90)
for name in ["upright.png", "photo.jpg", "three.tif"]:
    data = Path(name).read_bytes()
    Path(f"cut-{name}").write_bytes(data[: len(data) * 2 // 3])

# A page with exact text, a scan with a footer, and a page with both text and a small image.
mixed = Canvas("mixed.pdf", pagesize=(384, 168))
mixed.drawString(24, 100, "Empfänger Müller DE00")
mixed.showPage()
mixed.drawImage("upright.png", 0, 0, 384, 168)
mixed.drawString(24, 10, "Scanned l0O1")
mixed.showPage()
mixed.drawString(24, 140, "Receipt l0O1")
mixed.drawImage("receipt.png", 24, 10, 240, 104)
mixed.showPage()
mixed.showPage()
mixed.save()
