"""Values and their types. The library `jsonschema`, which comes with the official MCP client, judges the schemas."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import unittest
from dataclasses import dataclass, field, make_dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from http import HTTPMethod, HTTPStatus
from pathlib import Path
from typing import Annotated, Any, Generic, Literal, NamedTuple, NewType, NotRequired, TypedDict, TypeVar
from unittest.mock import patch
from uuid import UUID
from zoneinfo import ZoneInfo

from fleet_workflows import UsageError
from fleet_workflows._hints import Program, shape_of
from fleet_workflows._values import encode, require_same


def setUpModule():
    unittest.enterModuleContext(patch.object(Program, "is_project", True))


class Color(Enum):
    RED = "red"


class Line(TypedDict):
    price: Annotated[Decimal, "In euros."]
    note: NotRequired[str]


class Point(NamedTuple):
    x: int
    y: float


@dataclass
class Tree:
    size: int = 1
    children: list[Tree] = field(default_factory=list)


T = TypeVar("T")


@dataclass
class Page(Generic[T]):
    items: list[T]


@dataclass
class Report(Page[date], Generic[T]):
    total: T | None


# A hint, a value, its JSON, and JSON values that do not fit.
CASES = [
    (int, 3, 3, [True, 1.5, "3", None]),
    (float, 1.0, 1, [True, "1"]),
    (bool, True, True, [1, "true"]),
    (NewType("Id", str), "ä😀", "ä😀", [7]),
    (Color, Color.RED, "red", ["RED"]),
    (Literal[1, "a"], 1, 1, [True, "b"]),
    (date | None, date(2030, 1, 31), "2030-01-31", ["31.01.2030", 5]),
    (datetime, datetime(2030, 1, 31, 9, tzinfo=UTC), "2030-01-31T09:00:00+00:00", [5]),
    (UUID, UUID(int=1), "00000000-0000-0000-0000-000000000001", ["1"]),
    (dict[str, Path], {"a": Path("b/c")}, {"a": "b/c"}, [[], {"a": 1}]),
    (tuple[int, str], (1, "a"), [1, "a"], [[1], [1, 2], [1, "a", 2]]),
    (tuple[int, ...], (1, 2), [1, 2], [["a"]]),
    (Point, Point(1, 2.0), [1, 2], [[1]]),
    (list[Line], [{"price": Decimal("0.10")}], [{"price": "0.10"}], [[{}], [{"price": "1", "notes": ""}], "ab"]),
    (Tree, Tree(2, [Tree()]), {"size": 2, "children": [{"size": 1, "children": []}]}, [{"sise": 1}]),
    (Page[Point], Page([Point(1, 2.0)]), {"items": [[1, 2]]}, [{"items": ["junk"]}]),
    (Report[Color], Report([date.min], Color.RED), {"items": ["0001-01-01"], "total": "red"}, []),
    (dict[int, str], {-1: "a"}, {"-1": "a"}, [{"a": "a"}, {"01": "a"}]),
    (dict[Literal["a"], int], {"a": 1}, {"a": 1}, [{"b": 1}]),
    (dict[Color, int], {Color.RED: 1}, {"red": 1}, [{"blue": 1}]),
    (set[int], {8, 1}, [1, 8], [["a"]]),
    (frozenset[str], frozenset("a"), ["a"], ["a"]),
    (bytes, b"\xff", "/w==", [1]),
    (time, time(9, 30), "09:30:00", [9]),
    (timedelta, -timedelta(days=400, microseconds=10), "-P400DT0.00001S", ["P1M", 5]),
    (timedelta, timedelta(), "PT0S", []),
]
JUDGE = """
import json, sys
from jsonschema import Draft202012Validator as Validator
for schema, values in json.load(sys.stdin):
    Validator.check_schema(schema)
    print(json.dumps([Validator(schema, format_checker=Validator.FORMAT_CHECKER).is_valid(value) for value in values]))
