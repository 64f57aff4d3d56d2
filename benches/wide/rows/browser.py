"""The rows `browser.*`: the browser tools beside a Playwright script, with the same Chromium.

Both sides start the browser, open a form, enter a number of articles, read the page's list of them, and close the
browser. `browser.open` enters none, so the difference between the rows is the cost of the steps.
"""

import json
import os
import shutil
from contextlib import ExitStack

from ..bench import Bench
from ..comparison import Comparison, Row
from ..installation import PROGRAMS
from ..measurement import RowError
from ..processes import command
from ..workflows import call, expression, repeat
from .interfaces import job_and_run

SMALL_ARTICLE_COUNT = 5


def enter_articles(bench: Bench, cleanup: ExitStack, count: int) -> Comparison:
    chromium = os.environ.get("FLEET_BROWSER")
    if chromium is None:
        raise RowError("the program chromium is not in PATH")

    page = bench.inputs / "form.html"
    shutil.copyfile(PROGRAMS / page.name, page)
    url, word = bench.url_of(page), bench.shape.vocabulary[0]

    enter_article = [
        call("browser.type", {"label": "Article", "value": expression(f'"{word}-\\($item)"')}),
        call("browser.click", {"role": "button", "name": "Add"}),
    ]
    tasks = [
        call("browser.open", {"url": url}),
        repeat(enter_article, count),
        call("browser.read", {"css": "#basket"}, output=".value"),
        call("browser.close", {}, output="$input"),
    ]

    peer = command("node", PROGRAMS / "playwright_form.mjs", chromium, url, word, count).with_result(json.loads)
    return Comparison(f"{count} entries", "Playwright", peer, job_and_run(bench, cleanup, tasks))


def open_page(bench: Bench, cleanup: ExitStack, _: int) -> Comparison:
    return enter_articles(bench, cleanup, 0)


def fill_form(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    return enter_articles(bench, cleanup, SMALL_ARTICLE_COUNT * scale)


ROWS = [Row("browser.open", open_page, has_sizes=False), Row("browser.form", fill_form)]
