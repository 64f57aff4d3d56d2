"""States, requests, detached child jobs and continuing as new."""

import io
import unittest
from collections.abc import Callable
from contextlib import redirect_stderr, redirect_stdout
from contextvars import copy_context
from dataclasses import dataclass, field
from decimal import Decimal
from functools import cached_property
from threading import Event, Lock
from typing import Any
from unittest.mock import Mock

from fleet_workflows import Job, Step, UsageError, testing, workflow
from fleet_workflows._run import Host, Run
from fleet_workflows.client import Client

ADD = {"id": "r1", "type": "add", "data": 1}


@dataclass
class Price:
    cents: int

    def __post_init__(self) -> None:
        self.cents *= 100


@dataclass
class Cursor:
    page: int

    def __post_init__(self) -> None:
        self.seen: list[int] = []
        self.lock = object()


def last_turn(function: Callable[[Job], Any], results: dict[str, Any]) -> dict[str, Any]:
    """Replays `function` with `results`, in their order."""
    host = Host("/", copy_context(), Mock(side_effect=AssertionError("a result is missing")), print, False)
    run = Run(workflow("t/w")(function), {"id": "j", "seed": "j", "startedMs": 0}, host)
    return run.execute(Job(run), [{"name": name, "atMs": 1, "value": value} for name, value in results.items()])


