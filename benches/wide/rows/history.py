"""The rows `search` and `job.read`: questions about ended jobs, through Fleet's HTTP API and Restate's SQL endpoint.

Both systems are new, and first run the same jobs. The times include the parsing of the responses.
"""

import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any
from urllib.parse import urlencode

from ..bench import Bench
from ..comparison import Comparison, Row
from ..fleet import Fleet
from ..http_client import exchange
from ..measurement import RowError
from ..restate import Restate
from ..workflows import EMPTY_WORK, expression, http_get, repeat

SMALL_JOB_COUNT = 1_000
SMALL_STEP_COUNT = 500
SUBMITTING_THREADS = 16
REPETITIONS = 5

# The matches do not fill a page, so both systems must examine all jobs.
MATCH_COUNT = 10
PAGE_SIZE = 50
SEARCHED_TEXT = "overdue"


def search(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    """Finds a text in the references of jobs. Restate has no references, so it gets them as idempotency keys."""
    count = SMALL_JOB_COUNT * scale
    references = [
        f"invoice-{'settled' if number % (count // MATCH_COUNT) else SEARCHED_TEXT}-{number}" for number in range(count)
    ]

    fleet, restate = bench.new_fleet(cleanup), bench.new_restate(cleanup)
    workflow = fleet.deploy("empty", EMPTY_WORK)

    def run_in_both(reference: str) -> None:
        fleet.complete_job(workflow, reference=reference)
        restate.invoke("steps", {"count": 0}, idempotency_key=reference)

    with ThreadPoolExecutor(SUBMITTING_THREADS) as threads:
        list(threads.map(run_in_both, references))

    def search_fleet() -> list[str]:
        page = fleet.api("/jobs?" + urlencode({"search": SEARCHED_TEXT, "limit": PAGE_SIZE}))
        return sorted(job["reference"] for job in page["jobs"])

    def search_restate() -> list[str]:
        invocations = restate.query(f"""
            SELECT id, target, status, created_at, completed_at, idempotency_key FROM sys_invocation_status
            WHERE idempotency_key ILIKE '%{SEARCHED_TEXT}%' ORDER BY created_at DESC LIMIT {PAGE_SIZE}
        """)
        return sorted(invocation["idempotency_key"] for invocation in invocations)

    if len(search_restate()) != MATCH_COUNT:
        raise RowError("Restate has not kept its ended invocations")

    peer = exchange(restate.pids, search_restate).median_of(REPETITIONS)
    interfaces = {"HTTP": exchange(fleet.pids, search_fleet).median_of(REPETITIONS)}
    return Comparison(f"{count:,} jobs", "Restate", peer, interfaces)


def read_job(bench: Bench, cleanup: ExitStack, scale: int) -> Comparison:
    """Reads the state and the whole journal of a job. The result has the response of each of its HTTP calls."""
    count = SMALL_STEP_COUNT * scale
    url = bench.url("numbers/")

    fleet = bench.new_fleet(cleanup)
    workflow = fleet.deploy("calls", [repeat([http_get(expression(f'"{url}\\($item)"'))])])
    job = fleet.complete_job(workflow, input={"count": count})

    restate = bench.new_restate(cleanup)
    restate.invoke("calls", {"count": count, "url": url})
    [invocation] = restate.query("SELECT id FROM sys_invocation_status WHERE target_handler_name = 'calls'")

    peer = exchange(restate.pids, lambda: read_invocation(restate, invocation["id"])).with_result(results_of_invocation)
    own = exchange(fleet.pids, lambda: read_job_and_journal(fleet, job)).with_result(results_of_job)
    return Comparison(f"{count:,} steps", "Restate", peer.median_of(REPETITIONS), {"HTTP": own.median_of(REPETITIONS)})


def read_job_and_journal(fleet: Fleet, job: str) -> tuple[str, list[Any]]:
    state = fleet.api(f"/jobs/{job}")["state"]

    # The job has its tasks already, so the journal need not repeat them.
    records: list[Any] = []
    position = 0
    while position is not None:
        page = fleet.api(f"/jobs/{job}/journal?recordsOnly=true&from={position}")
        records += page["records"]
        position = page.get("next")
    return state, records


def results_of_job(job: tuple[str, list[Any]]) -> tuple[str, list[Any]]:
    state, records = job
    events = (record["event"] for record in records)
    return state, [event["outcome"]["ok"] for event in events if event["event"] == "effectEnded"]


def read_invocation(restate: Restate, invocation: str) -> tuple[str, list[Any]]:
    [status] = restate.query(f"SELECT * FROM sys_invocation_status WHERE id = '{invocation}'")
    entries = restate.query(
        f"SELECT index, entry_type, appended_at, entry_json FROM sys_journal WHERE id = '{invocation}' ORDER BY index"
    )
    return status["status"], entries


def results_of_invocation(invocation: tuple[str, list[Any]]) -> tuple[str, list[Any]]:
    state, entries = invocation
    completions = (json.loads(entry["entry_json"]) for entry in entries if entry["entry_type"] == "Notification: Run")
    results = (completion["Notification"]["Completion"]["Run"]["result"]["Success"] for completion in completions)
    return state, [json.loads(bytes(result)) for result in results]


ROWS = [Row("search", search), Row("job.read", read_job)]
