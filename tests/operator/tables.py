"""Writes random tables as spreadsheets save them, and prints the rows that the module `csv` reads from each file.

Arguments: a seed, the number of files, and their folder. `causes` has the words of which a refusal must contain one.
It is empty for a file that is not ambiguous.
"""

import csv
import io
import json
import random
import sys
from pathlib import Path

NAMES = ["id", "Name, Vorname", "amount; net", "Straße", "[Order ID]", 'size "XL"', "due date", "city"]
# A column has one kind of cells, because a word above numbers would look like a second header.
WORDS = ["Müller", "Köln", 'say "hi"', "a;b", "a,b", "a|b", "two\nlines", ""]
FIGURES = ["007", "1.234", "2854,64", "-5", "2026-12-24", ""]
SEPARATORS = [",", ";", "\t", "|"]
LINE_ENDS = ["\r\n", "\n", "\r"]
ENCODINGS = ["utf-8", "utf-8-sig", "utf-16", "cp1252"]
HABITS = ["plain", "all quoted", "declared separator", "title", "blank rows", "no final break", "one column"]


def generate(chance: random.Random, number: int, path: Path) -> dict[str, object]:
    """Writes one file. Consecutive numbers cover every habit, separator and line end."""
    habit, separator, line_end = (options[number % len(options)] for options in (HABITS, SEPARATORS, LINE_ENDS))
    encoding = chance.choice(ENCODINGS)
    header = chance.sample(NAMES, 1 if habit == "one column" else chance.randint(3, 5))
    kinds = chance.choices([WORDS, FIGURES], k=len(header) - 1)
    rows = [[f"A{row}", *map(chance.choice, kinds)] for row in range(chance.randint(2, 4))]
    blank = [""] * len(header)
    if habit == "blank rows":
        rows = [rows[0], blank, *rows[1:], blank, []]
    text = io.StringIO(newline="")
    quoting = csv.QUOTE_ALL if habit in ("all quoted", "one column") else csv.QUOTE_MINIMAL

    def write(row: list[str]) -> None:
        # With this terminator, the writer quotes both kinds of line breaks.
        line = io.StringIO(newline="")
        csv.writer(line, delimiter=separator, quoting=quoting, lineterminator="\r\n").writerow(row)
        text.write(line.getvalue().removesuffix("\r\n") + line_end)

    if habit == "declared separator":
        text.write(f"sep={separator}{line_end}")
    if habit == "title":
        write(["Report", *blank[1:]])
        write(blank)
    for row in [header, *rows]:
        write(row)
    content = text.getvalue().removesuffix(line_end if habit == "no final break" else "")
    path.write_bytes(content.encode(encoding))

    with path.open(encoding=encoding, newline="") as file:
        for _ in range({"declared separator": 1, "title": 2}.get(habit, 0)):
            file.readline()
        read = [row for row in csv.DictReader(file, delimiter=separator) if any(row.values())]
    causes = []
    if encoding == "cp1252" and not content.isascii():
        causes.append("ncoding")
    return {"path": str(path), "rows": read, "causes": causes, "encoding": encoding, "content": content}


if __name__ == "__main__":
    seed, count, folder = sys.argv[1:]
    source = random.Random(seed)
    json.dump([generate(source, n, Path(folder, f"table-{n}.csv").absolute()) for n in range(int(count))], sys.stdout)
