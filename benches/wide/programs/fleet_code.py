"""The workflows of the rows `python.*`. `restate_service.py` has their peers."""

from fleet_workflows import Job, workflow


def add(left: int, right: int) -> int:
    return left + right


@workflow("wide/steps", version="1.0.0")
def steps(job: Job, count: int) -> int:
    total = 0
    for position in range(count):
        total = job.step(f"step{position}", add, total, position)
    return total


@workflow("wide/park", version="1.0.0")
def park(job: Job, start: int) -> int:
    total = job.step("first", add, start, 10)
    job.sleep("sleep", "1s")
    return job.step("second", add, total, 100)
