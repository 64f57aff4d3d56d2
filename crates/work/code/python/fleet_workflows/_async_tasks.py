"""Ends the `asyncio` tasks that a function has started and not awaited, and names the timers that it leaves.

The event loop outlives a step, so such a task would go on during other steps and jobs. Tasks that a library has
started stay, because they serve its connections.
"""

import asyncio
import sys
from collections.abc import Callable, Coroutine
from contextvars import ContextVar
from functools import partial
from inspect import CO_COROUTINE
from types import FrameType
from typing import Any

from ._errors import warn
from ._places import caller_outside, is_own, place
from ._threads import is_in_connection_pool, late_timers, pool_upkeep

# The folder of the running function's code, and the place at which it has started each of its open tasks.
_started: ContextVar[tuple[str, dict[asyncio.Task[Any], str]] | None] = ContextVar("started", default=None)
# The timers that this code has set, each with its place, and whether it has done so without a library.
_timers: ContextVar[list[tuple[asyncio.TimerHandle, str, bool]]] = ContextVar("timers")


def new_loop() -> asyncio.AbstractEventLoop:
    """An event loop that notes the tasks and timers for `owning_tasks`."""
    loop = asyncio.new_event_loop()
    loop.set_task_factory(_new_task)
    vars(loop)["call_at"] = partial(_new_timer, loop, loop.call_at)
    return loop


def _new_timer(
    loop: asyncio.AbstractEventLoop, call_at: Callable[..., asyncio.TimerHandle], *args: Any, **kwargs: Any
) -> asyncio.TimerHandle:
    timer = call_at(*args, **kwargs)
    caller = sys._getframe(1)
    if caller.f_code.co_name == "call_later":
        caller = sys._getframe(2)
    if (started := _started.get()) and is_own(caller, started[0]):
        _timers.get().append((timer, place(caller, started[0]), True))
    # A pool may set its timer through a helper function.
    elif any(map(is_in_connection_pool, (caller, caller.f_back))) or _is_in_upkeep(loop):
        pool_upkeep.add(timer)
    elif started and (at := _place_of_plain_call(caller, started[0])):
        _timers.get().append((timer, at, False))
    return timer


def _place_of_plain_call(frame: FrameType | None, root: str) -> str | None:
    """Where the user's code has called the library in `frame` without awaiting it, as for a debounced function."""
    while frame and not is_own(frame, root):
        if frame.f_code.co_flags & CO_COROUTINE or frame.f_globals.get("__name__") == "asyncio.events":
            return None
        frame = frame.f_back
    return place(frame, root) if frame else None


def _is_in_upkeep(loop: asyncio.AbstractEventLoop) -> bool:
    return bool(pool_upkeep) and asyncio.current_task(loop) in pool_upkeep


def _new_task(loop: asyncio.AbstractEventLoop, coroutine: Any, **options: Any) -> asyncio.Task[Any]:
    task: asyncio.Task[Any] = asyncio.Task(coroutine, loop=loop, **options)
    if is_in_connection_pool(getattr(coroutine, "cr_frame", None)) or _is_in_upkeep(loop):
        pool_upkeep.add(task)
    if started := _started.get():
        root, tasks = started
        caller = caller_outside(sys._getframe(), ("asyncio",))
        # Below a callback of the loop is the code that has started the loop.
        if asyncio.current_task(loop) and is_own(caller, root):
            tasks[task] = place(caller, root)
            task.add_done_callback(tasks.pop)
    return task


async def owning_tasks(coroutine: Coroutine[Any, Any, Any], root: str) -> Any:
    """Awaits `coroutine`, and then cancels the open tasks that the files in `root` have started for it."""
    tasks: dict[asyncio.Task[Any], str] = {}
    timers: list[tuple[asyncio.TimerHandle, str, bool]] = []
    _timers.set(timers)
    _started.set((root, tasks))
    try:
        value = await coroutine
        for at in {at for task, at in tasks.items() if not task.done() and not task.cancelling()}:
            warn(f"the function has returned before a task, which is now cancelled; await or cancel it ({at})")
        return value
    finally:
        if tasks:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
        left = {(at, own) for timer, at, own in timers if getattr(timer, "_scheduled", False) and not timer.cancelled()}
        late_timers.update(at for at, own in left if own)
        for at in {at for at, _ in left}:
            warn(f"the function has ended before a callback, which may run late or never; await or cancel it ({at})")
