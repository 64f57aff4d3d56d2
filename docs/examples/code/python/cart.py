"""A cart that takes requests, and shows its items as the job's state.

fleetctl job send ID add --data '"tea"'
fleetctl job send ID checkout --wait
"""

from typing import Any

from fleet_workflows import Job, workflow
from service import post


@workflow("python/cart")
def cart(job: Job, service: str, items: list[str]) -> Any:
    for number in range(500):
        job.set_state(items)
        request = job.receive(f"request-{number}", ["add", "remove", "checkout"])

        if request.type == "add" and isinstance(request.data, str):
            items.append(request.data)
            request.respond(len(items))
        elif request.type == "remove" and request.data in items:
            items.remove(request.data)
            request.respond(len(items))
        elif request.type == "checkout" and items:
            order: str = job.step("order", post, f"{service}/order", {"items": items})
            request.respond(order)
            return order
        else:
            request.reject("an item is missing")

    return job.continue_as_new({"service": service, "items": items})
