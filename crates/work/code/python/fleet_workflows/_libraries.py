"""Installs the libraries of a program once per robot.

Each set of requirements gets a folder in the user's cache. pip fills another folder, which is renamed when it is
complete, so a killed process leaves nothing that looks installed. `pip --target` needs no virtual environment, and
works with an externally managed Python.
"""

import errno
import hashlib
import os
import sys

from ._cleanup import LISTING, delete_unused, note_use
from ._errors import LibrariesMissing, UsageError
from ._manifest import Manifest
from ._metadata import satisfies


class InstallationError(Exception):
    """The libraries could not be installed. Another attempt or another robot may succeed."""


def provide(manifest: Manifest, main: str, installs: bool, is_project: bool, is_walled: bool) -> list[str]:
    """Checks the version of Python, and returns the folder with the libraries, if the program needs any."""
    if manifest.requires_python and not satisfies(sys.version_info[:3], manifest.requires_python):
        program = "python" if sys.platform == "win32" else "python3"
        raise UsageError(
            f"{main} requires Python {manifest.requires_python}, but `{program}` is {sys.version.split()[0]}; "
            "use an image, or `tags` that select another robot"
        )
    lines = manifest.requirements if installs else []
    if not lines:
        return []
    is_locked = manifest.is_locked
    if sys.platform == "win32":
        # The version names the processor.
        machine = ""
    else:
        machine = os.uname().machine
    identity = repr([sys.version, sys.implementation.cache_tag, machine, is_locked, lines])
    if is_project:
        identity += "project"
    cache = _cache_folder()
    folder = os.path.join(cache, hashlib.sha256(identity.encode()).hexdigest()[:32])
    try:
        os.makedirs(cache, exist_ok=True)
        if is_project:
            note_use(folder)
        if not is_walled and not os.path.isdir(folder):
            _install_once(folder, lines, is_locked)
            # A robot that cannot install could not get the others back either.
            delete_unused(cache)
    except OSError as error:
        # A cache that is read-only can still be used.
        if not is_walled and not os.path.isdir(folder):
            raise InstallationError(f"cannot install the libraries in {cache}: {error}") from None
    if is_walled and not os.path.isdir(folder):
        raise LibrariesMissing
    return [folder]


def _cache_folder() -> str:
    """`boot.py` has the same rule. The XDG specification says to ignore a relative path."""
    caches = os.environ.get("XDG_CACHE_HOME", "")
    if not os.path.isabs(caches):
        caches = os.path.join(os.path.expanduser("~"), ".cache")
    return os.path.join(caches, "fleet-workflows")


def _install_once(folder: str, lines: list[str], is_locked: bool) -> None:
    import shutil

    with open(folder + ".lock", "ab") as lock:
        inherited = _lock(lock.fileno())
        if os.path.isdir(folder):
            return
        partial = folder + ".partial"
        if os.path.exists(partial):
            shutil.rmtree(partial)
        os.mkdir(partial)

        # pip wants hashes for all libraries of a run or for none, and a commit of Git has none.
        has_hashes = is_locked and any("--hash" in line for line in lines)
        commits = [line for line in lines if has_hashes and " @ git+" in line]
        _install(partial, [line for line in lines if line not in commits], is_locked, inherited)
        if commits:
            # pip would skip the folders that exist, such as that of the commands.
            separate = os.path.join(partial, "fleet-commits")
            os.mkdir(separate)
            _install(separate, [line for line in lines if line.startswith("-")] + commits, is_locked, inherited)
            shutil.copytree(separate, partial, ignore=shutil.ignore_patterns(LISTING), dirs_exist_ok=True)
            shutil.rmtree(separate)
        os.rename(partial, folder)


def _install(target: str, lines: list[str], is_locked: bool, inherited: list[int]) -> None:
    listing = os.path.join(target, LISTING)
    with open(listing, "w", encoding="utf-8") as file:
        file.write("\n".join(lines) + "\n")
    arguments = ["--no-user", "--target", target, "--requirement", listing]
    _pip([*arguments, "--no-deps"] if is_locked else arguments, inherited)


def _lock(descriptor: int) -> list[int]:
    """Waits for the lock of a file. Returns the descriptors that pip must inherit."""
    if sys.platform == "win32":
        import msvcrt

        while True:
            try:
                msvcrt.locking(descriptor, msvcrt.LK_LOCK, 1)
                # A lock cannot be inherited here, but the robot ends pip together with this process.
                return []
            except OSError as error:
                # Each call gives up after ten attempts. Wine then sets no number.
                if error.errno not in (errno.EDEADLOCK, 0):
                    raise
    else:
        import fcntl

        fcntl.flock(descriptor, fcntl.LOCK_EX)
        # So no other process starts to install while an orphaned pip still writes.
        return [descriptor]


def _pip(arguments: list[str], inherited: list[int]) -> None:
    import subprocess
    from importlib.util import find_spec

    if find_spec("pip") is None:
        advice = (
            "run `python -m ensurepip`"
            if sys.platform == "win32"
            else "install it (on Debian: `apt install python3-pip`), or use an image"
        )
        raise InstallationError(f"cannot install the libraries, because {sys.executable} has no pip; {advice}")
    # With `-P`, the working directory cannot shadow pip's modules.
    command = [sys.executable, "-P", "-m", "pip", "install", "--no-input", "--disable-pip-version-check", "--quiet"]
    done = subprocess.run([*command, *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, pass_fds=inherited)
    if done.returncode != 0:
        output = done.stdout.decode(errors="replace").strip()
        raise InstallationError(f"pip could not install the libraries: {output}")
