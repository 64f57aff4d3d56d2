"""Reads a project's `requirements.txt`. Unlike a lock file, it may lack versions and indirect libraries."""

import re
from pathlib import Path

from ._errors import UsageError
from ._project import read_text
from ._requirements import is_option, lines_of

_INCLUDE = re.compile(r"(?:-r|--requirement)[\s=]*(.+)")
# A name with what may follow it, or an address.
_LIBRARY = re.compile(r"\w[\w.-]*(?<!\.whl)\s*($|[\[(<>=!~;]|@(?!\s*file:))|(git\+\w+|https?)://")


def read_requirements(file: Path, including: tuple[Path, ...] = ()) -> list[str]:
    """The lines for pip, with those of the files that `file` includes."""
    lines = []
    for line in lines_of(read_text(file, file.name).removeprefix("\ufeff")):
        if included := _INCLUDE.fullmatch(line):
            if (other := (file.parent / included[1]).resolve()) not in including:
                lines += read_requirements(other, (*including, file))
        elif _LIBRARY.match(line) or is_option(line):
            lines.append(line)
        else:
            raise UsageError(
                f"robots cannot install `{line}` in {file.name}; replace it with `name==version`, "
                "or name a file with pinned versions as `lock` in the table `[tool.fleet]` of pyproject.toml"
            )
    return lines
