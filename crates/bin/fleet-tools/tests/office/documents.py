"""Writes a template with python-docx, and reads a filled document with it.

`create FILE` writes the template. `show FILE` prints the content as JSON.
"""

import json
import sys

import docx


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


{"create": create, "show": show}[sys.argv[1]](sys.argv[2])
