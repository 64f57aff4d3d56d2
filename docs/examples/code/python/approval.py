"""Pays an expense if a person approves it in time, as with `fleetctl approval grant ID`."""

from fleet_workflows import Job, StepError, workflow
from service import post


@workflow("python/approval")
def expense(job: Job, service: str, claim: str, within: str = "3d") -> str:
    try:
        job.approve("review", f"Pay the claim {claim}?", within=within)
    except StepError as error:
        if not (error.denied or error.timed_out):
            raise
        reason = "denied" if error.denied else "expired"
        job.step("decline", post, f"{service}/decline", {"claim": claim, "reason": reason})
        return reason

    job.step("pay", post, f"{service}/pay", {"claim": claim})
    return "paid"
