"""Compares the markers of requirements by their meaning, because uv rewrites their text."""

import ast
import operator
import re
from collections.abc import Callable
from functools import cache
from typing import Any

from ._metadata import satisfies

Version = tuple[int, int, int]
# A system's position in `_SYSTEMS`, and a version of Python.
Robot = tuple[int, Version]

_SYSTEMS = [
    {"sys_platform": platform, "platform_system": system, "os_name": name, "platform_machine": machine}
    | {"implementation_name": "cpython", "platform_python_implementation": "CPython"}
    for platform, system, name, machines in [
        ("linux", "Linux", "posix", ["x86_64", "aarch64"]),
        ("win32", "Windows", "nt", ["AMD64", "ARM64"]),
        ("darwin", "Darwin", "posix", ["x86_64", "arm64"]),
    ]
    for machine in machines
]
# The first and a late release of each version of Python on which this package may run.
VERSIONS: list[Version] = [(3, minor, patch) for minor in range(11, 25) for patch in (0, 99)]

_OPERAND = r"""([\w.]+|'[^']*'|"[^"]*")"""
_COMPARISON = re.compile(rf"{_OPERAND}\s*([<>]=?|[=!~]=|\bnot\s+in\b|\bin\b)\s*{_OPERAND}")
_MIRRORED = str.maketrans("<>", "><")
_OF_TEXTS: dict[str, Callable[[Any, Any], Any]] = {"==": operator.eq, "!=": operator.ne}
_OF_TEXTS |= {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge, "~=": operator.eq}
_OF_TEXTS |= {"in": lambda part, whole: part in whole, "notin": lambda part, whole: part not in whole}


def allows(specifier: str, version: Version) -> bool:
    """Like `satisfies`, but a pre-release in `specifier` counts as its release."""
    return satisfies(version, re.sub(r"(?<=\d)\.?(a|b|rc|dev|post)\d*", "", specifier))


@cache
def robots(marker: str, extra: str = "") -> frozenset[Robot]:
    """The robots on which `marker` holds, if `extra` is requested. An empty marker always holds."""
    found = set()
    for index, system in enumerate(_SYSTEMS):
        for version in VERSIONS:
            if not marker.strip() or _holds(marker, system | {"extra": extra}, version):
                found.add((index, version))
    return frozenset(found)


def _holds(marker: str, variables: dict[str, str], version: Version) -> bool:
    return _value(_COMPARISON.sub(lambda match: str(_compare(match, variables, version)), marker).strip())


def _compare(match: re.Match[str], variables: dict[str, str], version: Version) -> bool:
    left, sign, right = match[1], "".join(match[2].split()), match[3]
    if left[0] in "'\"" and not sign.endswith("in"):
        left, sign, right = right, sign.translate(_MIRRORED), left

    minor = {"python_version": f"{version[0]}.{version[1]}"}
    if not sign.endswith("in") and left in ("python_version", "python_full_version", "implementation_version"):
        return allows(sign + right[1:-1], (version[0], version[1], 0) if left in minor else version)
    texts = [each[1:-1] if each[0] in "'\"" else (variables | minor).get(each, "") for each in (left, right)]
    return bool(_OF_TEXTS[sign](*texts))


@cache
def _value(expression: str) -> bool:
    """Evaluates `True` and `False` with `and`, `or` and parentheses."""

    def value(node: ast.expr) -> bool:
        if isinstance(node, ast.BoolOp):
            return (all if isinstance(node.op, ast.And) else any)(map(value, node.values))
        return bool(ast.literal_eval(node))

    return value(ast.parse(expression, mode="eval").body)
