"""Prints the summary of the reports in a folder, and writes the time of each test to its `times.tsv`."""

import sys
from collections import defaultdict
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

SLOWEST_SHOWN = 10
PLAIN_SECONDS_MAX = 20
# Suites that take less are summed up in one line.
SUITE_SECONDS_MIN = 10


class Result(NamedTuple):
    seconds: float
    program: str
    name: str
    has_failed: bool

    def suite(self) -> str:
        """The program, or the module for those programs that have several suites."""
        has_suites = self.program in ("fleet::system", "fleet-tools::tools")
        return f"{self.program} {self.name.split('::')[0]}" if has_suites else self.program

    def __str__(self) -> str:
        return f"{self.seconds:7.1f} s  {self.program} {self.name}"


def read_results(report: Path) -> list[Result]:
    cases = ElementTree.parse(report).iter("testcase")
    return [
        Result(
            seconds=float(case.attrib["time"]),
            program=case.attrib["classname"],
            name=case.attrib["name"],
            has_failed=case.find("failure") is not None or case.find("error") is not None,
        )
        for case in cases
        if case.find("skipped") is None
    ]


def read_lines(file: Path) -> list[str]:
    return sorted(set(file.read_text().splitlines())) if file.exists() else []


def suite_lines(results: list[Result]) -> list[str]:
    suites = defaultdict(list)
    for result in results:
        suites[result.suite()].append(result.seconds)

    rows = sorted(suites.items(), key=lambda row: sum(row[1]), reverse=True)
    shown = [(name, times) for name, times in rows if sum(times) >= SUITE_SECONDS_MIN]
    shown.append(("other suites", [time for _, times in rows[len(shown) :] for time in times]))
    shown.append(("all", [result.seconds for result in results]))
    return [f"{sum(times):7.0f} s  {len(times):5} tests  {name}" for name, times in shown]


def print_section(title: str, lines: list[str] | list[Result]) -> None:
    if lines:
        print(f"\n== {title}", *lines, sep="\n")


def main(folder: Path) -> None:
    results = sorted((result for report in folder.glob("*.xml") for result in read_results(report)), reverse=True)
    table = folder / "times.tsv"
    table.write_text("".join(f"{result.seconds:.3f}\t{result.program}\t{result.name}\n" for result in results))

    ignored = set(read_lines(folder / "ignored.txt"))
    plain = [result for result in results if f"{result.program} {result.name}" not in ignored]
    too_slow = [result for result in plain if result.seconds > PLAIN_SECONDS_MAX]
    failed = [result for result in results if result.has_failed]

    print_section("seconds per suite, as the sum of tests that ran side by side", suite_lines(results))
    print_section(f"the slowest tests; {table} lists all", results[:SLOWEST_SHOWN])
    print_section(f"plain tests above {PLAIN_SECONDS_MAX} s", too_slow)
    print_section("not run", read_lines(folder / "not-run.txt"))
    print_section(f"failed tests; the XML files in {folder} keep their output", failed)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
