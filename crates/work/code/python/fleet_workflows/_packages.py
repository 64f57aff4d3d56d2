"""Imports a main file that is a part of a package."""

import os
import sys
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType


class _Siblings:
    """Finds the modules in `folder` by their bare names. In `sys.path`, they would hide namespace packages."""

    def __init__(self, folder: str) -> None:
        self._folder = folder

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        return PathFinder.find_spec(name, [self._folder]) if path is None else None


def import_from_package(folder: str, file: str) -> ModuleType:
    """Imports `file`, whose outermost package is in `folder`."""
    sys.meta_path.append(_Siblings(os.path.dirname(file)))
    *packages, name = os.path.relpath(file, folder).split(os.sep)
    return import_module(".".join(packages if name == "__init__.py" else [*packages, os.path.splitext(name)[0]]))
