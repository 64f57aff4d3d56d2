"""Starts and ends processes: commands, which are timed from their start to their exit, and servers.

The bench adopts the orphans of its children. So a helper that outlives its command still counts in the command's
processor time, and cannot disturb the next trial.
"""

import os
import select
import shutil
import signal
import socket
import tempfile
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import IO

from . import procfs
from .measurement import TIME_LIMIT_SECONDS, Measurement, RowError, Trial

PR_SET_CHILD_SUBREAPER = 36
ORPHAN_GRACE_SECONDS = 5

Argument = str | int | Path
Variables = Mapping[str, str]


def adopt_orphans() -> None:
    if procfs.LIBC.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        raise OSError("the kernel does not let this process adopt orphans")


def free_ports(count: int) -> list[int]:
    """Different ports of the loopback address that are unused now."""
    probes = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [probe.getsockname()[1] for probe in probes]
    for probe in probes:
        probe.close()
    return ports


def command(*arguments: Argument, servers: Sequence[int] = (), variables: Variables | None = None) -> Trial:
    """A command, whose result is its output. It is also charged the time and the added memory of `servers`."""

    def run(samples_memory: bool) -> Measurement:
        with tempfile.NamedTemporaryFile() as peak_file:
            # A short command ends between two samples. The `ru_maxrss` of a direct child is no substitute, because it
            # includes the memory of the bench. That of a child of GNU time does not.
            wrapper = ["time", "--quiet", "--format=%M", f"--output={peak_file.name}"] if samples_memory else []
            return run_command([*wrapper, *arguments], variables or {}, servers, peak_file if samples_memory else None)

    return Trial(run)


def run_command(
    arguments: Sequence[Argument], variables: Variables, servers: Sequence[int], peak_file: IO[bytes] | None
) -> Measurement:
    earlier_children = set(procfs.children(os.getpid()))
    idle_bytes = procfs.resident_bytes(servers)
    server_seconds = procfs.cpu_seconds(servers)

    with tempfile.TemporaryFile() as output, tempfile.TemporaryFile() as errors:
        pid, started = spawn(arguments, variables, output, errors)
        with procfs.peak_memory([pid, *servers], is_enabled=peak_file is not None) as peak:
            status, cpu_seconds = reap(pid, TIME_LIMIT_SECONDS)
            wall_seconds = time.perf_counter() - started

        cpu_seconds += procfs.cpu_seconds(servers) - server_seconds
        while orphans := set(procfs.children(os.getpid())) - earlier_children:
            cpu_seconds += sum(reap(orphan, ORPHAN_GRACE_SECONDS)[1] for orphan in orphans)

        if status != 0:
            raise RowError(f"exit code {status}: {(text_of(errors) or text_of(output))[:600]}")

        largest_process_bytes = int(text_of(peak_file)) * 1024 if peak_file else 0
        peak_bytes = max(peak.resident_bytes - idle_bytes, largest_process_bytes)
        return Measurement(wall_seconds, cpu_seconds, peak_bytes, text_of(output))


def spawn(
    arguments: Sequence[Argument], variables: Variables, output: IO[bytes], errors: IO[bytes]
) -> tuple[int, float]:
    """Returns the id of the new process, and the time just before its start."""
    words = [str(argument) for argument in arguments]
    program = shutil.which(words[0])
    if program is None:
        raise RowError(f"{words[0]} is not installed; run benches/wide/install-peers")

    environment = {**os.environ, **variables}
    streams = [
        (os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0),
        (os.POSIX_SPAWN_DUP2, output.fileno(), 1),
        (os.POSIX_SPAWN_DUP2, errors.fileno(), 2),
    ]

    # Python ignores SIGPIPE, and a child would inherit that.
    started = time.perf_counter()
    return os.posix_spawn(program, words, environment, file_actions=streams, setsigdef=[signal.SIGPIPE]), started


def reap(pid: int, limit_seconds: float) -> tuple[int, float]:
    """Waits for a child, and kills it after the limit. Returns its exit code and its processor time."""
    handle = os.pidfd_open(pid)
    has_ended = False
    try:
        has_ended = bool(select.select([handle], [], [], limit_seconds)[0])
    finally:
        os.close(handle)
        if not has_ended:
            kill_tree(pid)

    _, status, usage = os.wait4(pid, 0)
    return os.waitstatus_to_exitcode(status), usage.ru_utime + usage.ru_stime


def kill_tree(root: int) -> list[int]:
    tree = procfs.with_descendants([root])
    for pid in tree:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    return tree


def text_of(file: IO[bytes]) -> str:
    file.seek(0)
    return file.read().decode()


class ServerGroup:
    """The processes of one system, with a temporary folder and a common log."""

    def __init__(self) -> None:
        self.folder = Path(tempfile.mkdtemp(prefix="servers-"))
        self.pids: list[int] = []

    def start(self, *arguments: Argument, variables: Variables | None = None) -> int:
        with open(self.folder / "servers.log", "ab") as log:
            pid, _ = spawn(arguments, variables or {}, log, log)
        self.pids.append(pid)
        return pid

    def stop(self, server: int) -> None:
        self.pids.remove(server)

        # Once a parent has been reaped, its children belong to the bench, unless it has reaped them itself.
        for pid in kill_tree(server):
            with suppress(ChildProcessError):
                os.waitpid(pid, 0)

    def last_log_lines(self) -> str:
        return "\n".join((self.folder / "servers.log").read_text(errors="replace").splitlines()[-3:])

    def close(self) -> None:
        for server in list(self.pids):
            self.stop(server)
        shutil.rmtree(self.folder)
