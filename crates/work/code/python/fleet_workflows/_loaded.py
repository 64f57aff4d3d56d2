"""Finds the dataclasses and models that the program and its libraries have defined."""

import sys
from typing import Any


def subclasses(base: type) -> list[Any]:
    """`base` and all classes that extend it."""
    found: dict[int, type] = {}
    pending = [base]
    while pending:
        if id(cls := pending.pop()) not in found:
            found[id(cls)] = cls
            pending += type.__subclasses__(cls)
    return list(found.values())


def fields_of(cls: Any) -> dict[str, Any]:
    """The fields of a model or dataclass. It runs no code of the class."""
    for name in ("__pydantic_fields__", "model_fields", "__dataclass_fields__"):
        if isinstance(fields := vars(cls).get(name), dict):
            return fields
    return {}


def has_default_factories() -> bool:
    """Whether a class computes a default. Those of Python, Pydantic and this package do not count."""
    known = {*sys.stdlib_module_names, "pydantic", __package__}
    return any(
        callable(factory := getattr(field, "default_factory", None)) and factory not in (list, dict, set)
        for cls in subclasses(object)
        if str(vars(cls).get("__module__", "builtins")).split(".")[0] not in known
        for field in fields_of(cls).values()
    )
