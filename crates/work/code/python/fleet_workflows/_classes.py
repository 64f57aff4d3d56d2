"""Derives the shapes of classes. A program with plain JSON needs none, and every job pays for imports."""

import typing
from contextlib import nullcontext
from enum import Enum
from typing import Any

from ._determinism import watching_defaults
from ._hints import Parents, resolve, shape_of, validated, with_default
from ._shapes import Choice, Positions, Record, Scalar, Shape
from ._values import is_of_pydantic, text_class


def class_shape(hint: Any, parents: Parents) -> Shape | None:
    cls = typing.get_origin(hint) or hint
    if issubclass(cls, Enum):
        return Choice(list(cls))
    if hasattr(cls, "__dataclass_fields__"):
        return _dataclass(cls, _member_hints(hint), parents)
    if hasattr(cls, "__required_keys__"):
        return _typed_dict(cls, _member_hints(hint), parents)
    if issubclass(cls, tuple) and hasattr(cls, "_fields"):
        named: Any = cls
        hints = _member_hints(hint)
        return Positions([shape_of(hints.get(name, Any), parents) for name in named._fields], named._make)
    return _text(cls) or (validated(hint) if is_of_pydantic(cls) else None)


def _member_hints(hint: Any) -> dict[str, Any]:
    cls = typing.get_origin(hint) or hint
    hints = resolve(cls)
    if not hasattr(cls, "__orig_bases__"):
        return hints

    from ._generics import bound, declaring

    return {name: bound(member, declaring(hint, name)) for name, member in hints.items()}


def _text(cls: Any) -> Shape | None:
    if cls in (bytes, bytearray):
        from base64 import b64decode

        schema = {"type": "string", "contentEncoding": "base64"}
        return Scalar("bytes in Base64", (str,), lambda text: cls(b64decode(text, validate=True)), **schema)

    match text_class(cls):
        case "datetime":
            return Scalar("a time such as 2030-01-31T09:00:00Z", (str,), cls.fromisoformat, type="string")
        case "date":
            return Scalar("a date such as 2030-01-31", (str,), cls.fromisoformat, type="string", format="date")
        case "time":
            return Scalar("a time of day such as 09:00:00", (str,), cls.fromisoformat, type="string")
        case "timedelta":
            from ._durations import PATTERN, read_duration

            return Scalar("a duration such as P1DT2H30M", (str,), read_duration, type="string", pattern=PATTERN)
        case "UUID":
            return Scalar("a UUID", (str,), cls, type="string", format="uuid")
        case "PurePath":
            return Scalar("a path", (str,), cls, type="string")
        case "Decimal":
            expected = 'a decimal number such as "19.99", in quotes if it has more than 15 digits'
            return Scalar(expected, (str, int, float), lambda value: _decimal(cls, value), type=["string", "number"])
    return None


def _decimal(cls: Any, value: str | int | float) -> Any:
    number = cls(str(value))
    # A float with more digits may have been rounded already.
    if not number.is_finite() or (isinstance(value, float) and float(f"{value:.15g}") != value):
        raise ValueError
    return number


def _dataclass(cls: Any, hints: dict[str, Any], parents: Parents) -> Shape:
    from dataclasses import MISSING, fields

    members, required = {}, []
    for field in fields(cls):
        shape = shape_of(hints[field.name], parents)
        members[field.name] = shape if field.default is MISSING else with_default(shape, field.default)
        if field.init and field.default is MISSING and field.default_factory is MISSING:
            required.append(field.name)
    computed = {field.name for field in fields(cls) if not field.init}
    stable = (MISSING, list, dict, set)
    factories = {field.name: field.default_factory for field in fields(cls) if field.default_factory not in stable}

    def build(values: dict[str, Any]) -> Any:
        omitted = {f"{cls.__name__}.{name}": factory for name, factory in factories.items() if name not in values}
        with watching_defaults(omitted) if factories else nullcontext():
            instance = cls(**{name: value for name, value in values.items() if name not in computed})
        for name in computed & values.keys():
            object.__setattr__(instance, name, values[name])
        return instance

    return Record(members, required, build=build)


def _typed_dict(cls: Any, hints: dict[str, Any], parents: Parents) -> Shape:
    # `__required_keys__` overlooks these two marks in annotations that are texts.
    def is_required(name: str) -> bool:
        hint = hints[name]
        mark = typing.get_origin(hint.__origin__ if typing.get_origin(hint) is typing.Annotated else hint)
        return mark is typing.Required or (mark is not typing.NotRequired and name in cls.__required_keys__)

    return Record({name: shape_of(hint, parents) for name, hint in hints.items()}, list(filter(is_required, hints)))
