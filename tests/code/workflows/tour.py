"""A workflow with every kind of step, its child, and a workflow with a step that must not run twice."""

from datetime import timedelta

from fleet_workflows import Job, Step, workflow
from outside import Outside, record, visit


def fail_at_first(step: Step, outside: Outside) -> int:
    if step.attempt == 1:
        record(step, outside, step.name)
        raise ConnectionError("the first attempt fails")
    return visit(step, outside)


@workflow("test/detour", version="1.0.0")
def detour(job: Job, outside: Outside) -> int:
    return job.step("inner", visit, outside)


@workflow("test/tour", version="1.0.0", settings={"tools": {"ledger": {}}})
def tour(job: Job, outside: Outside, pause: int) -> dict[str, object]:
    seen: dict[str, object] = {"first": job.step("first", visit, outside)}
    # A replay with other values would change this request, and fail.
    job.emit("begun", "test.begun", [job.uuid(), job.random(), job.now().isoformat()])
    seen["retried"] = job.options(retries=1, retry_delay="10ms").step("retried", fail_at_first, outside)
    seen["tool"] = job.options(once=False).call("tool", "ledger.book", outside=outside)["position"]
    before, length = job.now(), timedelta(milliseconds=pause)
    job.sleep("pause", length)
    seen["slept"] = job.now() - before >= length
    job.approve("sign")
    seen["paid"] = job.listen("paid", "test.paid", subject=job.id)
    seen["inner"] = job.child("child", detour, {"outside": outside})
    right = job.start.step("right", visit, outside)
    seen["left"] = job.step("left", visit, outside)
    seen["right"], seen["middle"] = job.all([right, job.start.step("middle", visit, outside)])
    seen["last"] = job.step("last", visit, outside)
    return seen


@workflow("test/once", version="1.0.0")
def once(job: Job, outside: Outside) -> None:
    job.options(once=True).step("pay", visit, outside)
    job.step("after", visit, outside)
