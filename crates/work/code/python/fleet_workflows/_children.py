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
    position = own[0] if own else len(sys.path)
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


def share(root: str, modules: list[str], libraries: list[str]) -> None:
    """Passes the folders with `modules` and `libraries` on. `root` is the private folder of the program."""
    folder = os.path.join(root, ".fleet-site")
    os.mkdir(folder)
    interpreter = sys.prefix, sys.version
    with open(os.path.join(folder, "sitecustomize.py"), "w", encoding="ascii") as file:
        file.write(_SITE_CUSTOMIZE.format(interpreter=interpreter, folders=modules + libraries, libraries=libraries))
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [folder, os.environ.get("PYTHONPATH")]))

    commands = [os.path.join(library, name) for library in libraries for name in ("bin", "Scripts")]
    os.environ["PATH"] = os.pathsep.join([*filter(os.path.isdir, commands), *os.get_exec_path()])
