"""A batch of payments that fails when the test's budget is used up."""

from pathlib import Path

from fleet_workflows import Job, Step, StepError, workflow
from outside import Outside, record


def pay(step: Step, outside: Outside, item: str) -> None:
    budget = Path(outside["holds"], f"{outside['label']}-budget")
    if budget.exists():
        if not budget.read_text():
            raise ConnectionError("the bank is closed")
        budget.write_text(budget.read_text()[1:])
    record(step, outside, item)


@workflow("test/payment", version="1.0.0")
def payment(job: Job, outside: Outside, item: str) -> None:
    job.step("send", pay, outside, item)


@workflow("test/batch", version="1.0.0", children=["test/payment"])
def batch(job: Job, outside: Outside, items: list[str], kind: str) -> None:
    job.step("reserve", record, outside, "reserve")
    try:
        for index, item in enumerate(items):
            if kind == "children":
                job.child(f"pay-{index}", "test/payment", {"outside": outside, "item": item})
            else:
                job.step(f"pay-{index}", pay, outside, item)
    except StepError:
        if kind == "saga":
            job.step("release", record, outside, "release")
        raise
