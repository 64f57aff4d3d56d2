"""Confines `testing.run` to the files that a robot gets.

A test has imported the workflow from its checkout, and may have mocked parts of it, so it cannot run a packed copy.
Instead, an audit hook compares each file that the program opens with the packed ones.
"""

import errno
import os
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import chdir, contextmanager
from contextvars import ContextVar
from functools import cache
from pathlib import Path
from types import FrameType
from typing import Any

from ._binary import BINARY
from ._contents import is_of_tools, is_test
from ._errors import UsageError
from ._pack import choose_layout, pack
from ._places import PACKAGE

_READS = ("open", "os.listdir", "os.scandir", "sqlite3.connect")

# Gets the path of each file that the running test uses, and whether it writes to it.
_receiver: ContextVar[Callable[[str, bool], None] | None] = ContextVar("receiver", default=None)
# The paths that each module has read during its import, by its file.
_read_by_import: dict[str, set[str]] = {}


@contextmanager
def as_packed(main: str | None, job_folder: Path) -> Iterator[None]:
    """Raises `AssertionError` if the program in `main` cannot be packed, or reads a file that stays behind."""
    # Nobody deploys a workflow that a test defines.
    if main is None or not os.path.isfile(main) or is_test(Path(main)) or is_test(Path(main).parent):
        yield
        return

    view = _View(*_packed_paths(os.path.realpath(main)), job_folder)
    token = _receiver.set(view.check)
    try:
        with chdir(view.root):
            yield
    finally:
        _receiver.reset(token)
        view.require_nothing_missing()


@cache
def _packed_paths(main: str) -> tuple[Path, set[Path]]:
    """The program's root, and its files and folders."""
    try:
        layout = choose_layout(main)
        files = [layout.root / name.removeprefix(BINARY) for name in pack(layout)["files"]]
    except (UsageError, SyntaxError) as error:
        raise AssertionError(f"the workflow cannot be deployed: {error}") from None
    return layout.root, {path for file in files for path in [file, *file.parents]}


class _View:
    def __init__(self, root: Path, packed: set[Path], job_folder: Path) -> None:
        self.root, self._packed = root, packed
        folders = [Path(each).resolve() for each in (str(job_folder), tempfile.gettempdir(), sys.base_prefix, PACKAGE)]
        self._foreign = {folder for folder in folders if folder.is_relative_to(root)}
        self._missing: set[str] = set()
        for module, paths in _read_by_import.copy().items():
            if Path(os.path.realpath(module)) in packed:
                for path in paths.copy():
                    self.check(path, False)

    def check(self, name: str, is_written: bool) -> None:
        path = Path(os.path.realpath(name))
        if not self._is_of_program(path):
            return
        if is_written:
            raise PermissionError(errno.EACCES, "Permission denied, as on a robot; write to `step.folder`", name)
        if path not in self._packed and Path(name) not in self._packed and path.exists():
            self._missing.add(path.relative_to(self.root).as_posix())

    def _is_of_program(self, path: Path) -> bool:
        """The files of tests do not count, because a test may pass them as input."""
        if not path.is_relative_to(self.root) or any(map(path.is_relative_to, self._foreign)):
            return False
        below_root = [each for each in [path, *path.parents] if self.root in each.parents]
        return not any(is_test(each) or is_of_tools(each) for each in below_root)

    def require_nothing_missing(self) -> None:
        if self._missing:
            raise AssertionError(
                f"the program reads {', '.join(sorted(self._missing))}, which a robot would lack; "
                "add it to `files` in the table `[tool.fleet]`, or move a test's own data into a folder `tests`"
            )


def _observe(event: str, arguments: tuple[Any, ...]) -> None:
    if event == "exec":
        # An import may read the compiled copy of a module instead of its file.
        path = getattr(arguments[0], "co_filename", None)
    elif event in _READS and sys._getframe().f_back and not _is_for_interpreter(sys._getframe(1)):
        path = arguments[0]
    else:
        return
    if not isinstance(path, str | bytes | os.PathLike) or path == ":memory:":
        return

    name = os.path.abspath(os.fsdecode(path))
    is_written = event == "open" and bool(arguments[2] & (os.O_WRONLY | os.O_RDWR))
    if receiver := _receiver.get():
        receiver(name, is_written)
    elif event != "exec" and not is_written and (module := _importing_module(sys._getframe())):
        _read_by_import.setdefault(module, set()).add(name)


def _is_for_interpreter(caller: FrameType) -> bool:
    """Whether `caller` searches modules, or reads the lines of a stack trace."""
    return str(caller.f_globals.get("__name__")).startswith(("importlib._bootstrap", "importlib.metadata", "tokenize"))


def _importing_module(frame: FrameType | None) -> str | None:
    while frame and frame.f_code.co_name != "<module>":
        frame = frame.f_back
    return frame.f_code.co_filename if frame else None


sys.addaudithook(_observe)
