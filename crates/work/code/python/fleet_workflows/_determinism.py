"""Notices when a workflow function reads the clock or draws a random value, which a replay would not repeat.

`datetime.now` cannot be replaced, and modules keep their own references to the other functions. So a profile function
observes the calls of built-in functions, on the workflow's thread only. Calls by libraries do not count, because most
of them, such as the time of a log line, never reach the workflow. Those for an instance that the workflow builds do.
"""

import re
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import lru_cache, partial
from opcode import opname
from types import BuiltinFunctionType, CodeType, FrameType
from typing import Any

from ._places import PACKAGE, _module, caller_outside, is_own, place

_CLOCK = "reads the clock", "`job.now()`"
_RANDOM = "draws a random value", "`job.random()` or `job.uuid()`"
_CLOCKS = ("time", "monotonic", "perf_counter")
# With this many arguments, these convert a given time instead.
_CALENDARS = {"strftime": 2, "ctime": 1, "asctime": 1, "gmtime": 1, "localtime": 1}
# Built-in functions by their module or class, and their name.
_SOURCES = {
    **{("time", name + unit): _CLOCK for name in _CLOCKS for unit in ("", "_ns")},
    **{("time", name): _CLOCK for name in _CALENDARS},
    **{("datetime", name): _CLOCK for name in ("now", "utcnow", "today")},
    ("date", "today"): _CLOCK,
    ("posix", "urandom"): _RANDOM,
    ("nt", "urandom"): _RANDOM,
    ("_uuid", "generate_time_safe"): _RANDOM,
}
_GENERATOR_METHODS = ("seed", "random", "getrandbits")
CHANCE_NAMES = {name for _, name in _SOURCES} | set(_GENERATOR_METHODS)
# These modules call the built-in functions for their caller.
_INTERMEDIARIES = ("random", "secrets", "uuid", "pydantic", "<string>")
_MENTION = r"(?<!job\.)\b(time|now|utcnow|today|u?random|uuid[1467]|import secrets|secrets import)\b"
_FACTORY = r"\bdefault_factory\b(?!\s*=\s*(list|dict|set)\b)"


def mentions_chance(sources: Iterable[str]) -> bool:
    """Whether a program may need `watching`, which slows its workflow function down."""
    if any(re.search(f"{_MENTION}|{_FACTORY}", source) for source in sources):
        return True
    if "dataclasses" not in sys.modules:
        return False

    from ._loaded import has_default_factories

    return has_default_factories()


@contextmanager
def watching(root: str, complain: Callable[[str], None]) -> Iterator[None]:
    """Reports such calls by the files in `root`. It gives way to a profiler, which could not be restored."""
    previous = sys.getprofile()
    if previous is not None and not isinstance(getattr(previous, "__self__", None), _Watch):
        yield
        return
    sys.setprofile(_Watch(root, complain).observe)
    try:
        yield
    finally:
        sys.setprofile(previous)


@contextmanager
def watching_defaults(factories: dict[str, Any]) -> Iterator[None]:
    """Surrounds the construction of a decoded dataclass. `factories` has those of its omitted fields, by their names.

    No factory gets a trial call, because that could change the values of a waiting job.
    """
    watch = getattr(sys.getprofile(), "__self__", None)
    if not isinstance(watch, _Watch):
        yield
        return

    watch.omitted = list(factories)
    try:
        for factory in factories.values():
            # A profile function does not see the call that `partial` makes.
            if isinstance(function := _function_of_partial(factory), BuiltinFunctionType):
                watch.check_default(sys._getframe(), function)
        yield
    finally:
        watch.omitted = None


def _is_in_post_init(frame: FrameType | None) -> bool:
    while frame and frame.f_code.co_name != "__post_init__":
        frame = frame.f_back
    return frame is not None


def _function_of_partial(factory: Any) -> Any:
    """None if `factory` is no `partial`, or only converts a given time."""
    if not isinstance(factory, partial):
        return None
    count = _CALENDARS.get(getattr(factory.func, "__name__", ""))
    return None if count and len(factory.args) >= count and factory.args[-1] is not None else factory.func


def converts_given_time(frame: FrameType, function: Any) -> bool:
    """A profile function sees no arguments, but the running instruction has their number."""
    if function.__name__ not in _CALENDARS:
        return False
    operation, count = frame.f_code.co_code[frame.f_lasti : frame.f_lasti + 2]
    if opname[operation] not in ("CALL", "PRECALL") or count < _CALENDARS[function.__name__]:
        return False

    # `None` stands for the current time.
    load, operand = _last_argument(frame.f_code, frame.f_lasti)
    if load.startswith(("LOAD_FAST", "LOAD_DEREF", "LOAD_GLOBAL")):
        return frame.f_locals.get(operand, frame.f_globals.get(operand, 0)) is not None
    return (load, operand) != ("LOAD_CONST", None)


