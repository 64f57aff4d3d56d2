"""The errors of the client. Each one names its cause and, if there is one, the next step."""

import json

from .responses import AddedJobs, JobRecord

# The number of refused items that a message shows.
SHOWN_MAX = 3


class FleetError(Exception):
    """A call has failed. `kind` is that of the HTTP API, such as `not_found` or `unavailable`."""

    def __init__(self, kind: str, detail: str, next_step: str | None = None, status: int | None = None) -> None:
        super().__init__(kind, detail)
        self.kind = kind
        self.detail = detail
        self.next_step = next_step
        self.status = status
        # Whether the fleet may have made the change, or a part of it.
        self.outcome_unknown = False
        # The idempotency key with which the call can be repeated.
        self.key: str | None = None
        # In a conflict, the job that already has the key or reference.
        self.job_id: str | None = None

    def __str__(self) -> str:
        lines = [self.detail, self.next_step]
        if self.outcome_unknown:
            advice = f"Repeat the call with the key `{self.key}`." if self.key else "Check that before you repeat it."
            lines.append(f"The change may have been made. {advice}")
        return "\n".join(line for line in lines if line)

    @property
    def is_temporary(self) -> bool:
        """Whether the same call may succeed later."""
        return self.kind in ("unavailable", "not_leader", "deadline_exceeded", "resource_exhausted")


class JobError(FleetError):
    """A job has ended in another state than `completed`."""

    def __init__(self, job: JobRecord) -> None:
        cause = _cause(job)
        detail = f"job {job['jobId']} has ended as {job['state']}" + (f": {cause}" if cause else "")
        super().__init__("job_failed", detail, f"Run `fleetctl job get {job['jobId']}`.")
        self.args = (job,)
        self.job = job


class WaitTimeout(FleetError):
    """A job has not ended within the time of a wait. It continues."""

    def __init__(self, job: JobRecord) -> None:
        detail = f"job {job['jobId']} is still {job['state']}" + (f": {job['reason']}" if job["reason"] else "")
        super().__init__("wait_timeout", detail, "The job continues. Wait again, or cancel it.")
        self.args = (job,)
        self.job = job


class ItemsRefused(FleetError):
    """A queue has refused some items. It has accepted the others; `result` describes each item."""

    def __init__(self, result: AddedJobs) -> None:
        causes = [f"item {job['line']}: {job['error']}" for job in result["jobs"] if job["error"]]
        count = f"queue `{result['queue']}` refused {result['refused']} of {len(result['jobs'])} items"
        super().__init__("items_refused", "; ".join([count, *causes[:SHOWN_MAX]]), "Add only these items again.")
        self.args = (result,)
        self.result = result


def invalid(detail: str, next_step: str | None = None) -> FleetError:
    """The error for a wrong argument or setting."""
    return FleetError("invalid_input", detail, next_step)


def _cause(job: JobRecord) -> str | None:
    error = job["error"]
    if error is None:
        return job["reason"]
    texts = [error.get("title"), error.get("detail")] if isinstance(error, dict) else []
    return ": ".join(str(text) for text in texts if text) or json.dumps(error)
