"""Replaces the type variables of a generic class or alias, so that the `list[T]` of `Page[Item]` is `list[Item]`."""

import os
import typing
from functools import cache
from typing import Any

from ._errors import UsageError
from ._hints import Program


def _is_enabled() -> bool:
    """In a script, type variables stand for plain JSON. Programs of earlier releases rely on that."""
    return _packs_as_project(Program.main) if Program.is_project is None else Program.is_project


@cache
def _packs_as_project(main: str | None) -> bool:
    from ._pack import choose_layout, needs_manifest

    try:
        return main is not None and needs_manifest(choose_layout(os.path.realpath(main)))
    except (UsageError, SyntaxError):
        # It cannot be deployed, so no robot treats it differently.
        return False


def bound(inner: Any, outer: Any) -> Any:
    """The hint `inner`, which appears in the definition of `outer`, with the arguments of `outer`."""
    variables = getattr(typing.get_origin(outer), "__parameters__", ())
    if not variables or not all(isinstance(each, typing.TypeVar) for each in variables) or not _is_enabled():
        return inner

    arguments = dict(zip(variables, typing.get_args(outer), strict=False))
    if isinstance(inner, typing.TypeVar):
        return arguments.get(inner, inner)
    # The variables of a bare generic class are its own.
    unbound = getattr(inner, "__parameters__", ()) if typing.get_origin(inner) else ()
    return inner[tuple(arguments.get(each, each) for each in unbound)] if unbound else inner


def declaring(hint: Any, member: str) -> Any:
    """`hint` or that of its bases which declares `member`, with its arguments. None if there is none."""
    cls = typing.get_origin(hint) or hint
    if not isinstance(cls, type):
        return None
    is_declared = member in getattr(cls, "__annotations__", ())
    # A `TypedDict` repeats the annotations of its bases.
    if is_declared and not hasattr(cls, "__required_keys__"):
        return hint
    for base in vars(cls).get("__orig_bases__", cls.__bases__):
        if typing.get_origin(base) not in (typing.Generic, typing.Protocol):
            if (found := declaring(bound(base, hint), member)) is not None:
                return found
    return hint if is_declared else None
