"""The rows `typescript.*` and `python.*`: workflows as code beside Restate's SDK for the same language.

A step only adds two numbers, so the rows show what each system adds to a step, and what it does with the process that
runs the code: under load, while a job sleeps, after a quiet time, and at the first job.
"""

import shutil
from contextlib import ExitStack
from functools import partial
from typing import Any

from ..bench import Bench
from ..comparison import Comparison, Row
from ..fleet import Fleet
from ..http_client import MANY_CLIENTS, ROUND_SECONDS, Load, exchange
from ..installation import PROGRAMS
from ..measurement import Measurement, Trial
from ..restate import Language
from ..workflows import NAMESPACE

PEER_NAME = "Restate"
SOURCES: dict[Language, str] = {"typescript": "fleet_code.ts", "python": "fleet_code.py"}
STEPS_WORKFLOW = f"{NAMESPACE}/steps"
PARK_WORKFLOW = f"{NAMESPACE}/park"

SMALL_STEP_COUNT = 5
SMALL_PARKED_COUNT = 4
QUIET_SECONDS = 12


def fleet_with_code(language: Language, bench: Bench, cleanup: ExitStack) -> Fleet:
    fleet = bench.new_fleet(cleanup)

    # A copy, so that the deployment cannot include the neighbors of the file.
    folder = fleet.folder / "code"
    folder.mkdir()
    fleet.run_fleetctl("workflow", "deploy", shutil.copy(PROGRAMS / SOURCES[language], folder))
    return fleet


def under_load(language: Language, clients: int, bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    order, load = {"count": SMALL_STEP_COUNT * scale}, Load(clients, ROUND_SECONDS)
    peer = bench.shared_restate(language).invocations("steps", order, load)
    jobs = fleet_with_code(language, bench, cleanup).jobs(STEPS_WORKFLOW, order, load)
    return Comparison(f"{order['count']} steps", PEER_NAME, peer, {"job": jobs})


def parking(language: Language, bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    """Jobs that all sleep for a second between two steps. The sleep hides the wall time, so processor time judges."""
    order, load = {"start": 1}, Load(clients=SMALL_PARKED_COUNT * scale, seconds=0)
    peer = bench.shared_restate(language).invocations("park", order, load)
    jobs = fleet_with_code(language, bench, cleanup).jobs(PARK_WORKFLOW, order, load)
    return Comparison(f"{load.clients} jobs", PEER_NAME, peer, {"job": jobs}, clock="cpu")


def after_quiet_time(language: Language, bench: Bench, cleanup: ExitStack, _: int) -> Comparison:
    order = {"count": SMALL_STEP_COUNT}
    peer = bench.shared_restate(language).invocations("steps", order)
    job = fleet_with_code(language, bench, cleanup).jobs(STEPS_WORKFLOW, order)
    return Comparison(f"{QUIET_SECONDS} s idle", PEER_NAME, peer, {"job": job}, idle_seconds=QUIET_SECONDS)


def first_job(language: Language, bench: Bench, _: ExitStack, __: int) -> Comparison:
    """Both servers are running, but the process for the code has yet to start."""
    order = {"count": SMALL_STEP_COUNT}
    restate = bench.shared_restate(language)

    def start_and_invoke() -> Any:
        restate.start_service()
        return restate.invoke("steps", order)

    def on_new_service(samples_memory: bool) -> Measurement:
        restate.stop_service()
        return exchange(restate.pids, start_and_invoke).run(samples_memory)

    def on_new_fleet(samples_memory: bool) -> Measurement:
        with ExitStack() as cleanup:
            return fleet_with_code(language, bench, cleanup).jobs(STEPS_WORKFLOW, order).run(samples_memory)

    return Comparison(f"{SMALL_STEP_COUNT} steps", PEER_NAME, Trial(on_new_service), {"job": Trial(on_new_fleet)})


def rows_of(language: Language) -> list[Row]:
    return [
        *(Row(f"{language}.clients{count}", partial(under_load, language, count)) for count in (1, MANY_CLIENTS)),
        Row(f"{language}.park", partial(parking, language)),
        Row(f"{language}.rare", partial(after_quiet_time, language), has_sizes=False),
        Row(f"{language}.first", partial(first_job, language), has_sizes=False),
    ]


ROWS = [row for language in SOURCES for row in rows_of(language)]
