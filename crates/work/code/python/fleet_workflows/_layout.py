"""Decides where the files of a program are, and which libraries it needs."""

import os
from pathlib import Path
from typing import NamedTuple

from ._manifest import Manifest
from ._metadata import Metadata, project_metadata, read_metadata
from ._project import PYPROJECT, REQUIREMENTS, Project, project_in, read_text, source_folder
from ._requirements import require_locked, requirements
from ._requirements_file import read_requirements
from ._uv_lock import Locked, read_uv_lock


class Part(NamedTuple):
    """The folder of a script or a project, with its settings `files` and `exclude`, and the place that has them."""

    folder: Path
    project: Project | None
    files: list[str]
    exclude: list[str]
    settings: str


class Layout(NamedTuple):
    main: Path
    root: Path
    """The names of the packed files are relative to this folder."""
    project: Project | None
    metadata: Metadata
    manifest: Manifest
    parts: list[Part]
    """The script or its project, and then the local projects on which it depends."""


def layout_of(main: Path, project: Project | None) -> Layout:
    """The layout of the program with the file `main`. Without a `project`, it is a script."""
    if project is None:
        metadata = read_metadata(read_text(main, main.name), main.name)
        locked = _script_libraries(main, metadata)
        folders = [main.parent]
        own = Part(main.parent, None, metadata.files, metadata.exclude, f"the inline metadata of {main.name}")
    else:
        metadata = project.metadata()
        locked = _project_libraries(project, metadata)
        folders = project.import_paths(main)
        own = _part_of(project, metadata)

    folders += map(source_folder, locked.projects)
    members = [_part_of(each, project_metadata(each.document, "uv.lock")) for each in map(project_in, locked.projects)]
    root = Path(os.path.commonpath([own.folder, *locked.projects, *folders]))
    import_paths = [folder.relative_to(root).as_posix() for folder in dict.fromkeys(folders)]
    manifest = Manifest(import_paths, locked.requirements, metadata.lock is not None, metadata.requires_python)
    return Layout(main, root, project, metadata, manifest, [own, *members])


def _part_of(project: Project, metadata: Metadata) -> Part:
    return Part(project.folder, project, metadata.files, metadata.exclude, str(project.folder / PYPROJECT))


def is_uv_lock(name: str) -> bool:
    return Path(name).name == "uv.lock"


def _script_libraries(main: Path, metadata: Metadata) -> Locked:
    if metadata.lock is None or not is_uv_lock(metadata.lock):
        return _listed_libraries(main.parent, metadata)
    file = Path(os.path.normpath(main.parent / metadata.lock))
    locked = read_uv_lock(file, file.parent)
    require_locked(metadata, locked.requirements)
    return locked


def _project_libraries(project: Project, metadata: Metadata) -> Locked:
    if metadata.lock is None and metadata.image is None and project.has_requirements():
        lines = read_requirements(project.folder / REQUIREMENTS)
        # With hashes, pip requires a complete list of pins, and refuses anything else.
        if any("--hash" in line for line in lines):
            require_locked(metadata._replace(lock=REQUIREMENTS), lines)
            return Locked(lines, [])
        return Locked(lines + requirements(metadata, {}), [])
    if metadata.lock is None or not is_uv_lock(metadata.lock):
        return _listed_libraries(project.folder, metadata)
    return read_uv_lock(project.folder / metadata.lock, project.folder)


def _listed_libraries(folder: Path, metadata: Metadata) -> Locked:
    files = {} if metadata.lock is None else {metadata.lock: read_text(folder / metadata.lock, metadata.lock)}
    return Locked(requirements(metadata, files), [])
