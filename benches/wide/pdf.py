"""Writes PDF files with pages of text.

The files use a standard font, which needs no embedding but has only the letters of Windows-1252. Words of the shape
with other letters are left out.
"""

import random
import zlib
from pathlib import Path

from .shapes import Placement, Shape

ENCODING = "cp1252"
LINES_PER_PAGE = 50
WORDS_PER_LINE = 10

# In points, on a page of the size A4.
LEFT_MARGIN = 40
FIRST_BASELINE = 800
LINE_HEIGHT = 15
# The widest letters of the font, apart from capitals, take about this much at a size of 10 points.
LETTER_WIDTH = 6

# The numbers of the objects. Each page follows with two more: its description and its content.
CATALOG, PAGE_TREE, FONT, FIRST_PAGE = 1, 2, 3, 4


def write_pdf(shape: Shape, page_count: int, path: Path) -> None:
    generator = random.Random(shape.seed)
    vocabulary = [word for word in shape.vocabulary if len(word.encode(ENCODING, errors="ignore")) == len(word)]
    page_numbers = range(FIRST_PAGE, FIRST_PAGE + 2 * page_count, 2)

    references = " ".join(f"{number} 0 R" for number in page_numbers)
    objects = [
        f"<< /Type /Catalog /Pages {PAGE_TREE} 0 R >>".encode(),
        f"<< /Type /Pages /Kids [{references}] /Count {page_count} /MediaBox [0 0 595 842] >>".encode(),
        b"<< /Type /Font /Subtype /Type1 /BaseFont /Helvetica /Encoding /WinAnsiEncoding >>",
    ]

    resources = f"/Resources << /Font << /Body {FONT} 0 R >> >>"
    for number in page_numbers:
        lines = [generator.choices(vocabulary, k=WORDS_PER_LINE) for _ in range(LINES_PER_PAGE)]
        objects.append(f"<< /Type /Page /Parent {PAGE_TREE} 0 R {resources} /Contents {number + 1} 0 R >>".encode())
        objects.append(content_stream(lines, shape.pdf_placement))

    path.write_bytes(assemble(objects))


def content_stream(lines: list[list[str]], placement: Placement) -> bytes:
    operators = [
        show_line(words, FIRST_BASELINE - position * LINE_HEIGHT, placement) for position, words in enumerate(lines)
    ]
    packed = zlib.compress("\n".join(["BT /Body 10 Tf", *operators, "ET"]).encode(ENCODING))
    return f"<< /Filter /FlateDecode /Length {len(packed)} >>\nstream\n".encode() + packed + b"\nendstream"


def show_line(words: list[str], baseline: int, placement: Placement) -> str:
    def move_to(left: int) -> str:
        return f"1 0 0 1 {left} {baseline} Tm"

    match placement:
        case "lines":
            return f"{move_to(LEFT_MARGIN)} ({' '.join(words)}) Tj"
        case "words":
            operators, left = [], LEFT_MARGIN
            for word in words:
                operators.append(f"{move_to(left)} ({word}) Tj")
                left += (len(word) + 1) * LETTER_WIDTH
            return " ".join(operators)
        case "letters":
            # The numbers move the next letter to the left, in thousandths of the font's size.
            kerned_words = (" 15 ".join(f"({letter})" for letter in word) for word in words)
            return f"{move_to(LEFT_MARGIN)} [{' -330 '.join(kerned_words)}] TJ"


def assemble(objects: list[bytes]) -> bytes:
    file = bytearray(b"%PDF-1.7\n")
    offsets = []
    for number, body in enumerate(objects, CATALOG):
        offsets.append(len(file))
        file += f"{number} 0 obj\n".encode() + body + b"\nendobj\n"

    entries = ["0000000000 65535 f ", *(f"{offset:010} 00000 n " for offset in offsets)]
    ending = [
        "xref", f"0 {len(entries)}", *entries,
        "trailer", f"<< /Root {CATALOG} 0 R /Size {len(entries)} >>", "startxref", str(len(file)), "%%EOF", "",
    ]
    return bytes(file) + "\n".join(ending).encode()
