"""Writes a template with python-docx, and reads a filled document with it.

`create FILE` writes the template, and `clauses FILE` a contract. `show FILE` prints the content as JSON.
"""

import json
import sys

import docx
from docx.enum.style import WD_STYLE_TYPE
from docx.oxml import parse_xml
from docx.oxml.ns import nsdecls


def create(path):
    document = docx.Document()
    greeting = document.add_paragraph("Dear ")
    greeting.add_run("{{cus").bold = True
    greeting.add_run("tomer.name}").italic = True
    greeting.add_run("},")
    for text in ["{{#notes}}", "Note: {{.}}", "{{/notes}}", "{{^paid}}Please pay.{{/paid}}{{#paid}}Thanks.{{/paid}}"]:
        document.add_paragraph(text, "List Bullet" if text.startswith("Note") else None)
    table = document.add_table(2, 2)
    texts = ["Item", "Price", "{{#items}}{{name}}", "{{price}} {{currency}}{{/items}}"]
    for cell, text in zip([*table.rows[0].cells, *table.rows[1].cells], texts, strict=True):
        cell.text = text
    document.sections[0].header.paragraphs[0].text = "Invoice {{number}}"
    document.sections[0].footer.paragraphs[0].text = "{{customer.address}}"
    document.save(path)


def clauses(path):
    document = docx.Document()
    document.styles.add_style("Internal", WD_STYLE_TYPE.CHARACTER).font.hidden = True
    price = document.add_paragraph("Price 100")
    price.add_run(" cost 40").font.hidden = True
    price.add_run(" old 120").font.strike = True
    price.add_run(" margin 60", "Internal")
    for text in ["Pay", "Deliver"]:
        document.add_paragraph(text, "List Number")

    formats = [("upperRoman", "Article %1"), ("decimal", "%1.%2"), ("lowerLetter", "(%3)")]
    levels = "".join(
        f'<w:lvl w:ilvl="{depth}"><w:start w:val="1"/><w:numFmt w:val="{kind}"/><w:lvlText w:val="{text}"/></w:lvl>'
        for depth, (kind, text) in enumerate(formats)
    )
    numbering = document.part.numbering_part.element
    numbering.insert(0, parse_xml(f'<w:abstractNum {nsdecls("w")} w:abstractNumId="90">{levels}</w:abstractNum>'))
    first, restarted = numbering.add_num(90), numbering.add_num(90)
    restarted.add_lvlOverride(0).add_startOverride(9)
    for numbers, depth in [(first, it) for it in [0, 1, 2, 2, 1, 2, 0, 1]] + [(restarted, it) for it in [0, 1, 0]]:
        place = document.add_paragraph("Clause")._p.get_or_add_pPr().get_or_add_numPr()
        place.get_or_add_ilvl().val = depth
        place.get_or_add_numId().val = numbers.numId
    document.save(path)


def show(path):
    document = docx.Document(path)
    content = {
        "paragraphs": [it.text for it in document.paragraphs if it.text],
        "bold": [run.text for it in document.paragraphs for run in it.runs if run.bold],
        "bullets": sum(it.style.name == "List Bullet" for it in document.paragraphs),
        "table": [[cell.text for cell in row.cells] for row in document.tables[0].rows],
        "header": document.sections[0].header.paragraphs[0].text,
        "footer": document.sections[0].footer.paragraphs[0].text,
    }
    print(json.dumps(content))


{"create": create, "clauses": clauses, "show": show}[sys.argv[1]](sys.argv[2])
