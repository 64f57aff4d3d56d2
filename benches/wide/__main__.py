"""Times each feature of Fleet beside a peer. Run it with the Python that `benches/wide/install-peers` has installed.

The exit code is 1 if a row has failed or has given a wrong result. No figure changes it.
"""

import argparse
import os
import signal
import sys
from contextlib import ExitStack
from pathlib import Path

from .bench import Bench
from .comparison import LARGE, SMALL, Gauge, Row, compare
from .installation import PEERS, has_current_peers
from .measurement import ROW_ERRORS
from .report import Report
from .rows import rows_of
from .shapes import SHAPES

SCALES = {"small": [SMALL], "large": [LARGE], None: [SMALL, LARGE]}
FLEET_PROGRAMS = ("fleetd", "fleetctl", "fleet-tools")
DEFAULT_PROGRAMS = Path(__file__).resolve().parents[2] / "target/dist"


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benches.wide", description=__doc__)
    parser.add_argument("--programs", type=Path, default=DEFAULT_PROGRAMS, metavar="DIR",
                        help="folder with Fleet's programs (default: target/dist)")
    parser.add_argument("--shape", choices=SHAPES, default="plain", help="shape of the inputs (default: plain)")
    parser.add_argument("--only", action="append", metavar="PREFIX",
                        help="only rows whose name begins with PREFIX; can be repeated")
    parser.add_argument("--size", choices=("small", "large"), help="only this size of input (default: both)")
    parser.add_argument("--rounds", type=int, default=5, metavar="N", help="timed rounds of a row (default: 5)")
    parser.add_argument("--json", action="store_true", help="print one JSON object per line instead of a table")
    options = parser.parse_args()

    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    if not has_current_peers():
        parser.error(f"the peers in {PEERS} are missing or outdated; run benches/wide/install-peers")
    for name in FLEET_PROGRAMS:
        if not (options.programs / name).is_file():
            parser.error(f"{options.programs} has no {name}; build it, or name another folder with --programs")

    rows = rows_of(SHAPES[options.shape])
    for prefix in options.only or []:
        if not any(row.name.startswith(prefix) for row in rows):
            parser.error(f"no row begins with {prefix}; the rows are {', '.join(row.name for row in rows)}")
    options.rows = [row for row in rows if row.name.startswith(tuple(options.only or [""]))]
    return options


def scales_of(row: Row | Gauge, selected: list[int]) -> list[int]:
    if isinstance(row, Gauge):
        return [max(selected)]
    return selected if row.has_sizes else [SMALL]


def run_row(bench: Bench, row: Row | Gauge, scale: int, rounds: int, report: Report) -> None:
    try:
        if isinstance(row, Gauge):
            report.add_figures(row.name, row.measure(bench, scale, rounds))
            return

        with ExitStack() as cleanup:
            comparison = row.prepare(bench, cleanup, scale)
            outcomes = compare(comparison, rounds)
        for outcome in outcomes:
            report.add_outcome(row.name, scale, comparison, outcome)
    except ROW_ERRORS as error:
        report.add_failure(row.name, scale, error)


def main() -> int:
    options = parse_options()
    report = Report(options.shape, options.json)

    # An exception unwinds the stack, which stops the servers.
    signal.signal(signal.SIGTERM, signal.default_int_handler)

    with ExitStack() as cleanup:
        bench = Bench(cleanup, SHAPES[options.shape], options.programs.resolve())
        report.begin()
        for row in options.rows:
            for scale in scales_of(row, SCALES[options.size]):
                run_row(bench, row, scale, options.rounds, report)

    report.end(load_average=os.getloadavg()[1])
    return 1 if report.failures else 0


if __name__ == "__main__":
    sys.exit(main())
