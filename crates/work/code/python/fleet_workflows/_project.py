"""Finds the project of a main file: its `pyproject.toml`, its lock file, and the folders from which it imports."""

import tomllib
from pathlib import Path
from typing import Any, NamedTuple

from ._errors import UsageError
from ._metadata import Metadata, project_metadata

PYPROJECT = "pyproject.toml"
_FOREIGN_LOCKS = ("poetry.lock", "pdm.lock")


class Project(NamedTuple):
    """A folder, and the content of its `pyproject.toml`."""

    folder: Path
    document: dict[str, Any]

    def metadata(self) -> Metadata:
        """Its settings. Without a `lock` among them, its usual lock file applies."""
        settings = _table(self.document, "tool", "fleet")
        return project_metadata(self.document, None if settings.keys() & {"lock", "image"} else self._usual_lock())

    def _usual_lock(self) -> str | None:
        for name in ("uv.lock", "pylock.toml"):
            if (self.folder / name).is_file():
                return name
        for name in _FOREIGN_LOCKS:
            if (self.folder / name).is_file():
                raise UsageError(
                    f"Fleet cannot read {name}; export it as a requirements file, "
                    f"and name that as `lock` in the table `tool.fleet` of {PYPROJECT}"
                )
        for level, folder in enumerate(self.folder.parents, 1):
            if (folder / "uv.lock").is_file() and self._is_member_of(folder):
                return "../" * level + "uv.lock"
        return None

    def _is_member_of(self, folder: Path) -> bool:
        workspace = _table(_document(folder), "tool", "uv", "workspace")

        def is_in(key: str) -> bool:
            return any(self.folder in folder.glob(pattern) for pattern in workspace.get(key, []) if pattern != ".")

        return is_in("members") and not is_in("exclude")

    def import_paths(self, main: Path) -> list[Path]:
        """The folders with modules. The first is that of the outermost package around `main`, or of `main` itself."""
        sources = source_folder(self.folder)
        top = sources if main.is_relative_to(sources) else self.folder
        packages = [folder for folder in main.parents if top in folder.parents and (folder / "__init__.py").is_file()]
        if not packages:
            return [main.parent, sources, top]
        return [packages[-1].parent if top == self.folder else top, sources, top]

    def has_settings(self) -> bool:
        """Whether it has the table `tool.fleet`, which may be empty."""
        return "fleet" in _table(self.document, "tool")

    def distribution(self) -> tuple[str, str] | None:
        """Its name and version, if it states both."""
        table = _table(self.document, "project")
        return (table["name"], table["version"]) if table.keys() >= {"name", "version"} else None


def find_project(main: Path) -> Project | None:
    """The nearest project above `main`. A `pyproject.toml` that only configures other tools is none."""
    for folder in main.parents:
        document = _document(folder)
        if "project" in document or "fleet" in _table(document, "tool"):
            return Project(folder, document)
    return None


def source_folder(project: Path) -> Path:
    """The folder with the packages of the project in the folder `project`."""
    sources = project / "src"
    return sources if sources.is_dir() and not (sources / "__init__.py").is_file() else project


def read_text(file: Path, name: str) -> str:
    """The exact text of `file`. Errors call it `name`."""
    try:
        return file.read_bytes().decode()
    except OSError as error:
        raise UsageError(f"cannot read {name}: {error.strerror}") from None
    except UnicodeDecodeError:
        raise UsageError(f"{name} is not UTF-8 text; convert it, or put it into an image") from None


def read_toml(file: Path) -> dict[str, Any]:
    try:
        return tomllib.loads(read_text(file, str(file)).removeprefix("\ufeff"))
    except ValueError as error:
        raise UsageError(f"{file} is invalid: {error}") from None


def _document(folder: Path) -> dict[str, Any]:
    return read_toml(folder / PYPROJECT) if (folder / PYPROJECT).is_file() else {}


def _table(table: dict[str, Any], *keys: str) -> dict[str, Any]:
    for key in keys:
        table = table.get(key, {})
        if not isinstance(table, dict):
            raise UsageError(f"{PYPROJECT} is invalid: `{key}` must be a table")
    return table
