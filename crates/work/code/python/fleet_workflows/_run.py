"""One run of a workflow function: its requests, their results, and the order in which the results arrived.

The function runs on the caller's thread. When it must wait, it calls `exchange`, which hands over the new requests and
blocks until there are new results. So a turn needs no other thread, and the function never sees that its job is parked.
"""

import sys
from collections.abc import Callable, Coroutine, Sequence
from contextlib import nullcontext
from contextvars import Context
from copy import deepcopy
from functools import partial
from threading import get_ident
from typing import TYPE_CHECKING, Any, Generic, NamedTuple, NoReturn, TypeVar

from ._call import Call
from ._definitions import Workflow
from ._determinism import watching
from ._errors import CANCELLED, JOB_CANCELLED, Cancelled, StepError, UsageError, warn
from ._files import flushing_files
from ._places import caller_outside, place
from ._shapes import Shape
from ._step import Step, StopSignal, current_step, secrets_read
from ._task_options import running_request
from ._threads import independent_copy, run_on_thread, watch_threads

if TYPE_CHECKING:
    from ._saga import Saga

_T = TypeVar("_T", covariant=True)

Message = dict[str, Any]


class Future(Generic[_T]):
    """A step that was started, and may not have ended."""

    def __init__(self, run: "Run", request: Message, shape: Shape) -> None:
        self.name: str = request["name"]
        self._run, self._shape = run, shape
        self._kind: str = request["kind"]
        self._at: str = request["at"]
        self._has_timeout = "timeout" in request
        self._is_protected = "cleanup" in request
        self._is_read = False
        self._number = run.request_count

    def result(self) -> _T:
        """Waits for the step. Returns its result, or raises `StepError` or `Cancelled`."""
        result = self._run.result_of(self._run.first([self]))
        if "error" in result:
            if all(result["error"].get(key) == JOB_CANCELLED[key] for key in ("type", "title")):
                self._run.is_cancelled = True
                raise Cancelled(self.name)
            raise _step_error(self.name, self._kind, result["error"])
        value: _T = self._shape.decode(result.get("value"), (f"the result of `{self.name}`",))
        return value

    def cancel(self) -> None:
        """Ends a wait, an approval or a child job whose result was not read. `result` then raises `StepError`."""
        self._run.cancel(self)

    def __bool__(self) -> NoReturn:
        raise UsageError(f"`{self.name}` is a future, not a result; call its `result()`")

    def __str__(self) -> NoReturn:
        self.__bool__()


def _step_error(step: str, kind: str, error: Message) -> StepError:
    raised = StepError(step, error.get("title") or "", error.get("detail") or "", error["type"], error["status"])
    if exception := deepcopy(error.get("exception")):
        raised.message = exception["message"]
        raised.classes = exception["classes"]
        raised.data = exception["data"]
    elif kind == "step" and raised.type.endswith("/runtime"):
        raised._unknown = {"`data`": True, "base classes": True}
    return raised


class Successor:
    """The value of `job.continue_as_new`."""

    def __init__(self, input: Any) -> None:
        self.input = input


class Host(NamedTuple):
    """The surroundings of a run: the process of a robot, or `testing.run`."""

    root: str
    """The folder of the code. It ends with a separator."""
    context: Context
    """The context variables after the import. The workflow function and each attempt start from a copy."""
    exchange: Callable[[list[Message]], list[Message]]
    complain: Callable[[str], None]
    """Reports a broken rule: a test fails, and a job logs it."""
    watches_chance: bool = True
    """Whether to look for the clock and random values in the workflow function."""
    send_progress: Callable[[Message], None] | None = None


