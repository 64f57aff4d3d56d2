"""Finds the modules that a program imports, by reading its source."""

import ast
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

from ._errors import UsageError
from ._layout import Layout
from ._project import read_text
from ._windows import has_exact_case

_ADVICE = "move it there, or declare it as a library in `dependencies`"


class Imports:
    """Collects `sources` from the files that are added. It does not follow an import of an excluded file."""

    def __init__(self, layout: Layout, is_excluded: Callable[[Path], bool] = lambda _: False) -> None:
        self._is_excluded = is_excluded
        self._main = layout.main
        self._root = layout.root
        self._folder = layout.parts[0].folder
        self._home = "the project" if layout.project else f"the folder of {layout.main.name}"
        self._import_paths = [*(layout.root / path for path in layout.manifest.import_paths), layout.main.parent]
        self.sources: dict[Path, str] = {}
        self.packages: set[Path] = set()
        """The folders of the outermost packages that are imported."""
        self._other_imports: set[str] = set()

    def libraries(self) -> list[str]:
        """The imported modules that are neither standard nor a part of the program."""
        return sorted(name for name in self._other_imports if not any((self._root / name).glob("*.py")))

    def _name(self, file: Path) -> str:
        return file.relative_to(self._root).as_posix()

    def require_inside(self, file: Path) -> None:
        if not file.resolve().is_relative_to(self._root):
            raise UsageError(f"{self._name(file)} is a link to a file outside {self._home}; {_ADVICE}")

    def add(self, file: Path) -> None:
        """Adds the module `file`, and the local modules that it imports."""
        pending = [file]
        while pending:
            if (file := pending.pop()) not in self.sources:
                self.require_inside(file)
                source = self.sources[file] = read_text(file, self._name(file))
                pending += [each for each in self._imports(file, source) if not self._is_excluded(each)]

    def _imports(self, file: Path, source: str) -> Iterator[Path]:
        # `ast.parse` would appear in the stack trace of a syntax error.
        tree = compile(source.encode(), str(file), "exec", ast.PyCF_ONLY_AST)
        for node in ast.walk(tree):
            if isinstance(node, ast.Import | ast.ImportFrom):
                at = f"{self._name(file)}:{node.lineno}"
                for parts in self._modules(node, file, at):
                    if self._is_local(parts[0], at, changes_path="sys.path" in source):
                        found = list(self._files(parts))
                        if not found:
                            self._other_imports.add(parts[0])
                        self._note_package(parts[0], found)
                        yield from found
        if file == self._main and (package := file.relative_to(self._import_paths[0]).parts[:-1]):
            if package[0] in sys.stdlib_module_names:
                raise UsageError(f"the package `{package[0]}` has the name of a standard module; rename it")
            yield from self._files(list(package))

    def _note_package(self, name: str, found: list[Path]) -> None:
        """A namespace package may be imported without any of its modules."""
        for folder in (path / name for path in self._import_paths):
            if any(folder in file.parents for file in found) or (not found and any(folder.glob("*.py"))):
                self.packages.add(folder)

    def _modules(self, node: ast.Import | ast.ImportFrom, file: Path, at: str) -> list[list[str]]:
        """The dotted names that the statement may import, as lists."""
        if isinstance(node, ast.Import):
            return [alias.name.split(".") for alias in node.names]
        folders = [folder for folder in self._import_paths if folder in file.parents] or [self._root]
        packages = [file.relative_to(folder).parts[:-1] for folder in folders[: 1 if file == self._main else None]]
        package = next((package for package in packages if node.level <= len(package)), None)
        if package is None:
            raise UsageError(
                f"this relative import leaves the packages in {self._home}; import the module by its name, "
                f"or make a package with `__init__.py` in a project with `pyproject.toml` ({at})"
            )
        base = package[: len(package) - node.level + 1] if node.level else ()
        return [[*base, *(node.module.split(".") if node.module else []), alias.name] for alias in node.names]

    def _is_local(self, name: str, at: str, changes_path: bool) -> bool:
        first = self._import_paths[0]
        if name in sys.stdlib_module_names:
            if (file := module_file(first, first / name)) and file != self._main:
                raise UsageError(f"{self._name(file)} has the name of a standard module; rename it ({at})")
            return False
        if name == "fleet_workflows":
            return False
        if changes_path and not self._owner(name) and module_file(self._folder.parent, self._folder.parent / name):
            raise UsageError(f"the module `{name}` is outside {self._home}; {_ADVICE} ({at})")
        return True

    def _owner(self, name: str) -> Path | None:
        """The first import path with the module `name`. A namespace package has none, and may be in all of them."""
        return next((folder for folder in self._import_paths if module_file(folder, folder / name)), None)

    def _files(self, parts: list[str]) -> Iterator[Path]:
        """The module with the dotted name `parts`, and the packages that contain it."""
        owner = self._owner(parts[0])
        for folder in [owner] if owner else self._import_paths:
            path = folder
            for part in parts:
                if part == "*":
                    # The `__all__` of a package can name each of its modules.
                    yield from filter(None, (module_file(folder, path / child.stem) for child in path.glob("*")))
                elif file := module_file(folder, path := path / part):
                    yield file


def module_file(folder: Path, stem: Path) -> Path | None:
    candidates = (stem / "__init__.py", stem.with_name(stem.name + ".py"))
    return next((file for file in candidates if is_file(folder, file)), None)


def is_file(folder: Path, file: Path) -> bool:
    """Respects case below `folder`. Otherwise `from shop import Order` would find `shop/order.py` under a new name."""
    return file.is_file() and (sys.platform != "win32" or has_exact_case(folder, file.relative_to(folder).parts))
