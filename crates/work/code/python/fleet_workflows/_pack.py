"""Collects the files of a program by reading its imports. It runs none of the user's code."""

import ast
import re
import sys
from collections.abc import Iterator
from importlib.util import find_spec
from pathlib import Path
from typing import Any

from ._errors import UsageError, warn
from ._layout import Layout, is_uv_lock, layout_of
from ._metadata import has_inline_metadata
from ._places import MANIFEST
from ._project import PYPROJECT, find_project, read_text
from ._windows import has_exact_case

_ADVICE = "move it there, or declare it as a library in `dependencies`"
_READS_VERSION = re.compile(r"importlib(\.| import .*)metadata")


def choose_layout(path: str) -> Layout:
    """The layout for the main file at the absolute `path`.

    As in uv, a file with inline metadata is a script that stands alone. So is one that loads without its project,
    unless that has `tool.fleet`: earlier releases have deployed it so, and a version never changes.
    """
    main = Path(path)
    script = layout_of(main, None)
    if has_inline_metadata(read_text(main, main.name)):
        return script

    try:
        project = find_project(main)
    except UsageError:
        if _stands_alone(script, []):
            return script
        raise
    if project is None or (not project.has_settings() and _stands_alone(script, project.import_paths(main))):
        return script
    return layout_of(main, project)


def _stands_alone(script: Layout, project_paths: list[Path]) -> bool:
    """Whether its unconditional imports find its own modules, or libraries of this machine."""
    program = _Program(script, is_top_level_only=True)
    try:
        _Program(script).add(script.main)
        program.add(script.main)
    except UsageError:
        # The problem is reported if it remains in the project.
        return False

    others = program.libraries()
    is_incomplete = any(_module_file(folder, folder / name) for folder in project_paths for name in others)
    return not is_incomplete and all(name in sys.modules or find_spec(name) for name in others)


def pack(layout: Layout) -> dict[str, Any]:
    """The members of the message `packed`."""
    metadata = layout.metadata
    program = _Program(layout)
    program.add(layout.main)
    for pattern in metadata.files:
        for file in program.matches(pattern):
            program.add(file)
    if MANIFEST in program.files:
        raise UsageError(f"Fleet needs the name {MANIFEST}; rename that file")
    if layout.project is None:
        _warn_about_ignored_project(layout.main, program.libraries())

    if needs_manifest(layout):
        program.files |= _distribution(layout, program.files) | {MANIFEST: layout.manifest.text()}
    elif metadata.lock is not None:
        program.files[metadata.lock] = program.read(program.inside(metadata.lock))
    packed = {"main": layout.main.relative_to(layout.root).as_posix(), "files": dict(sorted(program.files.items()))}
    return packed if metadata.image is None else packed | {"image": metadata.image}


def _warn_about_ignored_project(main: Path, libraries: list[str]) -> None:
    if not libraries or has_inline_metadata(read_text(main, main.name)):
        return

    names = ", ".join(f"`{name}`" for name in libraries)
    problem = f"{main.name} is packed without its project, so a robot may lack {names} or have other versions"
    try:
        if project := find_project(main):
            warn(
                f"{problem}; to use the project's libraries and lock file, add `[tool.fleet]` to "
                f"{project.folder / PYPROJECT}, raise the workflow's version, and run `fleetctl workflow deploy`"
            )
    except UsageError as error:
        warn(f"{problem}; {error}")


def needs_manifest(layout: Layout) -> bool:
    """Other scripts keep the definitions that earlier releases gave them."""
    lock = layout.metadata.lock or ""
    return layout.project is not None or is_uv_lock(lock) or ".." in Path(lock).parts


def _distribution(layout: Layout, files: dict[str, str]) -> dict[str, str]:
    """The file from which `importlib.metadata` reads the project's version, if the program may ask for it."""
    distribution = layout.project.distribution() if layout.project else None
    if distribution is None or not any(map(_READS_VERSION.search, files.values())):
        return {}
    name, version = distribution
    folder = re.sub(r"\W+", "_", name) + ".dist-info"
    return {f"{folder}/METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n"}


