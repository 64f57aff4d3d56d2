"""Refuses the files that Fleet cannot or must not pack by default, and proposes the setting that decides about them."""

import json
import re
import subprocess
from collections.abc import Collection
from pathlib import Path
from typing import NoReturn

from ._contents import has_variables
from ._errors import UsageError
from ._layout import Layout, Part

# The limit of a workflow file. `fleetctl` checks it again with the rest of the definition.
BYTES_MAX = 1 << 20
# With more files than this, a proposal names their folders.
_SINGLE_FILES_MAX = 5

_SECRET_NAME = re.compile(
    r".*\.(key|p12|pfx|jks|keystore|kdbx|tfstate)|id_(rsa|dsa|ecdsa|ed25519)"
    r"|(credentials|secrets?|client_secret.*)(\.(json|toml|ya?ml|ini|txt))?",
    re.IGNORECASE,
)
_PRIVATE_KEY = re.compile(rb"-----BEGIN [A-Z ]*PRIVATE KEY( BLOCK)?-----(\r?\n|\\n)")


def _looks_secret(file: Path, content: bytes) -> bool:
    return has_variables(file) or bool(_SECRET_NAME.fullmatch(file.name) or _PRIVATE_KEY.search(content))


class Decisions:
    """Checks `others`: the files that the program neither imports nor lists, unlike those in `needed`."""

    def __init__(self, layout: Layout, needed: Collection[Path], others: Collection[Path]) -> None:
        self._layout, self._needed, self._others = layout, needed, others

    def require_plain_files(self) -> None:
        root = self._layout.root
        if found := [file for file in self._others if not (file.is_file() and file.resolve().is_relative_to(root))]:
            problem = "Fleet cannot pack special files, or links to folders or to files outside the program"
            self._refuse(found, problem, "put a copy in its place")

    def require_room(self, sizes: dict[Path, int]) -> None:
        """`sizes` has the bytes of all files."""
        total = remaining = sum(sizes.values())
        if total <= BYTES_MAX or not self._others:
            return

        largest = []
        for file in sorted(self._others, key=lambda file: -sizes[file]):
            if remaining > BYTES_MAX:
                largest.append(file)
                remaining -= sizes[file]
        if len(largest) > _SINGLE_FILES_MAX:
            folders = {file.parent for file in largest} - {file.parent for file in self._needed}
            largest += [file for file in self._others if file.parent in folders]
        problem = f"the program has {total} bytes, but the limit is {BYTES_MAX}; its largest parts are"
        self._refuse(largest, problem, "put it into a library or an image")

    def require_no_secrets(self, contents: dict[Path, bytes]) -> None:
        """Everyone who may read a workflow can read its files."""
        ignored = {path for part in self._layout.parts for path in self._ignored_by_git(part.folder)}
        found = [
            file
            for file, content in contents.items()
            if _looks_secret(file, content) or not ignored.isdisjoint([file, *file.parents])
        ]
        if found:
            problem = "Fleet does not pack files unasked that look like secrets or that Git ignores"
            self._refuse(found, problem, "use a secret, or add it to `files`, which shows it to all readers")

    def _ignored_by_git(self, folder: Path) -> list[Path]:
        """It is empty outside a repository, and for a program that is ignored as a whole."""
        if not self._others or not any((each / ".git").exists() for each in [folder, *folder.parents]):
            return []
        command = ["git", "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory"]
        try:
            listing = subprocess.run(command, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True).stdout
        except FileNotFoundError:
            return []
        paths = [folder / name for name in listing.decode(errors="surrogateescape").split("\0") if name]
        return [path for path in paths if path not in self._layout.main.parents]

    def _refuse(self, files: list[Path], problem: str, alternative: str) -> NoReturn:
        """Names the files of one part, because each has its own settings."""
        part = self._part_of(files[0])
        staying = {folder for file in {*self._needed, *self._others}.difference(files) for folder in file.parents}
        staying |= {part.folder, *part.folder.parents}
        entries = {
            next(path for path in [*reversed(file.parents), file] if path not in staying)
            for file in files
            if self._part_of(file) is part
        }
        names = sorted(entry.relative_to(part.folder).as_posix() for entry in entries)
        line = f"exclude = {json.dumps(part.exclude + names, ensure_ascii=False)}"
        raise UsageError(
            f"{problem}: {', '.join(names)}; write `{line}` in the table `[tool.fleet]` of {part.settings}; "
            f"if the program needs such a file, {alternative}"
        )

    def _part_of(self, file: Path) -> Part:
        around = [part for part in self._layout.parts if part.folder in file.parents]
        return max(around, key=lambda part: len(part.folder.parts))
