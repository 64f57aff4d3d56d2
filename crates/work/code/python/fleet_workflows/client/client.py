"""The entry to everything that the client does."""

import inspect
import math
import os
import socket
import threading
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any, Self, TypedDict, TypeVar, Unpack, overload

from .._definitions import Invocation, Workflow
from . import jobs, settings, worker
from .approvals import Approvals
from .errors import invalid
from .events import Events
from .jobs import JobHandle, TypedJobHandle
from .queues import Queues
from .request import NamedWorkflow, Request, time_text, workflow_name
from .responses import JobRecord
from .transport import Transport

PAGE_JOBS = 200

_R = TypeVar("_R")


class _Submission(TypedDict, total=False):
    key: str | None
    queue: str | None
    reference: str | None
    tags: Sequence[str] | None
    priority: int | None
    site: str | None
    not_before: datetime | None
    deadline: datetime | None


def _change_of(workflow: str | NamedWorkflow, input: object) -> str | None:
    """Describes how an instance in `input` would change before `workflow` gets it."""
    try:
        return workflow._change_of(input) if isinstance(workflow, Workflow) else None
    except RecursionError:
        # The request refuses a value that contains itself, with a better message.
        return None


class Client:
    """A client of one site. Threads can share it. A call tries the endpoints for up to `timeout` seconds."""

    def __init__(
        self,
        endpoints: str | Sequence[str] | None = None,
        *,
        api_key: str | None = None,
        credential: str | os.PathLike[str] | None = None,
        timeout: float = 30.0,
    ) -> None:
        if not 0 < timeout < math.inf:
            raise invalid("the timeout must be a positive number")
        proof = settings.credential_of(api_key, credential)
        self._transport = Transport(settings.endpoints_of(endpoints, proof), proof, timeout)
        self.queues = Queues(self._transport)
        self.approvals = Approvals(self._transport)
        self.events = Events(self._transport)

    @classmethod
    def from_environment(cls, *, timeout: float = 30.0) -> Self:
        """The client for `FLEET_ENDPOINT`, and `FLEET_API_KEY` or `FLEET_CREDENTIAL`, as in `fleetctl`."""
        endpoints, api_key, credential = settings.from_variables(os.environ)
        return cls(endpoints, api_key=api_key, credential=credential, timeout=timeout)

    @overload
    def submit(self, workflow: Invocation[_R], **settings: Unpack[_Submission]) -> TypedJobHandle[_R]: ...
    @overload
    def submit(
        self, workflow: str | NamedWorkflow, input: object = None, **settings: Unpack[_Submission]
    ) -> JobHandle: ...
    def submit(
        self,
        workflow: str | NamedWorkflow | Invocation[Any],
        input: object = None,
        *,
        key: str | None = None,
        queue: str | None = None,
        reference: str | None = None,
        tags: Sequence[str] | None = None,
        priority: int | None = None,
        site: str | None = None,
        not_before: datetime | None = None,
        deadline: datetime | None = None,
    ) -> JobHandle:
        """Starts a job of a deployed workflow. A later call with the same `key` returns the same job."""
        typed = None
        if isinstance(workflow, Invocation):
            if input is not None:
                raise invalid("`with_input` has already given the input", "Remove the other one.")
            input, change = workflow.input, workflow._change
            workflow = typed = workflow.workflow
        else:
            change = _change_of(workflow, input)
        if change:
            raise invalid(change, "Correct the input or its class.")

        parameters = {
            "workflow": workflow_name(workflow),
            "input": input,
            "queue": queue,
            "reference": reference,
            "tags": tags,
            "priority": priority,
            "site": site,
            "notBefore": time_text("not_before", not_before),
            "deadline": time_text("deadline", deadline),
        }
        job = jobs.submit(self._transport, key, parameters)
        return job if typed is None else TypedJobHandle(job, typed)

    def job(self, id: str) -> JobHandle:
        """The handle of an earlier job. Nothing is sent yet."""
        return JobHandle(self._transport, id)

    def jobs(
        self,
        *,
        state: str | Sequence[str] | None = None,
        workflow: str | NamedWorkflow | None = None,
        queue: str | None = None,
        reference: str | None = None,
        parent: str | None = None,
        since: datetime | None = None,
        until: datetime | None = None,
    ) -> Iterator[JobRecord]:
        """All jobs that match, newest first, without their input, output, error and tasks."""
        parameters = {
            "state": state,
            "workflow": None if workflow is None else workflow_name(workflow),
            "queue": queue,
            "reference": reference,
            "parent": parent,
            "since": time_text("since", since),
            "until": time_text("until", until),
            "limit": PAGE_JOBS,
        }
        return self._transport.pages("/jobs", "jobs", parameters)

    def work(
        self,
        handler: worker.Handler,
        *,
        queue: str | None = None,
        namespaces: Sequence[str] | None = None,
        tags: Sequence[str] | None = None,
        name: str | None = None,
        lease: float = 60.0,
        stop: threading.Event | None = None,
    ) -> None:
        """Gives jobs with the tag `external` to `handler`, one at a time, until `stop` is set."""
        if not callable(handler) or inspect.iscoroutinefunction(handler):
            raise invalid("the handler must be a function without `async`")
        if namespaces is not None and not namespaces:
            raise invalid("`namespaces` is empty", "Omit it to select everything.")
        name = f"{socket.gethostname()}-{os.getpid()}" if name is None else name
        selection = {"worker": name, "queue": queue, "namespaces": namespaces, "tags": tags}
        worker.work(self._transport, handler, selection, lease, stop or threading.Event())

    def request(
        self,
        method: str,
        path: str,
        parameters: Mapping[str, object] | None = None,
        *,
        repeatable: bool = False,
        raw: bool = False,
    ) -> Any:
        """Calls any route, such as `/jobs/{job}/logs`, and returns its JSON, or its bytes if `raw`.

        A change is sent again after a lost response only if it is `repeatable`.
        """
        reply = self._transport.send(Request.of(method.upper(), path, parameters or {}, repeatable=repeatable))
        return reply.body if raw else reply.json()

    def close(self) -> None:
        """Closes the idle connections."""
        self._transport.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
