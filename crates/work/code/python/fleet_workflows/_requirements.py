"""Turns a program's dependencies, or its lock file, into the lines of a requirements file for pip."""

import re
import tomllib
from typing import Any

from ._errors import UsageError
from ._metadata import Metadata

OURS = "fleet-workflows"
_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]*")
_PINNED = re.compile(_NAME.pattern + r"\s*(\[[^]]*\])?\s*(===?\s*[^\s,;*]+(\s|;|$)|@\s*[a-z+]+://)")
# An export names the project itself and a checkout of this package by their paths.
_PACKED = re.compile(r"egg=fleet.workflows\b|^(-e )?(\.|\S*crates/work/code/python)/?$")
_OPTION = re.compile(r"-[if] |--((extra-)?index-url|find-links|no-index|trusted-host|(only|no)-binary|require-hashes)")


def requirements(metadata: Metadata, files: dict[str, str]) -> list[str]:
    """What to install. This package is left out, because the robot brings its own copy."""
    dependencies = [line.strip() for line in metadata.dependencies if library_name(line) != OURS]
    for line in dependencies:
        if not library_name(line) or "\n" in line:
            raise UsageError(f"the dependency `{line}` must begin with the name of a library")
    if metadata.lock is None:
        return dependencies
    text = files[metadata.lock].removeprefix("\ufeff")
    lines = _from_pylock(text, metadata.lock) if metadata.lock.endswith(".toml") else _from_pins(text, metadata.lock)
    require_locked(metadata, lines)
    return lines if any(map(library_name, lines)) else []


def require_locked(metadata: Metadata, lines: list[str]) -> None:
    """Refuses the `lines` of a lock file that lacks one of the dependencies."""
    locked = {OURS, *map(library_name, lines)}
    for line in metadata.dependencies:
        # A lock file for one platform lacks the libraries whose marker excludes it.
        if library_name(line) not in locked and ";" not in line:
            raise UsageError(f"{metadata.lock} lacks the dependency `{line}`; create the lock file again")


def library_name(line: str) -> str:
    """The normalized name of the library in a requirement, or an empty text."""
    match = _NAME.match(line.strip())
    return re.sub(r"[-_.]+", "-", match[0]).lower() if match else ""


def lines_of(text: str) -> list[str]:
    """The entries of a requirements file, without those that are packed with the program."""
    joined = re.sub(r"\\\r?\n", " ", text)
    lines = [re.sub(r"(^|\s)#.*", "", line).strip() for line in joined.splitlines()]
    return [line for line in lines if line and library_name(line) != OURS and not _PACKED.search(line)]


def is_option(line: str) -> bool:
    """Whether `line` is an option of pip that means the same on a robot."""
    return bool(_OPTION.match(line))


def _from_pins(text: str, lock: str) -> list[str]:
    lines = lines_of(text)
    for line in lines:
        if not _PINNED.match(line) and not is_option(line):
            raise UsageError(f"`{line}` in {lock} is not pinned; write `name==version`")
    return lines


def _from_pylock(text: str, lock: str) -> list[str]:
    try:
        document = tomllib.loads(text)
    except ValueError as error:
        raise UsageError(f"{lock} is invalid: {error}") from None
    if not str(document.get("lock-version")).startswith("1."):
        raise UsageError(f"{lock} is not a pylock file of version 1")
    packages = [package for package in document.get("packages", []) if library_name(package.get("name", "")) != OURS]
    return [_pin(package, lock) for package in packages if package.get("directory", {}).get("path") != "."]


def _pin(package: dict[str, Any], lock: str) -> str:
    """The hashes make sure that the robot's index delivers the locked files."""
    name, archives = package.get("name"), [*package.get("wheels", []), package.get("sdist", {})]
    hashes = [archive["hashes"]["sha256"] for archive in archives if "sha256" in archive.get("hashes", {})]
    if not hashes or "version" not in package:
        raise UsageError(f"`{name}` in {lock} needs a version and SHA-256 hashes; use a requirements file or an image")
    marker = f" ; {package['marker']}" if "marker" in package else ""
    return f"{name}=={package['version']}{marker}" + "".join(f" --hash=sha256:{digest}" for digest in hashes)
