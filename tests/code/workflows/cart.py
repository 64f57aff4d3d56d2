"""A cart that continues as a new job after each item, for which it needs a request and an event."""

from typing import Any

from fleet_workflows import Job, Step, workflow
from outside import Outside, visit


def pack(step: Step, outside: Outside) -> None:
    step.progress(1, 2, "boxes")
    visit(step, outside)


@workflow("test/countdown")
def countdown(job: Job, left: int) -> Any:
    return job.continue_as_new({"left": left - 1}) if left else "done"


@workflow("test/cart")
def cart(job: Job, outside: Outside, items: list[str] | None = None) -> Any:
    request = job.receive("next", ["add", "close"])
    if request.type == "close":
        job.step("pack", pack, outside)
        return [job.child("awaited", countdown, {"left": 2}), job.detach("detached", countdown, {"left": 1})]

    if request.data is None:
        request.reject("no item")
    else:
        items = [*(items or []), f"{request.data} {job.listen('price', 'price')}"]
        job.set_state(items)
        request.respond(len(items))
    return job.continue_as_new({"outside": outside, "items": items})
