"""Finds plain values in the input of a successor that a validator would change at every continuation."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from ._errors import UsageError
from ._shapes import Shape
from ._values import Place, _checked_key, _members, encode, is_of_pydantic, refuse

_ADVICE = "pass it as it is in `job.input`, or convert it in the function instead of its class"
ABSENT = object()


def check_conversions(next_input: Any, own_input: Any, shape: Shape, place: Place) -> None:
    """Refuses an invalid input, and a converted value of this job that would be converted again."""
    once = converted(next_input, shape, place)
    if once == next_input:
        return
    own_converted = converted(own_input, shape, place)
    twice = ABSENT
    # A validator need not accept its own result.
    with suppress(Exception):
        twice = converted(once, shape, place)

    for path in _changed_paths(next_input, once, ()):
        given = value_at(next_input, path)
        if given == value_at(own_input, path) or value_at(once, path) == value_at(twice, path):
            continue
        if given == value_at(own_converted, path):
            refuse(place + path, f"would be converted a second time; {_ADVICE}")


def converted(input: dict[str, Any], shape: Shape, place: Place) -> Any:
    """The JSON of what the function receives for `input`."""
    members = comparable(shape.decode(input, place))
    return input | {name: member for name, member in members.items() if member is not ABSENT}


def comparable(value: Any) -> Any:
    """The JSON of `value` with the texts of its secrets, so never store or show it. A part without JSON is `ABSENT`."""
    place = ("the value",)
    try:
        if is_of_pydantic(type(value)):
            from ._pydantic import dump

            return dump(value, place, reveals=True)
        if hasattr(type(value), "__dataclass_fields__"):
            value = _members(value)
        if isinstance(value, dict):
            return {_checked_key(key, place, True): comparable(member) for key, member in value.items()}
        if isinstance(value, list | tuple):
            return [comparable(item) for item in value]
        return encode(value, place, is_typed=True)
    except (UsageError, AttributeError):
        # A field with `init=False` may have no value.
        return ABSENT


def _changed_paths(given: Any, parsed: Any, path: Place) -> Iterator[Place]:
    if isinstance(given, dict) and isinstance(parsed, dict) and given.keys() <= parsed.keys():
        for key, member in given.items():
            yield from _changed_paths(member, parsed[key], (*path, key))
    elif isinstance(given, list) and isinstance(parsed, list) and len(given) == len(parsed):
        for index, item in enumerate(given):
            yield from _changed_paths(item, parsed[index], (*path, index))
    elif given != parsed:
        yield path


def value_at(value: Any, path: Place) -> Any:
    try:
        for key in path:
            value = value[key]
    except (LookupError, TypeError):
        return ABSENT
    return value
