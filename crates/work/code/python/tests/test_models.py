"""The types of Pydantic and NumPy, typed input, and the data of exceptions."""

import io
import os
import sys
import time
import unittest
from collections import deque
from contextlib import redirect_stderr
from datetime import date, datetime
from decimal import Decimal
from itertools import cycle
from threading import Lock
from typing import Annotated, Literal
from uuid import UUID, uuid4

from fleet_workflows import StepError, UsageError, testing, workflow
from fleet_workflows._hints import shape_of
from fleet_workflows._values import encode

sys.path.insert(0, os.environ["FLEET_PROJECTS_PYTHON_DIR"])
import numpy  # noqa: E402
from client_fleet import FleetTest  # noqa: E402
from pydantic import (  # noqa: E402
    AfterValidator,
    BaseModel,
    Field,
    HttpUrl,
    PrivateAttr,
    SecretStr,
    computed_field,
    create_model,
)
from robot import ProcessTest  # noqa: E402


class Card(BaseModel):
    kind: Literal["card"] = "card"


class Cash(BaseModel):
    kind: Literal["cash"] = "cash"


class Order(BaseModel, strict=True, extra="forbid"):
    due: date = Field(alias="dueOn")
    price: Decimal = Field(gt=0)
    sizes: set[int] = set()
    shop: HttpUrl | None = None
    payment: Annotated[Card | Cash, Field(discriminator="kind")] = Cash()
    parts: list["Order"] = []

    @computed_field
    def double(self) -> Decimal:
        return 2 * self.price


ORDER = Order(dueOn=date(2030, 1, 31), price=Decimal("0.10"), sizes={8, 1}, shop="https://example.com/")


def bundle(order: Order) -> Order:
    return Order(dueOn=order.due, price=order.double, parts=[order])


@workflow("t/order")
def ordering(job, order: Order, note: bytes = b"") -> Order:
    return job.step("bundle", bundle, order)


def run(function, **options):
    return testing.run(workflow("t/w")(function), **options)


