"""The `job` that a workflow function receives: steps that wait, parallel steps, time and random values."""

from collections.abc import Callable, Generator, Iterable, Sequence
from typing import TYPE_CHECKING, Any, Concatenate, ParamSpec, TypeVar, Unpack, cast, overload

from ._definitions import Invocation, Workflow
from ._errors import UsageError
from ._run import Future, Message, Run, Successor
from ._settings import Duration, Options, step_settings, texts
from ._start import Async, Child, Event, Question, Start, Wait
from ._step import Step, undeclared_secret
from ._values import Secret

if TYPE_CHECKING:
    from datetime import datetime

    import typing_extensions

    from ._requests import Request
    from ._saga import Saga

    # Takes the return type of the caller, because strict mypy refuses `Any`. Type checkers bring this module.
    _Output = typing_extensions.TypeVar("_Output", default=Any)

_P = ParamSpec("_P")
_T = TypeVar("_T")
_Item = TypeVar("_Item")


class Steps:
    """Each method runs a step with a unique name, and waits for it. A step that fails raises `StepError`."""

    def __init__(self, run: Run, settings: Message) -> None:
        self._run = run
        self.start = Start(run, settings)
        """The same methods, which return a `Future` and do not wait."""

    @overload
    def step(
        self, name: str, function: Callable[Concatenate[Step, _P], Async[_T]], /, *args: _P.args, **kwargs: _P.kwargs
    ) -> _T: ...
    @overload
    def step(
        self, name: str, function: Callable[_P, Async[_T]], /, *args: _P.args, **kwargs: _P.kwargs
    ) -> _T: ...
    @overload
    def step(
        self, name: str, function: Callable[Concatenate[Step, _P], _T], /, *args: _P.args, **kwargs: _P.kwargs
    ) -> _T: ...
    @overload
    def step(self, name: str, function: Callable[_P, _T], /, *args: _P.args, **kwargs: _P.kwargs) -> _T: ...
    def step(self, name: str, function: Any, /, *args: Any, **kwargs: Any) -> Any:
        """Calls `function`, and stores its result. If its first parameter is `step`, it receives a `Step`."""
        return self.start._step(name, function, args, kwargs, may_change=False).result()

    def call(self, name: str, tool: str, /, **arguments: Any) -> Any:
        """Calls a tool, such as `pdf.text`."""
        return self.start.call(name, tool, **arguments).result()

    @overload
    def child(self, name: str, workflow: Invocation[_T]) -> _T: ...
    @overload
    def child(self, name: str, workflow: Workflow[_T], input: Any = None) -> _T: ...
    @overload
    def child(self, name: str, workflow: str, input: Any = None, *, version: str | None = None) -> Any: ...
    def child(self, name: str, workflow: Any, input: Any = None, *, version: str | None = None) -> Any:
        """Runs a deployed workflow as a child job, and returns its output."""
        return self.start.child(name, workflow, input, version=version).result()

    def detach(self, name: str, workflow: Child, input: Any = None, *, version: str | None = None) -> str:
        """Starts a child job that outlives this one, and returns its id."""
        return self.start.detach(name, workflow, input, version=version).result()

    def sleep(self, name: str, length: "Duration | None" = None, /, *, until: "datetime | None" = None) -> None:
        """Waits for a duration such as "3d", or until a time."""
        self.start.sleep(name, length, until=until).result()

    def listen(self, name: str, type: str | Sequence[str], **wait: Unpack[Wait]) -> Any:
        """Waits for an event, and returns its data. For a list of types: its `type`, `subject`, `source` and `data`."""
        return self.start.listen(name, type, **wait).result()

    def receive(self, name: str, type: str | Sequence[str], *, timeout: "Duration | None" = None) -> "Request":
        """Waits for the oldest unread request to this job that has one of these types."""
        return self.start.receive(name, type, timeout=timeout).result()

    def emit(self, name: str, type: str, data: Any = None, **event: Unpack[Event]) -> None:
        """Publishes an event."""
        self.start.emit(name, type, data, **event).result()

    def approve(self, name: str, title: str | None = None, **question: Unpack[Question]) -> Any:
        """Waits for a person's grant. Returns the data of the form, or True. A denial raises `StepError`."""
        return self.start.approve(name, title, **question).result()


class Cleanup(Steps):
    """Steps that a cancellation does not stop."""

    def options(self, **options: Unpack[Options]) -> Steps:
        """Such steps with these settings."""
        return Steps(self._run, step_settings(options) | {"cleanup": True})