class Run:
    """The state of one job in this process. `start` is the message of that name."""

    def __init__(self, workflow: Workflow[Any], start: Message, host: Host) -> None:
        self.workflow, self.start = workflow, start
        self.now_ms: int = start["startedMs"]
        self._host, self._root = host, host.root
        self._thread: int | None = None
        self._requests: list[Message] = []
        self._problems: set[str] = set()
        # False for a job that has started before the rules were enforced.
        self._enforces_rules: bool = start.get("enforcesRules", False)
        self._chance_problem: str | None = None
        self._names: set[str] = set()
        self._calls: dict[str, tuple[Call, Message]] = {}
        self._results: dict[str, tuple[int, Message]] = {}
        self._unawaited: dict[str, Future[Any]] = {}
        # The position of the latest result that the function has read.
        self._read_until = -1
        self.left: dict[str, str] = {}
        """How the function has left steps without reading their results, by their names."""
        self.newest_read = 0
        """The number of the latest request whose result the function has read. The first request has the number 1."""
        self._has_cleanup = "cleanup" in workflow._entry.get("settings", ())
        self.named_threads: set[str] = set()
        """The threads of the program that a warning has named."""
        self._cancelled_children: dict[str, Future[Any]] = {}
        self._signals: dict[str, StopSignal] = {}
        self.futures: list[Future[Any]] = []
        """All requested steps, if the workflow has a cleanup."""
        self.saga: Saga | None = None
        """The saga that the running code has entered last. It may have ended. Each item of a map has its own."""
        self.skipped_compensation: str | None = None
        """Describes the latest compensation without a step, for the job's error."""
        self.is_cancelled = False
        """Whether the function has received `Cancelled`."""
        self.notices: list[Message] = []
        """The news of this turn for the job's callers. A state comes first."""
        self.taken: set[str] = set()
        """The ids of the callers' requests that the function has read."""
        self.unanswered: dict[str, str] = {}
        """The types of those without a response, by their ids."""
        self.undoable: set[str] = set()
        """The steps for which a saga has registered a compensation."""
        self.successor: Successor | None = None
        self.original_input: Any = deepcopy(start.get("input"))
        """The function may change `job.input`, but not this copy."""
        self._listeners: list[Future[Any]] = []

    @property
    def request_count(self) -> int:
        return len(self._names)

    def execute(self, job: object, results: list[Message]) -> Message:
        """Runs the function to its end, and returns the last turn."""
        self._receive(results)
        with watching(self._root, self._note_chance) if self._host.watches_chance else nullcontext():
            end = independent_copy(self._host.context).run(self._end, job)
        self._report_losses()
        turn: Message = {"requests": self._requests, "end": end}
        if self.left:
            turn["left"] = self.left
        if self.successor and "value" in end:
            turn["unread"] = [future.name for future in self._listeners if not future._is_read]
        return turn | self.take_notices()

    def _report_losses(self) -> None:
        """Names the work that the end of the function leaves unfinished."""
        for future in self.futures:
            is_working = future.name not in self._results and future._kind not in ("sleep", "listen", "approve")
            if is_working and future.name in self.undoable:
                advice = f"wait for it, or raise an error inside the saga ({future._at})"
                warn(f"the end of the workflow cancels the step `{future.name}` without its compensation; {advice}")

        for type in dict.fromkeys(self.unanswered.values()):
            advice = "call its `respond()` or `reject()` first"
            warn(f"the workflow has ended without responding to a request `{type}` that it has read; {advice}")

    def take_notices(self) -> Message:
        """The member `notices` of the turn that ends, if it has some."""
        notices, self.notices = self.notices, []
        return {"notices": notices} if notices else {}

    def set_state(self, state: Any) -> None:
        self.require_workflow()
        if self.notices and "state" in self.notices[0]:
            del self.notices[0]
        self.notices.insert(0, {"state": state})

    def _end(self, job: object) -> Message:
        self._thread = get_ident()
        try:
            value = self._call_workflow(job)
            self._require_no_chance()
            self._require_all_awaited()
            if self.successor and value is not self.successor:
                raise UsageError("`job.continue_as_new` does not end the function; return its value")
            end = {"value": self.successor.input if self.successor else self.workflow._output(value)}
        except BaseException as error:
            end = {"error": self._report(error)}
            if self.skipped_compensation:
                end["error"]["detail"] += f"; {self.skipped_compensation}"
        self._thread = None
        return end

    def _call_workflow(self, job: object) -> Any:
        try:
            return self.workflow._function.function(job, **self.workflow._arguments(self.original_input))
        except (Exception, Cancelled):
            # The end of the job would stop the protected steps.
            self.finish_work([future for future in self.futures if future._is_protected])
            raise

    def finish_work(self, futures: list[Future[Any]]) -> None:
        """Waits for those of `futures` that may have an effect, and ignores their errors."""
        for future in futures:
            if future._kind not in ("sleep", "listen", "approve"):
                self.first([future])

    def require_cleanup(self, feature: str) -> None:
        """Refuses `feature` in a workflow that a cancellation stops at once."""
        if not self._has_cleanup:
            raise UsageError(f'`{feature}` needs the setting `cleanup`, as in `@workflow(…, cleanup="5m")`')

    def warn(self, problem: str) -> None:
        """Warns once about the current line of the workflow. A test does not fail."""
        self._report_once(warn, f"{problem} ({place(caller_outside(sys._getframe()), self._root)})")

    def refuse(self, problem: str) -> None:
        """Raises an error for a broken rule. A job that is older than the rule only logs it."""
        self._complain(problem)
        if self._enforces_rules:
            raise UsageError(problem)

    def _note_chance(self, problem: str) -> None:
        """The error follows at the next step or the end, because a profile function that raises one is removed."""
        self._complain(problem)
        self._chance_problem = self._chance_problem or problem

    def _require_no_chance(self) -> None:
        if self._chance_problem:
            self.refuse(self._chance_problem)

    def _complain(self, problem: str) -> None:
        self._report_once(self._host.complain, problem)

    def _report_once(self, report: Callable[[str], None], problem: str) -> None:
        if problem not in self._problems:
            self._problems.add(problem)
            report(problem)

    def _require_all_awaited(self) -> None:
        for future in self._unawaited.values():
            raise UsageError(
                f"the workflow returned without waiting for the step `{future.name}`; "
                f"call its `result()`, or pass it to `job.all` ({future._at})"
            )

    def _report(self, error: BaseException) -> Message:
        from ._reports import report

        if isinstance(error, StepError | Cancelled) and "error" in self._results.get(error.step, (0, {}))[1]:
            return report(error, self._root, step=error.step)
        return report(error, self._root)

    def require_workflow(self) -> None:
        """Refuses callers other than the workflow function, because a replay would not repeat them."""
        if (step := current_step.get()) is not None:
            raise UsageError(f"the step `{step}` uses `job`; do that in the workflow, and pass values as arguments")
        if get_ident() != self._thread:
            raise UsageError("only the running workflow function may use `job`; in place of threads, use `job.start`")

    def own(self, future: Future[_T]) -> Future[_T]:
        """Refuses everything but a future of this run."""
        if not isinstance(future, Future) or future._run is not self:
            raise UsageError("expected a future of this job; start the step with `job.start`, as in `job.start.step`")
        return future

    def request(self, request: Message, shape: Shape, call: Callable[[], Call] | None = None) -> Future[Any]:
        """Adds `request` to the current turn. `shape` is that of its result. A replay does not need `call`."""
        self.require_workflow()
        if "cleanup" not in request:
            self._require_no_chance()
        name, request["at"] = request["name"], place(caller_outside(sys._getframe()), self._root)
        if self.is_cancelled and "cleanup" not in request:
            request["afterCancel"] = True
            self._complain(f"a step cannot run after the cancellation; request it with `job.cleanup` ({request['at']})")
        self._requests.append(request)
        # The robot fails a job that repeats a name. With the earlier result, a loop might never end its turn.
        while name in self._names:
            self._next_turn()
        self._names.add(name)
        if call and name not in self._results:
            self._calls[name] = call(), request
        future: Future[Any] = Future(self, request, shape)
        if self._has_cleanup:
            self.futures.append(future)
            if self.saga and "undoes" not in request:
                self.saga._note(future)
        if request["kind"] == "listen":
            self._listeners.append(future)
        elif request["kind"] != "sleep":
            self._unawaited[name] = future
        return future

    def may_leave_robot(self, requests: list[Message]) -> bool:
        """Whether the job may wait without this process after a turn with `requests`."""
        return not self._calls and not any(request["kind"] in ("call", "emit", "detach") for request in requests)

    def first(self, futures: Sequence[Future[Any]]) -> Future[Any]:
        """Waits for one of `futures`, and returns the one that ended first. All of them count as awaited."""
        self.require_workflow()
        for future in futures:
            self._unawaited.pop(future.name, None)
            if self.left.get(future.name) != "cancelled":
                self.left.pop(future.name, None)
        while not (ended := [future for future in futures if future.name in self._results]):
            self._next_turn()
        winner = min(ended, key=lambda future: self._results[future.name][0])
        self.now_ms = max(self.now_ms, self.result_of(winner)["atMs"])
        winner._is_read = True
        self.newest_read = max(self.newest_read, winner._number)
        self._read_until = max(self._read_until, self._results[winner.name][0])
        return winner

    def race(self, futures: Sequence[Future[Any]]) -> Future[Any]:
        """Like `first`, and notes that the function may never read the listeners that have lost."""
        winner = self.first(futures)
        # Beside a timer or another step, the time at which an event arrives matters.
        may_rest = all(future._kind == "listen" and not future._has_timeout for future in futures)
        for future in futures:
            if future._kind == "listen" and not future._is_read:
                self.left.setdefault(future.name, "resting" if may_rest else "lost")
        return winner

    def cancel(self, future: Future[Any]) -> None:
        """Gives `future` an error as its result, unless it has ended before a step that the function has read."""
        self.require_workflow()
        if future._kind not in ("listen", "sleep", "approve", "child"):
            raise UsageError(f"`{future.name}` cannot be cancelled; only waits, approvals and child jobs can")
        self._unawaited.pop(future.name, None)
        # A replay receives later results earlier, so they must not count. The event of a listener stays available.
        has_ended = future._kind != "listen" and self._results.get(future.name, (sys.maxsize,))[0] <= self._read_until
        if not has_ended and not future._is_read and self.left.get(future.name) != "cancelled":
            if future._kind == "child":
                self._cancelled_children[future.name] = future
                if future.name in self._results:
                    self._warn_if_cancelled_in_vain(self.result_of(future))
            self.left[future.name] = "cancelled"
            self._results[future.name] = -1, {"name": future.name, "atMs": self.now_ms, "error": CANCELLED}

    def _warn_if_cancelled_in_vain(self, result: Message) -> None:
        if (child := self._cancelled_children.pop(result["name"], None)) is not None and "error" not in result:
            warn(f"the child job `{child.name}` has completed before its cancellation, so its work stays ({child._at})")

    def result_of(self, future: Future[Any]) -> Message:
        """The entry of `results` for a step that has ended."""
        return self._results[future.name][1]

    def _next_turn(self) -> None:
        requests, self._requests = self._requests, []
        self._receive(self._host.exchange(requests))

    def _receive(self, results: list[Message]) -> None:
        for result in results:
            self._results.setdefault(result["name"], (len(self._results), result))
            self._calls.pop(result["name"], None)
            if self._cancelled_children:
                self._warn_if_cancelled_in_vain(result)

    def start_attempt(self, message: Message, deliver: Callable[[Message], None]) -> None:
        """Starts the function that the message `run` names. `deliver` gets its `value` or `error` on another thread."""
        watch_threads()
        if self._has_cleanup:
            self._signals[message["name"]] = StopSignal()
        run_on_thread(partial(independent_copy(self._host.context).run, self._attempt, message), deliver)

    def stop_attempt(self, name: str) -> None:
        """Asks the function of the step `name` to stop, unless it has ended."""
        if signal := self._signals.get(name):
            signal.stop()

    def _attempt(self, message: Message) -> Message:
        name, secrets = message["name"], message.get("secrets") or {}
        signal, folder = self._signals.get(name), self.start.get("folder")
        step = Step(name, message["key"], message["attempt"], self.start["id"], secrets, signal, folder)
        step._send_progress = self._host.send_progress
        at = None
        try:
            call, request = self._calls[name]
            at = request["at"]
            running_request.set((request, self.refuse))
            complete = partial(self._complete, step._signal, request.get("timeout"))
            run = partial(call.run, step, complete, lambda problem: self.refuse(f"{problem} ({at})"))
            value = flushing_files(name, run)
            read = secrets_read(secrets)
            return {"name": name, "value": value} | ({"read": read} if read else {})
        except BaseException as error:
            from ._reports import describe, note_secrets, report

            note_secrets(secrets)
            return {"name": name, "error": report(error, self._root, at=at) | {"exception": describe(error)}}
        finally:
            self._signals.pop(name, None)

    def _complete(
        self, signal: StopSignal | None, timeout: str | int | None, coroutine: Coroutine[Any, Any, Any]
    ) -> Any:
        from ._loop import complete

        return complete(coroutine, self._root, signal, timeout)