class LongJobs(unittest.TestCase):
    def test_outcome_has_all_that_callers_see(self) -> None:
        @workflow("t/cart")
        def cart(job: Job, items: list[str]) -> int:
            request = job.receive("first", ["add", "close"])
            items.append(request.data)
            job.set_state(items)
            request.respond(job.detach("mail", "t/mail"))
            job.receive("second", "add").reject("full")
            items.append("later")
            return job.continue_as_new(cart.with_input(items))

        results = {"first": {"type": "add", "data": "tea"}, "second": {"type": "add"}}
        ran = testing.run(cart, {"items": []}, results=results)
        self.assertEqual((ran.state, ran.output, ran.next_input), (["tea"], None, {"items": ["tea", "later"]}))
        self.assertEqual((ran.responses, ran.rejections), ({"first": "test/mail"}, {"second": "full"}))

    def test_losers_leave_their_requests_and_events_to_the_successor(self) -> None:
        def racing(job: Job) -> Any:
            job.listen("read", "paid")
            job.start.listen("ignored", "paid")
            job.first([job.start.receive("lost", "add"), job.start.sleep("pause", "1s")])
            return job.continue_as_new()

        turn = last_turn(racing, {"read": 1, "ignored": 2, "pause": None, "lost": ADD})
        self.assertEqual((turn["unread"], turn.get("notices")), (["ignored", "lost"], None))

    def test_failed_turn_has_its_state_before_its_response(self) -> None:
        def failing(job: Job) -> None:
            job.set_state("open")
            job.first([job.start.receive("a", "add")]).result().respond(2)
            job.set_state("broken")
            raise ValueError

        expected = [{"state": "broken"}, {"taken": "r1"}, {"response": {"id": "r1", "value": 2}}]
        self.assertEqual(last_turn(failing, {"a": ADD})["notices"], expected)

    def test_mistakes_fail_the_job(self) -> None:
        mistakes: dict[str, Callable[[Job], Any]] = {
            "return its value": lambda job: job.continue_as_new() and None,
            "the limit is 65536": lambda job: job.set_state("é" * 40_000),
            "already has a response": lambda job: [each.respond() for each in [job.receive("a", "add")] * 2],
            "another step has read": lambda job: [job.receive(name, "add") for name in "ab"],
        }
        for words, function in mistakes.items():
            self.assertIn(words, last_turn(function, {"a": ADD, "b": ADD})["end"]["error"]["detail"])

    def test_progress_has_the_first_and_last_count(self) -> None:
        sent: list[dict[str, Any]] = []
        step = Step("import")
        step._send_progress = sent.append
        for done in range(101):
            step.progress(done, 100)
        self.assertEqual((sent[0]["done"], sent[-1]["done"]), (0, 100))
        self.assertRaises(UsageError, step.progress, -1)

    def test_inputs_that_would_change_are_refused(self) -> None:
        @workflow("t/pay")
        def pay(job: Job, price: Price, way: int) -> Any:
            return ways[way](job, {"price": price, "way": -1})

        ways: list[Callable[[Job, Any], Any]] = [
            lambda job, input: job.continue_as_new(input),
            lambda job, input: job.continue_as_new(pay.with_input(**input)),
            lambda job, input: job.detach("a", pay, input),
            lambda job, input: job.continue_as_new(input | {"price": {"cents": "many"}}),
            lambda job, input: job.continue_as_new(job.input),
        ]
        for way in range(4):
            with self.subTest(way), self.assertRaisesRegex(Exception, "`price.cents` (would change|must be)"):
                testing.run(pay, {"price": {"cents": 5}, "way": way})
        plain = {"price": {"cents": 5}, "way": 4}
        self.assertEqual(testing.run(pay, plain).next_input, plain)

    def test_plain_value_is_not_converted_at_each_continuation(self) -> None:
        def log_of(cents: int) -> str:
            @workflow("t/pay")
            def pay(job: Job, prices: list[Price], rate: Decimal) -> Any:
                return job.continue_as_new({"prices": [{"cents": cents}], "rate": 2})

            with redirect_stderr(io.StringIO()) as log:
                testing.run(pay, {"prices": [{"cents": 5}], "rate": 1})
            return log.getvalue()

        self.assertRaisesRegex(testing.WorkflowFailed, "cents` would be converted a second time", log_of, 500)
        self.assertEqual(log_of(501) + log_of(5), "")

    def test_attribute_is_compared_by_its_state(self) -> None:
        class Tally:
            def __init__(self, owner: object) -> None:
                self.owner = owner
                self.changed = Event()
                self._count = 0

        @dataclass
        class Page:
            def __post_init__(self) -> None:
                self._tally = Tally(self)
                self._locks = [Lock()]

            @cached_property
            def size(self) -> int:
                return 1

        def typed(job: Job, page: Page | None = None) -> Any:
            return job.continue_as_new({"page": given})

        for function in (typed, lambda job: typed(job)):
            with self.subTest(function.__name__):
                given = Page()
                self.assertEqual(given.size, 1)
                self.assertEqual(last_turn(function, {})["end"], {"value": {"page": {}}})
                given._tally._count = 1
                self.assertIn("`page._tally` is no field", str(last_turn(function, {})["end"]))

    def test_input_with_an_unset_field_does_not_stop_a_child(self) -> None:
        @dataclass
        class Draft:
            number: int = field(init=False)

        @workflow("t/parent")
        def parent(job: Job, draft: Draft) -> Any:
            return job.child("a", "t/pay", {"cents": 5})

        self.assertEqual(testing.run(parent, {"draft": {}}, results={"a": 1}).output, 1)

    def test_changed_input_of_a_child_fails_unless_the_job_is_older(self) -> None:
        @workflow("t/pay")
        def pay(job: Job, price: Price | None = None, cursor: Cursor | None = None) -> None: ...

        used = Cursor(1)
        used.seen.append(1)
        parents: dict[str, Callable[[Job], Any]] = {
            "`cursor.seen` is no field": lambda job: job.child("a", pay, {"cursor": used}),
            "`price.cents` would change": lambda job: job.child("a", pay.with_input(Price(5))),
        }
        for cause, parent in parents.items():
            self.assertRaisesRegex(AssertionError, cause, testing.run, workflow("t/w")(parent), results={"a": None})
            with redirect_stdout(io.StringIO()) as log:
                self.assertEqual(last_turn(parent, {"a": None})["end"], {"value": None})
            self.assertIn(cause, log.getvalue())

    def test_client_refuses_an_instance_that_would_change(self) -> None:
        @workflow("t/pay")
        def pay(job: Job, price: Price) -> None: ...

        self.assertRaisesRegex(Exception, "`price.cents` would change", Client.submit, Mock(), pay.with_input(Price(5)))
        self.assertRaisesRegex(Exception, "`price.cents` would change", Client.submit, Mock(), pay, {"price": Price(5)})

    def test_cancelled_child_that_has_completed_is_named(self) -> None:
        def racing(job: Job) -> None:
            trip = job.start.child("trip", "t/trip")
            job.first([trip, job.start.sleep("due", "1s")])
            trip.cancel()

        for results, count in [({"due": None, "trip": 1}, 1), ({"due": None}, 0), ({"trip": 1}, 0)]:
            with redirect_stderr(io.StringIO()) as log:
                last_turn(racing, results)
            self.assertEqual(log.getvalue().count("`trip` has completed"), count)

    def test_error_names_a_compensation_without_a_step(self) -> None:
        @workflow("t/trip", cleanup="1m")
        def trip(job: Job) -> None:
            with job.saga() as saga:
                saga.undo("refund", lambda: None)
                raise ValueError("full")

        self.assertRaisesRegex(testing.WorkflowFailed, "`refund` has not run", testing.run, trip)
