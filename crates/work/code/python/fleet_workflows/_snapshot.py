"""Keeps the lists, dicts, sets and dataclasses that a started function uses, as they were at its start.

Other objects, such as clients, stay shared. So do the items of a large value, because a loop over them would copy all
for each step. A step must not change the workflow's variables. In a job that is older than this rule, changes of a copy
reach the original when the attempt ends.
"""

from collections.abc import Callable, Iterable
from copy import copy
from operator import is_
from typing import Any

from ._closures import variables, with_variables

_ITEMS_MAX = 1000
_ADVICE = "pass data as arguments and results"

# Objects by their `id`, each with a shallow copy.
_Copies = dict[int, tuple[Any, Any]]


class Snapshot:
    """The data in the variables of `function`."""

    def __init__(self, function: Callable[..., Any]) -> None:
        self._function, self._variables = function, variables(function)
        self._kept: _Copies = {}
        self._large: set[int] = set()
        for value in self._variables.values():
            if (copies := _copies(value)) is not None:
                self._kept |= copies
            else:
                self._kept[id(value)] = value, copy(value)
                self._large.add(id(value))

    def attempt(self, run: Callable[[Callable[..., Any]], Any], refuse: Callable[[str], None]) -> Any:
        """Passes the function to `run`, with its own copy of the data."""
        copies = {key: copy(kept) for key, (_, kept) in self._kept.items()}
        for key in copies.keys() - self._large:
            _replace_items(_container(copies[key]), copies)
        before = {key: copy(_container(each)) for key, each in copies.items()}
        originals = {id(copies[key]): original for key, (original, _) in self._kept.items()}
        values = {name: copies.get(id(value), value) for name, value in self._variables.items()}
        try:
            return run(with_variables(self._function, values))
        finally:
            for key, (original, _) in self._kept.items():
                if not _is_same(before[key], after := _container(copies[key])):
                    refuse(f"a step changes a variable of the workflow, which a replay does not repeat; {_ADVICE}")
                    _apply_change(_container(original), before[key], after, originals)


def _container(value: Any) -> Any:
    """The list, dict or set that holds the items of `value`. None for objects that stay shared."""
    if isinstance(value, list | dict | set) and type(value).__module__ in ("builtins", "collections"):
        return value
    return getattr(value, "__dict__", None) if hasattr(type(value), "__dataclass_fields__") else None


def _items(container: Any) -> Iterable[Any]:
    return container.values() if isinstance(container, dict) else container


def _copies(value: Any) -> _Copies | None:
    """Shallow copies of `value` and of all that it contains. None if it is too large."""
    copies: _Copies = {}
    pending, count = [value], 0
    while pending:
        original = pending.pop()
        if id(original) in copies or (container := _container(original)) is None:
            continue
        count += len(container)
        if count > _ITEMS_MAX:
            return None
        copies[id(original)] = original, (kept := copy(original))
        if not isinstance(container, set):
            pending += _items(_container(kept))
    return copies


def _replace_items(container: Any, replacements: dict[int, Any]) -> None:
    if not isinstance(container, set):
        for key, item in list(container.items() if isinstance(container, dict) else enumerate(container)):
            container[key] = replacements.get(id(item), item)


def _is_same(left: Any, right: Any) -> bool:
    if isinstance(left, set):
        return bool(left == right)
    # Another thread may change a dict during the comparison.
    left, right = copy(left), copy(right)
    return len(left) == len(right) and all(map(is_, left, right)) and all(map(is_, _items(left), _items(right)))


def _apply_change(target: Any, before: Any, after: Any, originals: dict[int, Any]) -> None:
    """Changes `target` as the step has changed its copy, and keeps what other steps have added."""
    if isinstance(target, set):
        target -= before - after
        target |= after - before
    elif isinstance(target, dict):
        for key in before.keys() - after.keys():
            target.pop(key, None)
        for key, item in after.items():
            if key not in before or before[key] is not item:
                target[key] = originals.get(id(item), item)
    elif _is_same(before, after[: len(before)]):
        target += [originals.get(id(item), item) for item in after[len(before) :]]
    else:
        target[:] = [originals.get(id(item), item) for item in after]
