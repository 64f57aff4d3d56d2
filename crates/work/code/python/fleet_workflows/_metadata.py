"""Reads the metadata of a project or a script (PEP 723): its libraries, its Python version and Fleet's settings."""

import operator
import re
import tomllib
from typing import Any, NamedTuple

from ._errors import UsageError

_KINDS: dict[type, str] = {str: "a text", list: "a list of texts", dict: "a table"}
_START, _END = "# /// script", "# ///"
_LIKE_START = re.compile(r"\s*#\s*///\s*script", re.IGNORECASE)
_CLAUSE = re.compile(r"\s*(~=|==|!=|<=|>=|<|>)\s*(\d+(?:\.\d+)*)(\.\*)?\s*")
_COMPARISONS = {"==": operator.eq, "!=": operator.ne, "<=": operator.le, ">=": operator.ge}
_COMPARISONS |= {"<": operator.lt, ">": operator.gt}


class Metadata(NamedTuple):
    """The settings of a program. `image`, `files`, `exclude` and `lock` are from the table `tool.fleet`."""

    dependencies: list[str]
    requires_python: str | None
    image: str | None
    files: list[str]
    exclude: list[str]
    lock: str | None


def read_metadata(source: str, main: str) -> Metadata:
    """The metadata in `source`, which is the text of the file `main`."""
    try:
        top = tomllib.loads(_block(source))
        _refuse_others(top, ["dependencies", "requires-python", "tool"])
        return _settings(top, _member(top, "tool", dict) or {}, None)
    except ValueError as error:
        raise UsageError(f"the script metadata of {main} is invalid: {error}") from None


def has_inline_metadata(source: str) -> bool:
    """Whether `source`, whose metadata is valid, has a block. It may be empty."""
    return bool(_block(source))


def project_metadata(document: dict[str, Any], usual_lock: str | None, has_requirements: bool = False) -> Metadata:
    """The metadata in the `document` of a `pyproject.toml`, which may have a `requirements.txt` beside it."""
    try:
        project = _member(document, "project", dict) or {}
        metadata = _settings(project, _member(document, "tool", dict) or {}, usual_lock)
        is_dynamic = "dependencies" in (_member(project, "dynamic", list) or [])
        if is_dynamic and not (metadata.lock or metadata.image or has_requirements):
            raise ValueError("its `dependencies` are dynamic; name a `lock` in the table `tool.fleet`")
        return metadata
    except ValueError as error:
        raise UsageError(f"cannot use pyproject.toml: {error}") from None


def _settings(top: dict[str, Any], tools: dict[str, Any], usual_lock: str | None) -> Metadata:
    for name in tools.keys() - {"fleet"}:
        if name.lower().startswith("fleet"):
            raise ValueError(f"there is no table `tool.{name}`; write `tool.fleet`")
    fleet = _member(tools, "fleet", dict) or {}
    _refuse_others(fleet, ["image", "files", "exclude", "lock"])

    lock = _member(fleet, "lock", str) if "lock" in fleet else usual_lock
    if lock is None and "image" not in fleet:
        _refuse_other_sources(_member(tools, "uv", dict) or {})
    return Metadata(
        _member(top, "dependencies", list) or [],
        _member(top, "requires-python", str),
        _member(fleet, "image", str),
        _member(fleet, "files", list) or [],
        _member(fleet, "exclude", list) or [],
        lock,
    )


def _block(source: str) -> str:
    """The TOML of the block. Empty lines precede it, so that errors name the right line."""
    lines = [line.rstrip() for line in re.split(r"\r\n?|\n", source.removeprefix("\ufeff"))]
    if _START not in lines:
        for number, line in enumerate(lines, 1):
            if _LIKE_START.fullmatch(line):
                raise ValueError(f"line {number} must be exactly `{_START}`")
        return ""
    if lines.count(_START) > 1:
        raise ValueError(f"`{_START}` appears twice")
    start = lines.index(_START) + 1
    content: list[str] = []
    for line in lines[start:]:
        if line == _END:
            return "\n" * start + "\n".join(content)
        if line != "#" and not line.startswith("# "):
            break
        content.append(line[2:])
    raise ValueError(f"each line must begin with `# `, and the last one must be `{_END}`")


def _refuse_others(table: dict[str, Any], known: list[str]) -> None:
    for key in table:
        if key not in known:
            raise ValueError(f"there is no setting `{key}` here; use {', '.join(known)}")


def _refuse_other_sources(uv: dict[str, Any]) -> None:
    """pip does not read these settings, so it would take a library of the same name from its own index."""
    sources = (_member(uv, "sources", dict) or {}).keys() - {"fleet-workflows", "fleet_workflows"}
    if sources or uv.keys() & {"index", "index-url", "extra-index-url"}:
        raise ValueError("robots do not use the sources and indexes of `tool.uv`; write `name @ URL`, or use a `lock`")


def _member(table: dict[str, Any], key: str, kind: type) -> Any:
    value = table.get(key)
    items = value if isinstance(value, list) else []
    if value is not None and not (isinstance(value, kind) and all(isinstance(item, str) for item in items)):
        raise ValueError(f"`{key}` must be {_KINDS[kind]}")
    return value


def satisfies(version: tuple[int, ...], specifier: str) -> bool:
    """Whether `version`, which has three numbers, matches a specifier such as `>=3.11,<4`."""
    return all([_matches(version, clause) for clause in specifier.split(",")])


def _matches(version: tuple[int, ...], clause: str) -> bool:
    match = _CLAUSE.fullmatch(clause)
    if not match or (match[3] and match[1] not in ("==", "!=")):
        raise UsageError(f"cannot read `{clause}` in `requires-python`; write it like `>=3.11`")
    wanted = tuple(map(int, match[2].split(".")))
    padded = (*wanted, 0, 0)[:3]
    if match[1] == "~=":
        return version >= padded and version[: len(wanted) - 1] == wanted[:-1]
    compare = _COMPARISONS[match[1]]
    return bool(compare(version[: len(wanted)], wanted) if match[3] else compare(version, padded))
