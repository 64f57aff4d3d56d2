"""All rows, in the order of a run. The shared Restate runs from its first use on, so its rows come last."""

from ..comparison import Gauge, Row
from ..shapes import Shape
from . import browser, code, databases, documents, expressions, history, limits, lists, queues, startup, steps


def rows_of(shape: Shape) -> list[Row | Gauge]:
    return [
        *expressions.rows_of(shape),
        *lists.ROWS,
        *documents.ROWS,
        *databases.ROWS,
        *queues.ROWS,
        *limits.GAUGES,
        *browser.ROWS,
        *startup.ROWS,
        *history.ROWS,
        *steps.ROWS,
        *code.ROWS,
    ]
