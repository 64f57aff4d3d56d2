"""Saves what the program has written to files that stay open, because the process may end at any time after a step.

It wraps `open`, because the audit event of that function lacks the file object.
"""

import builtins
import gc
import io
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import update_wrapper
from typing import IO, Any
from weakref import ref

from ._errors import warn
from ._step import current_step

# The files of these classes are complete only when they are closed.
_ARCHIVES = {"zipfile": "ZipFile", "gzip": "GzipFile", "bz2": "BZ2File", "lzma": "LZMAFile"}

_open = io.open
# The step that has opened each file. Unlike a weak dictionary, it can be copied while other threads change it.
_openers: dict[ref[IO[Any]], str | None] = {}
_running_steps: set[str] = set()


class _Open:
    """Like the built-in function, it can be pickled, and does not become a method in a class."""

    def __call__(self, *args: Any, **kwargs: Any) -> IO[Any]:
        file: IO[Any] = _open(*args, **kwargs)
        # Flushing a pipe could block for ever.
        if file.writable() and file.seekable():
            _openers[ref(file, _forget)] = current_step.get()
        return file

    def __reduce__(self) -> str:
        return "open"


def watch_files() -> None:
    """Notes the files that are opened for writing from now on."""
    wrapper: Any = update_wrapper(_Open(), _open)
    wrapper.__module__ = "io"
    builtins.open = io.open = wrapper


def flushing_files(step: str, run: Callable[[], Any]) -> Any:
    """Calls `run` for `step`, and then flushes the files, except those of other steps that still run."""
    _running_steps.add(step)
    try:
        return run()
    finally:
        _running_steps.discard(step)
        for reference, opener in _openers.copy().items():
            if opener not in _running_steps and (error := _flush(reference())):
                _forget(reference)
                warn(f"a file that stays open has lost data ({error.strerror}); close each file in its step")


def finish_files() -> bool:
    """Completes the files at the end of the process. Returns whether that has succeeded."""
    files = [reference() for reference in _openers.copy()]
    if not files:
        return True

    errors = list(map(_flush, files))
    archives = tuple(filter(None, (getattr(sys.modules.get(module), name, None) for module, name in _ARCHIVES.items())))
    for each in gc.get_objects():
        inner = each.buffer if type(each) is io.TextIOWrapper else None
        if type(inner) in archives:
            errors.append(_flush(each))
    for each in gc.get_objects():
        if type(each) in archives:
            # The program may have closed the file below it.
            with suppress(ValueError):
                each.close()
    return not any(errors + list(map(_flush, files)))


def _flush(file: IO[Any] | None) -> OSError | None:
    try:
        # A closed or detached file has no buffer.
        with suppress(ValueError):
            if file is not None:
                file.flush()
    except OSError as error:
        return error
    return None


def _forget(reference: ref[IO[Any]]) -> None:
    _openers.pop(reference, None)
