"""Prints the filterset of nextest for one pool of tests.

The test programs themselves list their ignored tests with the reasons, so a new test needs no entry anywhere. Reads
the output of `cargo nextest list --message-format json --run-ignored all` from standard input.

    pool.py FOLDER core       the plain tests, and the ignored ones that are neither slow nor in the suite of a tool
    pool.py FOLDER "TOOL..."  the ignored tests of these tools that are not slow
    pool.py FOLDER all        all tests

No pool has a test whose input is missing on this machine. `FOLDER/not-run.txt` names those, and
`FOLDER/ignored.txt` all ignored tests.
"""

import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from tools import NEEDS_ROOT, SUITES

# No installation can provide these everywhere. A test whose reason names one runs only if it is set.
OPTIONAL_VARIABLES = """
    FLEET_BELOW_FLOOR_FLEETD FLEET_BELOW_LINK_FLOOR_FLEETD FLEET_CHAOS_RUNS FLEET_COMPOSE_FILES FLEET_CTK_DIR
    FLEET_EARLIER_FLEETD FLEET_JQ_TESTS_DIR FLEET_LOOPBACK_NAME FLEET_MAKE_RELEASE FLEET_PUBLIC_FILES FLEET_SWF_SCHEMA
""".split()


class Test(NamedTuple):
    program: str
    name: str
    # Why it is ignored. A plain test has no reason.
    reason: str = ""


def read_tests(listing: dict[str, Any]) -> Iterator[Test]:
    for program, suite in listing["rust-suites"].items():
        ignored = [name for name, case in suite["testcases"].items() if case["ignored"]]
        reasons = read_reasons(suite["binary-path"], ignored) if ignored else {}
        for name in suite["testcases"]:
            yield Test(program, name, reasons[name] if name in ignored else "")


def read_reasons(program: str, ignored: list[str]) -> dict[str, str]:
    # Without `--ignored`, the program only reports these tests.
    command = [program, "--exact", "--color", "never", *ignored]
    report = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout
    return dict(re.findall(r"^test (\S+) \.\.\. ignored, (.+)$", report, re.MULTILINE))


def belongs_to(pool: list[str], test: Test) -> bool:
    if pool == ["all"]:
        return True
    if test.reason.startswith("slow"):
        return False

    tools = (name for name, suite in SUITES.items() if test.reason and suite.has_test(test.program, test.name))
    return next(tools, "core") in pool


def missing_input(test: Test) -> str | None:
    for variable in OPTIONAL_VARIABLES:
        if variable in test.reason and not os.environ.get(variable):
            return f"{variable} is not set"
    return NEEDS_ROOT if re.search(r"\broot\b", test.reason) and os.geteuid() != 0 else None


def filterset(chosen: list[Test], others: list[Test]) -> str:
    """Names the smaller group, because the length of an argument is limited."""
    named = min(chosen, others, key=len)
    union = " | ".join(["none()", *(f"binary_id(={test.program}) & test(={test.name})" for test in named)])
    return union if named is chosen else f"not ({union})"


def main(folder: Path, pool: list[str]) -> None:
    tests = list(read_tests(json.load(sys.stdin)))
    with (folder / "ignored.txt").open("a") as ignored:
        ignored.writelines(f"{test.program} {test.name}\n" for test in tests if test.reason)

    chosen = []
    others = []
    with (folder / "not-run.txt").open("a") as notes:
        for test in tests:
            if not belongs_to(pool, test):
                others.append(test)
            elif missing := missing_input(test):
                others.append(test)
                print(f"{test.program} {test.name}: {missing}", file=notes)
            else:
                chosen.append(test)
    print(filterset(chosen, others))


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2].split())
