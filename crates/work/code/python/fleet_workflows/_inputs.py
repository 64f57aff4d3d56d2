"""Finds instances of classes in the input of another job that would arrive changed.

Plain values are not compared: they are input that the receiver has yet to convert. See also `_continuation`.
"""

from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property
from types import FunctionType
from typing import Any

from ._errors import UsageError
from ._shapes import Shape
from ._values import (
    Place,
    _is_same,
    _members,
    _model_members,
    is_iterator,
    place_text,
    refuse,
    require_same,
    text_class,
)

_ADVICE = "declare its exact class, without excluded fields or validators that change it, or pass the unparsed input"
_FIELD_ADVICE = "make it an ordinary field, or pass plain JSON values"


def change_of(value: Any, shape: Shape, place: Place) -> str | None:
    """Describes how an instance in `value` would change on its way through `shape`."""
    if not has_instance(value):
        return None
    try:
        _require_kept(value, shape.decode(shape.encode(value, place), place), place)
    except UsageError as error:
        return str(error)
    except Exception as error:
        return f"{place_text(place)} cannot be restored: {type(error).__name__}: {error}"
    return None


def _is_instance(value: Any) -> bool:
    return hasattr(value, "__dataclass_fields__") or hasattr(value, "__pydantic_extra__")


def _attributes(instance: Any) -> dict[str, Any]:
    """What `instance` has beside its fields, without the caches that it fills again."""
    fields = _parts(instance)
    attributes = getattr(instance, "__dict__", {}) | (getattr(instance, "__pydantic_private__", None) or {})
    return {
        name: attribute
        for name, attribute in attributes.items()
        if name not in fields
        and name != "__orig_class__"
        and not isinstance(getattr(type(instance), name, None), cached_property)
    }


def _has_same_data(value: Any, restored: Any, seen: dict[tuple[int, int], object]) -> bool:
    """Compares objects by their state, because most classes have no `==`. `seen` ends cycles."""
    if value is restored or (id(value), id(restored)) in seen:
        return True
    # The entry keeps both alive, so that no other objects get their ids.
    seen[id(value), id(restored)] = value, restored

    if isinstance(value, int | float | str | bytes | set | frozenset | type | None) or text_class(type(value)):
        return _is_same(value, restored) or repr(value) == repr(restored) == "nan"
    if isinstance(value, FunctionType):
        return value.__code__ is getattr(restored, "__code__", None)
    if (state := _state(value)) is None:
        return not is_iterator(value)

    other = _state(restored) if type(value) is type(restored) else None
    if other is None or state.keys() != other.keys():
        return False
    return all(_has_same_data(part, other[key], seen) for key, part in state.items())


def _state(value: Any) -> dict[Any, Any] | None:
    """What a copy of `value` would get. Locks and connections cannot be copied, and have no data."""
    if _is_instance(value):
        return _parts(value) | _attributes(value)
    if isinstance(value, list | tuple | dict):
        return _parts(value)
    try:
        recipe = value.__reduce_ex__(4)
    except Exception:
        return None
    return dict(enumerate(list(part) if isinstance(part, Iterator) else part for part in recipe))


def has_instance(value: Any) -> bool:
    return _is_instance(value) or any(map(has_instance, _parts(value).values()))


def _parts(value: Any) -> dict[Any, Any]:
    if _is_instance(value):
        return _members(value) if hasattr(value, "__dataclass_fields__") else _model_members(value)
    if isinstance(value, list | tuple):
        return dict(enumerate(value))
    return value if isinstance(value, dict) else {}


def _require_kept(value: Any, restored: Any, place: Place) -> None:
    if _is_instance(value) and _is_instance(restored):
        require_same(value, restored, place, _ADVICE)
        _require_attributes(value, restored, place)
    elif hasattr(value, "__pydantic_extra__"):
        _require_written(value, place)
    elif _is_instance(value) and _attributes(value):
        _require_attributes(value, _rebuilt(value), place)

    copies = _parts(restored)
    for key, part in _parts(value).items():
        if key in copies:
            _require_kept(part, copies[key], (*place, key))


def _rebuilt(instance: Any) -> Any:
    """A dataclass as its fields alone make it, or None if they are not enough."""
    from dataclasses import replace

    with suppress(Exception):
        return replace(instance)
    return None


def _require_attributes(instance: Any, restored: Any, place: Place) -> None:
    """Refuses data beside the fields that the class does not make again."""
    for name, attribute in _attributes(instance).items():
        if not _has_same_data(attribute, getattr(restored, name, None), {}):
            refuse((*place, name), f"is no field, so its value would be lost; {_FIELD_ADVICE}")


def _require_written(model: Any, place: Place) -> None:
    """Refuses a model that arrives as plain JSON without a value that it was given."""
    for name, field in type(model).model_fields.items():
        if field.exclude and name in model.model_fields_set:
            refuse((*place, name), f"is not written to JSON; {_FIELD_ADVICE}")
    for name, private in model.__private_attributes__.items():
        default = private.default_factory() if private.default_factory else private.default
        if not _has_same_data(getattr(model, name, default), default, {}):
            refuse((*place, name), f"is not written to JSON; {_FIELD_ADVICE}")
