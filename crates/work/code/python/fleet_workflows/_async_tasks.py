"""Ends the `asyncio` tasks that a function has started and not awaited, and names the timers that it leaves.

The event loop outlives a step, so such a task would go on during other steps and jobs. Tasks that a library has
started stay, because they serve its connections.
"""

import asyncio
import sys
from collections.abc import Callable, Coroutine
from contextvars import ContextVar
from functools import partial
from typing import Any

from ._errors import warn
from ._places import caller_outside, is_own, place
from ._threads import late_timers

# The folder of the running function's code, and the place at which it has started each of its open tasks.
_started: ContextVar[tuple[str, dict[asyncio.Task[Any], str]] | None] = ContextVar("started", default=None)
# The timers that this code has set, each with its place.
_timers: ContextVar[list[tuple[asyncio.TimerHandle, str]]] = ContextVar("timers")


def new_loop() -> asyncio.AbstractEventLoop:
    """An event loop that notes the tasks and timers for `owning_tasks`."""
    loop = asyncio.new_event_loop()
    loop.set_task_factory(_new_task)
    vars(loop)["call_at"] = partial(_new_timer, loop.call_at)
    return loop


def _new_timer(call_at: Callable[..., asyncio.TimerHandle], *args: Any, **kwargs: Any) -> asyncio.TimerHandle:
    timer = call_at(*args, **kwargs)
    caller = sys._getframe(1)
    if caller.f_code.co_name == "call_later":
        caller = sys._getframe(2)
    if (started := _started.get()) and is_own(caller, started[0]):
        _timers.get().append((timer, place(caller, started[0])))
    return timer


def _new_task(loop: asyncio.AbstractEventLoop, coroutine: Any, **options: Any) -> asyncio.Task[Any]:
    task: asyncio.Task[Any] = asyncio.Task(coroutine, loop=loop, **options)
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
    timers: list[tuple[asyncio.TimerHandle, str]] = []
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
        left = {at for timer, at in timers if getattr(timer, "_scheduled", False) and not timer.cancelled()}
        late_timers.update(left)
        for at in left:
            warn(f"the function has ended before a callback, which may run late or never; await or cancel it ({at})")
