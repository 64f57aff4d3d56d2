"""Submits a job, and follows it to its end. Each request may go to another node."""

import json
import logging
import math
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Generic, TypeVar, cast

from .._definitions import Workflow
from .errors import FleetError, JobError, WaitTimeout
from .idempotency import job_of_conflict, keyed
from .request import Request
from .responses import JobRecord
from .transport import Transport

_R = TypeVar("_R", covariant=True)

log = logging.getLogger(__package__)

# The length of one wait. It is below the timeouts of proxies, and limits how late a lost node is noticed.
WAIT_SECONDS = 20.0
RECONNECT_DELAY = 0.2


class JobHandle:
    """A job. `existing` tells that `submit` added no job, because this one already has the reference."""

    def __init__(self, transport: Transport, id: str, existing: bool = False, warnings: Sequence[str] = ()) -> None:
        self._transport = transport
        self.id = id
        self.existing = existing
        self.warnings = list(warnings)

    def __repr__(self) -> str:
        return f"JobHandle({self.id!r})"

    def get(self) -> JobRecord:
        """The job as it is now, with its input and its tasks."""
        return cast(JobRecord, self._transport.call("GET", "/jobs/{job}", {"job": self.id}))

    def cancel(self, *, force: bool = False) -> JobRecord:
        """Asks the fleet to cancel the job. A running job ends a little later. `force` skips its cleanup."""
        members = {"job": self.id, "force": True} if force else {"job": self.id}
        return cast(JobRecord, self._transport.call("POST", "/jobs/{job}/cancel", members, repeatable=True))

    def send(self, type: str, data: object = None, *, key: str | None = None) -> None:
        """Stores a request for `job.receive`, and does not wait. A later call with the same key adds no second one."""
        with keyed(key) as chosen:
            members = {"job": self.id, "type": type, "data": data, "idempotencyKey": chosen}
            self._transport.call("POST", "/jobs/{job}/requests", members, repeatable=True)

    def request(self, type: str, data: object = None, *, timeout: float | None = None, key: str | None = None) -> Any:
        """Like `send`, and returns the response. Raises `FleetError`: `rejected`, `unanswered` or `wait_timeout`."""
        deadline = math.inf if timeout is None else time.monotonic() + timeout
        with keyed(key) as chosen:
            members = {"job": self.id, "type": type, "data": data, "idempotencyKey": chosen, "wait": True}
            while True:
                seconds = _next_wait(deadline)
                members["timeoutMs"] = math.ceil(seconds * 1000)
                request = Request.of("POST", "/jobs/{job}/requests", members, repeatable=True)
                reply = self._transport.send(request, wait=seconds).json()
                if reply["state"] == "responded":
                    return reply["response"]
                if reply["state"] == "unanswered":
                    raise FleetError("unanswered", reply["reason"], f"Repeat the call only with the key `{chosen}`.")
                if reply["state"] != "pending":
                    raise FleetError(reply["state"], reply["reason"])
                if time.monotonic() >= deadline:
                    advice = f"The request stays. Repeat the call with the key `{chosen}`."
                    raise FleetError("wait_timeout", f"job {self.id} has not responded yet", advice)

    def wait(self, timeout: float | None = None) -> JobRecord:
        """The job after its end, in any state. Raises `WaitTimeout` after `timeout` seconds."""
        deadline = math.inf if timeout is None else time.monotonic() + timeout
        while True:
            seconds = _next_wait(deadline)
            request = Request.of("GET", "/jobs/{job}/wait", {"job": self.id, "timeoutMs": math.ceil(seconds * 1000)})
            job: JobRecord = self._transport.send(request, wait=seconds).json()
            if job["endedAt"]:
                return job
            if time.monotonic() >= deadline:
                raise WaitTimeout(job)

    def result(self, timeout: float | None = None) -> Any:
        """Waits like `wait`, and returns the output. Raises `JobError` unless the job has completed."""
        job = self.wait(timeout)
        if job["state"] != "completed":
            raise JobError(job)
        return job["output"]

    def watch(self) -> Iterator[JobRecord]:
        """The job now and after each change, until its end. It has neither its input nor all its tasks."""
        request = Request.of("GET", "/jobs/{job}/live", {"job": self.id})
        last: JobRecord | None = None
        deadline = time.monotonic() + self._transport.timeout
        while time.monotonic() < deadline:
            has_job = False
            for job in _jobs_in(self._transport.lines(request)):
                has_job = True
                if job != last:
                    yield job
                if job["endedAt"]:
                    return
                last = job
            if has_job:
                deadline = time.monotonic() + self._transport.timeout
            time.sleep(RECONNECT_DELAY)
        raise FleetError("unavailable", f"no node sends the changes of job {self.id}", "Run `fleetctl doctor`.")


class TypedJobHandle(JobHandle, Generic[_R]):
    """A job whose `result` has the return type of its workflow."""

    def __init__(self, job: JobHandle, workflow: Workflow[_R]) -> None:
        super().__init__(job._transport, job.id, job.existing, job.warnings)
        self._shape = workflow._function.result

    def result(self, timeout: float | None = None) -> _R:
        return cast(_R, self._shape.decode(super().result(timeout), (f"the output of job {self.id}",)))


def submit(transport: Transport, given_key: str | None, parameters: Mapping[str, object]) -> JobHandle:
    """Adds at most one job, however often the request is sent."""
    with keyed(given_key) as key:
        try:
            response = transport.call("POST", "/jobs", {**parameters, "idempotencyKey": key}, repeatable=True)
        except FleetError as error:
            if given_key is None and (first := job_of_conflict(error.detail)):
                return JobHandle(transport, first)
            raise
    handle = JobHandle(transport, response["jobId"], bool(response.get("existing")), response.get("warnings", ()))
    for warning in handle.warnings:
        log.warning("job %s: %s", handle.id, warning)
    return handle


def _next_wait(deadline: float) -> float:
    return max(min(deadline - time.monotonic(), WAIT_SECONDS), 0.001)


def _jobs_in(lines: Iterable[bytes]) -> Iterator[JobRecord]:
    """The data of the server-sent events of the type `job`."""
    kind, data = b"", []
    for line in lines:
        name, _, value = line.partition(b":")
        if name == b"event":
            kind = value.strip()
        elif name == b"data":
            data.append(value)
        elif not line:
            if kind == b"job":
                yield json.loads(b"\n".join(data))
            kind, data = b"", []
