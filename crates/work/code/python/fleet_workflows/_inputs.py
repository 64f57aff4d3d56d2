"""Finds instances of classes in the input of another job that would arrive changed.

Plain values are not compared: they are input that the receiver has yet to convert.
"""

from typing import Any

from ._errors import UsageError
from ._shapes import Shape
from ._values import Place, _members, _model_members, refuse, require_same

_ADVICE = "declare its exact class, without excluded fields or validators that change it, or pass plain JSON values"


def change_of(value: Any, shape: Shape, subject: str) -> str | None:
    """Describes how an instance in `value` would change on its way through `shape`."""
    if not _has_instance(value):
        return None
    place = (subject,)
    try:
        _require_kept(value, shape.decode(shape.encode(value, place), place), place)
    except UsageError as error:
        return str(error)
    except Exception as error:
        return f"{subject} cannot be restored: {type(error).__name__}: {error}"
    return None


def _is_instance(value: Any) -> bool:
    return hasattr(value, "__dataclass_fields__") or hasattr(value, "__pydantic_extra__")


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
        if getattr(value, "__pydantic_private__", None) != getattr(restored, "__pydantic_private__", None):
            refuse(place, "would lose its private attributes; make them fields, or pass plain JSON values")

    copies = _parts(restored)
    for key, part in _parts(value).items():
        if key in copies:
            _require_kept(part, copies[key], (*place, key))