class _Program:
    def __init__(self, layout: Layout, is_top_level_only: bool = False) -> None:
        self._is_top_level_only = is_top_level_only
        self._main = layout.main
        self._root = layout.root
        self._folder = layout.project.folder if layout.project else layout.main.parent
        self._home = "the project" if layout.project else f"the folder of {layout.main.name}"
        self._import_paths = [*(layout.root / path for path in layout.manifest.import_paths), layout.main.parent]
        self.files: dict[str, str] = {}
        self._other_imports: set[str] = set()

    def libraries(self) -> list[str]:
        """The imported modules that are neither standard nor a part of the program."""
        return sorted(name for name in self._other_imports if not any((self._root / name).glob("*.py")))

    def inside(self, path: str) -> Path:
        if Path(path).anchor or ".." in Path(path).parts:
            raise UsageError(f"{path} is outside {self._home}; move it there")
        return self._folder / path

    def matches(self, pattern: str) -> list[Path]:
        """The files for an entry of `files`: a file, a folder or a pattern."""
        path = self.inside(pattern)
        found = [path] if path.is_file() else path.rglob("*") if path.is_dir() else self._folder.glob(pattern)
        files = [file for file in found if _is_file(self._folder, file) and "__pycache__" not in file.parts]
        if not files:
            raise UsageError(f"`{pattern}` in `files` matches no file")
        return files

    def _name(self, file: Path) -> str:
        return file.relative_to(self._root).as_posix()

    def read(self, file: Path) -> str:
        name = self._name(file)
        if not file.resolve().is_relative_to(self._root):
            raise UsageError(f"{name} is a link to a file outside {self._home}; {_ADVICE}")
        return read_text(file, name)

    def add(self, file: Path) -> None:
        """Adds `file`, and the local modules that it imports."""
        pending = [file]
        while pending:
            file = pending.pop()
            if (name := self._name(file)) not in self.files:
                self.files[name] = self.read(file)
                if file.suffix == ".py" or file == self._main:
                    pending += self._imports(file, self.files[name])

    def _imports(self, file: Path, source: str) -> Iterator[Path]:
        # `ast.parse` would appear in the stack trace of a syntax error.
        tree = compile(source.encode(), str(file), "exec", ast.PyCF_ONLY_AST)
        for node in ast.iter_child_nodes(tree) if self._is_top_level_only else ast.walk(tree):
            if isinstance(node, ast.Import | ast.ImportFrom):
                at = f"{self._name(file)}:{node.lineno}"
                for parts in self._modules(node, file, at):
                    if self._is_local(parts[0], at, changes_path="sys.path" in source):
                        found = list(self._files(parts))
                        if not found:
                            self._other_imports.add(parts[0])
                        yield from found
        if file == self._main and (package := file.relative_to(self._import_paths[0]).parts[:-1]):
            if package[0] in sys.stdlib_module_names:
                raise UsageError(f"the package `{package[0]}` has the name of a standard module; rename it")
            yield from self._files(list(package))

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
            if (file := _module_file(first, first / name)) and file != self._main:
                raise UsageError(f"{self._name(file)} has the name of a standard module; rename it ({at})")
            return False
        if name == "fleet_workflows":
            return False
        if changes_path and not self._owner(name) and _module_file(self._folder.parent, self._folder.parent / name):
            raise UsageError(f"the module `{name}` is outside {self._home}; {_ADVICE} ({at})")
        return True

    def _owner(self, name: str) -> Path | None:
        """The first import path with the module `name`. A namespace package has none, and may be in all of them."""
        return next((folder for folder in self._import_paths if _module_file(folder, folder / name)), None)

    def _files(self, parts: list[str]) -> Iterator[Path]:
        """The module with the dotted name `parts`, and the packages that contain it."""
        owner = self._owner(parts[0])
        for folder in [owner] if owner else self._import_paths:
            path = folder
            for part in parts:
                if part == "*":
                    # The `__all__` of a package can name each of its modules.
                    yield from filter(None, (_module_file(folder, path / child.stem) for child in path.glob("*")))
                elif file := _module_file(folder, path := path / part):
                    yield file


def _module_file(folder: Path, stem: Path) -> Path | None:
    candidates = (stem / "__init__.py", stem.with_name(stem.name + ".py"))
    return next((file for file in candidates if _is_file(folder, file)), None)


def _is_file(folder: Path, file: Path) -> bool:
    """Respects case below `folder`. Otherwise `from shop import Order` would find `shop/order.py` under a new name."""
    return file.is_file() and (sys.platform != "win32" or has_exact_case(folder, file.relative_to(folder).parts))
