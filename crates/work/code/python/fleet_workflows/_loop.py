"""The one event loop of all `async` steps. It outlives them, so they can share clients and their connections."""

import asyncio
import os
import sys
from collections.abc import Callable, Coroutine
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextvars import ContextVar
from functools import cache
from threading import Lock
from time import monotonic
from typing import Any

from ._async_tasks import new_loop, owning_tasks
from ._errors import warn
from ._settings import length_ms
from ._step import StopSignal
from ._threads import PackageThread

# A job has at most this many open steps, and each may wait in `asyncio.to_thread`.
_THREADS_MAX = 1000

# The longest time for which a failed step waits for its threads.
_WAIT_SECONDS_MAX = 10

_starting = Lock()

# The unfinished calls that the running step has given to threads, if it can be stopped.
_threaded: ContextVar[set[Future[Any]] | None] = ContextVar("threaded", default=None)


class _Executor(ThreadPoolExecutor):
    def submit(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        call = super().submit(function, *args, **kwargs)
        if (calls := _threaded.get()) is not None:
            calls.add(call)
            call.add_done_callback(calls.discard)
        return call


def complete(
    coroutine: Coroutine[Any, Any, Any], root: str, signal: StopSignal | None = None, timeout: str | int | None = None
) -> Any:
    """Runs `coroutine` on the loop, in a copy of the caller's context, and waits for it. Its code is in `root`."""
    started = monotonic()
    with _starting:
        loop = _running_loop()
    calls: set[Future[Any]] = set()
    if signal is not None:
        _threaded.set(calls)
        coroutine = _until_stopped(coroutine, signal)
    value, error = asyncio.run_coroutine_threadsafe(_outcome(owning_tasks(coroutine, root)), loop).result()
    if signal is not None and signal.is_set():
        # A thread outlives its cancelled task, and a compensation must not overtake it.
        wait(calls.copy())
    elif calls and error is not None:
        warn("the function has failed, and its step waits for a thread so that no compensation overtakes it")
        if wait(calls.copy(), _wait_seconds(timeout, monotonic() - started)).not_done:
            warn("the step has stopped waiting for a thread, which a compensation may overtake; give its work a limit")
    elif calls:
        # The thread may serve a library's connection, and never end.
        warn("the function has returned before a thread, which a compensation may overtake; await it")
    if error is not None:
        raise error
    return value


def _wait_seconds(timeout: str | int | None, spent_seconds: float) -> float:
    """The time for the threads of a failed step, which must report its own error before its `timeout`."""
    if timeout is None or (limit_ms := length_ms(timeout)) is None:
        return _WAIT_SECONDS_MAX
    return min(_WAIT_SECONDS_MAX, max(0, limit_ms / 1000 - spent_seconds) / 2)


def call_soon(callback: Callable[[], None]) -> None:
    """Calls `callback` on the loop, unless a step blocks it."""
    with _starting:
        _running_loop().call_soon_threadsafe(callback)


async def _until_stopped(coroutine: Coroutine[Any, Any, Any], signal: StopSignal) -> Any:
    """Awaits `coroutine`, and cancels it at the `signal`."""
    task = asyncio.current_task()
    assert task is not None

    def cancel_once() -> None:
        if signal.on_stop:
            signal.on_stop = None
            task.cancel()

    signal.on_stop = lambda: call_soon(cancel_once)
    if signal.is_set():
        cancel_once()
    try:
        return await coroutine
    finally:
        signal.on_stop = None


async def _outcome(coroutine: Coroutine[Any, Any, Any]) -> tuple[Any, BaseException | None]:
    """Returns an exception, because `asyncio` would replace some classes and lose their stack traces."""
    try:
        return await coroutine, None
    except BaseException as error:
        return None, error


@cache
def _running_loop() -> asyncio.AbstractEventLoop:
    loop = new_loop()
    loop.set_default_executor(_Executor(_THREADS_MAX))
    PackageThread(target=_keep_running, args=(loop,), daemon=True).start()
    return loop


if sys.platform != "win32":
    os.register_at_fork(after_in_child=_running_loop.cache_clear)


def _keep_running(loop: asyncio.AbstractEventLoop) -> None:
    asyncio.set_event_loop(loop)
    while True:
        try:
            loop.run_forever()
        except (SystemExit, KeyboardInterrupt) as error:
            loop.call_exception_handler({"message": "a task or callback has tried to exit", "exception": error})
