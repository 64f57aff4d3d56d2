"""Finds the project of a main file: its `pyproject.toml`, its lock file, and the folders from which it imports."""

import tomllib
from pathlib import Path
from typing import Any, NamedTuple

from ._errors import UsageError
from ._metadata import Metadata, project_metadata
from ._requirements import OURS, library_name

PYPROJECT = "pyproject.toml"
REQUIREMENTS = "requirements.txt"
_FOREIGN_LOCKS = ("poetry.lock", "pdm.lock")


class Project(NamedTuple):
    """A folder, and the content of its `pyproject.toml`."""

    folder: Path
    document: dict[str, Any]

    @property
    def table(self) -> dict[str, Any]:
        """Its table `project`."""
        return _table(self.document, "project")

    @property
    def uv(self) -> dict[str, Any]:
        """Its table `tool.uv`."""
        return _table(self.document, "tool", "uv")

    def metadata(self) -> Metadata:
        """Its settings. Without a `lock` among them, its usual lock file applies."""
        settings = _table(self.document, "tool", "fleet")
        usual_lock = None if settings.keys() & {"lock", "image"} else self._usual_lock()
        return project_metadata(self.document, usual_lock, self.has_requirements())

    def has_requirements(self) -> bool:
        return (self.folder / REQUIREMENTS).is_file()

    def has_libraries(self) -> bool:
        """Whether it declares any, apart from this package."""
        names = {library_name(str(line)) for line in self.table.get("dependencies", [])}
        return bool(names - {OURS}) or "dependencies" in self.table.get("dynamic", []) or self.has_requirements()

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
            if (folder / "uv.lock").is_file() and self in project_in(folder).members():
                return "../" * level + "uv.lock"
        return None

    def members(self) -> "list[Project]":
        """The projects of the uv workspace whose root this is, with itself."""
        workspace = _table(self.uv, "workspace")

        def named(key: str) -> set[Path]:
            patterns = [pattern for pattern in workspace.get(key, []) if Path(pattern).parts]
            return {folder.resolve() for pattern in patterns for folder in self.folder.glob(pattern)}

        projects = map(project_in, sorted({self.folder} | (named("members") - named("exclude"))))
        return [project for project in projects if project.table]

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


def find_project(main: Path) -> Project | None:
    """The nearest project above `main`. A `pyproject.toml` that only configures other tools is none.

    Without one, a `requirements.txt` beside `main` or its packages marks a project.
    """
    for folder in main.parents:
        document = _document(folder)
        if "project" in document or "fleet" in _table(document, "tool"):
            return Project(folder, document)
    for folder in main.parents:
        if (folder / REQUIREMENTS).is_file():
            return project_in(folder)
        if folder.name != "src" and not (folder / "__init__.py").is_file():
            break
    return None


def project_in(folder: Path) -> Project:
    return Project(folder, _document(folder))


def source_folder(project: Path) -> Path:
    """The folder with the packages of the project in the folder `project`."""
    sources = project / "src"
    return sources if sources.is_dir() and not (sources / "__init__.py").is_file() else project


def read_bytes(file: Path, name: str) -> bytes:
    """The content of `file`. Errors call it `name`."""
    try:
        return file.read_bytes()
    except OSError as error:
        raise UsageError(f"cannot read {name}: {error.strerror}") from None


def read_text(file: Path, name: str) -> str:
    """Like `read_bytes`, for a file that must be text."""
    try:
        return read_bytes(file, name).decode()
    except UnicodeDecodeError:
        raise UsageError(f"{name} is not UTF-8 text; convert it") from None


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
