"""Derives the shape of JSON values from a type hint."""

import types
import typing
from collections import abc
from itertools import combinations
from typing import Any

from ._errors import UsageError
from ._shapes import Choice, Described, Items, Positions, Record, Recursive, Scalar, Shape, Union

# The hints that enclose the current one.
Parents = tuple[Any, ...]


class Program:
    """What shapes know about the program. A robot sets `is_project`. Elsewhere, the workflow's file decides."""

    is_project: bool | None = None
    main: str | None = None
    is_tool_server = False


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


def shape_of(hint: Any, parents: Parents = ()) -> Shape:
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
        inner = validated(hint) if _has_model(arguments[0]) else shape_of(arguments[0], parents)
        return Described(inner, description=" ".join(texts)) if texts else inner
    if origin in (typing.Required, typing.NotRequired, typing.Final):
        return shape_of(arguments[0], parents)
    if origin in (typing.Union, types.UnionType):
        # Models ignore unknown members, so the first one that fits may be the wrong one. Pydantic takes the best.
        return validated(hint) if _has_model(hint) else _union(arguments, parents)
    if origin is typing.Literal:
        return Choice(list(arguments))
    if isinstance(origin, typing.NewType):
        return shape_of(origin.__supertype__, parents)
    if type(origin).__name__ == "TypeAliasType":
        from ._generics import bound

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


def validated(hint: Any) -> Shape:
    from ._pydantic import Validated

    return Validated(hint)


def _union(hints: tuple[Any, ...], parents: Parents) -> Shape:
    members = [(hint, shape_of(hint, parents)) for hint in hints]
    classes = [(hint, shape) for hint, shape in members if hasattr(hint, "__dataclass_fields__") and shape.schema]
    for (first, one), (second, other) in combinations(classes, 2):
        if one.schema == other.schema:
            raise UsageError(
                f"`{first.__name__}` and `{second.__name__}` have the same JSON form; "
                f'give each a field such as `kind: Literal["{first.__name__}"]`'
            )
    return Union([shape for _, shape in members])


def _container(hint: Any, parents: Parents) -> Shape | None:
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


def _class(hint: Any, parents: Parents) -> Shape | None:
    if (cls := typing.get_origin(hint) or hint) in _SCALARS:
        return _SCALARS[cls]

    from ._classes import class_shape

    return class_shape(hint, parents)


def with_default(shape: Shape, default: Any) -> Shape:
    """`shape` with `default` in its schema. None is left out, because it often only marks a missing value."""
    return shape if default is None else Described(shape, default=shape.encode(default, ("a default value",)))


def resolve(owner: Any, names: dict[str, Any] | None = None) -> dict[str, Any]:
    """The annotations of `owner`, with types in place of texts. `names` are the global variables of a function."""
    try:
        return typing.get_type_hints(owner, names, include_extras=True)
    except NameError as error:
        raise UsageError(f"cannot resolve a type: {error}; define or import it at the top of the module") from None
