"""Decides which suites of tools the gate runs.

The ignored tests of a tool need browsers, servers or optional libraries, and most changes cannot affect them. A clean
clone has no base commit to compare with. So `passed-tools.txt` has a digest of each suite's inputs from a run that
passed, and a suite runs unless its inputs have that digest.

    tools.py changed FOLDER    prints the suites to run, and keeps the present digests in FOLDER
    tools.py record FOLDER     records those digests for the suites that passed in the report FOLDER/tools.xml
"""

import hashlib
import json
import subprocess
import sys
import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from times import Result, read_results

PASSED = Path(".ci/passed-tools.txt")
PASSED_HEADER = "# The digests of the inputs with which each suite of a tool passed. `.ci/run --record` writes them.\n"

# The reason for a test that this machine leaves out, but the gate runs.
NEEDS_ROOT = "needs root"

PROGRAM = "crates/bin/fleet-tools"
PROGRAM_TESTS = "fleet-tools::tools"
# The starts of the paths that all suites depend on.
COMMON_PATHS = (".cargo/", ".clippy.toml", ".ci/install", ".ci/tools.py", "tests/harness/ports.rs")

Table = dict[str, Any]


@dataclass(frozen=True)
class Suite:
    crates: tuple[str, ...]
    # The starts of the names of its modules in the tests of `fleet-tools`.
    modules: tuple[str, ...]
    # The starts of "PROGRAM NAME" of other tests that need its servers or its optional feature.
    other_tests: tuple[str, ...] = ()
    # The starts of the other paths that its tests depend on.
    other_paths: tuple[str, ...] = ()

    def has_test(self, program: str, name: str) -> bool:
        own = (f"{PROGRAM_TESTS} {module}" for module in self.modules)
        return f"{program} {name}".startswith((*own, *self.other_tests))

    def test_paths(self) -> tuple[str, ...]:
        return tuple(f"{PROGRAM}/tests/{module.replace('::', '/')}" for module in self.modules)


SUITES = {
    "browser": Suite(("fleet-browser",), ("browser", "recorder")),
    "desktop": Suite(
        ("fleet-desktop", "fleet-browser"),
        ("desktop",),
        other_tests=("fleet-import::import real::desktop",),
        other_paths=(f"{PROGRAM}/tests/browser", "crates/language/import/"),
    ),
    "mail": Suite(("fleet-email",), ("office::email",)),
    "office": Suite(
        ("fleet-office", "fleet-xml"),
        ("office::sheet", "office::word", "office::workbook", "office::xlsx", "office::xml"),
        other_paths=("docs/reference/tools/sheet.md",),
    ),
    "pdf": Suite(("fleet-pdf", "fleet-ocr"), ("office::pdf", "office::ocr")),
    "sql": Suite(("fleet-sql",), ("office::sql",)),
    "transfer": Suite(
        ("fleet-transfer",),
        ("office::transfer",),
        other_tests=("fleet-import::import real::ftp", "fleet::system connectors::sftp"),
        other_paths=("crates/language/import/", "tests/connectors"),
    ),
}


@dataclass(frozen=True)
class Workspace:
    # The content of each file, as a digest.
    files: dict[str, str]
    manifest: Table
    # The manifest of each crate, by its folder.
    crates: dict[str, Table]
    locked: list[Table]

    def folder_of(self, crate: str) -> str | None:
        return next((folder for folder, own in self.crates.items() if own["package"]["name"] == crate), None)


def dependencies(manifest: Table, kinds: tuple[str, ...]) -> set[str]:
    sections = [manifest, *manifest.get("target", {}).values()]
    return {name for section in sections for kind in kinds for name in section.get(kind, {})}


def used_packages(workspace: Workspace, suite: Suite) -> set[str]:
    """The crates that a suite compiles for its tools, and the libraries that they name."""
    of_program = dependencies(workspace.crates[PROGRAM], ("dependencies", "dev-dependencies"))
    of_tools = {crate for other in SUITES.values() for crate in other.crates}
    # `fleet-features` has no code, and names every library.
    pending = (of_program - of_tools - {"fleet-features"}) | set(suite.crates)

    used = set()
    while pending:
        name = pending.pop()
        used.add(name)
        if folder := workspace.folder_of(name):
            pending |= dependencies(workspace.crates[folder], ("dependencies", "build-dependencies")) - used
    return used


