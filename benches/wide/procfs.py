"""Reads from `/proc` what trees of processes have used.

Fleet and its peers spread their work over child processes, so each figure covers the given processes with all their
descendants. Any of them may end between two reads, and then counts as zero.
"""

import ctypes
import os
import threading
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

LIBC = ctypes.CDLL(None)
PAGE_BYTES = os.sysconf("SC_PAGE_SIZE")
TICKS_PER_SECOND = os.sysconf("SC_CLK_TCK")

SAMPLE_INTERVAL_SECONDS = 0.001
# Listing a tree reads a file for each of its threads, which takes much longer than a sample.
SAMPLES_PER_LISTING = 8


def children(pid: int) -> list[int]:
    found: list[int] = []
    with suppress(OSError):
        for thread in os.listdir(f"/proc/{pid}/task"):
            with suppress(OSError):
                found += map(int, Path(f"/proc/{pid}/task/{thread}/children").read_bytes().split())
    return found


def with_descendants(roots: Iterable[int]) -> list[int]:
    """Each parent comes before its children."""
    return [pid for root in roots for pid in (root, *with_descendants(children(root)))]


def cpu_seconds(roots: Iterable[int]) -> float:
    """Includes descendants that have ended. The kernel reports their sum only in ticks of 10 ms."""
    total = 0.0
    for pid in with_descendants(roots):
        clock = ctypes.c_int()
        if LIBC.clock_getcpuclockid(pid, ctypes.byref(clock)) != 0:
            continue

        with suppress(OSError):
            fields_after_name = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
            ticks_of_ended_children = sum(map(int, fields_after_name[13:15]))
            total += time.clock_gettime(clock.value) + ticks_of_ended_children / TICKS_PER_SECOND
    return total


def resident_bytes(roots: Iterable[int]) -> int:
    return sum(map(own_resident_bytes, with_descendants(roots)))


def own_resident_bytes(pid: int) -> int:
    try:
        return int(Path(f"/proc/{pid}/statm").read_bytes().split()[1]) * PAGE_BYTES
    except OSError:
        return 0


def written_bytes(pid: int) -> int:
    """The bytes that one process has caused to be written to a disk."""
    counters = dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())
    return int(counters["write_bytes"])


@dataclass
class Peak:
    resident_bytes: int = 0


@contextmanager
def peak_memory(roots: Sequence[int], is_enabled: bool) -> Iterator[Peak]:
    """Samples the sum of the resident memory in a thread, while the block runs."""
    peak = Peak()
    if not is_enabled:
        yield peak
        return

    has_ended = threading.Event()

    def sample() -> None:
        while True:
            tree = with_descendants(roots)
            for _ in range(SAMPLES_PER_LISTING):
                peak.resident_bytes = max(peak.resident_bytes, sum(map(own_resident_bytes, tree)))
                if has_ended.wait(SAMPLE_INTERVAL_SECONDS):
                    return

    sampler = threading.Thread(target=sample)
    sampler.start()
    try:
        yield peak
    finally:
        has_ended.set()
        sampler.join()
