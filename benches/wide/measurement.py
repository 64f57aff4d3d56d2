"""The unit of all rows: a trial does some work once, and returns its cost and its result.

Rows build their trials from a few basic ones, such as a command or an HTTP request, with the methods of `Trial`.
Whatever these methods add runs outside the measured time.
"""

import http.client
import statistics
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

TIME_LIMIT_SECONDS = 300


class RowError(Exception):
    """A program has failed, or has given a wrong result."""


# These end only their row. A response of an unexpected form raises one of the last three.
ROW_ERRORS = (RowError, OSError, EOFError, http.client.HTTPException, LookupError, TypeError, ValueError)


@dataclass(frozen=True)
class Measurement:
    wall_seconds: float
    cpu_seconds: float
    peak_bytes: int
    result: Any


@dataclass(frozen=True)
class Trial:
    # The argument tells whether to sample the memory. That takes processor time, so timed rounds do not.
    run: Callable[[bool], Measurement]

    def with_result(self, convert: Callable[[Any], Any]) -> "Trial":
        """Converts the result to the form in which it is compared."""

        def run(samples_memory: bool) -> Measurement:
            measurement = self.run(samples_memory)
            return replace(measurement, result=convert(measurement.result))

        return Trial(run)

    def creating(self, path: Path, read_back: Callable[[], Any]) -> "Trial":
        """For work that creates a file: each run begins without the file, and its content is the result."""

        def run(samples_memory: bool) -> Measurement:
            path.unlink(missing_ok=True)
            return replace(self.run(samples_memory), result=read_back())

        return Trial(run)

    def above(self, idle_bytes: int) -> "Trial":
        """Counts only the memory that the work adds to that of an idle server."""

        def run(samples_memory: bool) -> Measurement:
            measurement = self.run(samples_memory)
            return replace(measurement, peak_bytes=max(measurement.peak_bytes - idle_bytes, 0))

        return Trial(run)

    def median_of(self, repetitions: int) -> "Trial":
        """For work of a few milliseconds, whose single times vary too much."""

        def run(samples_memory: bool) -> Measurement:
            runs = [self.run(samples_memory) for _ in range(repetitions)]
            return Measurement(
                wall_seconds=statistics.median(run.wall_seconds for run in runs),
                cpu_seconds=statistics.median(run.cpu_seconds for run in runs),
                peak_bytes=max(run.peak_bytes for run in runs),
                result=common_result([run.result for run in runs]),
            )

        return Trial(run)


def common_result(results: list[Any]) -> Any:
    """The result of work that was repeated, which must be the same each time."""
    for result in results:
        if result != results[0]:
            raise RowError(f"the same work gave {results[0]!r:.200} and {result!r:.200}")
    return results[0]


def wait_until(subject: str, is_ready: Callable[[], object], interval_seconds: float = 0.05) -> None:
    """Polls a server that is starting, until `is_ready` returns a true value. Until then, it may also fail."""
    deadline = time.monotonic() + 60
    reason = ""

    while time.monotonic() < deadline:
        try:
            if is_ready():
                return
        except (RowError, OSError, http.client.HTTPException) as error:
            reason = f": {error}"
        time.sleep(interval_seconds)

    raise RowError(f"{subject} was not ready after a minute{reason}")
