"""The shapes of collections that JSON does not have. Few programs use them, and every job pays for imports."""

import json
from typing import Any

from ._errors import UsageError
from ._shapes import Items, Shape, refuse_shape
from ._values import Place, refuse


class Distinct(Items):
    """A set."""

    def decode(self, value: Any, place: Place) -> Any:
        try:
            return super().decode(value, place)
        except TypeError as error:
            problem = f"cannot be a set: {error}"
        refuse(place, problem)


class Keyed(Shape):
    """A dict whose keys have a shape. A key that is no text is written as its JSON."""

    def __init__(self, key: Shape, item: Shape) -> None:
        super().__init__(type="object", additionalProperties=item.schema)
        if "enum" in key.schema:
            names = [each if isinstance(each, str) else json.dumps(each) for each in key.schema["enum"]]
            self.schema["propertyNames"] = {"enum": names}
        elif key.schema.get("type") == "integer":
            self.schema["propertyNames"] = {"pattern": "^-?(0|[1-9][0-9]*)$"}
        self._key = key
        self._item = item

    def decode(self, value: Any, place: Place) -> Any:
        if not isinstance(value, dict):
            refuse_shape(value, place, "an object")
        decoded = {self._read_key(name, place): self._item.decode(item, (*place, name)) for name, item in value.items()}
        return decoded if len(decoded) == len(value) else refuse(place, "has the same key twice")

    def _read_key(self, name: str, place: Place) -> Any:
        place = (f"a key of {place[0]}", *place[1:])
        try:
            return self._key.decode(name, place)
        except UsageError as mismatch:
            try:
                return self._key.decode(json.loads(name), place)
            except ValueError:
                raise mismatch from None