class Models(unittest.TestCase):
    def test_model_is_input_argument_and_result(self):
        outcome = testing.run(ordering, {"order": ORDER})
        self.assertEqual(shape_of(Order).decode(outcome.output, ("it",)), bundle(ORDER))
        self.assertEqual(outcome.requests["bundle"]["input"]["order"]["sizes"], [1, 8])
        with self.assertRaisesRegex(testing.WorkflowFailed, "`order.price` is not valid: .* greater than 0"):
            testing.run(ordering, {"order": {"dueOn": "2030-01-31", "price": "0"}})

    def test_union_takes_the_model_that_fits_best(self):
        short = create_model("Short", a=int)
        long = create_model("Long", a=int, b=int)
        self.assertEqual(shape_of(short | long).decode({"a": 1, "b": 2}, ("it",)), long(a=1, b=2))

    def test_values_that_pydantic_would_replace_are_refused(self):
        for hint, value, cause in [(SecretStr, "key", "is a secret"), (object, float("nan"), "is nan")]:
            model = create_model("Model", values=list[hint])(values=[value])
            self.assertRaisesRegex(UsageError, rf"`values\[0\]` {cause}", encode, model, ("it",))

    def test_result_that_would_lose_a_field_is_refused(self):
        def pay() -> Card:
            return create_model("Gold", __base__=Card, limit=int)(limit=1)

        with self.assertRaisesRegex(testing.WorkflowFailed, "is a `Gold`, but would come back as a `Card`"):
            run(lambda job: job.step("pay", pay))

    def test_input_without_a_class_must_not_lose_an_excluded_field(self):
        offer = create_model("Offer", discount=(int, Field(0, exclude=True)))
        with self.assertRaisesRegex(testing.WorkflowFailed, "`offer.discount` is not written"):
            run(lambda job: job.continue_as_new({"offer": offer(discount=5)}))
        self.assertEqual(run(lambda job: job.continue_as_new({"offer": offer()})).next_input, {"offer": {}})

    def test_input_may_lose_a_private_lock_but_no_private_data(self):
        class Account(BaseModel):
            _lock = PrivateAttr(default_factory=Lock)
            _balance = PrivateAttr(0)

        def typed(job, account: Account | None = None):
            return untyped(job)

        def untyped(job):
            return job.continue_as_new({"account": given})

        for function in (typed, untyped):
            given = Account()
            self.assertEqual(run(function).next_input, {"account": {}})
            for balance in (5, Decimal(5), None, Card(), deque([5]), Expired(), SecretStr("a"), numpy.ones(2)):
                given._balance = balance
                self.assertRaisesRegex(testing.WorkflowFailed, "_balance` is (no field|not written)", run, function)

    def test_secret_that_would_drift_is_refused_and_not_shown(self):
        def continued(key, prefix=lambda: "Q"):
            validator = AfterValidator(lambda key: SecretStr(prefix() + key.get_secret_value()))
            model = create_model("Login", key=Annotated[SecretStr, validator])

            def again(job, logins: list[model]):
                return job.continue_as_new({"logins": [{"key": key}]})

            return run(again, input={"logins": [{"key": "Q"}]}).next_input

        self.assertEqual(continued("Q"), {"logins": [{"key": "Q"}]})
        cases = {"a second time": ["QQ"], "only the mask": ["*" * 10], "would get another": ["Q", cycle("ab").__next__]}
        for cause, arguments in cases.items():
            with self.subTest(cause):
                with self.assertRaisesRegex(testing.WorkflowFailed, cause) as caught:
                    continued(*arguments)
                self.assertNotIn("Q", str(caught.exception))

    def test_secret_in_a_deque_is_not_stored_as_its_mask(self):
        model = create_model("Keys", keys=deque[SecretStr])(keys=["key"])
        self.assertRaisesRegex(UsageError, "is a secret", encode, model, ("it",))

    def test_private_generator_is_not_lost(self):
        class Pages(BaseModel):
            _rest = PrivateAttr(None)

        def read() -> Pages:
            pages = Pages()
            pages._rest = (page for page in "ab")
            return pages

        for function in (lambda job: job.continue_as_new({"pages": read()}), lambda job: bool(job.step("s", read))):
            self.assertRaisesRegex(testing.WorkflowFailed, "_rest` is (no field|not written)", run, function)

    def test_default_may_convert_a_given_time(self):
        epoch = create_model("Epoch", year=(int, Field(default_factory=lambda: time.gmtime(0).tm_year)))

        def year(job, start: epoch):
            return start.year

        self.assertEqual(testing.run(workflow("t/year")(year), {"start": {}}).output, 1970)

    def test_correct_program_with_secrets_and_validators_gets_no_warning(self):
        model = create_model("Fee", cents=Annotated[int, AfterValidator(lambda euros: euros * 100)], key=SecretStr)

        @workflow("t/pay")
        def pay(job, fee: model): ...

        def parent(job):
            job.child("c", pay, {"fee": {"cents": 5, "key": "a"}})
            return "*" * 10

        with redirect_stderr(io.StringIO()) as log:
            run(parent, results={"c": None})
        self.assertEqual(log.getvalue(), "")

    def test_clock_that_pydantic_calls_is_noticed(self):
        stamp = create_model("Stamp", at=(object, Field(default_factory=datetime.now)))
        self.assertRaisesRegex(AssertionError, "reads the clock", run, lambda job: bool(stamp()))
        self.assertTrue(run(lambda job: bool(stamp(at=1))).output)

    def test_random_default_outside_a_step_is_noticed(self):
        ticket = create_model("Ticket", id=(UUID, Field(default_factory=uuid4)))
        self.assertRaisesRegex(AssertionError, "draws a random value", run, lambda job: bool(ticket()))

    def test_default_of_an_input_must_be_the_same_in_a_replay(self):
        def output(factory, given):
            ticket = create_model("Ticket", id=(object, Field(default_factory=factory)))
            batch = create_model("Batch", tickets=list[ticket])

            def first(job, batch: batch): ...

            return workflow("t/w")(first)._arguments({"batch": {"tickets": [given]}})["batch"].tickets[0].id

        for factory in (uuid4, date.today, lambda: date.today().year, lambda data: uuid4().hex):
            self.assertRaisesRegex(UsageError, r"tickets\[0\].id` would get another", output, factory, {})
            self.assertEqual(output(factory, {"id": 1}), 1)
        self.assertEqual(output(lambda: ["a"], {}), ["a"])

    def test_numbers_of_numpy_become_plain(self):
        def count() -> tuple[int, float, bool]:
            return numpy.int64(3), numpy.float32(0.5), numpy.bool_(True)

        self.assertEqual(run(lambda job: repr(job.step("count", count))).output, "(3, 0.5, True)")

    def test_child_job_has_typed_input_and_output(self):
        outcome = run(lambda job: job.child("c", ordering.with_input(ORDER, note=b"a")) == ORDER, results={"c": ORDER})
        self.assertEqual((outcome.output, outcome.requests["c"]["input"]["note"]), (True, "YQ=="))
        self.assertRaisesRegex(UsageError, "missing a required argument", ordering.with_input)


