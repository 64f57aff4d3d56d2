"""Writes the files of a program into a private folder, and imports its main file."""

import os
import sys
from importlib.machinery import ModuleSpec, SourceFileLoader
from types import ModuleType
from typing import Any

from ._binary import original_file
from ._definitions import Workflow, defined
from ._errors import UsageError
from ._hints import Program
from ._places import MANIFEST


def new_folder() -> str:
    """Creates a folder that only this user can read. Its path ends with a separator."""
    parent = os.path.realpath(_temporary_folder())
    folder = os.path.join(parent, f"fleet-code-{os.urandom(8).hex()}", "")
    # On Windows, the mode 0o700 would drop the entry of the sandbox from the access list. The parent is private there.
    os.mkdir(folder, 0o777 if sys.platform == "win32" else 0o700)
    return folder


def _temporary_folder() -> str:
    if sys.platform == "win32":
        from ._windows import temporary_folder

        return temporary_folder()
    return os.environ.get("TMPDIR") or "/tmp"


def install(files: dict[str, str], main: str) -> None:
    """Puts the program's libraries into the cache. It writes and imports none of the program's files."""
    _provide(files, main, installs=True, is_walled=False)


def load(root: str, files: dict[str, str], main: str, installs: bool, is_walled: bool) -> list[Workflow[Any]]:
    """Returns the workflows that `main` defines. If it defines none, returns those that it imports."""
    contents = dict(original_file(name, text) for name, text in files.items())
    if sys.platform == "win32":
        from ._windows import check_names

        check_names(contents)
    for path, content in contents.items():
        _write(root, path, content)
    is_project = Program.is_project = MANIFEST in files
    import_paths, libraries = _provide(files, main, installs, is_walled)

    # The files that Fleet adds are in the root.
    modules = list(dict.fromkeys(os.path.normpath(root + path) for path in [*import_paths, ""]))
    _extend_path(modules, libraries)
    if libraries or is_project:
        from ._children import share

        share(root, modules, libraries, is_project)
    if is_walled:
        _make_read_only(root)
        os.chdir(root)

    folder, name = os.path.split(os.path.normpath(root + main))
    if not is_project:
        module = _import(root, main)
    elif folder == modules[0]:
        module = _import(os.path.join(folder, ""), name)
    else:
        from ._packages import import_from_package

        module = import_from_package(modules[0], root + main)

    offered = [each for each in defined if each._function.function.__module__ == module.__name__] or defined
    if not offered:
        raise UsageError(f'{main} has no workflow; mark a function with `@workflow("namespace/name")`')
    names = [each.name for each in offered]
    for name in names:
        if names.count(name) > 1:
            raise UsageError(f"{main} defines the workflow `{name}` twice; rename one of them")
    return offered


def _provide(files: dict[str, str], main: str, installs: bool, is_walled: bool) -> tuple[list[str], list[str]]:
    """The program's import paths, and the folders with its libraries."""
    is_project = MANIFEST in files
    if not is_project and "# /// script" not in files[main]:
        return [], []

    from ._libraries import provide
    from ._manifest import manifest_of

    manifest = manifest_of(files, main, installs)
    return manifest.import_paths, provide(manifest, main, installs, is_project, is_walled)


def _make_read_only(root: str) -> None:
    """Windows ignores the mode of a folder, and could not delete a read-only file."""
    if sys.platform != "win32":
        for folder, _, names in os.walk(root):
            for path in [folder, *(os.path.join(folder, name) for name in names)]:
                if not os.path.islink(path):
                    os.chmod(path, os.stat(path).st_mode & 0o555)


def _write(root: str, path: str, content: bytes) -> None:
    target = os.path.normpath(os.path.join(root, path))
    if not target.startswith(root):
        raise UsageError(f"the file {path} is outside the folder of the main file")
    os.makedirs(os.path.dirname(target), exist_ok=True)
    with open(target, "wb") as file:
        file.write(content)


def _extend_path(modules: list[str], libraries: list[str]) -> None:
    """Puts the folders after the standard library, which the package needs, and before the machine's libraries."""
    installed = (index for index, path in enumerate(sys.path) if path.endswith(("site-packages", "dist-packages")))
    position = next(installed, len(sys.path))
    sys.path[position:position] = modules + libraries
    for folder in libraries:
        import site

        # Some libraries need their `.pth` files.
        site.addsitedir(folder)


def _import(root: str, main: str) -> ModuleType:
    """Imports `main` under its own name if that is free, so that its modules can import it too."""
    name = main.removesuffix(".py")
    if not name.isidentifier() or name in sys.stdlib_module_names or name in sys.modules:
        name = "__workflow__"
    loader = SourceFileLoader(name, root + main.replace("/", os.sep))
    module = sys.modules[name] = ModuleType(name)
    module.__file__, module.__loader__, module.__spec__ = loader.path, loader, ModuleSpec(name, loader)
    loader.exec_module(module)
    return module
