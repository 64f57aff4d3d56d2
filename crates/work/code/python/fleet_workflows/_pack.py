"""Collects the files of a program: its whole project, or a script with the modules and packages that it imports.

It runs none of the user's code.
"""

import json
from pathlib import Path
from typing import Any

from ._binary import stored_file
from ._contents import contents, has_variables, matching
from ._decisions import Decisions
from ._distributions import distributions
from ._errors import UsageError
from ._imports import Imports, is_file, module_file
from ._layout import Layout, is_uv_lock, layout_of
from ._metadata import has_inline_metadata
from ._places import MANIFEST
from ._project import Project, find_project, read_bytes, read_text


def choose_layout(path: str) -> Layout:
    """The layout for the main file at the absolute `path`.

    As in uv, a file with inline metadata is a script that stands alone. So is one that needs nothing of its project,
    unless that has `tool.fleet`: earlier releases have deployed it so, and a version never changes.
    """
    main = Path(path)
    script = layout_of(main, None)
    if has_inline_metadata(read_text(main, main.name)):
        return script

    try:
        project = find_project(main)
    except UsageError:
        if _missing_imports(script) == []:
            return script
        raise
    if project is None or not (project.has_settings() or _needs(project, script)):
        return script
    return layout_of(main, project)


def _missing_imports(script: Layout) -> list[str] | None:
    """None if the script has a problem, which is reported if it remains in the project."""
    imports = Imports(script)
    try:
        imports.add(script.main)
    except UsageError:
        return None
    return imports.libraries()


def _needs(project: Project, script: Layout) -> bool:
    """Whether `script` imports libraries or modules of `project`, or has data files in its folder or package."""
    missing = _missing_imports(script)
    if missing is None or (missing and project.has_libraries()):
        return True

    paths = project.import_paths(script.main)
    if any(module_file(path, path / name) or (path / name).is_dir() for path in paths for name in missing):
        return True
    home = paths[0].joinpath(*script.main.parent.relative_to(paths[0]).parts[:1])
    files = contents(home, (), is_project=home == project.folder)
    return any(file.suffix != ".py" and not has_variables(file) for file in files if file != script.main)


def needs_manifest(layout: Layout) -> bool:
    """Other scripts keep the definitions that earlier releases gave them."""
    lock = layout.metadata.lock or ""
    return layout.project is not None or is_uv_lock(lock) or ".." in Path(lock).parts


def pack(layout: Layout) -> dict[str, Any]:
    """The members of the message `packed`."""
    excluded = {path for part in layout.parts for pattern in part.exclude for path in matching(part.folder, pattern)}
    imports = Imports(layout, lambda file: _is_among(file, excluded))
    imports.add(layout.main)
    listed = _listed_files(layout, excluded)
    for file in listed:
        imports.require_inside(file)
        if file.suffix == ".py":
            imports.add(file)

    needed = {*imports.sources, *listed}
    # A link to a folder needs no decision if the program has named files in it.
    reached = {path for file in needed for path in [file, *file.parents]}
    others = sorted(_surrounding_files(layout, imports.packages, excluded) - reached)
    files = _read(layout, needed, others)
    if MANIFEST in files:
        raise UsageError(f"Fleet needs the name {MANIFEST}; rename that file")
    if needs_manifest(layout):
        files |= distributions(layout, files.values()) | {MANIFEST: layout.manifest.text()}

    packed: dict[str, Any] = {"main": _name(layout, layout.main), "files": dict(sorted(files.items()))}
    if others:
        packed["unimported"] = [_name(layout, file) for file in others]
    return packed if layout.metadata.image is None else packed | {"image": layout.metadata.image}


def _listed_files(layout: Layout, excluded: set[Path]) -> list[Path]:
    """The files in `files`, and the lock file of a script. `exclude` yields only to an entry that is a file's name."""
    listed = []
    for part in layout.parts:
        for pattern in part.files:
            path = part.folder / pattern
            found = matching(part.folder, pattern)
            candidates = path.rglob("*") if path.is_dir() else found
            files = [file for file in candidates if is_file(part.folder, file) and "__pycache__" not in file.parts]
            if not files:
                raise UsageError(f"`{pattern}` in `files` matches no file")
            listed += [file for file in files if file == path or not _is_among(file, excluded)]
    if layout.metadata.lock is not None and not needs_manifest(layout):
        listed += matching(layout.root, layout.metadata.lock)
    return listed


def _surrounding_files(layout: Layout, packages: set[Path], excluded: set[Path]) -> set[Path]:
    """The files of the projects and imported packages. The main file's folder counts even if it is named like tests."""
    projects = {part.folder for part in layout.parts if part.project}
    folders = projects | packages | ({layout.main.parent} if layout.project else set())
    lock = layout.parts[0].folder / (layout.metadata.lock or "")
    return {
        file
        for folder in folders
        if not _is_among(folder, excluded)
        for file in contents(folder, excluded, is_project=folder in projects)
        if file != lock
    }


def _read(layout: Layout, needed: set[Path], others: list[Path]) -> dict[str, str]:
    """The member `files`. The first check of the size keeps it from reading a large folder."""
    decisions = Decisions(layout, needed, others)
    decisions.require_plain_files()
    decisions.require_room({file: file.stat().st_size for file in [*needed, *others]})
    read = {file: read_bytes(file, _name(layout, file)) for file in [*needed, *others]}
    decisions.require_no_secrets({file: read[file] for file in others})

    stored = {file: stored_file(_name(layout, file), content) for file, content in read.items()}
    decisions.require_room({file: len(json.dumps(each, ensure_ascii=False).encode()) for file, each in stored.items()})
    return dict(stored.values())


def _name(layout: Layout, file: Path) -> str:
    return file.relative_to(layout.root).as_posix()


def _is_among(path: Path, entries: set[Path]) -> bool:
    return not entries.isdisjoint([path, *path.parents])
