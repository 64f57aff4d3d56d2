"""Charges a customer for years, until `fleetctl job send ID unsubscribe`. Each period is a new job."""

from typing import Any

from fleet_workflows import Job, StepError, workflow
from service import post


@workflow("python/subscription")
def subscription(job: Job, service: str, customer: str, period: str = "30d", invoice: int = 1) -> Any:
    job.step("charge", post, f"{service}/charge", {"customer": customer, "invoice": invoice})
    job.set_state({"invoices": invoice})

    try:
        job.receive("period", "unsubscribe", timeout=period).respond()
    except StepError as error:
        if not error.timed_out:
            raise
        return job.continue_as_new(job.input | {"invoice": invoice + 1})

    job.step("close", post, f"{service}/close", {"customer": customer})
    return {"invoices": invoice}
