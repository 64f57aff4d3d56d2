"""Brings the requirements of a `pyproject.toml`, and their records in `uv.lock`, into one form that can be compared."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, unquote, urlsplit

from ._markers import Robot, robots
from ._project import Project
from ._requirements import library_name

# As in PEP 508, the marker after an address needs a space before its semicolon.
_LINE = re.compile(
    r"\s*[\w.-]*\s*(?:\[(?P<extras>[^]]*)\])?\s*(?:@\s*(?P<url>\S+)\s*|(?P<versions>[^;]*))(?:;(?P<marker>.*))?", re.S
)
_CLAUSE = re.compile(r"(?P<sign>[<>=!~]+)v?(?:0!)?(?P<release>(?:\d+!)?\d+(?:\.\d+)*)(?P<rest>.*)")
_SPELLINGS = {"alpha": "a", "beta": "b", "c": "rc", "pre": "rc", "preview": "rc", "rev": "post", "r": "post"}
_LOCAL = ("editable", "virtual", "directory", "path")

_Source = tuple[str, ...]


class Requirement(NamedTuple):
    """What a requirement means on one robot. `source` is empty for the default index."""

    name: str
    extras: frozenset[str]
    clauses: frozenset[str]
    source: _Source
    robot: Robot


def recorded(entries: list[dict[str, Any]], base: Path, extra: str = "") -> set[Requirement]:
    """The `entries` of the lock file in the folder `base` that apply with `extra`."""
    found = set()
    for entry in entries:
        parts = frozenset(entry.get("extras", [])), _clauses(entry.get("specifier", "")), _recorded_source(entry, base)
        found |= {Requirement(entry["name"], *parts, robot) for robot in robots(entry.get("marker", ""), extra)}
    return found


class Declarations:
    """Reads the requirements of `project`. It inherits sources from `root`. `members` has folders by their names."""

    def __init__(self, project: Project, root: Project, members: dict[str, Path]) -> None:
        self._owners, self._members = [project, root], members

    def read(self, lines: list[str], extra: str = "", group: str = "") -> set[Requirement]:
        found = set()
        for line in lines:
            parts = _LINE.match(line)
            assert parts is not None, "all parts are optional"
            name = library_name(line)
            extras = frozenset(map(library_name, (parts["extras"] or "").split(","))) - {""}
            remaining = robots(parts["marker"] or "", extra)
            stated = _address(parts["url"], self._owners[0].folder) if parts["url"] else ()
            for source, marker in [*self._sources(name, extra, group), (stated, "")]:
                clauses = _clauses(parts["versions"] or "") if source[:1] in ((), ("index",)) else frozenset()
                found |= {Requirement(name, extras, clauses, source, robot) for robot in remaining & robots(marker)}
                remaining -= robots(marker)
        return found

    def _sources(self, name: str, extra: str, group: str) -> Iterator[tuple[_Source, str]]:
        """The entries of `tool.uv.sources` for `name`, each with its marker."""
        for owner in self._owners:
            sources = {library_name(key): value for key, value in owner.uv.get("sources", {}).items()}
            if name in sources and not self._owners[1].uv.get("no-sources"):
                for entry in sources[name] if isinstance(sources[name], list) else [sources[name]]:
                    if library_name(entry.get("extra", extra)) == extra and entry.get("group", group) == group:
                        yield self._source(name, entry, owner.folder), entry.get("marker", "")
                return

    def _source(self, name: str, entry: dict[str, Any], folder: Path) -> _Source:
        if "git" in entry:
            return _commit(entry["git"], entry)
        if "url" in entry:
            return _archive(entry["url"], entry)
        if "path" in entry:
            return _path(folder / entry["path"])
        if "index" in entry:
            indexes = (index for owner in self._owners for index in owner.uv.get("index", []))
            return _index(next((index["url"] for index in indexes if index.get("name") == entry["index"]), ""))
        return _path(self._members.get(name, folder))


def _recorded_source(entry: dict[str, Any], base: Path) -> _Source:
    if "git" in entry:
        return _commit(entry["git"], dict(parse_qsl(urlsplit(entry["git"]).query)))
    if "url" in entry:
        return _archive(entry["url"], entry)
    if "index" in entry:
        return _index(entry["index"])
    return next((_path(base / entry[kind]) for kind in _LOCAL if kind in entry), ())


def _address(url: str, folder: Path) -> _Source:
    """The source in `name @ url`."""
    address = urlsplit(url.replace("${PROJECT_ROOT}", folder.as_posix().lstrip("/")))
    options = dict(parse_qsl(address.fragment))
    if address.scheme.startswith("git+"):
        path, _, revision = address.path.partition("@")
        return _commit(address._replace(path=path).geturl(), options | {"rev": unquote(revision)})
    if address.scheme in ("", "file"):
        # On Windows, the slash before a drive is no part of the path.
        return _path(folder / re.sub(r"^/(?=\w:)", "", unquote(address.path)))
    return _archive(url, options)


def _location(url: str) -> str:
    """uv removes credentials, and may add or remove the ending."""
    address = urlsplit(url)
    return (address.netloc.rpartition("@")[2].lower() + unquote(address.path)).rstrip("/").removesuffix(".git")


def _commit(url: str, options: dict[str, Any]) -> _Source:
    revision = options.get("rev") or options.get("tag") or options.get("branch") or ""
    return "git", _location(url), revision, options.get("subdirectory", "").strip("/")


def _archive(url: str, options: dict[str, Any]) -> _Source:
    return "url", _location(url), unquote(urlsplit(url).query), options.get("subdirectory", "").strip("/")


def _index(url: str) -> _Source:
    """An index in a folder has several spellings, and robots cannot use it."""
    return "index", _location(url) if url.startswith("http") else ""


def _path(path: Path) -> _Source:
    return "path", str(path.resolve())


def _clauses(specifier: str) -> frozenset[str]:
    return frozenset(map(_normalized, filter(None, re.sub(r"[\s()]", "", specifier.lower()).split(","))))


def _normalized(clause: str) -> str:
    """Gives equal versions of PEP 440 one spelling."""
    if (parts := _CLAUSE.fullmatch(clause)) is None:
        return clause
    release = re.sub(r"(?<!\d)0+(?=\d)", "", parts["release"])
    if parts["rest"] == ".*":
        return f"{parts['sign']}{release}.*"
    if parts["sign"] != "~=":
        release = re.sub(r"(\.0)+$", "", release)

    public, plus, local = parts["rest"].partition("+")
    suffixes = re.findall(r"([a-z]+)[-_.]?(\d*)", re.sub(r"(?<![a-z])-(?=\d)", "post", public))
    ending = "".join(f"{_SPELLINGS.get(word, word)}{int(number or 0)}" for word, number in suffixes)
    return parts["sign"] + release + ending + plus + re.sub("[-_]", ".", local)
