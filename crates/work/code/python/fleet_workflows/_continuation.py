"""Finds plain values in the input of a successor that a validator would change at every continuation."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from ._errors import UsageError
from ._shapes import Shape
from ._values import Place, encode, place_text, refuse

_ADVICE = "pass it as it is in `job.input`, or convert it in the function instead of its class"
_ABSENT = object()


def check_conversions(next_input: Any, own_input: Any, shape: Shape, place: Place) -> str | None:
    """Refuses an invalid input, and a converted value of this job that would be converted again.

    Returns a warning for another value that each conversion changes, because it may be new or derived.
    """
    once = _converted(next_input, shape, place)
    if once == next_input:
        return None
    own_converted = _converted(own_input, shape, place)
    twice = _ABSENT
    # A validator need not accept its own result.
    with suppress(Exception):
        twice = _converted(once, shape, place)

    doubt = None
    for path in _changed_paths(next_input, once, ()):
        given = _at(next_input, path)
        if given == _at(own_input, path) or _at(once, path) == _at(twice, path):
            continue
        if given == _at(own_converted, path):
            refuse(place + path, f"would be converted a second time; {_ADVICE}")
        if twice is not _ABSENT:
            doubt = f"{place_text(place + path)} changes each time that it is read; if it is converted, {_ADVICE}"
    return doubt


def _converted(input: dict[str, Any], shape: Shape, place: Place) -> Any:
    """The JSON of what the function receives for `input`."""
    members = dict(input)
    for name, value in shape.decode(input, place).items():
        # A member without a JSON form, such as a model with a secret, cannot be compared.
        with suppress(UsageError):
            members[name] = encode(value, place, is_typed=True)
    return members


def _changed_paths(given: Any, converted: Any, path: Place) -> Iterator[Place]:
    if isinstance(given, dict) and isinstance(converted, dict) and given.keys() <= converted.keys():
        for key, member in given.items():
            yield from _changed_paths(member, converted[key], (*path, key))
    elif isinstance(given, list) and isinstance(converted, list) and len(given) == len(converted):
        for index, item in enumerate(given):
            yield from _changed_paths(item, converted[index], (*path, index))
    elif given != converted:
        yield path


def _at(value: Any, path: Place) -> Any:
    try:
        for key in path:
            value = value[key]
    except (LookupError, TypeError):
        return _ABSENT
    return value
