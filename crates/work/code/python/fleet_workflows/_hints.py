"""Derives the shape of JSON values from a type hint."""

import types
import typing
from collections import abc
from enum import Enum
from itertools import combinations
from typing import Any

from ._errors import UsageError
from ._generics import bound, declaring
from ._shapes import Choice, Described, Items, Positions, Record, Recursive, Scalar, Shape, Union
from ._values import is_of_pydantic, text_class

# The hints that enclose the current one.
_Parents = tuple[Any, ...]


def _exact(convert: type) -> abc.Callable[[Any], Any]:
    def converted(number: Any) -> Any:
        if convert(number) != number:
            raise ValueError
        return convert(number)

    return converted


_SCALARS: dict[Any, Shape] = {
    str: Scalar("a text", (str,), str, type="string"),
    bool: Scalar("true or false", (bool,), bool, type="boolean"),
    int: Scalar("an integer", (int, float), _exact(int), type="integer"),
    float: Scalar("a number", (int, float), _exact(float), type="number"),
    types.NoneType: Scalar("null", (types.NoneType,), lambda _: None, type="null"),
}


def shape_of(hint: Any, parents: _Parents = ()) -> Shape:
    """The shape for `hint`. Raises `UsageError` if JSON cannot hold such values."""
    hint = types.NoneType if hint is None else hint
    if hint in (Any, object, typing.NoReturn, typing.Never) or isinstance(hint, typing.TypeVar | typing.ForwardRef):
        return Shape()
    if hint in parents:
        return Recursive(lambda: shape_of(hint))
    parents = (*parents, hint)
    origin, arguments = typing.get_origin(hint) or hint, typing.get_args(hint)
    if origin is typing.Annotated:
        texts = [text for text in arguments[1:] if isinstance(text, str)]
        inner = _validated(hint) if _has_model(arguments[0]) else shape_of(arguments[0], parents)
        return Described(inner, description=" ".join(texts)) if texts else inner
    if origin in (typing.Required, typing.NotRequired, typing.Final):
        return shape_of(arguments[0], parents)
    if origin in (typing.Union, types.UnionType):
        # Models ignore unknown members, so the first one that fits may be the wrong one. Pydantic takes the best.
        return _validated(hint) if _has_model(hint) else _union(arguments, parents)
    if origin is typing.Literal:
        return Choice(list(arguments))
    if isinstance(origin, typing.NewType):
        return shape_of(origin.__supertype__, parents)
    if type(origin).__name__ == "TypeAliasType":
        return shape_of(bound(origin.__value__, hint), parents)
    if isinstance(origin, type) and (shape := _container(hint, parents) or _class(hint, parents)):
        return shape
    raise UsageError(
        f"the type `{getattr(hint, '__name__', hint)}` has no JSON form; use a dataclass, a TypedDict, a dict or a list"
    )


def _has_model(hint: Any) -> bool:
    origin = typing.get_origin(hint)
    if origin is None:
        return isinstance(hint, type) and hasattr(hint, "__pydantic_extra__")
    if origin is typing.Annotated:
        return _has_model(hint.__origin__)
    return origin in (typing.Union, types.UnionType, list, dict) and any(map(_has_model, typing.get_args(hint)))


def _validated(hint: Any) -> Shape:
    from ._pydantic import Validated

    return Validated(hint)


def _union(hints: tuple[Any, ...], parents: _Parents) -> Shape:
    members = [(hint, shape_of(hint, parents)) for hint in hints]
    classes = [(hint, shape) for hint, shape in members if hasattr(hint, "__dataclass_fields__") and shape.schema]
    for (first, one), (second, other) in combinations(classes, 2):
        if one.schema == other.schema:
            raise UsageError(
                f"`{first.__name__}` and `{second.__name__}` have the same JSON form; "
                f'give each a field such as `kind: Literal["{first.__name__}"]`'
            )
    return Union([shape for _, shape in members])


def _container(hint: Any, parents: _Parents) -> Shape | None:
    origin, arguments = typing.get_origin(hint) or hint, typing.get_args(hint)
    if origin in (list, abc.Sequence, abc.Iterable, abc.Collection):
        return Items(shape_of(arguments[0] if arguments else Any, parents), list)
    if origin in (set, frozenset, abc.Set, abc.MutableSet):
        from ._collections import Distinct

        return Distinct(shape_of(arguments[0] if arguments else Any, parents), origin if origin is frozenset else set)
    if origin is tuple and (not arguments or arguments[-1] is ...):
        return Items(shape_of(arguments[0] if arguments else Any, parents), tuple)
    if origin is tuple:
        return Positions([shape_of(item, parents) for item in arguments], tuple)
    if origin in (dict, abc.Mapping, abc.MutableMapping):
        key, item = arguments or (str, Any)
        if getattr(key, "__supertype__", key) in (str, Any):
            return Record({}, [], shape_of(item, parents))

        from ._collections import Keyed

        key_shape = shape_of(key, parents)
        if key_shape.schema.get("type") in ("array", "object"):
            raise UsageError(f"the type `{hint}` has no JSON form, because its keys must be single values")
        return Keyed(key_shape, shape_of(item, parents))
    return None


def _class(hint: Any, parents: _Parents) -> Shape | None:
    cls = typing.get_origin(hint) or hint
    if cls in _SCALARS:
        return _SCALARS[cls]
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
    return _text(cls) or (_validated(hint) if is_of_pydantic(cls) else None)


def _member_hints(hint: Any) -> dict[str, Any]:
    cls = typing.get_origin(hint) or hint
    hints = resolve(cls)
    if not hasattr(cls, "__orig_bases__"):
        return hints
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


def _dataclass(cls: Any, hints: dict[str, Any], parents: _Parents) -> Shape:
    from dataclasses import MISSING, fields

    members, required = {}, []
    for field in fields(cls):
        shape = shape_of(hints[field.name], parents)
        members[field.name] = shape if field.default is MISSING else with_default(shape, field.default)
        if field.init and field.default is MISSING and field.default_factory is MISSING:
            required.append(field.name)
    computed = {field.name for field in fields(cls) if not field.init}

    def build(values: dict[str, Any]) -> Any:
        instance = cls(**{name: value for name, value in values.items() if name not in computed})
        for name in computed & values.keys():
            object.__setattr__(instance, name, values[name])
        return instance

    return Record(members, required, build=build)


def _typed_dict(cls: Any, hints: dict[str, Any], parents: _Parents) -> Shape:
    # `__required_keys__` overlooks these two marks in annotations that are texts.
    def is_required(name: str) -> bool:
        hint = hints[name]
        mark = typing.get_origin(hint.__origin__ if typing.get_origin(hint) is typing.Annotated else hint)
        return mark is typing.Required or (mark is not typing.NotRequired and name in cls.__required_keys__)

    return Record({name: shape_of(hint, parents) for name, hint in hints.items()}, list(filter(is_required, hints)))


def with_default(shape: Shape, default: Any) -> Shape:
    """`shape` with `default` in its schema. None is left out, because it often only marks a missing value."""
    return shape if default is None else Described(shape, default=shape.encode(default, ("a default value",)))


def resolve(owner: Any, names: dict[str, Any] | None = None) -> dict[str, Any]:
    """The annotations of `owner`, with types in place of texts. `names` are the global variables of a function."""
    try:
        return typing.get_type_hints(owner, names, include_extras=True)
    except NameError as error:
        raise UsageError(f"cannot resolve a type: {error}; define or import it at the top of the module") from None
