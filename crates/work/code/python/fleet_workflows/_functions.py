"""Reads what a user's function takes and returns, and calls it as a step."""

import inspect
from collections.abc import Callable, Coroutine
from copy import deepcopy
from functools import cached_property, lru_cache, partial
from inspect import Parameter
from types import FunctionType, SimpleNamespace
from typing import Any

from ._closures import may_be_in_loop, variables, with_variables
from ._errors import UsageError
from ._hints import Program, resolve, shape_of, with_default
from ._shapes import Record, Shape
from ._step import Step, current_step
from ._values import Place, require_same

# Runs a coroutine to its end, and returns its result.
Complete = Callable[[Coroutine[Any, Any, Any]], Any]

_HAS_RUN = "the function has run, but its result cannot be stored"
_ANY_ARGUMENTS = inspect.signature(lambda *args, **kwargs: None)


class Function:
    """A function of the user. `takes_context` tells whether its first parameter is the `job` or the `step`."""

    def __init__(self, function: Callable[..., Any], *, is_workflow: bool = False) -> None:
        if not callable(function):
            raise UsageError("a step needs a function, not its result; write `job.step(name, function, argument)`")
        self.function = function
        self._inner = _innermost(function)
        self.name: str = getattr(self._inner, "__name__", type(self._inner).__name__)
        if inspect.isgeneratorfunction(self._inner) or inspect.isasyncgenfunction(self._inner):
            raise UsageError(f"`{self.name}` is a generator; return a list in place of `yield`")
        self.globals: dict[str, Any] = getattr(self._inner, "__globals__", {})
        self.file: str | None = self.globals.get("__file__")
        if is_workflow:
            Program.main = self.file
        signature = _signature(function)
        parameters = list(signature.parameters.values())
        self.takes_context = bool(parameters) and (is_workflow or _is_step(parameters[0]))
        self.signature = signature.replace(parameters=parameters[self.takes_context :])
        returned = function if isinstance(function, type) else signature.return_annotation
        self.result = self._shape(returned, "the return type")

    @property
    def summary(self) -> str | None:
        """The docstring."""
        return inspect.getdoc(self.function)

    @cached_property
    def parameters(self) -> Shape:
        """The shape of an object that has the arguments by name."""
        members, required, others = {}, [], None
        for name, parameter in self.signature.parameters.items():
            shape = self._shape(parameter.annotation, f"the parameter `{name}`")
            if parameter.kind in (Parameter.POSITIONAL_ONLY, Parameter.VAR_POSITIONAL):
                raise UsageError(f"the parameter `{name}` of `{self.name}` must accept a keyword argument")
            if parameter.kind is Parameter.VAR_KEYWORD:
                others = shape
            elif parameter.default is Parameter.empty:
                members[name] = shape
                required.append(name)
            else:
                members[name] = with_default(shape, parameter.default)
        return Record(members, required, others)

    def _shape(self, annotation: Any, what: str) -> Shape:
        if annotation is Parameter.empty:
            return Shape()
        # Each annotation is resolved alone, because the others may name types that only a type checker imports.
        owner = SimpleNamespace(__annotations__={"hint": annotation})
        try:
            return shape_of(resolve(owner, self.globals)["hint"])
        except UsageError as error:
            raise UsageError(f"{what} of `{self.name}`: {error}") from None

    def keywords(self, value: Any, place: Place) -> dict[str, Any]:
        """The arguments for the JSON object `value`. Defaults are copied, because a process serves many jobs."""
        keywords: dict[str, Any] = self.parameters.decode(value, place)
        for name, parameter in self.signature.parameters.items():
            if name not in keywords and parameter.default is not Parameter.empty:
                keywords[name] = deepcopy(parameter.default)
        return keywords

    def named(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> dict[str, Any]:
        """The given arguments by the names of their parameters."""
        try:
            return self.signature.bind(*args, **kwargs).arguments
        except TypeError as error:
            advice = "" if self.takes_context else "; a function receives the step if its first parameter is `step`"
            raise UsageError(f"cannot call `{self.name}`: {error}{advice}") from None

    def run(self, step: Step, args: tuple[Any, ...], kwargs: dict[str, Any], complete: Complete) -> Any:
        """Calls the function as `step`, and returns its result as JSON. `complete` runs an `async` function."""
        token = current_step.set(step.name)
        try:
            value = self.function(step, *args, **kwargs) if self.takes_context else self.function(*args, **kwargs)
            if inspect.iscoroutine(value):
                value = complete(value)
        finally:
            current_step.reset(token)
        place = (f"the result of `{step.name}`",)
        try:
            encoded = self.result.encode(value, place)
            restored = self.result.decode(encoded, place)
            require_same(value, restored, place)
        except UsageError as error:
            raise UsageError(f"{_HAS_RUN}: {error}") from None
        except Exception as error:
            raise UsageError(f"{_HAS_RUN}: {type(error).__name__}: {error}") from error
        return encoded


def step_function(function: Callable[..., Any]) -> Function:
    """Reads `function`. One that is defined at the top of a module is read only once."""
    if not isinstance(function, FunctionType):
        return Function(function)
    if "<locals>" not in function.__qualname__:
        return _global_function(function)
    return Function(with_variables(function, variables(function)) if may_be_in_loop(function) else function)


_global_function = lru_cache(maxsize=1024)(Function)


def _innermost(function: Any) -> Any:
    """The function inside of decorators and `partial`, or the method that makes an object callable."""
    function = inspect.unwrap(function)
    if isinstance(function, partial):
        return _innermost(function.func)
    return function if inspect.isroutine(function) or isinstance(function, type) else function.__call__


def _signature(function: Callable[..., Any]) -> inspect.Signature:
    # The signatures of built-in functions differ between versions of Python, but a step's input must not.
    if inspect.isbuiltin(function):
        return _ANY_ARGUMENTS
    try:
        return inspect.signature(function)
    except ValueError:
        return _ANY_ARGUMENTS


def _is_step(parameter: Parameter) -> bool:
    annotation = parameter.annotation
    is_annotated = annotation is Step or (isinstance(annotation, str) and annotation.split(".")[-1] == "Step")
    return is_annotated or parameter.name in ("step", "_step")
