"""Finds instances of classes in the input of another job that would arrive changed.

Plain values are not compared: they are input that the receiver has yet to convert. See also `_continuation`.
"""

from collections.abc import Mapping, Sequence, Set
from enum import Enum
from functools import lru_cache
from typing import Any

from ._errors import UsageError
from ._hints import shape_of
from ._shapes import Shape
from ._values import Place, _members, _model_members, place_text, refuse, require_same, text_class

_ADVICE = "declare its exact class, without excluded fields or validators that change it, or pass the unparsed input"
_FIELD_ADVICE = "make it an ordinary field, or pass plain JSON values"


def change_of(value: Any, shape: Shape, place: Place) -> str | None:
    """Describes how an instance in `value` would change on its way through `shape`."""
    if not _has_instance(value):
        return None
    try:
        _require_kept(value, shape.decode(shape.encode(value, place), place), place)
    except UsageError as error:
        return str(error)
    except Exception as error:
        return f"{place_text(place)} cannot be restored: {type(error).__name__}: {error}"
    return None


def change_by_own_class(value: Any, place: Place) -> str | None:
    """Like `change_of` for an unknown receiver, which is taken to declare the classes of the instances."""
    if _is_instance(value):
        return change_of(value, _shape_of_class(value.__class__), place)
    for key, part in _parts(value).items():
        if change := change_by_own_class(part, (*place, key)):
            return change
    return None


@lru_cache(maxsize=1024)
def _shape_of_class(cls: Any) -> Shape:
    try:
        return shape_of(cls)
    except Exception:
        # No receiver can declare this class, so it reads plain JSON.
        return Shape()


def _is_instance(value: Any) -> bool:
    return hasattr(value, "__dataclass_fields__") or hasattr(value, "__pydantic_extra__")


def _is_data(value: Any) -> bool:
    """Other objects, such as locks, may differ after their class has made them again."""
    is_plain = isinstance(value, int | float | Sequence | Set | Mapping | Enum | None)
    return is_plain or _is_instance(value) or bool(text_class(type(value)))


def _has_instance(value: Any) -> bool:
    return _is_instance(value) or any(map(_has_instance, _parts(value).values()))


def _parts(value: Any) -> dict[Any, Any]:
    if _is_instance(value):
        return _members(value) if hasattr(value, "__dataclass_fields__") else _model_members(value)
    if isinstance(value, list | tuple):
        return dict(enumerate(value))
    return value if isinstance(value, dict) else {}


def _require_kept(value: Any, restored: Any, place: Place) -> None:
    if _is_instance(value) and _is_instance(restored):
        require_same(value, restored, place, _ADVICE)
        for name, private in (getattr(value, "__pydantic_private__", None) or {}).items():
            if _is_data(private) and private != getattr(restored, name, None):
                refuse(place, "would lose its private attributes; make them fields, or pass plain JSON values")
        _require_attributes(value, restored, place)
    elif hasattr(value, "__pydantic_extra__"):
        _require_written(value, place)

    copies = _parts(restored)
    for key, part in _parts(value).items():
        if key in copies:
            _require_kept(part, copies[key], (*place, key))


def _require_attributes(instance: Any, restored: Any, place: Place) -> None:
    """Refuses data beside the fields that the class does not make again."""
    fields = _parts(instance)
    for name, attribute in getattr(instance, "__dict__", {}).items():
        if name not in fields and _is_data(attribute) and attribute != getattr(restored, name, None):
            refuse((*place, name), f"is no field, so its value would be lost; {_FIELD_ADVICE}")


def _require_written(model: Any, place: Place) -> None:
    """Refuses a model that arrives as plain JSON without a value that it was given."""
    for name, field in type(model).model_fields.items():
        if field.exclude and name in model.model_fields_set:
            refuse((*place, name), f"is not written to JSON; {_FIELD_ADVICE}")
    for name, private in model.__private_attributes__.items():
        default = private.default_factory() if private.default_factory else private.default
        attribute = getattr(model, name, default)
        if _is_data(attribute) and attribute != default:
            refuse((*place, name), f"is not written to JSON; {_FIELD_ADVICE}")