class Job(Steps):
    """The running job. `id` is its id, and `input` its whole input as JSON."""

    def __init__(self, run: Run) -> None:
        super().__init__(run, {})
        self.id: str = run.start["id"]
        self.input: Any = run.start.get("input")
        self._draws = 0

    def options(self, **options: Unpack[Options]) -> Steps:
        """Steps with these settings, as in `job.options(retries=3).call(…)`."""
        return Steps(self._run, step_settings(options))

    @property
    def cleanup(self) -> Cleanup:
        """Steps that also run after a cancellation, as in `finally: job.cleanup.step(…)`."""
        self._run.require_cleanup("job.cleanup")
        return Cleanup(self._run, {"cleanup": True})

    def saga(self, **options: Unpack[Options]) -> "Saga":
        """For `with`: undoes its steps after an error or a cancellation. `options` apply to the compensations."""
        from ._saga import Saga

        self._run.require_cleanup("job.saga")
        return Saga(self._run, step_settings(options))

    def set_state(self, value: object) -> None:
        """Shows a copy of `value` to the job's readers, when the workflow next waits or ends."""
        from ._requests import bounded

        self._run.set_state(bounded(value, "the state"))

    def continue_as_new(self, input: object = None) -> "_Output":  # type: ignore[type-var]
        """Return this value to end the job, and to run its workflow again with `input` as a new job."""
        self._run.require_workflow()
        workflow = self._run.workflow
        change = None
        if isinstance(input, Invocation):
            if input.workflow is not workflow:
                raise UsageError("a job can continue only with its own workflow; start another one with `job.detach`")
            change, input = input._change, input.input

        subject = "the input of the new job"
        encoded = workflow._input(input, subject)
        if change := change or workflow._change_of(input):
            raise UsageError(change)
        if workflow._takes_input:
            from ._continuation import check_conversions

            own_input = self._run.original_input or {}
            check_conversions(encoded, own_input, workflow._function.parameters, (subject,))
        self._run.successor = Successor(encoded)
        return cast("_Output", self._run.successor)

    def first(self, futures: Iterable[Future[_T]]) -> Future[_T]:
        """Waits for the step that ends first, and returns its future or raises its error. The others go on."""
        candidates = [self._run.own(future) for future in futures]
        if not candidates:
            raise UsageError("`job.first` needs at least one future")
        winner = self._run.race(candidates)
        winner.result()
        return winner

    def all(self, futures: Iterable[Future[_T]]) -> list[_T]:
        """Waits for all steps, and returns their results in the given order. A failure is raised as in `map`."""
        started = list(futures)
        return self.map(started, lambda future: future, limit=len(started) or 1)

    def map(
        self,
        items: Iterable[_Item],
        start: Callable[[_Item], Future[_T] | Generator[Future[Any], Any, _T]],
        *,
        limit: int = 10,
    ) -> list[_T]:
        """Starts a step for each item, at most `limit` at a time, and returns their results in the order of the items.

        For several steps per item, `start` is a generator: `result = yield job.start.step(…)` waits for one of them.

        After a failure, no further item starts. The error is raised when the running items have ended, so that a
        continued job can keep their work.
        """
        from ._map import Map

        if type(limit) is not int or limit < 1:
            raise UsageError(f"`limit` must be an integer from 1, but is {limit!r}")
        return Map(self._run, limit).results(items, start)

    def secret(self, name: str, *keys: str) -> Secret:
        """A reference to a secret or its member at `keys`, for an argument of `job.call`."""
        if name not in self._run.workflow._entry.get("secrets", ()):
            raise undeclared_secret(name)
        return Secret(texts([name, *keys], "secret"))

    @property
    def scheduled_at(self) -> "datetime | None":
        """The time for which a schedule has started the job, in UTC. It stays the same if the job runs late."""
        from datetime import UTC, datetime, timedelta

        scheduled_ms = self._run.start.get("scheduledMs")
        return None if scheduled_ms is None else datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=scheduled_ms)

    @property
    def site(self) -> str:
        """The name of the site that runs the job."""
        return str(self._run.start["site"])

    @property
    def version(self) -> str:
        """The version of the job's workflow."""
        return str(self._run.start["version"])

    def now(self) -> "datetime":
        """The latest end of a step that the function has waited for, or the start of the job. It is in UTC."""
        from datetime import UTC, datetime, timedelta

        self._run.require_workflow()
        return datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=self._run.now_ms)

    def random(self) -> float:
        """A number from 0 to below 1 that is the same on every replay."""
        return (int.from_bytes(self._draw()[:8]) >> 11) / 2**53

    def uuid(self) -> str:
        """A UUID of version 4 that is the same on every replay."""
        from uuid import UUID

        return str(UUID(bytes=self._draw()[:16], version=4))

    def _draw(self) -> bytes:
        """Waiting jobs depend on this algorithm, so it must never change."""
        from hashlib import sha256

        self._run.require_workflow()
        digest = sha256(f"{self._run.start['seed']}:{self._draws}".encode()).digest()
        self._draws += 1
        return digest
