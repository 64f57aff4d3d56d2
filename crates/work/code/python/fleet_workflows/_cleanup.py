"""Deletes the installations of libraries that no process has used for 30 days.

Beside each installation is an empty file. Its time is that of the last use, and each user keeps it open and locked.
"""

import os
import sys
import time

from ._errors import warn

LISTING = "fleet-requirements.txt"
"""The file that marks a folder in the cache as an installation of this package."""

_UNUSED_SECONDS_MAX = 30 * 24 * 3600


def note_use(folder: str) -> None:
    """Protects the installation in `folder`, which need not exist yet, until this process ends."""
    descriptor = os.open(folder + ".used", os.O_RDWR | os.O_CREAT, 0o666)
    if sys.platform != "win32":
        import fcntl

        fcntl.flock(descriptor, fcntl.LOCK_SH)
    os.utime(folder + ".used")


def delete_unused(cache: str) -> None:
    """Also deletes what failed installations have left. A problem does not fail the job."""
    for name in sorted(os.listdir(cache)):
        folder = os.path.join(cache, name)
        if os.path.isfile(os.path.join(folder, LISTING)) or name.endswith(".unused"):
            try:
                _delete_if_unused(folder)
            except OSError as error:
                warn(f"cannot delete the unused libraries in {folder}: {error}")


def _delete_if_unused(folder: str) -> None:
    import shutil

    stem = os.path.splitext(folder)[0]
    # Earlier releases noted no use, so the time of their installations begins now.
    with open(stem + ".used", "ab") as mark:
        if not _lock_alone(mark.fileno()) or time.time() - os.path.getmtime(mark.name) < _UNUSED_SECONDS_MAX:
            return
        # A killed process must leave nothing that looks installed.
        unused = stem + ".unused"
        if os.path.isdir(unused):
            shutil.rmtree(unused)
        if os.path.isdir(folder):
            os.rename(folder, unused)
            shutil.rmtree(unused)


def _lock_alone(descriptor: int) -> bool:
    """On Windows, each job starts a process and so notes its use. There, the time decides alone."""
    if sys.platform != "win32":
        import fcntl

        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
    return True
