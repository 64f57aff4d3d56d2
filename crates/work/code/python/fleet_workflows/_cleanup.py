"""Deletes the libraries of projects that no process has used for 30 days. Those of scripts stay.

Only days on which a project was loaded count, so a jump of the clock or a long pause is one day. Each such day has a
file in `days`. Beside each installation is a file with their number at its last use, which each user keeps locked.
"""

import os
import sys
import time

from ._errors import warn

LISTING = "fleet-requirements.txt"
"""The file that marks a folder in the cache as an installation of this package."""

_UNUSED_DAYS_MAX = 30


def _count_days(cache: str) -> int:
    days = os.path.join(cache, "days")
    os.makedirs(days, exist_ok=True)
    with open(os.path.join(days, str(int(time.time() // (24 * 3600)))), "ab"):
        return len(os.listdir(days))


def note_use(folder: str) -> None:
    """Protects the installation in `folder`, which need not exist yet, until this process ends."""
    descriptor = os.open(folder + ".used", os.O_RDWR | os.O_CREAT, 0o666)
    if sys.platform != "win32":
        import fcntl

        fcntl.flock(descriptor, fcntl.LOCK_SH)
    os.write(descriptor, b"%10d" % _count_days(os.path.dirname(folder)))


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
    if not os.path.isfile(stem + ".used"):
        return
    with open(stem + ".used", "r+b") as mark:
        if not _lock_alone(mark.fileno()):
            return
        last_use = mark.read().strip()
        if not last_use.isdigit() or _count_days(os.path.dirname(folder)) - int(last_use) <= _UNUSED_DAYS_MAX:
            return

        # A killed process must leave nothing that looks installed.
        unused = stem + ".unused"
        if os.path.isdir(unused):
            shutil.rmtree(unused)
        if os.path.isdir(folder):
            os.rename(folder, unused)
            shutil.rmtree(unused)


def _lock_alone(descriptor: int) -> bool:
    """On Windows, each job starts a process and so notes its use. There, the age decides alone."""
    if sys.platform != "win32":
        import fcntl

        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
    return True
