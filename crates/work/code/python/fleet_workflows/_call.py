"""A function with the arguments and variables that it had when the workflow requested its step."""

from collections.abc import Callable
from copy import copy, deepcopy
from typing import Any

from ._functions import Complete, Function
from ._step import Step

# Values of exactly these types cannot change, so they need no copies.
_IMMUTABLE = frozenset((str, int, float, bool, type(None)))


class Call:
    """`may_change` tells whether the workflow can change the function's variables before an attempt has ended."""

    def __init__(self, function: Function, args: tuple[Any, ...], kwargs: dict[str, Any], may_change: bool) -> None:
        self._function = function
        self._is_immutable = _IMMUTABLE.issuperset(map(type, (*args, *kwargs.values())))
        self._arguments = (args, kwargs) if self._is_immutable else (deepcopy(args), deepcopy(kwargs))
        self._snapshot = None
        if may_change:
            from ._snapshot import Snapshot

            self._snapshot = Snapshot(function.function)

    def run(self, step: Step, complete: Complete, refuse: Callable[[str], None]) -> Any:
        """Makes one attempt with its own copy of the data, and returns the result as JSON."""
        args, kwargs = self._arguments if self._is_immutable else deepcopy(self._arguments)
        if self._snapshot is None:
            return self._function.run(step, args, kwargs, complete)

        def run_restored(restored: Callable[..., Any]) -> Any:
            function = copy(self._function)
            function.function = restored
            return function.run(step, args, kwargs, complete)

        return self._snapshot.attempt(run_restored, refuse)
