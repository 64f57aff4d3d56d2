"""Sends a notice by mail, with growing pauses while the service is down. After a refusal, it sends a letter."""

from fleet_workflows import Job, StepError, workflow
from service import Refused, post


@workflow("python/retries")
def notify(job: Job, service: str, customer: str) -> str:
    try:
        job.options(retries=10, retry_delay="500ms").step("mail", post, f"{service}/mail", {"customer": customer})
    except StepError as error:
        # After any other error, the mail may have been sent.
        if not error.is_a(Refused):
            raise
        job.step("letter", post, f"{service}/letter", {"customer": customer})
        return "letter"
    return "mail"
