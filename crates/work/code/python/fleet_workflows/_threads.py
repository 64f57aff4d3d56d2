"""The threads and contexts in which the functions of steps run, on a robot and in `testing.run`.

A function never runs on the thread that has imported its module, because that thread runs the workflow. It still sees
the context variables of the import, such as the rounding of `decimal`, but only as a copy.
"""

import os
import sys
from collections import deque
from collections.abc import Callable
from contextvars import Context
from functools import cache
from queue import SimpleQueue
from threading import Thread, Timer, get_ident
from threading import enumerate as living_threads
from types import FrameType
from typing import Any, TypeVar
from weakref import WeakKeyDictionary

from ._places import PACKAGE, file_name, is_own, is_own_file

_T = TypeVar("_T")
_Work = tuple[Callable[[], Any], Callable[[Any], None]]

# An entry for each thread that waits for work. The thread that ended last is used first.
_idle: deque[SimpleQueue[_Work]] = deque()
if sys.platform != "win32":
    os.register_at_fork(after_in_child=_idle.clear)

# The places at which the user's own code has set timers of the event loop that have outlived their steps.
late_timers: set[str] = set()
# The file that has started each thread.
starters: WeakKeyDictionary[Thread, str] = WeakKeyDictionary()


class PackageThread(Thread):
    """A thread of this package, which acts only for a step."""


def run_on_thread(function: Callable[[], _T], deliver: Callable[[_T], None]) -> None:
    """Calls `function` on another thread, and then `deliver` with its result. Neither may raise an exception."""
    try:
        inbox = _idle.pop()
    except IndexError:
        inbox = SimpleQueue()
        PackageThread(target=_work, args=(inbox,), daemon=True).start()
    inbox.put((function, deliver))


def _work(inbox: SimpleQueue[_Work]) -> None:
    while True:
        function, deliver = inbox.get()
        result = function()
        _idle.append(inbox)
        deliver(result)


def occupied_threads() -> list[Thread]:
    """All threads but the idle ones of a `ThreadPoolExecutor`, to which a step may yet give work."""
    idle = {
        thread
        for thread, frame in sys._current_frames().items()
        if (frame.f_globals.get("__name__"), frame.f_code.co_name) == ("concurrent.futures.thread", "_worker")
    }
    return [thread for thread in living_threads() if thread.ident not in idle]


@cache
def watch_threads() -> None:
    """Fills `starters` from now on. Python 3.11 has no audit event for a new thread."""
    start = Thread.start

    def note_and_start(self: Thread) -> None:
        starters[self] = sys._getframe(1).f_code.co_filename
        start(self)

    Thread.start = note_and_start  # type: ignore[method-assign]


def other_threads(ignored: list[Thread]) -> dict[Thread, FrameType]:
    """The threads beside those of the workflow and its steps, with their frames. A cancelled timer does not count."""
    frames = sys._current_frames()
    return {
        thread: frames[thread.ident]
        for thread in living_threads()
        if thread.ident in frames and thread.ident != get_ident() and thread not in ignored
        if not isinstance(thread, PackageThread) and not (isinstance(thread, Timer) and thread.finished.is_set())
    }


def own_work(thread: Thread, frame: FrameType, root: str) -> str | None:
    """Describes `thread` if it runs a function of the program in `root`, or if that program has started it."""
    if function := outermost_own_function(frame, root):
        return f"a thread that still runs {function}"
    return f"the thread `{thread.name}`" if thread in starters and is_own_file(starters[thread], root) else None


def outermost_own_function(frame: FrameType | None, root: str) -> str | None:
    """A function that this package has called does not count."""
    work = None
    while frame:
        if frame.f_code.co_filename.startswith(PACKAGE):
            work = None
        elif is_own(frame, root):
            work = f"`{frame.f_code.co_name}` in {file_name(frame.f_code.co_filename, root)}"
        frame = frame.f_back
    return work


def independent_copy(context: Context) -> Context:
    """A copy whose changes do not reach `context`, not even those of `decimal`, which changes its value in place."""
    copy = context.copy()
    # Another thread may be in the middle of importing the module.
    if get_settings := getattr(sys.modules.get("decimal"), "getcontext", None):
        from decimal import setcontext

        copy.run(lambda: setcontext(get_settings().copy()))
    return copy
