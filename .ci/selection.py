"""Selects the tests that changed files can affect, for `.ci/affected`.

The tests of a crate are affected by its files and by the code of the crates that it uses. A file also affects every
source that names its path, as in `include_str!`. Every crate is part of a program, so it affects all suites with real
processes, unless its manifest names fewer as `package.metadata.fleet.suites`. A path that no rule knows selects
everything.

Reads the changed paths from standard input, separated by NUL. Prints the reasons, and writes the selection as JSON to
the file in its first argument. The second one is the base commit.
"""

import json
import os
import re
import subprocess
import sys
import tomllib
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path

from tools import Table, locked_versions

# A program, and another crate whose tests start it.
STARTED_BY_TESTS = {"fleet-tools": "fleet-import"}

# Commands in the manual use these files, so no source needs to name them.
USED_BY_COMMANDS = ("config", "deploy", "docs/examples")
# Only `tidy`, the linters, clippy, and the sources that name a file here depend on it.
WITHOUT_TESTS = ("benches", "docs", ".github", ".ci/passed-tools.txt", "README.md", "LICENSE")
LINTED_SUFFIXES = (".js", ".mjs", ".cjs", ".ts", ".mts", ".py", ".pyi", ".toml")
SOURCE_SUFFIXES = (".rs", ".mjs", ".py", ".sh")
# It reads the whole repository, and always runs.
TIDY = "tests/tidy/"
# It compiles the folder `proto`.
PROTOCOL = "crates/base/protocol"


@dataclass(frozen=True)
class Crate:
    name: str
    folder: str
    uses: frozenset[str]
    tests_use: frozenset[str]
    libraries: frozenset[str]
    # The suites with real processes that check it. If it names none, all of them run.
    suites: tuple[str, ...] | None


@dataclass(frozen=True)
class Mention:
    """A source names a file or folder."""

    source: str
    path: str
    is_compiled_in: bool


@dataclass(frozen=True)
class Project:
    # The root package has an empty folder.
    crates: list[Crate]
    # The modules of `tests/system.rs`, each with the other ones that it uses.
    suites: dict[str, set[str]]
    mentions: list[Mention]

    def crate_of(self, path: str) -> Crate | None:
        return next((crate for crate in self.crates if crate.folder and is_within(path, crate.folder)), None)


@dataclass
class Selection:
    is_everything: bool = False
    crates: set[str] = field(default_factory=set)
    suites: set[str] = field(default_factory=set)
    has_simulation: bool = False

    def add(self, other: "Selection") -> None:
        self.is_everything |= other.is_everything
        self.crates |= other.crates
        self.suites |= other.suites
        self.has_simulation |= other.has_simulation

    def filterset(self) -> str:
        """The selection in the language of nextest."""
        if self.is_everything:
            return "all()"

        parts = ["binary_id(=fleet::tidy)", *(f"package(={name})" for name in sorted(self.crates))]
        if self.has_simulation:
            parts.append("binary_id(=fleet::sim)")
        if self.suites:
            parts.append(f"binary_id(=fleet::system) & test(/^({'|'.join(sorted(self.suites))})::/)")
        return " | ".join(parts)

    def __str__(self) -> str:
        if self.is_everything:
            return "everything"

        parts = ["tidy", *sorted(self.crates)]
        if self.has_simulation:
            parts.append("the simulation")
        return ", ".join(parts + [f"{suite}::" for suite in sorted(self.suites)])


def is_within(path: str, *folders: str) -> bool:
    return any(path == folder or path.startswith(f"{folder}/") for folder in folders)


def with_users(names: set[str], uses: dict[str, set[str]]) -> set[str]:
    """These names, and all that use one of them, directly or not."""
    users = {name for name, used in uses.items() if used & names}
    return names if users <= names else with_users(names | users, uses)


def select_for_code(project: Project, changed: Crate) -> Selection:
    rebuilt = with_users({changed.name}, {crate.name: set(crate.uses) for crate in project.crates})
    tested = [crate for crate in project.crates if crate.name in rebuilt or crate.tests_use & rebuilt]
    started_by = {user for program, user in STARTED_BY_TESTS.items() if program in rebuilt}

    return Selection(
        crates={crate.name for crate in tested if crate.folder} | started_by,
        suites=set(project.suites if changed.suites is None else changed.suites),
        has_simulation=any(not crate.folder for crate in tested),
    )


def select_for_lock(project: Project, before: list[Table], after: list[Table]) -> list[tuple[str, Selection]]:
    """The reasons and selections for the crates that use a changed library, directly or not."""
    return [
        (f"a library of {crate.name}", select_for_code(project, crate))
        for crate in project.crates
        # That crate has no code, and names every library.
        if crate.name != "fleet-features"
        and locked_versions(before, set(crate.libraries)) != locked_versions(after, set(crate.libraries))
    ]


def select_for_root_test(project: Project, path: str) -> Selection:
    module = path.split("/")[1].removesuffix(".rs")
    if module == "tidy":
        return Selection()
    if module == "sim":
        return Selection(has_simulation=True)
    if module in project.suites and module != "harness":
        return Selection(suites=with_users({module}, project.suites))
    return Selection(suites=set(project.suites))


def select_for_place(project: Project, path: str) -> tuple[str, Selection]:
    """The reason and the selection that follow from the place of a changed file."""
    if crate := project.crate_of(PROTOCOL if is_within(path, "proto") else path):
        if is_within(path, f"{crate.folder}/tests"):
            return f"the tests of {crate.name}", Selection(crates={crate.name})
        return f"the code of {crate.name}", select_for_code(project, crate)
    if path.startswith("tests/"):
        return "a test", select_for_root_test(project, path)
    if is_within(path, *USED_BY_COMMANDS):
        return "commands may use it", Selection(suites=set(project.suites) - {"chaos"})
    if is_within(path, *WITHOUT_TESTS):
        return "no code of the programs", Selection()
    return "no rule limits its effect", Selection(is_everything=True)


