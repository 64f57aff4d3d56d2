"""Workflows that fail. The test finds lines by their comments."""

import os

from fleet_workflows import Job, Step, StepError, workflow
from outside import Outside, record, visit

CUSTOMER = 7


class NoSuchCustomer(Exception):
    pass


def name_of(customer: int) -> str:
    if customer != 1:
        raise NoSuchCustomer(f"customer {customer} is unknown")  # the cause
    return "Ada"


def look_up() -> str:
    print(f"looking for customer {CUSTOMER}")
    return name_of(CUSTOMER)  # the caller


def stamp(step: Step, outside: Outside, nonce: str) -> int:
    return visit(step, outside)


def fail_after(step: Step, outside: Outside, previous: int) -> int:
    """Fails if no other report has come since `previous`, so only in its first run."""
    position = record(step, outside, step.name)
    if position == previous + 1:
        raise ConnectionError("the server is busy")
    return position


@workflow("test/repeated", version="1.0.0")
def repeated(job: Job, outside: Outside) -> None:
    job.step("mail", visit, outside)
    job.step("mail", visit, outside)  # the repeated name


# Fleet notices a random value that the workflow draws itself, but not one from the import.
STAMPS = iter([os.urandom(8).hex() for _ in range(100)])


@workflow("test/changed", version="1.0.0")
def changed(job: Job, outside: Outside) -> None:
    job.step("stamp", stamp, outside, next(STAMPS))  # the changed request
    job.approve("sign")
    job.step("after", visit, outside)


@workflow("test/trace", version="1.0.0")
def trace(job: Job) -> str:
    return job.step("find", look_up)


@workflow("test/timeout", version="1.0.0")
def timeout(job: Job, outside: Outside) -> dict[str, object] | None:
    job.step("before", visit, outside)
    try:
        job.options(timeout="2s").step("stuck", visit, outside)
    except StepError as error:
        return {"step": error.step, "timedOut": error.timed_out, "after": job.step("after", visit, outside)}
    return None


@workflow("test/flaky", version="1.0.0")
def flaky(job: Job, outside: Outside) -> list[int]:
    before = job.step("before", visit, outside)
    return [before, job.step("unreliable", fail_after, outside, before)]


@workflow("test/mistake", version="1.0.0")
def mistake(job: Job, outside: Outside) -> list[object]:
    return [job.step("before", visit, outside), job.step("find", look_up), job.step("after", visit, outside)]
