"""A robot starts Python with this text. It imports the package from the first message, and hands over to it.

Old interpreters must be able to read this file, so that they can report their version.
"""

import sys

# The working directory must not shadow modules.
sys.path[:] = [folder for folder in sys.path if folder]

# ruff: noqa: E402
import json
import marshal
import os
import time
from contextlib import suppress
from importlib.machinery import ModuleSpec, SourceFileLoader
from types import CodeType

CACHED_SECONDS_MAX = 30 * 24 * 3600
# On Windows, the mode 0o700 would drop the entry of the sandbox from the access list.
FOLDER_MODE = 0o777 if sys.platform == "win32" else 0o700


def cache_folder() -> "str | None":
    """The folder for compiled modules, if the user owns the home of caches and others cannot write to it."""
    home = caches = os.environ.get("XDG_CACHE_HOME", "")
    with suppress(OSError):
        if os.path.isabs(caches):
            os.makedirs(caches, FOLDER_MODE, exist_ok=True)
        else:
            home = os.path.expanduser("~")
            caches = os.path.join(home, ".cache")
        if os.path.isabs(home) and is_own(home, 0o002):
            folder = os.path.join(caches, "fleet-workflows", "compiled")
            os.makedirs(folder, FOLDER_MODE, exist_ok=True)
            return folder if is_own(folder, 0o022) else None
    return None


def is_own(folder: str, forbidden_mode: int) -> bool:
    status = os.stat(folder)
    return sys.platform == "win32" or (status.st_uid == os.geteuid() and not status.st_mode & forbidden_mode)


def compiled(source: str, name: str, folder: "str | None") -> CodeType:
    """Compiling the package takes longer than starting Python, so the results are cached by digest, with a checksum."""
    from importlib.util import source_hash

    if folder is None:
        return compile(source, name, "exec", dont_inherit=True)
    path = os.path.join(folder, source_hash((sys.version + str(sys.flags.optimize) + name + source).encode()).hex())
    with suppress(OSError), open(path, "rb") as file:
        checksum = file.read(8)
        data = file.read()
        if checksum == source_hash(data):
            cached = marshal.loads(data)
            if isinstance(cached, CodeType):
                return cached

    code = compiled(source, name, None)
    data = marshal.dumps(code)
    # A cache that is read-only or full only costs time.
    with suppress(OSError):
        store(path, source_hash(data) + data)
    return code


def store(path: str, data: bytes) -> None:
    """Adds a file to the cache, and deletes old ones. A reader notices an incomplete file by its checksum."""
    folder = os.path.dirname(path)
    with open(path, "wb") as file:
        file.write(data)
    for entry in list(os.scandir(folder)):
        if abs(time.time() - entry.stat().st_mtime) > CACHED_SECONDS_MAX:
            os.remove(entry)


def boot() -> None:
    # The process moves its descriptors later. This copy stays connected to the robot.
    messages = open(os.dup(0), "rb")
    line = messages.readline()
    if not line:
        return
    if sys.version_info < (3, 11):  # noqa: UP036
        found = ("`python`" if os.name == "nt" else "`python3`") + " is " + sys.version.split()[0]
        detail = "Fleet needs Python 3.11 or later, but " + found + "; put a later one first in the PATH"
        error = {"title": "Python is too old", "detail": detail, "final": True}
        print("\x1e" + json.dumps({"type": "failed", "error": error}))
        return
    first = json.loads(line)
    # This function never returns, and the line has the whole package.
    del line

    sources = {"<fleet>/" + path: text for path, text in first["sdk"].items()}
    cache = cache_folder()

    class Loader(SourceFileLoader):
        def get_code(self, name: str) -> CodeType:
            return compiled(sources[self.path], self.path, cache)

    class Finder:
        def find_spec(self, name: str, path: object = None, target: object = None) -> "ModuleSpec | None":
            stem = "<fleet>/" + name.replace(".", "/")
            for file in (stem + "/__init__.py", stem + ".py"):
                if file in sources:
                    spec = ModuleSpec(name, Loader(name, file), origin=file, is_package=file != stem + ".py")
                    spec.has_location = True
                    return spec
            return None

    sys.meta_path.insert(0, Finder())
    from fleet_workflows._process import main

    main(first, messages)


boot()
