"""Ships an order if the webhook of its payment arrives before a timer ends.

fleetctl trigger create paid --webhook --auth header --secret @key.txt --input body --workflow python/paid
"""

from fleet_workflows import Job, workflow
from service import post


@workflow("python/paid")
def paid(job: Job, order: str) -> None:
    """Turns the webhook's body into an event about one order."""
    job.emit("announce", "order.paid", subject=order)


@workflow("python/payment")
def payment(job: Job, service: str, order: str, within: str = "1h") -> str:
    job.step("bill", post, f"{service}/bill", {"order": order})

    # The listener also receives an event that arrived during the previous step.
    confirmation = job.start.listen("paid", "order.paid", subject=order)
    if job.first([confirmation, job.start.sleep("due", within)]) is not confirmation:
        job.step("void", post, f"{service}/void", {"order": order})
        return "expired"

    job.step("ship", post, f"{service}/ship", {"order": order})
    return "shipped"
