"""Reads from a `uv.lock` what `uv sync --no-dev` would install, for every platform.

The file is a graph of packages, whose edges have markers. A package is needed if all markers hold on some path from the
project to it. Robots may differ from this machine, so their pip evaluates the markers.
"""

from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import parse_qs, urlsplit

from ._errors import UsageError
from ._project import read_toml
from ._requirements import OURS
from ._uv_inputs import require_current

_Package = dict[str, Any]
# Alternatives, each with the markers that must all hold.
_Condition = set[frozenset[str]]


class Locked(NamedTuple):
    """The lines for pip, and the folders of the local projects, whose modules are packed with the program."""

    requirements: list[str]
    projects: list[Path]


def read_uv_lock(file: Path, project: Path) -> Locked:
    """What the project in the folder `project` needs."""
    document = read_toml(file)
    if document.get("version") != 1:
        raise UsageError("uv.lock does not have version 1; name the output of `uv export` as `lock` in `tool.fleet`")
    try:
        return _read(document, file.parent.resolve(), project)
    except KeyError as error:
        raise UsageError(f"uv.lock is invalid: it lacks {error}; run `uv lock`") from None


def _read(document: dict[str, Any], base: Path, project: Path) -> Locked:
    packages = document["package"]
    folders = [_local_folder(package, base) for package in packages]
    if project not in folders:
        raise UsageError("uv.lock lacks this project; run `uv lock`")
    root = folders.index(project)
    require_current(document, base, {folder: packages[index] for index, folder in enumerate(folders) if folder})

    locked = Locked([], [])
    for index, condition in sorted(_conditions(packages, root).items()):
        if (folder := folders[index]) is None:
            locked.requirements.append(_pin(packages[index], condition))
        elif index != root:
            locked.projects.append(folder)
    return locked


def _local_folder(package: _Package, base: Path) -> Path | None:
    source = package["source"]
    path = source.get("editable") or source.get("virtual") or source.get("directory")
    return (base / path).resolve() if path else None


def _conditions(packages: list[_Package], root: int) -> dict[int, _Condition]:
    """The condition of each needed package, by its position. Each extra of a package is a node of its own."""
    reached: dict[tuple[int, str], _Condition] = {}
    pending = [(root, "", frozenset[str]())]
    while pending:
        index, extra, markers = pending.pop(0)
        known = reached.get((index, extra), set())
        if any(other <= markers for other in known):
            continue
        reached[index, extra] = {other for other in known if not markers <= other} | {markers}

        package = packages[index]
        edges = package.get("optional-dependencies", {}).get(extra, []) if extra else package.get("dependencies", [])
        for edge in edges:
            if edge["name"] != OURS:
                further = markers | {edge["marker"]} if "marker" in edge else markers
                pending += [(_target(packages, edge), name, further) for name in ["", *edge.get("extra", [])]]
    return {index: condition for (index, extra), condition in reached.items() if not extra}


def _target(packages: list[_Package], edge: dict[str, Any]) -> int:
    """An edge names a version and a source only if the lock has several packages of that name."""
    keys = edge.keys() & {"name", "version", "source"}
    for index, package in enumerate(packages):
        if all(package.get(key) == edge[key] for key in keys):
            return index
    raise KeyError(edge["name"])


def _pin(package: _Package, condition: _Condition) -> str:
    name = package["name"]
    source = package["source"]
    marker = " or ".join(sorted(" and ".join(f"({each})" for each in sorted(markers)) for markers in condition))
    suffix = f" ; {marker}" if marker else ""
    if "git" in source:
        url = urlsplit(source["git"])
        folder = "".join(f"#subdirectory={each}" for each in parse_qs(url.query).get("subdirectory", []))
        return f"{name} @ git+{url.scheme}://{url.netloc}{url.path}@{url.fragment}{folder}{suffix}"
    if not source.keys() & {"registry", "url"}:
        raise UsageError(f"`{name}` in uv.lock is a file of this machine; put it into an index, or use an image")

    archives = [*package.get("wheels", []), package.get("sdist", {})]
    hashes = "".join(f" --hash={archive['hash']}" for archive in archives if archive.get("hash", "").startswith("sha"))
    # Without hashes, the robot's index could deliver another library of this name.
    if not hashes:
        raise UsageError(f"`{name}` in uv.lock has no SHA hashes; name a requirements file as `lock`, or use an image")
    if "url" in source:
        folder = f"#subdirectory={source['subdirectory']}" if "subdirectory" in source else ""
        return f"{name} @ {source['url']}{folder}{suffix}{hashes}"
    return f"{name}=={package['version']}{suffix}{hashes}"