@lru_cache(maxsize=256)
def _last_argument(code: CodeType, call_offset: int) -> tuple[str, Any]:
    """The name and operand of the instruction before a call. They are empty for a conditional expression."""
    from dis import get_instructions

    last: tuple[str, Any] = "", None
    for instruction in get_instructions(code):
        if instruction.offset < call_offset and instruction.opname != "PRECALL":
            last = instruction.opname, instruction.argval
        elif instruction.offset <= call_offset and instruction.is_jump_target:
            last = "", None
    return last


def _is_constructor(frame: FrameType) -> bool:
    """Whether `frame` builds a dataclass or a model."""
    return _module(frame) == "pydantic" or (_module(frame), frame.f_code.co_name) == ("<string>", "__init__")


def _receiver(frame: FrameType, root: str) -> FrameType:
    """The frame that gets the value which `frame` reads, also as a field of a library's class that it instantiates."""
    caller = caller_outside(frame, _INTERMEDIARIES)
    is_for_instance = False
    while frame.f_back and not is_own(frame, root):
        if _module(frame) in ("logging", "importlib", __package__):
            return caller
        is_for_instance = _is_constructor(frame)
        frame = frame.f_back
    return frame if is_for_instance else caller


def _unseen_factories(constructor: FrameType) -> Iterator[Any]:
    """The built-in functions that have made defaults. A profile function sees no calls by `partial` or Pydantic."""
    from ._loaded import fields_of

    arguments = constructor.f_locals
    instance = arguments.get("self")
    for name, field in fields_of(type(instance)).items():
        factory = _function_of_partial(field.default_factory) or field.default_factory
        if isinstance(factory, BuiltinFunctionType) and factory.__name__ in CHANCE_NAMES:
            is_omitted = type(arguments.get(name)).__name__ == "_HAS_DEFAULT_FACTORY_CLASS"
            if is_omitted or name not in getattr(instance, "__pydantic_fields_set__", (name,)):
                yield factory


class _Watch:
    def __init__(self, root: str, complain: Callable[[str], None]) -> None:
        self._root, self._complain = root, complain
        self._is_seeded = False
        self.omitted: list[str] | None = None
        """While a dataclass is decoded: the fields that keep the values of their factories."""

    def observe(self, frame: FrameType, event: str, function: Any) -> None:
        if event == "c_call" and function.__name__ in CHANCE_NAMES:
            if not frame.f_code.co_filename.startswith(PACKAGE) and not converts_given_time(frame, function):
                self._check(frame, function)
        elif event == "return" and frame.f_code.co_name == "__init__" and _is_constructor(frame):
            for factory in _unseen_factories(frame):
                self._check(frame, factory)

    def _check(self, frame: FrameType, function: Any) -> None:
        if self.omitted is not None and not _is_in_post_init(frame):
            self.check_default(frame, function)
            return

        caller = _receiver(frame, self._root)
        if is_own(caller, self._root) and (source := self._source(frame, function)):
            self._complain(
                f"the workflow is not deterministic: it {source[0]} outside a step, and a replay gets another value; "
                f"use {source[1]}, or move this code into a step ({place(caller, self._root)})"
            )

    def check_default(self, frame: FrameType, function: Any) -> None:
        if self.omitted and (source := self._source(frame, function)):
            names = " or ".join(f"`{name}`" for name in self.omitted)
            self._complain(
                f"the workflow is not deterministic: the default of {names} {source[0]}, "
                f"and a replay gets another value; pass it, or use None and then {source[1]}"
            )

    def _source(self, frame: FrameType, function: Any) -> tuple[str, str] | None:
        owner, random = function.__self__, sys.modules.get("random")
        if not isinstance(owner, getattr(random, "Random", ())):
            return _SOURCES.get((getattr(owner, "__name__", ""), function.__name__))
        # A generator with a given seed repeats its values. `a` is the parameter of `Random.seed`.
        is_shared = owner is getattr(random, "_inst", None)
        if function.__name__ != "seed":
            return _RANDOM if is_shared and not self._is_seeded else None
        self._is_seeded |= is_shared
        return _RANDOM if frame.f_locals.get("a") is None else None
