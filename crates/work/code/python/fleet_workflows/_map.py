"""Runs the items of `job.map`. An item is one future, or a generator that yields a future for each of its steps.

The item whose step ended first goes on first. The journal keeps that order, so a replay makes the same requests.
"""

from collections.abc import Callable, Generator, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from ._errors import Cancelled, CompensationFailed, UsageError
from ._run import Future, Run

if TYPE_CHECKING:
    from ._saga import Saga

_Steps = Generator[Future[Any], Any, Any]

_IN_SEQUENCE = (
    "the function of `job.map` waits for a step, so the other items wait too; "
    "write `result = yield job.start.step(…)` for each step, or set `limit=1`"
)


class _Running(NamedTuple):
    position: int
    future: Future[Any]
    steps: _Steps | None


class Map:
    """One call of `job.map`."""

    def __init__(self, run: Run, limit: int) -> None:
        self._run = run
        self._limit = limit
        self._running: list[_Running] = []
        self._outcomes: dict[int, Any] = {}
        self._sagas: dict[int, Saga | None] = {}
        self._failure: BaseException | None = None

    def results(self, items: Iterable[Any], start: Callable[[Any], Any]) -> list[Any]:
        try:
            for position, item in enumerate(items):
                while len(self._running) == self._limit:
                    self._await_one()
                if self._failure is not None:
                    break
                self._add(position, self._call(partial(start, item)))
        except (Exception, Cancelled) as error:
            # Generators must end their sagas and cleanups. Released programs do not wait for single steps here.
            self._running = [each for each in self._running if each.steps is not None]
            self._note(error)

        while self._running:
            self._await_one()
        if self._failure is not None:
            raise self._failure
        outcomes = (outcome for _, outcome in sorted(self._outcomes.items()))
        return [outcome.result() if isinstance(outcome, Future) else outcome for outcome in outcomes]

    def _add(self, position: int, started: Any) -> None:
        if isinstance(started, Generator):
            self._resume(position, started, partial(next, started))
        else:
            self._outcomes[position] = self._run.own(started)
            self._running.append(_Running(position, started, None))

    def _call(self, code: Callable[[], Any]) -> Any:
        """Runs code of an item, which should start steps without waiting for them."""
        earlier_requests = self._run.request_count
        try:
            return code()
        finally:
            if self._limit > 1 and (self._running or self._outcomes) and self._run.newest_read > earlier_requests:
                self._run.warn(_IN_SEQUENCE)

    def _await_one(self) -> None:
        futures = [each.future for each in self._running]
        position, ended, steps = self._running.pop(futures.index(self._run.first(futures)))
        if steps is not None:
            self._resume(position, steps, partial(_pass_result, ended, steps))
        elif "error" in self._run.result_of(ended):
            self._fail_with(ended)

    def _resume(self, position: int, steps: _Steps, advance: Callable[[], Any]) -> None:
        callers_saga = self._run.saga
        self._run.saga = self._sagas.pop(position, callers_saga)
        try:
            self._running.append(_Running(position, self._own(self._call(advance), steps), steps))
            self._sagas[position] = self._run.saga
        except StopIteration as end:
            if isinstance(end.value, Future):
                self._note(UsageError(f"an item returns the future `{end.value.name}`; write `return (yield …)`"))
            self._outcomes[position] = end.value
        except (Exception, Cancelled) as error:
            self._note(error)
        finally:
            self._run.saga = callers_saga

    def _own(self, yielded: Future[Any], steps: _Steps) -> Future[Any]:
        """If the item has yielded no future, the map fails, and the item gets that error so that it can clean up."""
        try:
            return self._run.own(yielded)
        except UsageError as error:
            self._note(error)
            return self._run.own(steps.throw(error))

    def _fail_with(self, failed: Future[Any]) -> None:
        """Waits for the single steps that do work. Only generators go on after that."""
        for other in self._running:
            if other.steps is None and other.future._kind not in ("sleep", "listen", "approve"):
                self._run.first([other.future])
        self._running = [each for each in self._running if each.steps is not None]

        try:
            failed.result()
        except (Exception, Cancelled) as error:
            self._note(error)

    def _note(self, error: BaseException) -> None:
        if self._failure is None or isinstance(error, CompensationFailed):
            self._failure = error


def _pass_result(ended: Future[Any], steps: _Steps) -> Future[Any]:
    try:
        value = ended.result()
    except (Exception, Cancelled) as error:
        return steps.throw(error)
    return steps.send(value)
