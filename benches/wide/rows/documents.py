"""The rows `csv.*`, `sheet.*`, `xml.query` and `pdf.text`: tools for files beside Python's libraries and pdftotext.

A reader's result is the number of its rows and the last one. A writer's result is the whole file, which the bench reads
back after the time has been taken.
"""

import csv
from contextlib import ExitStack
from typing import Any

from python_calamine import CalamineWorkbook

from ..bench import Bench
from ..comparison import Comparison, Row
from ..measurement import Trial
from ..orders import SMALL_ORDER_COUNT, OrderFiles
from ..pdf import WORDS_PER_LINE, write_pdf
from ..processes import command
from ..workflows import call, expression, http_get
from .interfaces import job_and_run, judged_by_file, python_script, reader_interfaces, tool_call

SMALL_PAGE_COUNT = 10
XML_FIELDS = ("id", "customer", "amount")


def read_csv(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    orders = bench.orders(SMALL_ORDER_COUNT * scale)
    peer = python_script("read_csv", orders.csv_file, bench.shape.separator)
    interfaces = reader_interfaces(bench, cleanup, "files.readCsv", {"path": str(orders.csv_file)})
    return Comparison(orders.label, "Python csv", peer, interfaces)


def read_sheet(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    orders = bench.orders(SMALL_ORDER_COUNT * scale)
    interfaces = reader_interfaces(bench, cleanup, "sheet.read", {"path": str(orders.workbook)})
    return Comparison(orders.label, "calamine", python_script("read_sheet", orders.workbook), interfaces)


def query_xml(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    orders = bench.orders(SMALL_ORDER_COUNT * scale)
    peer = python_script("query_xml", orders.xml_file, bench.shape.xpath, *XML_FIELDS)

    fields = {field: field for field in XML_FIELDS}
    arguments = {"path": str(orders.xml_file), "xpath": bench.shape.xpath, "fields": fields}
    return Comparison(orders.label, "lxml", peer, reader_interfaces(bench, cleanup, "xml.query", arguments))


def writer_interfaces(
    bench: Bench, cleanup: ExitStack, orders: OrderFiles, tool: str, arguments: dict[str, Any]
) -> dict[str, Trial]:
    write = call(tool, {"rows": expression("."), **arguments})
    return job_and_run(bench, cleanup, [http_get(bench.url_of(orders.json_file)), write])


def write_csv(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    orders = bench.orders(SMALL_ORDER_COUNT * scale)
    path, separator = orders.folder / "written.csv", bench.shape.separator

    def read_back() -> list[list[str]]:
        # Python writes `True`, and Fleet `true`.
        with path.open(newline="", encoding="utf-8") as file:
            records = csv.reader(file, delimiter=separator)
            return [[cell.lower() if cell in ("True", "False") else cell for cell in record] for record in records]

    peer = python_script("write_csv", orders.json_file, path, separator)
    arguments = {"path": str(path), "separator": separator}
    interfaces = writer_interfaces(bench, cleanup, orders, "files.writeCsv", arguments)
    return judged_by_file(Comparison(orders.label, "Python csv", peer, interfaces), path, read_back)


def write_sheet(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    orders = bench.orders(SMALL_ORDER_COUNT * scale)
    path = orders.folder / "written.xlsx"

    def read_back() -> Any:
        return CalamineWorkbook.from_path(path).get_sheet_by_index(0).to_python()

    peer = python_script("write_sheet", orders.json_file, path)
    interfaces = writer_interfaces(bench, cleanup, orders, "sheet.write", {"path": str(path)})
    return judged_by_file(Comparison(orders.label, "XlsxWriter", peer, interfaces), path, read_back)


def extract_pdf_text(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    page_count = SMALL_PAGE_COUNT * scale
    path = bench.inputs / f"pages-{page_count}.pdf"
    write_pdf(bench.shape, page_count, path)

    def last_line(text: str) -> list[str]:
        return text.split()[-WORDS_PER_LINE:]

    peer = command("pdftotext", "-enc", "UTF-8", path, "-").with_result(last_line)

    arguments = {"path": str(path)}
    workflow_trials = job_and_run(bench, cleanup, [call("pdf.text", arguments, output=".text[-300:]")])
    interfaces = {name: trial.with_result(last_line) for name, trial in workflow_trials.items()}
    interfaces["call"] = tool_call(bench, "pdf.text", arguments).with_result(lambda result: last_line(result["text"]))
    return Comparison(f"{page_count} pages", "pdftotext", peer, interfaces)


ROWS = [
    Row("csv.read", read_csv),
    Row("csv.write", write_csv),
    Row("sheet.read", read_sheet),
    Row("sheet.write", write_sheet),
    Row("xml.query", query_xml),
    Row("pdf.text", extract_pdf_text),
]
