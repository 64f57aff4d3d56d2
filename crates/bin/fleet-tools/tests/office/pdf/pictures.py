"""Writes pages with large images into the current folder: scans, photos and stationery."""

from PIL import Image, ImageDraw, ImageFont
from reportlab.pdfgen.canvas import Canvas

FONT = ImageFont.truetype("/usr/share/fonts/truetype/dejavu/DejaVuSans.ttf", 28)
LINE = "This copy was made from the original, which the archive of the company holds"
WHOLE = (0, 0, 595, 842)
PART = (40, 400, 515, 280)
TABLE = [("Item", "Due", "Amount"), ("Pen", "03/04/2025", "1,250"), ("Ink", "05/04/2025", "2,500")]


def write(name, image, place, texts):
    canvas = Canvas(f"{name}.pdf")
    canvas.drawImage(image, *place)
    canvas.setFont("Helvetica", 9)
    for x, y, text in texts:
        canvas.drawString(x, y, text)
    canvas.save()


for ending in ["png", "jpg"]:
    scan = Image.new("RGB", (1030, 560), (240, 236, 225))
    ImageDraw.Draw(scan).text((100, 200), "The price is 950 EUR", font=FONT, fill="black")
    scan.save(f"scan.{ending}")
    Image.linear_gradient("L").convert("RGB").save(f"photo.{ending}")
    for kind in ["scan", "photo"]:
        write(f"{kind}-{ending}", f"{kind}.{ending}", PART, [(80, 800, "Annex")])

Image.new("RGB", (60, 85), (250, 245, 230)).save("paper.png")
write("footer", "scan.png", WHOLE, [(30, 60 - 10 * row, LINE) for row in range(5)])
write("letter", "paper.png", WHOLE, [(80, 700 - 70 * row, LINE) for row in range(5)])
write("logo", "scan.png", (400, 740, 150, 80), [(80, 700, "Annex")])
cells = [(80 + 150 * x, 600 - 16 * y, text) for y, row in enumerate(TABLE) for x, text in enumerate(row)]
write("table", "paper.png", WHOLE, cells)