class ModelsInFleet(FleetTest):
    def test_client_has_typed_input_and_output(self):
        name = self.fleet.deploy([{"echo": {"set": "${ .order }"}}])
        echo = workflow(*name.split(":"))(ordering._function.function)
        self.assertEqual(self.client.submit(echo.with_input(ORDER)).result(), ORDER)


class Expired(LookupError):
    def __init__(self):
        super().__init__("expired\nlong ago")
        vars(self).update(page="x" * 9000, code=54, connection=object(), _private=1)


class Exceptions(ProcessTest):
    def test_error_has_no_secret_in_a_form_that_the_robot_cannot_mask(self):
        process = self.started("""
            def fail(step):
                error = ValueError("x" * step.attempt + f" {step.secret('key')}" * 2000)
                error.request = {"headers": {"Authorization": "Basic QQ=="}}
                raise error

            workflow("t/w", secrets=["key"])(lambda job: job.step("s", fail))
        """)
        process.advance()
        for secret in ("QabcdefQ", "Qa Qb'cQ"):
            for attempt in range(1, 10):
                error = process.run("s", attempt, {"key": secret})["error"]
                self.assertNotIn("Q", (error["detail"] + error["exception"]["message"]).replace(secret, ""))
                self.assertEqual(error["exception"]["data"], {"request": {"headers": {"Authorization": "***"}}})

    def test_robot_learns_the_causes_and_the_status(self):
        from urllib.error import HTTPError

        from fleet_workflows._reports import describe

        try:
            try:
                raise ConnectionResetError("secret")
            except OSError:
                raise HTTPError("http://bank", 504, "late", {}, io.BytesIO()) from None
        except HTTPError as error:
            with error:
                wrapper = ValueError("not paid")
                wrapper.__cause__ = error
                self.assertEqual(describe(error)["status"], 504)
                causes = describe(wrapper)["causes"]
        found = [(cause["classes"][0], cause.get("status")) for cause in causes]
        self.assertEqual(found, [("HTTPError", 504), ("ConnectionResetError", None)])
        self.assertNotIn("secret", str(causes))

    def test_workflow_gets_the_classes_and_data(self):
        def charge():
            raise Expired

        def pay(job):
            try:
                job.step("charge", charge)
            except StepError as error:
                return [error.is_a(LookupError), error.is_a("KeyError"), error.message, error.data]

        for results in ({}, {"charge": Expired()}):
            self.assertEqual(run(pay, results=results).output, [True, False, "expired\nlong ago", {"code": 54}])
