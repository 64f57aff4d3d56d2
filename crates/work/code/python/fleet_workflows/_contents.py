"""Lists the files of a folder that belong to a program: all except those for development, and those in `exclude`."""

import os
import re
from collections.abc import Container, Iterator
from pathlib import Path

from ._errors import UsageError
from ._project import PYPROJECT

_TEST = re.compile(r"tests?|test_.*\.py|.*_test\.py|conftest\.py")
_GENERATED = re.compile(r"__pycache__|node_modules|site-packages|py\.typed|.*\.(egg-info|pyc)")
# One of these files marks a virtual environment or a cache, whatever its name.
_MARKS = ("pyvenv.cfg", "conda-meta", "CACHEDIR.TAG")
# What describes, builds or checks a project, at its top.
_OF_PROJECT = re.compile(
    r"(readme|licen[cs]e|copying|changelog|contributing)(\.(md|rst|txt))?"
    r"|(pyproject|pylock|ruff|uv)\.toml|(uv|poetry|pdm)\.lock|requirements([-_.].*)?\.(txt|in)"
    r"|setup\.(py|cfg)|(tox|pytest|mypy)\.ini|noxfile\.py|manifest\.in|makefile|justfile"
    r"|dockerfile|(docker-)?compose\.ya?ml|fleet\.yaml|build|dist|htmlcov|coverage\.xml",
    re.IGNORECASE,
)
_VARIABLES = re.compile(r".*\.env|\.env\.(?!example|sample|template|dist).*")


def is_test(path: Path) -> bool:
    return bool(_TEST.fullmatch(path.name))


def is_of_tools(path: Path) -> bool:
    """Whether `path` is a hidden folder, a cache or an installation."""
    if _GENERATED.fullmatch(path.name):
        return True
    return path.is_dir() and (path.name.startswith(".") or any((path / mark).exists() for mark in _MARKS))


def has_variables(path: Path) -> bool:
    """Whether `path` is named like a file with environment variables."""
    return bool(_VARIABLES.fullmatch(path.name))


def contents(folder: Path, excluded: Container[Path], *, is_project: bool) -> Iterator[Path]:
    """The entries below `folder` that are no real folders. A project inside a project is not a part of it."""
    try:
        entries = sorted(folder.iterdir())
    except OSError as error:
        raise UsageError(f"cannot read {folder}: {error.strerror}; allow that, or add it to `exclude`") from None

    for path in entries:
        if path in excluded or _is_for_development(path, is_project):
            continue
        if path.is_symlink() or not path.is_dir():
            yield path
        elif _is_package(folder) or not (path / PYPROJECT).is_file():
            yield from contents(path, excluded, is_project=False)


def matching(folder: Path, pattern: str) -> list[Path]:
    """The files and folders for an entry of `files` or `exclude`."""
    if Path(pattern).anchor or ".." in Path(pattern).parts:
        raise UsageError(f"{pattern} is outside the folder of the program; move it there")
    return [folder / pattern] if os.path.lexists(folder / pattern) else list(folder.glob(pattern))


def _is_for_development(path: Path, is_at_top: bool) -> bool:
    if is_test(path) or is_of_tools(path) or (path.name.startswith(".") and not has_variables(path)):
        return True
    return is_at_top and bool(_OF_PROJECT.fullmatch(path.name)) and not _is_package(path)


def _is_package(path: Path) -> bool:
    return (path / "__init__.py").is_file()
