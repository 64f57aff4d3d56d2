"""Warns when a step in `testing.run` reads an environment variable that a robot does not pass on.

The variable keeps its value, because a test may set it on purpose, and an image may have it.
"""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from ._errors import warn
from ._places import caller_outside, is_own, place
from ._step import current_step

_PASSED = ("PATH", "HOME", "LANG", "TMPDIR", "XDG_CACHE_HOME", "PYTHONPATH")


@contextmanager
def watching_environment(root: str) -> Iterator[None]:
    """Observes the files in `root`. Libraries read many optional variables, so they do not count."""
    original: Any = type(os.environ)
    if original.__module__ != "os":
        # A mock has replaced it, or another test observes it.
        yield
        return

    suspects = set(os.environ).difference(_PASSED)
    # A copy of the environment lists each variable and then reads it, which shows no need for it.
    listed: set[str] = set()

    def names(self: Any) -> Iterator[str]:
        listed.update(suspects)
        yield from original.__iter__(self)

    def read(self: Any, name: str) -> Any:
        caller = caller_outside(sys._getframe(), ("os", "collections", "_collections_abc"))
        if name in suspects and name not in listed and current_step.get() and is_own(caller, root):
            suspects.discard(name)
            warn(f"a robot does not pass on the variable `{name}`; use an argument or a secret ({place(caller, root)})")
        listed.discard(name)
        return original.__getitem__(self, name)

    os.environ.__class__ = type("Environment", (original,), {"__getitem__": read, "__iter__": names})
    os.environ.__class__.__module__ = __name__
    try:
        yield
    finally:
        os.environ.__class__ = original
