"""Notices when a step calls a task whose options it lacks, as a lambda does.

The robot applies only the options in the step's request, and a later package must make the same request. So the call
is a broken rule. A job that is older than this rule fails only if the task has exceeded its timeout.
"""

import inspect
from collections.abc import Callable
from contextvars import ContextVar
from functools import wraps
from time import monotonic
from typing import Any
from weakref import WeakKeyDictionary

from ._errors import UsageError
from ._settings import length_ms, option_name

# The request of the step whose function is running, and the receiver of its broken rules.
running_request: ContextVar[tuple[dict[str, Any], Callable[[str], None]] | None] = ContextVar("request", default=None)

_originals: WeakKeyDictionary[Callable[..., Any], Callable[..., Any]] = WeakKeyDictionary()


def guarded(function: Callable[..., Any], settings: dict[str, Any]) -> Callable[..., Any]:
    """A function that calls `function`, and checks that the running step has `settings`."""

    def call(*args: Any, **kwargs: Any) -> Any:
        finish = _begin(function.__name__, settings)
        return finish(function(*args, **kwargs))

    async def call_async(*args: Any, **kwargs: Any) -> Any:
        finish = _begin(function.__name__, settings)
        return finish(await function(*args, **kwargs))

    guard = wraps(function)(call_async if inspect.iscoroutinefunction(function) else call)
    _originals[guard] = function
    return guard


def unguarded(function: Callable[..., Any]) -> Callable[..., Any]:
    """The function inside of `guarded`, or `function` itself."""
    return _originals.get(function, function) if inspect.isfunction(function) else function


def option_names(settings: dict[str, Any]) -> str:
    """The options in `settings` that have an effect, for a message. It is empty if there are none."""
    return ", ".join(f"`{option_name(name)}`" for name, value in settings.items() if value)


def _begin(task: str, settings: dict[str, Any]) -> Callable[[Any], Any]:
    """Checks a call of `task`. Returns a function that passes its result on if it has come in time."""
    if (running := running_request.get()) is None:
        return lambda value: value
    request, refuse = running
    missing = {name: value for name, value in settings.items() if name not in request}
    advice = f"pass the task itself, as in `job.step(name, {task}, …)`, or give the step these options"
    if names := option_names(missing):
        refuse(f"a step calls the task `{task}` without its {names}; {advice} ({request['at']})")
    started, limit_ms = monotonic(), length_ms(missing["timeout"]) if "timeout" in missing else None

    def finish(value: Any) -> Any:
        if limit_ms is not None and (monotonic() - started) * 1000 > limit_ms:
            raise UsageError(f"the task `{task}` has run, but exceeded its timeout, which its step lacks; {advice}")
        return value

    return finish
