"""Lets child processes find the program's modules, its libraries and their commands, as in a virtual environment.

With the libraries in `PYTHONPATH`, they would shadow the standard library, and break programs that bring another
Python. So that variable names only a `sitecustomize` module, which extends the path of this interpreter alone.
"""

import os
import sys

_SITE_CUSTOMIZE = """\
import os, site, sys

sys.path[:] = [path for path in sys.path if path != os.path.dirname(__file__)]
if (sys.prefix, sys.version) == {interpreter!a}:
    own = [index for index, path in enumerate(sys.path) if path.endswith(("site-packages", "dist-packages"))]
    position = own[0] if own and {is_project} else len(sys.path)
    sys.path[position:position] = {folders!a}
    for folder in {libraries!a}:
        site.addsitedir(folder)

# The machine may have a module of this name too.
this = sys.modules.pop("sitecustomize")
try:
    import sitecustomize
except ImportError as error:
    sys.modules["sitecustomize"] = this
    if "sitecustomize" not in str(error):
        raise
"""


def share(root: str, modules: list[str], libraries: list[str], is_project: bool) -> None:
    """Passes the folders with `modules` and `libraries` on. `root` is the private folder of the program.

    The children of a script prefer what the machine has, because earlier releases gave them nothing else.
    """
    folder = os.path.join(root, ".fleet-site")
    os.mkdir(folder)
    source = _SITE_CUSTOMIZE.format(
        interpreter=(sys.prefix, sys.version), folders=modules + libraries, libraries=libraries, is_project=is_project
    )
    with open(os.path.join(folder, "sitecustomize.py"), "w", encoding="ascii") as file:
        file.write(source)
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [folder, os.environ.get("PYTHONPATH")]))

    commands = [os.path.join(library, name) for library in libraries for name in ("bin", "Scripts")]
    existing = list(filter(os.path.isdir, commands))
    os.environ["PATH"] = os.pathsep.join(existing + os.get_exec_path() if is_project else os.get_exec_path() + existing)
