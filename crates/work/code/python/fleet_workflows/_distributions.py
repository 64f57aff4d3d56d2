"""Writes the files from which `importlib.metadata` reads a project's version and plugins, as an installation would."""

import re
from collections.abc import Iterable

from ._layout import Layout
from ._project import Project

_READS_VERSION = re.compile(r"importlib(\.| import .*)metadata")


def distributions(layout: Layout, sources: Iterable[str]) -> dict[str, str]:
    """The files for the projects with entry points, and for the program's own if `sources` may ask for its version."""
    files: dict[str, str] = {}
    for project in filter(None, (part.project for part in layout.parts)):
        is_asked = project is layout.project and "version" in project.table and any(map(_READS_VERSION.search, sources))
        if "name" in project.table and (is_asked or project.table.get("entry-points")):
            files |= _files(project)
    return files


def _files(project: Project) -> dict[str, str]:
    table = project.table
    folder = re.sub(r"\W+", "_", table["name"]) + ".dist-info"
    version = f"Version: {table['version']}\n" if "version" in table else ""
    files = {f"{folder}/METADATA": f"Metadata-Version: 2.1\nName: {table['name']}\n{version}"}
    if groups := table.get("entry-points"):
        files[f"{folder}/entry_points.txt"] = "".join(
            f"[{group}]\n" + "".join(f"{name} = {target}\n" for name, target in entries.items())
            for group, entries in groups.items()
        )
    return files
