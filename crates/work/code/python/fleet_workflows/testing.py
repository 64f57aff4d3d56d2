"""Runs a workflow in a unit test, without a fleet.

The workflow runs through the same code as on a robot. This module takes the robot's place: it ends one step per turn,
in the order of the requests, and a sleep only when nothing else can end. It then replays the run from the results.
"""

import atexit
import inspect
import io
import json
import os
import shutil
import tempfile
from collections.abc import Callable, Mapping
from contextlib import redirect_stderr, redirect_stdout
from contextvars import copy_context
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import zip_longest
from pathlib import Path
from queue import SimpleQueue
from typing import Any, NoReturn

from ._checkout import as_packed
from ._definitions import Workflow
from ._environment import watching_environment
from ._errors import CANCELLED, JOB_CANCELLED, StepError
from ._hints import Program
from ._job import Job
from ._reports import describe
from ._run import Host, Message, Run
from ._settings import epoch_ms, length_ms
from ._values import encode

__all__ = ["DENIED", "TIMED_OUT", "Outcome", "WorkflowFailed", "run"]

_ERRORS = "https://serverlessworkflow.io/spec/1.0.0/errors/"
# The kinds of steps whose results have a declared type.
_TYPED = ("step", "child")
_START = datetime(2030, 1, 1, tzinfo=UTC)

DENIED = StepError("", "Approval denied", type=_ERRORS + "authorization", status=403)
"""The result of an approval that a person denies."""

TIMED_OUT = StepError("", "Timed out", type=_ERRORS + "timeout", status=408)
"""The result of a step that exceeds its timeout."""


@dataclass(frozen=True)
class Outcome:
    """The output of a workflow as JSON, and the request of each step by its name, in the order of the requests."""

    output: Any
    requests: dict[str, dict[str, Any]]
    state: Any = None
    """The last value of `job.set_state`."""
    responses: dict[str, Any] = field(default_factory=dict)
    """The responses, by the names of the steps that have received the requests."""
    rejections: dict[str, str] = field(default_factory=dict)
    next_input: Any = None
    """The input of the new job, if the workflow continues as new. It then has no output."""
    folder: Path = field(default_factory=Path, compare=False)
    """The folder of the job, with the files that its steps have left."""


class WorkflowFailed(Exception):
    """The workflow has failed. If it did not catch the error of a step, `step` is the name of that step."""

    def __init__(self, error: Message, requests: dict[str, dict[str, Any]], folder: Path) -> None:
        self.title: str = error["title"]
        self.detail: str = error["detail"]
        self.step: str | None = error.get("step")
        self.requests = requests
        self.folder = folder
        super().__init__(f"{self.title}: {self.detail}")


def run(
    workflow: Workflow[Any],
    input: Any = None,
    *,
    results: Mapping[str, Any] | None = None,
    secrets: Mapping[str, Any] | None = None,
    now: datetime = _START,
    scheduled_at: datetime | None = None,
    site: str = "local",
    cancel_at: str | None = None,
    folder: str | os.PathLike[str] | None = None,
) -> Outcome:
    """Runs `workflow`. `results` has a value or an exception for steps, by name. Functions without one really run.

    Raises `WorkflowFailed` if the workflow fails, and `AssertionError` if it breaks a rule or `results` do not fit.
    As on a robot, the working directory is the program's folder, which is read-only and has only the packed files.

    `cancel_at` cancels the job when it requests this step. After its cleanup, it fails with the title `Job cancelled`.
    If a site would end the job as `failed`, the title is `Cleanup not finished`.

    `folder` is an existing folder for `step.folder`. The default is a new one, which is deleted when Python exits.
    """
    Program.main = workflow._function.file
    start: Message = {"id": "test", "seed": "test", "startedMs": epoch_ms(now, "now")}
    start["scheduledMs"] = None if scheduled_at is None else epoch_ms(scheduled_at, "scheduled_at")
    start |= {"site": site, "version": workflow.version, "enforcesRules": True}
    start["input"] = workflow._input(input, "the input")
    folder = _temporary_folder() if folder is None else Path(os.path.abspath(folder))
    start["folder"] = str(folder)
    declared = workflow._entry.get("secrets", [])
    with as_packed(workflow._function.file, folder):
        robot = _Robot(workflow, start, results or {}, {k: v for k, v in (secrets or {}).items() if k in declared})
        end = robot.execute(cancel_at)
    if unused := [name for name in results or {} if name not in robot.requests]:
        failure = "; the workflow failed with {title}: {detail}".format_map(end["error"]) if "error" in end else ""
        raise AssertionError(f"`results` has `{unused[0]}`, but the workflow has no step of this name{failure}")
    with as_packed(workflow._function.file, folder):
        _require_same_replay(workflow, start, robot, end)
    if problem := robot.cleanup_problem(end):
        raise WorkflowFailed({"title": "Cleanup not finished", "detail": problem}, robot.requests, folder)
    if "error" in end:
        raise WorkflowFailed(robot.cause(end["error"]), robot.requests, folder)
    if robot._run.is_cancelled:
        raise WorkflowFailed(JOB_CANCELLED, robot.requests, folder)

    state = next(reversed(robot.noticed("state")), None)
    responses = {each["id"]: each["value"] for each in robot.noticed("response")}
    rejections = {each["id"]: each["message"] for each in robot.noticed("rejection")}
    output, next_input = (None, end["value"]) if robot._run.successor else (end["value"], None)
    return Outcome(output, robot.requests, state, responses, rejections, next_input, folder)


