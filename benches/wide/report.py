"""Prints the results, as a Markdown table or as one JSON object per line.

A ratio is printed as soon as it is known, because a whole run is long. Figures without a peer, failures and the mean
follow the table.
"""

import json
import statistics

from .comparison import LARGE, Comparison, Cost, Figure, Outcome

# Each heading, with the width of its column.
COLUMNS = {
    "row": 20, "input": 12, "through": 8, "peer": 14, "wall, ms": 15, "spread, %": 9, "CPU, ms": 15,
    "memory, MB": 13, "ratio": 10,
}


class Report:
    def __init__(self, shape_name: str, is_json: bool) -> None:
        self.failures: list[str] = []
        self._shape_name = shape_name
        self._is_json = is_json
        self._ratios: list[float] = []
        self._figures: list[str] = []

    def begin(self) -> None:
        self._print_text(f"Shape: {self._shape_name}. Cells show Fleet / peer. Above a ratio of 1, Fleet is faster.\n")
        self._print_cells(list(COLUMNS))
        self._print_cells(["-" * width for width in COLUMNS.values()])

    def add_outcome(self, row: str, scale: int, comparison: Comparison, outcome: Outcome) -> None:
        self._ratios.append(outcome.ratio)

        sides = (outcome.fleet, outcome.peer)
        self._print_cells([
            row, comparison.input, outcome.interface, comparison.peer_name,
            " / ".join(rounded(side.wall_seconds * 1e3) for side in sides),
            " / ".join(f"{side.spread * 100:.0f}" for side in sides),
            " / ".join(rounded(side.cpu_seconds * 1e3) for side in sides),
            " / ".join(f"{side.peak_bytes / 1e6:.0f}" for side in sides),
            f"{outcome.ratio:.2f}" + (" (CPU)" if comparison.clock == "cpu" else ""),
        ])
        self._print_object({
            "row": row, "size": size_name(scale), "input": comparison.input, "interface": outcome.interface,
            "peerName": comparison.peer_name, "clock": comparison.clock, "ratio": outcome.ratio,
            "fleet": cost_object(outcome.fleet), "peer": cost_object(outcome.peer),
        })

    def add_figures(self, row: str, figures: list[Figure]) -> None:
        for figure in figures:
            self._figures.append(f"{row}: {figure.description}: {rounded(figure.value)} {figure.unit}")
            self._print_object({"row": row, "figure": figure.description, "value": figure.value, "unit": figure.unit})

    def add_failure(self, row: str, scale: int, error: Exception) -> None:
        message = " ".join(f"{type(error).__name__}: {error}".split())
        self.failures.append(f"{row} ({size_name(scale)}) failed: {message}")

        self._print_cells([row, size_name(scale), *[""] * (len(COLUMNS) - 3), "failed"])
        self._print_object({"row": row, "size": size_name(scale), "error": message})

    def end(self, load_average: float) -> None:
        for lines in (self._figures, self.failures):
            if lines:
                self._print_text("".join(f"\n- {line}" for line in lines))

        mean = statistics.geometric_mean(self._ratios) if self._ratios else None
        below_one = sum(ratio < 1 for ratio in self._ratios)
        if mean is not None:
            self._print_text(f"\nGeometric mean of {len(self._ratios)} ratios: {mean:.2f}. Below 1: {below_one}.")
        self._print_text(f"\nFailed rows: {len(self.failures)}. Load average: {load_average:.1f}.")
        self._print_object({
            "geometricMean": mean, "ratios": len(self._ratios), "belowOne": below_one, "failed": len(self.failures),
            "loadAverage": load_average,
        })

    def _print_cells(self, cells: list[str]) -> None:
        padded = (cell.ljust(width) for cell, width in zip(cells, COLUMNS.values(), strict=True))
        self._print_text(f"| {' | '.join(padded)} |")

    def _print_text(self, text: str) -> None:
        if not self._is_json:
            print(text, flush=True)

    def _print_object(self, members: dict[str, object]) -> None:
        if self._is_json:
            print(json.dumps({"shape": self._shape_name} | members), flush=True)


def cost_object(cost: Cost) -> dict[str, float]:
    return {
        "wallSeconds": cost.wall_seconds, "cpuSeconds": cost.cpu_seconds, "spread": cost.spread,
        "peakBytes": cost.peak_bytes,
    }


def size_name(scale: int) -> str:
    return "large" if scale == LARGE else "small"


def rounded(value: float) -> str:
    """Three significant digits, but never an exponent for a large value."""
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"
