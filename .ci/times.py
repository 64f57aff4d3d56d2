"""Writes the times in a folder of JUnit files to its `times.tsv`, and prints the slowest and the failed tests."""

import sys
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

SLOWEST_SHOWN = 25


class Result(NamedTuple):
    seconds: float
    program: str
    name: str
    has_failed: bool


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


def main(folder: Path) -> None:
    results = sorted((result for report in folder.glob("*.xml") for result in read_results(report)), reverse=True)
    table = folder / "times.tsv"
    table.write_text("".join(f"{result.seconds:.3f}\t{result.program}\t{result.name}\n" for result in results))

    for result in results[:SLOWEST_SHOWN]:
        print(f"{result.seconds:7.1f} s  {result.program} {result.name}")
    print(f"{sum(result.seconds for result in results):7.1f} s  for all {len(results)} tests; {table} lists them")

    failed = [result for result in results if result.has_failed]
    if failed:
        print(f"\nThese tests failed. The XML files in {folder} keep their output.")
        for result in failed:
            print(f"{result.program} {result.name}")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