"""


class Values(unittest.TestCase):
    def test_values_return_with_their_types(self):
        for hint, value, encoded, wrong in CASES:
            with self.subTest(hint):
                self.assertEqual(shape_of(hint).encode(value, ("it",)), encoded)
                self.assertEqual(repr(shape_of(hint).decode(encoded, ("it",))), repr(value))
                for other in wrong:
                    self.assertRaises(UsageError, shape_of(hint).decode, other, ("it",))

    def test_schemas_accept_the_same_values(self):
        cases = json.dumps([(shape_of(hint).schema, [encoded, *wrong]) for hint, _, encoded, wrong in CASES])
        environment = os.environ | {"PYTHONPATH": os.environ["FLEET_MCP_SDK_DIR"]}
        verdicts = subprocess.check_output([sys.executable, "-c", JUDGE], input=cases, text=True, env=environment)
        for (hint, _, _, wrong), verdict in zip(CASES, verdicts.splitlines(), strict=True):
            self.assertEqual(json.loads(verdict), [True] + [False] * len(wrong), hint)

    def test_values_that_json_would_change_are_refused(self):
        endless = []
        endless.append(endless)
        for value, cause in [
            (float("nan"), "is nan"),
            (float("-inf"), "is -inf"),
            (2**64, "is an integer beyond 64 bits"),
            ({1: 2}, "has the key 1"),
            ("\udc80", "has a lone surrogate"),
            (b"", "has the type `bytes`"),
            ({1}, "has the type `set`"),
            (Tree, "has the type `type`"),
            (endless, "contains itself"),
        ]:
            with self.assertRaisesRegex(UsageError, rf"^it at `a\[0\]\S*` {cause}"):
                encode({"a": [value]}, ("it",))

    def test_values_that_need_a_type_are_refused_without_it(self):
        for hint, value in [(Any, b""), (str, b""), (list, {1}), (dict, {1: 2}), (dict, {1: 1, "1": 2})]:
            self.assertRaises(UsageError, shape_of(hint).encode, value, ("it",))

    def test_wrong_member_is_named(self):
        for hint, value, cause in [
            (list[Line], [{"price": "1,5"}], r"`\[0\].price` must be a decimal number"),
            (list[Line], [{"price": 0.1 + 0.2}], "in quotes if it has more than 15 digits"),
            (Tree, {"children": [{"size": "2"}]}, r'`children\[0\].size` must be an integer, but is "2"'),
            (float, 2**53 + 1, "must be a number"),
        ]:
            self.assertRaisesRegex(UsageError, cause, shape_of(hint).decode, value, ("it",))

    def test_union_of_classes_with_the_same_json_is_refused(self):
        granted, denied = (make_dataclass(name, [("note", str)]) for name in ("Granted", "Denied"))
        self.assertRaisesRegex(UsageError, "`Granted` and `Denied` have the same JSON", shape_of, granted | denied)
        yes, no = (make_dataclass(name, [("kind", Literal[name])]) for name in ("Yes", "No"))
        self.assertEqual(shape_of(yes | no).decode({"kind": "No"}, ("it",)), no("No"))

    def test_time_in_a_repeated_hour_is_a_valid_result(self):
        time = datetime(2030, 10, 27, 2, 30, tzinfo=ZoneInfo("Europe/Berlin"))
        require_same(time, datetime.fromisoformat("2030-10-27T02:30+02:00"), ("it",))
        self.assertRaises(UsageError, require_same, time, datetime.fromisoformat("2030-10-27T02:30+01:00"), ("it",))

    def test_result_must_come_back_as_the_same_value(self):
        def round_trip(hint, value):
            require_same(value, shape_of(hint).decode(encode(value, ("it",)), ("it",)), ("it",))

        round_trip(Any, {"pair": (1, [2])})
        for hint, value in [(Any, Tree()), (Any, [Point(1, 2)]), (str | date, date.min), (dict, {"a": Decimal(1)})]:
            self.assertRaisesRegex(UsageError, "would come back as", round_trip, hint, value)
        # These are equal to their JSON, but a comparison with `is` would be false.
        round_trip(list[HTTPMethod], [HTTPMethod.GET])
        for value in (HTTPMethod.GET, {"a": [HTTPStatus.OK]}):
            self.assertRaisesRegex(UsageError, "would come back as", round_trip, Any, value)
