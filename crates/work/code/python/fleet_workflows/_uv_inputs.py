"""Refuses a `uv.lock` whose recorded inputs differ from the projects, because `uv run` would then lock again."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from ._errors import UsageError
from ._markers import VERSIONS, allows, robots
from ._project import Project, project_in
from ._requirements import library_name
from ._uv_requirements import Declarations, Requirement, recorded

# The settings of `tool.uv`, with their names in the lock's tables `manifest` and `options`.
_REQUIREMENTS = {
    "constraint-dependencies": "constraints",
    "override-dependencies": "overrides",
    "build-constraint-dependencies": "build-constraints",
}
_OPTIONS = {
    "resolution": ("resolution-mode", ["highest"]),
    "prerelease": ("prerelease-mode", ["if-necessary", "if-necessary-or-explicit"]),
    "fork-strategy": ("fork-strategy", ["requires-python"]),
}


def require_current(lock: dict[str, Any], base: Path, local: dict[Path, dict[str, Any]]) -> None:
    """`lock` is in the folder `base`. `local` has its packages that are projects of this machine, by their folders."""
    try:
        change = next(_Inputs(lock, base, local).changes(), None)
    except (ValueError, SyntaxError) as error:
        raise UsageError(f"a requirement in pyproject.toml is invalid ({error}); run `uv lock`") from None
    if change:
        raise UsageError(f"uv.lock was not made for {change}; run `uv lock`")


class _Inputs:
    def __init__(self, lock: dict[str, Any], base: Path, local: dict[Path, dict[str, Any]]) -> None:
        self._lock, self._local, self._root = lock, local, project_in(base)
        self._manifest: dict[str, Any] = lock.get("manifest", {})
        self._folders = {package["name"]: folder for folder, package in local.items()}
        self._versions = {version for version in VERSIONS if allows(lock.get("requires-python", ">=3"), version)}

    def changes(self) -> Iterator[str]:
        members = self._root.members()
        for member in members:
            if member.folder not in self._local:
                yield f"the project in {member.folder}"
        for folder, package in self._local.items():
            project = project_in(folder)
            if project.table:
                yield from self._of_project(project, package.get("metadata", {}), project in members)

        stated = [member.table["requires-python"] for member in members if "requires-python" in member.table]
        if stated and self._versions != {version for version in VERSIONS if allows(",".join(stated), version)}:
            yield "this `requires-python`"
        yield from self._of_settings()

    def _of_project(self, project: Project, metadata: dict[str, Any], is_member: bool) -> Iterator[str]:
        """A build computes dynamic requirements, and may expand an extra that includes others."""
        declarations = Declarations(project, self._root if is_member else project, self._folders)
        table, entries = project.table, metadata.get("requires-dist", [])
        base, dynamic = self._root.folder, table.get("dynamic", [])
        if "dependencies" not in dynamic:
            always = table.get("dependencies", [])
            yield from self._differences("the dependency", declarations.read(always), recorded(entries, base))
            for name, lines in table.get("optional-dependencies", {}).items():
                if library_name(table.get("name", "")) not in map(library_name, lines):
                    declared = declarations.read(always + lines, extra := library_name(name))
                    yield from self._differences("the optional dependency", declared, recorded(entries, base, extra))

        # uv adds a marker to the entries of a group that has its own `requires-python`.
        if is_member and "dependency-groups" not in project.uv:
            groups, locked = _groups(project), metadata.get("requires-dev", {})
            for name in sorted(groups.keys() | locked.keys()):
                declared = declarations.read(groups.get(name, []), group=name)
                yield from self._differences(f"the {name} dependency", declared, recorded(locked.get(name, []), base))

    def _of_settings(self) -> Iterator[str]:
        uv, declarations = self._root.uv, Declarations(self._root, self._root, self._folders)
        for setting, key in _REQUIREMENTS.items():
            # An override for one library's dependencies is a table.
            lines = [line for line in uv.get(setting, []) if isinstance(line, str)]
            entries = [entry for entry in self._manifest.get(key, []) if "name" in entry]
            locked = recorded(entries, self._root.folder)
            yield from self._differences(f"the entry of `{setting}` for", declarations.read(lines), locked)

        if _names(uv.get("exclude-dependencies", [])) != _names(self._manifest.get("excludes", [])):
            yield "these `exclude-dependencies`"
        if self._described(uv) != self._described(self._manifest):
            yield "this `dependency-metadata`"
        if self._supported(uv.get("environments", [])) != self._supported(self._lock.get("supported-markers", [])):
            yield "these `environments`"
        # An option that the project does not state may come from the command line or the user's settings.
        for setting, (key, defaults) in _OPTIONS.items():
            locked_option = self._lock.get("options", {}).get(key)
            if setting in uv and uv[setting] not in ([locked_option] if locked_option else defaults):
                yield f"this `{setting}`"

    def _differences(self, subject: str, declared: set[Requirement], locked: set[Requirement]) -> Iterator[str]:
        for name in sorted({each.name for each in declared ^ locked if each.robot[1] in self._versions}):
            yield f"{subject} `{name}` as it is now"

    def _described(self, table: dict[str, Any]) -> set[tuple[str, Requirement | None]]:
        """The libraries in `dependency-metadata`, and their requirements."""
        plain = Project(self._root.folder, {})
        return {
            (library_name(entry["name"]), requirement)
            for entry in table.get("dependency-metadata", [])
            for requirement in [None, *Declarations(plain, plain, {}).read(entry.get("requires-dist", []))]
        }

    def _supported(self, markers: str | list[str]) -> set[object]:
        listed = [markers] if isinstance(markers, str) else markers or [""]
        return {robot for marker in listed for robot in robots(marker) if robot[1] in self._versions}


def _names(entries: list[Any]) -> set[str]:
    return {library_name(entry) for entry in entries if isinstance(entry, str)}


def _groups(project: Project) -> dict[str, list[str]]:
    """The requirements of each dependency group, with those of the groups that it includes."""
    groups = {library_name(name): items for name, items in project.document.get("dependency-groups", {}).items()}

    def lines(name: str, including: tuple[str, ...]) -> Iterator[str]:
        for item in [] if name in including else groups.get(name, []):
            if isinstance(item, str):
                yield item
            else:
                yield from lines(library_name(item["include-group"]), (*including, name))

    expanded = {name: list(lines(name, ())) for name in groups}
    return expanded | {"dev": expanded.get("dev", []) + project.uv.get("dev-dependencies", [])}
