"""What a robot must know about a program beyond its source.

Packing reads the project's files, and adds the result to the program as one more file. So a version does not change
with the project's other settings or its tools for development. Most scripts have only their inline metadata.
"""

import json
from typing import NamedTuple

from ._places import MANIFEST


class Manifest(NamedTuple):
    """`import_paths` are the folders with modules. The first one has the main file."""

    import_paths: list[str]
    requirements: list[str]
    is_locked: bool
    requires_python: str | None

    def text(self) -> str:
        return json.dumps(self._asdict(), indent=1) + "\n"


def manifest_of(files: dict[str, str], main: str, installs: bool) -> Manifest:
    """The manifest of a packed program."""
    if MANIFEST in files:
        stored = json.loads(files[MANIFEST])
        return Manifest(*(stored[name] for name in Manifest._fields))

    from ._metadata import read_metadata
    from ._requirements import requirements

    metadata = read_metadata(files[main], main)
    lines = requirements(metadata, files) if installs else []
    return Manifest(["."], lines, metadata.lock is not None, metadata.requires_python)