def select_for_file(project: Project, changed: str) -> list[tuple[str, Selection]]:
    """All reasons for which a changed file selects tests, each with its selection."""
    found = [select_for_place(project, changed)]
    direct = [mention for mention in project.mentions if is_within(changed, mention.path)]
    # Several test programs may compile the source that names the file.
    shared = [
        mention
        for mention in project.mentions
        if mention.is_compiled_in and any(is_within(first.source, mention.path) for first in direct)
    ]

    for mention in direct + shared:
        reader = project.crate_of(mention.source)
        if reader and not mention.is_compiled_in:
            selection = Selection(crates={reader.name})
        else:
            selection = select_for_place(project, mention.source)[1]
        found.append((f"{mention.source} names {mention.path}", selection))
    return found


def needs_lint(changed: Iterable[str]) -> bool:
    return any(
        path.endswith(LINTED_SUFFIXES) or is_within(path, ".ci", ".github", "Cargo.lock") for path in changed
    )


def find_mentions(source: str, text: str, crate_folder: str, paths: set[str]) -> set[Mention]:
    """The `paths` outside its crate that a source names, relative to itself, to its crate or to the root."""
    mentions = set()
    for line in text.splitlines():
        if line.lstrip().startswith(("//", "# ", "* ")) or not any(sign in line for sign in ("/", ".join(", "README")):
            continue

        is_compiled_in = "include_" in line or "#[path" in line
        words = re.findall(r"(?<![\w.-])[\w.-]*/[\w./-]*|README\.md", line)
        words = [word for word in words if word.strip("./")] + re.findall(r'\.join\("([\w./]+)"\)', line)
        for word in words:
            # A word with `..` starts at the source or at its crate. Only the root package names paths from the root.
            bases = [crate_folder, os.path.dirname(source)] if ".." in word or not crate_folder else []
            for base in bases:
                path = os.path.normpath(os.path.join(base, word.lstrip("/")))
                if path in paths and path not in (".", "tests") and not is_within(path, crate_folder):
                    # A module comes with its submodules.
                    mentions.add(Mention(source, path.removesuffix("/mod.rs"), is_compiled_in))
    return mentions


def output_of(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def read_crates() -> list[Crate]:
    metadata = json.loads(output_of("cargo", "metadata", "--no-deps", "--format-version", "1"))
    crates = []
    for package in metadata["packages"]:
        folder = os.path.relpath(os.path.dirname(package["manifest_path"]), metadata["workspace_root"])
        own = [dependency for dependency in package["dependencies"] if "path" in dependency]
        uses = frozenset(dependency["name"] for dependency in own if dependency["kind"] != "dev")
        tests_use = frozenset(dependency["name"] for dependency in own if dependency["kind"] == "dev")
        libraries = frozenset(dependency["name"] for dependency in package["dependencies"] if dependency not in own)
        named = (package["metadata"] or {}).get("fleet", {}).get("suites")
        suites = None if named is None else tuple(named)
        crates.append(Crate(package["name"], "" if folder == "." else folder, uses, tests_use, libraries, suites))
    return crates


def read_suites(texts: dict[str, str]) -> dict[str, set[str]]:
    suites = {}
    for name in re.findall(r"^mod (\w+);", texts["tests/system.rs"], re.MULTILINE):
        own = [text for path, text in texts.items() if is_within(path, f"tests/{name}", f"tests/{name}.rs")]
        suites[name] = set(re.findall(r"crate::(\w+)", "".join(own)))
    return suites


def read_project(changed: list[str]) -> Project:
    """The project in the current folder. Sources may still name a changed file that was deleted."""
    files = output_of("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")[:-1]
    paths = {str(path) for file in files + changed for path in [Path(file), *Path(file).parents]}
    sources = [file for file in files if is_within(file, "crates", "tests") and file.endswith(SOURCE_SUFFIXES)]
    present = [source for source in sources if not source.startswith(TIDY) and Path(source).exists()]
    texts = {source: Path(source).read_text() for source in present}

    project = Project(read_crates(), read_suites(texts), [])
    for source, text in texts.items():
        crate = project.crate_of(source)
        found = find_mentions(source, text, crate.folder if crate else "", paths)
        project.mentions.extend(sorted(found, key=lambda mention: mention.path))
    return project


def main(result: Path, base: str) -> None:
    changed = sorted(set(sys.stdin.read().split("\0")) - {""})
    project = read_project(changed)

    total = Selection()
    for path in changed:
        if path == "Cargo.lock":
            locks = [output_of("git", "show", f"{base}:{path}"), Path(path).read_text()]
            reasons = select_for_lock(project, *(tomllib.loads(lock)["package"] for lock in locks))
        else:
            reasons = select_for_file(project, path)
        print(f"  {path}: {'; '.join(dict.fromkeys(reason for reason, _ in reasons))}")
        for _, selection in reasons:
            total.add(selection)

    is_linted = needs_lint(changed)
    checks = "format, lint, clippy" if is_linted else "format, clippy"
    print(f"Selected: {checks}, {total}." if changed else "There are none, so nothing is selected.")
    summary = {"has_changes": bool(changed), "needs_lint": is_linted, "filterset": total.filterset()}
    result.write_text(json.dumps(summary))


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2])
