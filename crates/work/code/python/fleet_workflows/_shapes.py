"""The shapes of values. A shape describes itself as a JSON Schema, and turns matching JSON into Python values.

`_hints` derives shapes from type hints. Decoding always builds new containers, so two readers never share one.
"""

import json
from collections.abc import Callable
from functools import cached_property
from typing import Any, NoReturn

from ._errors import UsageError
from ._values import Place, encode, refuse, require_same

Schema = dict[str, Any]


class Shape:
    """Any JSON value. Subclasses accept less."""

    def __init__(self, **schema: Any) -> None:
        self.schema: Schema = schema

    def decode(self, value: Any, place: Place) -> Any:
        """The Python value for the JSON `value`. Raises `UsageError` if it has another shape."""
        return json.loads(json.dumps(value)) if isinstance(value, list | dict) else value

    def encode(self, value: Any, place: Place) -> Any:
        """The JSON for `value`. Sets, bytes and keys that are not texts must come back through this shape."""
        try:
            return encode(value, place)
        except UsageError:
            if type(self) is Shape:
                raise
        encoded = encode(value, place, is_typed=True)
        require_same(value, self.decode(encoded, place), place)
        return encoded


def refuse_shape(value: Any, place: Place, expected: str) -> NoReturn:
    shown = json.dumps(value, ensure_ascii=False)
    refuse(place, f"must be {expected}, but is {shown if len(shown) <= 60 else shown[:60] + '…'}")


class Scalar(Shape):
    """A value of one of the classes `accepted`, for which `convert` succeeds."""

    def __init__(self, expected: str, accepted: tuple[type, ...], convert: Callable[[Any], Any], **schema: Any) -> None:
        super().__init__(**schema)
        self._expected, self._accepted, self._convert = expected, accepted, convert

    def decode(self, value: Any, place: Place) -> Any:
        if isinstance(value, self._accepted) and isinstance(value, bool) == (bool in self._accepted):
            try:
                return self._convert(value)
            except (ValueError, ArithmeticError):
                pass
        refuse_shape(value, place, self._expected)


class Choice(Shape):
    """One of the values of an `Enum` or a `Literal`."""

    def __init__(self, options: list[Any]) -> None:
        self._options = [(encode(option, ("a choice",)), option) for option in options]
        super().__init__(enum=[encoded for encoded, _ in self._options])

    def decode(self, value: Any, place: Place) -> Any:
        for encoded, option in self._options:
            if encoded == value and isinstance(encoded, bool) == isinstance(value, bool):
                return option
        refuse_shape(value, place, f"one of {json.dumps(self.schema['enum'], ensure_ascii=False)}")


class Union(Shape):
    """The first of several shapes that fits."""

    def __init__(self, members: list[Shape]) -> None:
        super().__init__(anyOf=[member.schema for member in members])
        self._members = members

    def decode(self, value: Any, place: Place) -> Any:
        problems = []
        for member in self._members:
            try:
                return member.decode(value, place)
            except UsageError as problem:
                problems.append(str(problem))
        raise UsageError("; or ".join(problems))


class Items(Shape):
    """A list or tuple of any length."""

    def __init__(self, item: Shape, build: Callable[[Any], Any]) -> None:
        super().__init__(type="array", items=item.schema)
        self._item, self._build = item, build

    def decode(self, value: Any, place: Place) -> Any:
        if not isinstance(value, list):
            refuse_shape(value, place, "a list")
        return self._build(self._item.decode(item, (*place, index)) for index, item in enumerate(value))


class Positions(Shape):
    """A tuple with a shape for each position."""

    def __init__(self, items: list[Shape], build: Callable[[Any], Any]) -> None:
        prefix = {"prefixItems": [item.schema for item in items]} if items else {}
        super().__init__(type="array", minItems=len(items), maxItems=len(items), **prefix)
        self._items, self._build = items, build

    def decode(self, value: Any, place: Place) -> Any:
        if not isinstance(value, list) or len(value) != len(self._items):
            refuse_shape(value, place, f"a list of {len(self._items)} items")
        return self._build(shape.decode(value[index], (*place, index)) for index, shape in enumerate(self._items))


class Record(Shape):
    """An object with known `members`. Further members are refused, unless `others` gives their shape."""

    def __init__(
        self,
        members: dict[str, Shape],
        required: list[str],
        others: Shape | None = None,
        build: Callable[[dict[str, Any]], Any] = dict,
    ) -> None:
        super().__init__(type="object", properties={name: member.schema for name, member in members.items()})
        if required:
            self.schema["required"] = required
        self.schema["additionalProperties"] = others.schema if others else False
        self._members, self._required, self._others, self._build = members, required, others, build

    def decode(self, value: Any, place: Place) -> Any:
        if not isinstance(value, dict):
            refuse_shape(value, place, "an object")
        decoded = {name: self._shape(name, place).decode(item, (*place, name)) for name, item in value.items()}
        for name in self._required:
            if name not in value:
                refuse(place, f"lacks the member `{name}`")
        return self._build(decoded)

    def _shape(self, name: str, place: Place) -> Shape:
        known = self._members
        return known.get(name) or self._others or refuse(
            place, f"has the unknown member `{name}`; known members: {', '.join(known) or 'none'}"
        )


class Described(Shape):
    """Another shape with more words in its schema, such as a description or a default."""

    def __init__(self, inner: Shape, **words: Any) -> None:
        super().__init__(**(inner.schema | words))
        self._inner = inner

    def decode(self, value: Any, place: Place) -> Any:
        return self._inner.decode(value, place)


class Recursive(Shape):
    """A type inside of itself. Its schema accepts everything, but decoding checks every level."""

    def __init__(self, resolve: Callable[[], Shape]) -> None:
        super().__init__()
        self._resolve = resolve

    @cached_property
    def _inner(self) -> Shape:
        return self._resolve()

    def decode(self, value: Any, place: Place) -> Any:
        return self._inner.decode(value, place)
