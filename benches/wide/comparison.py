"""What a row is, and how it is timed.

One round runs the peer and each interface of Fleet once. The first round warms the caches and samples the memory, and
its times are dropped. The order is reversed after each round, so that no side always runs in the other's wake.
"""

import statistics
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Literal

from .bench import Bench
from .measurement import Measurement, RowError, Trial

# The scales of the two inputs: a row multiplies its own amount of work by one of them.
SMALL = 1
LARGE = 10

Clock = Literal["wall", "cpu"]


@dataclass(frozen=True)
class Comparison:
    """The same work for a peer and for each interface of Fleet."""

    input: str
    peer_name: str
    peer: Trial
    interfaces: dict[str, Trial]
    clock: Clock = "wall"
    # A pause before the timed round. A comparison with a pause has only one such round.
    idle_seconds: float = 0


@dataclass(frozen=True)
class Row:
    name: str
    # Takes the scale. It leaves the servers that it starts on the stack, which stops them after the row.
    prepare: Callable[[Bench, ExitStack, int], Comparison]
    has_sizes: bool = True


@dataclass(frozen=True)
class Figure:
    description: str
    value: float
    unit: str


@dataclass(frozen=True)
class Gauge:
    """A row without a peer. Its figures do not count in the mean."""

    name: str
    # Takes the scale and the number of rounds.
    measure: Callable[[Bench, int, int], list[Figure]]


@dataclass(frozen=True)
class Cost:
    """The medians of one side. `spread` is the range of the times that judge the row, relative to their median."""

    wall_seconds: float
    cpu_seconds: float
    spread: float
    peak_bytes: int


@dataclass(frozen=True)
class Outcome:
    interface: str
    fleet: Cost
    peer: Cost
    ratio: float


def compare(comparison: Comparison, rounds: int) -> list[Outcome]:
    sides = [("peer", comparison.peer), *comparison.interfaces.items()]
    warm_up = run_round(sides, samples_memory=True)

    timed_rounds = []
    for _ in range(1 if comparison.idle_seconds else rounds):
        time.sleep(comparison.idle_seconds)
        sides.reverse()
        timed_rounds.append(run_round(sides, samples_memory=False))

    costs = {
        side: cost_of([timed[side] for timed in timed_rounds], comparison.clock, measurement.peak_bytes)
        for side, measurement in warm_up.items()
    }
    peer = costs.pop("peer")
    return [
        Outcome(interface, fleet, peer, seconds(peer, comparison.clock) / seconds(fleet, comparison.clock))
        for interface, fleet in costs.items()
    ]


def run_round(sides: list[tuple[str, Trial]], samples_memory: bool) -> dict[str, Measurement]:
    measurements = {}
    for side, trial in sides:
        try:
            measurements[side] = trial.run(samples_memory)
        except RowError as error:
            raise RowError(f"{side}: {error}") from error

    expected = measurements["peer"].result
    for side, measurement in measurements.items():
        if measurement.result != expected:
            raise RowError(f"{side} gave {measurement.result!r:.400}, but the peer gave {expected!r:.400}")
    return measurements


def cost_of(measurements: list[Measurement], clock: Clock, peak_bytes: int) -> Cost:
    judged = [seconds(measurement, clock) for measurement in measurements]
    return Cost(
        wall_seconds=statistics.median(measurement.wall_seconds for measurement in measurements),
        cpu_seconds=statistics.median(measurement.cpu_seconds for measurement in measurements),
        spread=(max(judged) - min(judged)) / statistics.median(judged),
        peak_bytes=peak_bytes,
    )


def seconds(times: Cost | Measurement, clock: Clock) -> float:
    return times.cpu_seconds if clock == "cpu" else times.wall_seconds
