"""Reads and replaces the variables that a function takes from its surroundings.

A step runs after the workflow has gone on. Without a copy of its variables, all functions of a loop would see its last
item.
"""

import dis
import sys
from functools import partial
from types import CellType, FrameType, FunctionType
from typing import Any

# Values by their kind and their name or position.
Variables = dict[tuple[str, Any], Any]


def may_be_in_loop(function: object) -> bool:
    """Whether `function` is a lambda, or an inner function of one of the current callers."""
    if not isinstance(function, FunctionType) or "<locals>" not in function.__qualname__:
        return False
    if function.__name__ == "<lambda>":
        return True
    frame: FrameType | None = sys._getframe()
    while frame and not any(constant is function.__code__ for constant in frame.f_code.co_consts):
        frame = frame.f_back
    return frame is not None


def variables(function: Any) -> Variables:
    """The bound arguments of a `partial`, or the defaults of a function and the outer variables that it only reads."""
    if isinstance(function, partial):
        return _arguments(function.args, function.keywords)
    code = function.__code__
    assigned = {each.argval for each in dis.get_instructions(code) if each.opname == "STORE_DEREF"}
    read = {
        ("cell", name): cell.cell_contents
        for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True)
        if name not in assigned and cell != CellType()
    }
    return _arguments(function.__defaults__ or (), function.__kwdefaults__ or {}) | read


def _arguments(args: tuple[Any, ...], kwargs: dict[str, Any]) -> Variables:
    positional: Variables = {("position", index): value for index, value in enumerate(args)}
    return positional | {("keyword", name): value for name, value in kwargs.items()}


def with_variables(function: Any, values: Variables) -> Any:
    """A copy of `function` that has `values` in place of its `variables`."""
    args = tuple(value for (kind, _), value in values.items() if kind == "position")
    kwargs = {name: value for (kind, name), value in values.items() if kind == "keyword"}
    if isinstance(function, partial):
        return partial(function.func, *args, **kwargs)
    cells = tuple(
        CellType(values["cell", name]) if ("cell", name) in values else cell
        for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True)
    )
    copy = FunctionType(function.__code__, function.__globals__, None, args or None, cells)
    copy.__kwdefaults__, copy.__annotations__ = kwargs or None, function.__annotations__
    copy.__dict__.update(function.__dict__)
    return copy