def locked_versions(locked: list[Table], libraries: set[str]) -> set[str]:
    """The versions of these libraries, and of all that they use."""
    pending = set(libraries)
    seen = set()
    versions = set()
    while pending:
        entry = pending.pop()
        seen.add(entry)
        # The lock file adds the version to a name only if it has several.
        name, *version = entry.split()[:2]
        for package in locked:
            if package["name"] == name and version in ([], [package["version"]]):
                versions.add(f"{name} {package['version']} {package.get('source')}")
                pending |= set(package.get("dependencies", [])) - seen
    return versions


def digest_of(workspace: Workspace, suite: Suite) -> str:
    used = used_packages(workspace, suite)
    folders = tuple(f"{folder}/" for name in used if (folder := workspace.folder_of(name)))
    libraries = {name for name in used if not workspace.folder_of(name)}

    own_paths = (*COMMON_PATHS, *folders, *suite.test_paths(), *suite.other_paths)
    test_paths = tuple(path for other in SUITES.values() for path in other.test_paths())
    files = {
        path: content
        for path, content in workspace.files.items()
        if path.startswith(own_paths) or (path.startswith(f"{PROGRAM}/") and not path.startswith(test_paths))
    }

    common = workspace.manifest["workspace"]
    inputs = {
        "files": files,
        "versions": sorted(locked_versions(workspace.locked, libraries)),
        "features": {name: common["dependencies"].get(name) for name in libraries},
        "settings": [common["package"]["edition"], common["lints"], workspace.manifest["profile"]["dev"]],
    }
    return hashlib.sha256(json.dumps(inputs, sort_keys=True).encode()).hexdigest()


def read_toml(path: Path) -> Table:
    return tomllib.loads(path.read_text())


def read_workspace() -> Workspace:
    """The workspace in the current folder, with its uncommitted changes."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    listed = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.split("\0")
    files = {name: hashlib.sha256(Path(name).read_bytes()).hexdigest() for name in listed if Path(name).is_file()}

    manifest = read_toml(Path("Cargo.toml"))
    patterns = [pattern for pattern in manifest["workspace"]["members"] if pattern != "."]
    members = [folder for pattern in patterns for folder in Path().glob(pattern)]
    crates = {str(folder): read_toml(folder / "Cargo.toml") for folder in members if folder.is_dir()}
    return Workspace(files, manifest, crates, read_toml(Path("Cargo.lock"))["package"])


def read_digests(file: Path) -> dict[str, str]:
    """Any line that is no name with a digest is ignored, so its suite runs."""
    rows = [line.split() for line in file.read_text().splitlines()] if file.exists() else []
    return {row[0]: row[1] for row in rows if len(row) == 2 and row[0] in SUITES}


def write_digests(file: Path, digests: dict[str, str]) -> None:
    # With empty lines between them, Git can merge the records of different suites.
    file.write_text(PASSED_HEADER + "".join(f"\n{name} {digest}\n" for name, digest in sorted(digests.items())))


def passed_suites(results: list[Result], not_run: list[str]) -> list[str]:
    """The suites that have tests among the results, no failed one, and none in the lines of `not-run.txt`."""
    left_out = [line.split(" ", 1) for line in not_run]
    complete = {name: suite for name, suite in SUITES.items() if not any(suite.has_test(*test) for test in left_out)}
    outcomes = {
        name: {result.has_failed for result in results if suite.has_test(result.program, result.name)}
        for name, suite in complete.items()
    }
    return [name for name, has_failed in outcomes.items() if has_failed == {False}]


def print_changed(folder: Path) -> None:
    workspace = read_workspace()
    present = {name: digest_of(workspace, suite) for name, suite in SUITES.items()}
    write_digests(folder / "digests.txt", present)

    passed = read_digests(PASSED)
    print(*(name for name in SUITES if passed.get(name) != present[name]))
    with (folder / "not-run.txt").open("a") as notes:
        for name in SUITES:
            if passed.get(name) == present[name]:
                print(f"the suite of the tool {name}: it has passed with the same inputs", file=notes)


def record(folder: Path) -> None:
    # These digests are from before the build, so a file that was edited during the run does not count as tested.
    tested = read_digests(folder / "digests.txt")
    not_run = (folder / "not-run.txt").read_text().splitlines()
    passed = passed_suites(read_results(folder / "tools.xml"), [line for line in not_run if line.endswith(NEEDS_ROOT)])
    write_digests(PASSED, read_digests(PASSED) | {name: tested[name] for name in passed})
    print(f"Recorded in {PASSED}: {', '.join(passed) or 'no suite'}. Commit that file.")


if __name__ == "__main__":
    {"changed": print_changed, "record": record}[sys.argv[1]](Path(sys.argv[2]))