def _temporary_folder() -> Path:
    folder = Path(tempfile.mkdtemp(prefix="fleet-job-")).resolve()
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    return folder


class _Stop(BaseException):
    """Leaves the workflow function, past its `except Exception`."""


def _new_run(
    workflow: Workflow[Any],
    start: Message,
    exchange: Callable[[list[Message]], list[Message]],
    complain: Callable[[str], None],
) -> Run:
    folder = os.path.dirname(inspect.getfile(inspect.unwrap(workflow._function.function)))
    # The whole package is the user's own code.
    while folder != (parent := os.path.dirname(folder)) and os.path.isfile(os.path.join(parent, "__init__.py")):
        folder = parent
    host = Host(os.path.join(folder, ""), copy_context(), exchange, complain)
    return Run(workflow, json.loads(json.dumps(start)), host)


class _Robot:
    def __init__(self, workflow: Workflow[Any], start: Message, given: Mapping[str, Any], secrets: Message) -> None:
        self._run = _new_run(workflow, start, self._exchange, self._note)
        self._given, self._secrets = given, secrets
        self._now_ms: int = start["startedMs"]
        self._due_ms: dict[str, int] = {}
        self._problem: str | None = None
        self.requests: dict[str, Message] = {}
        self.results: dict[str, Message] = {}
        self._cancel_at: str | None = None
        # The steps that were open at the cancellation or later, except those that the function has cancelled in time.
        self._during_cleanup: list[Message] = []
        self._notices: list[Message] = []

    def execute(self, cancel_at: str | None) -> Message:
        if cancel_at is not None:
            self._run.require_cleanup("cancel_at")
        self._cancel_at = cancel_at

        turn = self._run.execute(Job(self._run), [])
        if self._problem:
            raise AssertionError(self._problem)
        self.requests |= {request["name"]: request for request in turn["requests"]}
        if cancel_at is not None and cancel_at not in self.requests:
            raise AssertionError(f"`cancel_at` is `{cancel_at}`, but the workflow has requested no step of this name")
        self._notices += turn.get("notices", [])
        end: Message = turn["end"]
        return end

    def noticed(self, kind: str) -> list[Any]:
        return [notice[kind] for notice in self._notices if kind in notice]

    def cause(self, error: Message) -> Message:
        """The error of the job. As on a robot, an uncaught failure of a step is that step's own error."""
        return error | self.results.get(error["step"], {}).get("error", CANCELLED) if "step" in error else error

    def cleanup_problem(self, end: Message) -> str | None:
        """Why a site would fail the cancelled job after this `end` of its function."""
        if not self._during_cleanup or not ("error" in end or self._run.is_cancelled):
            return None

        for request in (each for each in self._during_cleanup if "cleanup" in each):
            name = request["name"]
            error = self.results.get(name, {}).get("error")
            if error and error["type"] != CANCELLED["type"]:
                return f"the cleanup failed in step `{name}`: {error['title']}: {error['detail']}"
            if name not in self.results and request["kind"] not in ("sleep", "listen"):
                return f"the cleanup is incomplete: the workflow did not wait for step `{name}`"

        error = self.cause(end["error"]) if "error" in end else JOB_CANCELLED
        is_cancellation = all(error.get(key) == JOB_CANCELLED[key] for key in ("type", "title"))
        return None if is_cancellation else f"the workflow ended with: {error['title']}: {error['detail']}"

    def _note(self, problem: str) -> None:
        self._problem = self._problem or problem

    def _stop(self, problem: str) -> NoReturn:
        self._note(problem)
        raise _Stop

    def _exchange(self, requests: list[Message]) -> list[Message]:
        self._notices += self._run.take_notices().get("notices", [])
        try:
            for request in requests:
                self._accept(request)
            if self._cancel_at in self.requests:
                ended = [each for each in self._during_cleanup if each["name"] in self.results]
                self._during_cleanup = ended + self._pending()
            request = self._next()
            result = self._result(request)
        except Exception as error:
            self._stop(str(error))
        self.results[request["name"]] = {"name": request["name"], "atMs": self._now_ms} | result
        return [self.results[request["name"]]]

    def _accept(self, request: Message) -> None:
        name = request["name"]
        if earlier := self.requests.get(name):
            self._stop(f"the step name `{name}` is used twice, at {earlier['at']} and at {request['at']}")
        if "afterCancel" in request:
            raise _Stop
        self.requests[name] = request
        if request["kind"] == "sleep":
            self._due_ms[name] = request["untilMs"] if "untilMs" in request else self._now_ms + self._pause_ms(request)

    def _pause_ms(self, sleep: Message) -> int:
        if (length := length_ms(sleep["duration"])) is None:
            self._stop(f"cannot read the duration `{sleep['duration']}`; write it like `90s` or `3d` ({sleep['at']})")
        return length

    def _pending(self) -> list[Message]:
        ended = self.results.keys() | {name for name, how in self._run.left.items() if how == "cancelled"}
        return [request for name, request in self.requests.items() if name not in ended]

    def _next(self) -> Message:
        """The step that ends next."""
        pending = self._pending()
        for request in filter(self._is_cancelled, pending):
            return request
        for request in pending:
            if request["kind"] in ("step", "emit", "detach") or request["name"] in self._given:
                return request
        if sleeps := [request for request in pending if request["kind"] == "sleep"]:
            sleep = min(sleeps, key=lambda request: self._due_ms[request["name"]])
            self._now_ms = max(self._now_ms, self._due_ms[sleep["name"]])
            return sleep
        waiting = ", ".join(f"`{request['name']}` ({request['at']})" for request in pending)
        self._stop(f"the workflow waits for {waiting}; add a value or an error to `results`")

    def _is_cancelled(self, request: Message) -> bool:
        return self._cancel_at in self.requests and "cleanup" not in request

    def _result(self, request: Message) -> Message:
        name = request["name"]
        if self._is_cancelled(request):
            return {"error": JOB_CANCELLED}
        if name not in self._given:
            if request["kind"] == "detach":
                return {"value": f"test/{name}"}
            return self._attempts(request) if request["kind"] == "step" else {"value": None}
        given = self._given[name]
        if not isinstance(given, Exception):
            if "requests" in request:
                given = self._received(request, given)
            if request["kind"] == "approve" and "form" not in request and given not in (True, None):
                self._stop(f"{given!r} would grant the approval `{name}`; to deny it, use `testing.DENIED`")
            return {"value": encode(given, (f"the given result of `{name}`",), is_typed=request["kind"] in _TYPED)}
        error = given if isinstance(given, StepError) else StepError(name, type(given).__name__, str(given))
        members = {key: getattr(error, key) for key in ("type", "status", "title", "detail")}
        is_of_function = request["kind"] == "step" and error is not given
        return {"error": members | {"exception": describe(given)} if is_of_function else members}

    def _received(self, receiver: Message, given: Any) -> Message:
        types = receiver["type"] if isinstance(receiver["type"], list) else [receiver["type"]]
        if not isinstance(given, dict) or given.get("type") not in types or given.keys() - {"type", "data"}:
            self._stop(f"the result of `{receiver['name']}` needs a `type` among {types}, and may have `data`")
        return {"id": receiver["name"], "data": None} | given

    def _attempts(self, request: Message) -> Message:
        message = {"name": request["name"], "key": f"test/{request['name']}", "secrets": self._secrets}
        outcomes: SimpleQueue[Message] = SimpleQueue()
        for attempt in range(1, request.get("retries", 0) + 2):
            with watching_environment(self._run._root):
                self._run.start_attempt(message | {"attempt": attempt}, outcomes.put)
                ran = outcomes.get()
            if "value" in ran:
                return ran
            if ran["error"].get("final"):
                break
        return {"error": {"type": _ERRORS + "runtime", "status": 500} | ran["error"]}


def _require_same_replay(workflow: Workflow[Any], start: Message, robot: _Robot, end: Message) -> None:
    requests: list[Message] = []

    def exchange(added: list[Message]) -> NoReturn:
        requests.extend(added)
        raise _Stop

    problems: list[str] = []
    replay = _new_run(workflow, start, exchange, problems.append)
    with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
        turn = replay.execute(Job(replay), list(robot.results.values()))
    if problems:
        raise AssertionError(problems[0])
    first = [*robot.requests.values(), _ending(end)]
    for before, after in zip_longest(first, [*requests, *turn["requests"], _ending(turn["end"])]):
        if before != after:
            raise AssertionError(
                f"the workflow is not deterministic: the first run had {before}, but its replay had {after}; "
                "take time and random values from `job`, and read everything else in a step"
            )


def _ending(end: Message) -> Message:
    return {"error": end["error"]["title"]} if "error" in end else {"output": end["value"]}
