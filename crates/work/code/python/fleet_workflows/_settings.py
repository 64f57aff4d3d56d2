"""Checks the settings of workflows and steps, and gives them the form of the protocol. The robot checks the rest."""

import re
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, TypeAlias, TypedDict

from ._errors import UsageError
from ._values import encode

if TYPE_CHECKING:
    from datetime import timedelta

Duration: TypeAlias = "str | timedelta"

# The units of durations by one letter: `i` stands for milliseconds, and `o` for months.
_SECONDS = {"i": 0.001, "s": 1, "m": 60, "h": 3600, "d": 86_400, "w": 604_800, "o": 2_592_000, "y": 31_536_000}
_PART = r"(\d+(?:\.\d+)?)([ismhdwoy])[a-z]*"


class Options(TypedDict, total=False):
    """The settings of a step.

    With `once`, a step never runs again after an unknown outcome. Such an outcome stops the job, unless the step has
    `catch_lost`. It then raises `StepError`, like other failures.
    """

    retries: int
    retry_delay: Duration
    timeout: Duration
    once: bool
    catch_lost: bool


def step_settings(options: Options) -> dict[str, Any]:
    """The members of a request for `options`."""
    settings: dict[str, Any] = {}
    for name, value in options.items():
        if name in ("timeout", "retry_delay"):
            settings[name.replace("_delay", "Delay")] = duration(value, name)
        elif name in ("once", "catch_lost") and isinstance(value, bool):
            settings[name.replace("_lost", "Lost")] = value
        elif name == "retries" and type(value) is int and value >= 0:
            settings[name] = value
        elif name in Options.__annotations__:
            raise UsageError(f"`{name}` must be {'an integer from 0' if name == 'retries' else 'True or False'}")
        else:
            raise UsageError(f"there is no option `{name}`; use {', '.join(Options.__annotations__)}")
    return settings


def option_name(member: str) -> str:
    """The option that stands for this member of a request."""
    return member.replace("Delay", "_delay").replace("Lost", "_lost")


def duration(value: Any, name: str) -> str | int:
    """A text as it is, or the milliseconds of a `timedelta`. A number is refused, because its unit is unclear."""
    if isinstance(value, str):
        return text(value, name)
    from datetime import timedelta

    if not isinstance(value, timedelta) or value < timedelta():
        raise UsageError(f'`{name}` must be a duration such as "30s", or a timedelta from 0, but is {value!r}')
    return -(-value // timedelta(milliseconds=1))


def length_ms(length: str | int) -> int | None:
    """The length of a `duration` such as `1h 30m` or `P1DT12H`. None for forms that only a robot can judge."""
    if isinstance(length, int):
        return length
    parts = length.replace(" ", "")
    if iso := re.fullmatch(r"P([\d.YMWD]*)(?:T([\d.HMS]+))?", parts):
        parts = iso[1].replace("M", "O") + (iso[2] or "")
    parts = re.sub("ms|milli", "i", parts.lower())
    if not re.fullmatch(f"({_PART})+", parts):
        return None
    return round(sum(float(number) * _SECONDS[unit] for number, unit in re.findall(_PART, parts)) * 1000)


def epoch_ms(value: Any, name: str) -> int:
    """The milliseconds since 1970 of a `datetime`, rounded up."""
    from datetime import UTC, datetime, timedelta

    if not isinstance(value, datetime) or value.utcoffset() is None:
        raise UsageError(f"`{name}` must be a datetime with a time zone, but is {value!r}")
    return -((datetime.fromtimestamp(0, UTC) - value) // timedelta(milliseconds=1))


def text(value: Any, name: str) -> str:
    """`value`, which must be a text that is not empty."""
    if not isinstance(value, str) or not value:
        raise UsageError(f"`{name}` must be a text that is not empty, but is {value!r}")
    return str(encode(value, (f"`{name}`",)))


def texts(values: Any, name: str) -> list[str]:
    """A list of texts. One text stands for a list with that text, not for its letters."""
    is_many = isinstance(values, Iterable) and not isinstance(values, str)
    return [text(value, name) for value in (values if is_many else [values])]
