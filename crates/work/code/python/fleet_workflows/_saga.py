"""`job.saga`: collects compensations, and runs them in reverse order after an error or a cancellation."""

from collections.abc import Callable
from typing import Any, Concatenate, NamedTuple, ParamSpec, Self, overload

from ._call import Call
from ._definitions import Invocation, Workflow
from ._errors import Cancelled, CompensationFailed, StepError, UsageError
from ._run import Message, Run
from ._shapes import Shape
from ._start import Start
from ._step import Step

_P = ParamSpec("_P")


class _Compensation(NamedTuple):
    request: Message
    call: Callable[[], Call] | None


class _Registry(Start):
    """Keeps requests for later, with the values that their arguments have now."""

    def __init__(self, run: Run, settings: Message) -> None:
        super().__init__(run, settings)
        self.compensations: dict[str, _Compensation] = {}
        self.is_open = False

    def _submit(self, request: Message, shape: Shape, call: Callable[[], Call] | None) -> Any:
        self._run.require_workflow()
        name = request["name"]
        if not self.is_open:
            raise UsageError("`saga.undo` works only inside of `with job.saga() as saga`")
        if name in self.compensations:
            raise UsageError(f"the step `{name}` already has a compensation")

        prepared = call() if call else None
        members = {"name": f"undo-{name}", "cleanup": True, "undoes": name}
        self.compensations[name] = _Compensation(request | members, (lambda: prepared) if prepared else None)


class Undo:
    """Registers the compensation of the step `name`. Before that step, it also covers an unknown outcome."""

    def __init__(self, registry: _Registry) -> None:
        self._registry = registry

    @overload
    def __call__(
        self, name: str, function: Callable[Concatenate[Step, _P], Any], /, *args: _P.args, **kwargs: _P.kwargs
    ) -> None: ...
    @overload
    def __call__(self, name: str, function: Callable[_P, Any], /, *args: _P.args, **kwargs: _P.kwargs) -> None: ...
    def __call__(self, name: str, function: Any, /, *args: Any, **kwargs: Any) -> None:
        """A function undoes the step, as in `job.step`."""
        self._registry.step(name, function, *args, **kwargs)

    def call(self, name: str, tool: str, /, **arguments: Any) -> None:
        """A tool undoes the step, as in `job.call`."""
        self._registry.call(name, tool, **arguments)

    def child(
        self,
        name: str,
        workflow: str | Workflow[Any] | Invocation[Any],
        input: Any = None,
        *,
        version: str | None = None,
    ) -> None:
        """A child job undoes the step, as in `job.child`."""
        given: Any = workflow
        self._registry.child(name, given, input, version=version)


class Saga:
    """One `with job.saga()`."""

    def __init__(self, run: Run, settings: Message) -> None:
        self._run = run
        self._registry = _Registry(run, settings)
        self._earlier_steps = len(run.futures)
        self.undo = Undo(self._registry)

    def __enter__(self) -> Self:
        self._registry.is_open = True
        return self

    def __exit__(self, kind: object, cause: BaseException | None, trace: object) -> None:
        self._registry.is_open = False
        # Other exceptions leave the function without a further turn.
        if not isinstance(cause, Exception | Cancelled | None):
            return

        due = []
        for name in reversed(self._registry.compensations):
            if name in self._run._names:
                due.append(name)
            elif cause is None:
                self._run._complain(f"`saga.undo` names the step `{name}`, which the workflow has not requested")
            else:
                self._run.warn(f"the step `{name}` is not undone, because the workflow has not requested it")

        if cause is not None:
            earlier = [future for future in self._run.futures[: self._earlier_steps] if future.name in due]
            self._run.finish_work(earlier + self._run.futures[self._earlier_steps :])
            self._compensate(due, cause)

    def _compensate(self, due: list[str], cause: BaseException) -> None:
        failures = []
        for name in due:
            request, call = self._registry.compensations[name]
            announced = {"undoesNext": due[1:]} if name == due[0] else {}
            try:
                self._run.request(request | announced, Shape(), call).result()
            except StepError as error:
                failures.append(str(error))

        if failures:
            raise CompensationFailed(f"{'; '.join(failures)}; the cause was {type(cause).__name__}: {cause}") from cause
