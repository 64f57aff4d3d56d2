"""Cancellation with cleanup, and sagas."""

import contextlib
import unittest

from fleet_workflows import Cancelled, testing, workflow
from robot import ProcessTest


def echo(value=None):
    return value


def trip(job):
    with job.saga() as saga:
        saga.undo("flight", echo, job.step("flight", echo, "F1"))
        saga.undo.call("hotel", "hotels.cancel", guest="Ada")
        job.step("hotel", echo)
        saga.undo.child("car", "cars/cancel")
        job.step("car", echo)


def run(function, **settings):
    return testing.run(workflow("t/w", cleanup="1m")(function), **settings)


class CleanupTest(unittest.TestCase):
    def failure(self, function, **settings):
        with self.assertRaises(testing.WorkflowFailed) as caught:
            run(function, **settings)
        return caught.exception

    def test_each_item_of_a_map_cleans_up(self):
        def machines(job):
            def item(name):
                try:
                    with contextlib.suppress(Exception):
                        yield job.start.sleep(f"work-{name}", "1h")
                finally:
                    yield job.cleanup.options(retries=1).start.step(f"destroy-{name}", echo)

            job.map("abc", item, limit=2)

        failure = self.failure(machines, cancel_at="work-b")
        self.assertEqual(failure.title, "Job cancelled")
        self.assertEqual(list(failure.requests), ["work-a", "work-b", "destroy-a", "destroy-b"])

    def test_mistakes_are_named(self):
        def forgetful(job):
            with contextlib.suppress(Cancelled):
                job.step("work", echo)
            job.step("destroy", echo)

        def misspelled(job):
            with job.saga() as saga:
                saga.undo("fligth", echo, job.step("flight", echo))

        self.assertRaisesRegex(AssertionError, "job.cleanup", run, forgetful, cancel_at="work")
        self.assertRaisesRegex(AssertionError, "fligth", run, misspelled)
        self.assertRaisesRegex(AssertionError, "boat", run, trip, cancel_at="boat")
        self.assertRaisesRegex(testing.WorkflowFailed, "setting `cleanup`", testing.run, workflow("t/w")(trip))

    def test_saga_is_undone_in_reverse_order(self):
        self.assertEqual(list(run(trip).requests), ["flight", "hotel", "car"])
        requests = self.failure(trip, cancel_at="car", results={"undo-car": 1, "undo-hotel": 1}).requests
        self.assertEqual(list(requests)[3:], ["undo-car", "undo-hotel", "undo-flight"])
        self.assertEqual(requests["undo-car"]["undoesNext"], ["hotel", "flight"])
        self.assertEqual(requests["undo-flight"]["input"], {"value": "F1"})

    def test_failed_compensation_does_not_stop_the_others(self):
        failure = self.failure(trip, results={"hotel": OSError("full"), "undo-hotel": OSError("closed")})
        self.assertRegex(str(failure), "CompensationFailed: step `undo-hotel`.*closed.*step `hotel`.*full")
        self.assertIn("undo-flight", failure.requests)


class StopTest(ProcessTest):
    def test_functions_stop_before_their_saga_is_undone(self):
        process = self.started("""
            import asyncio

            async def waits(step):
                try:
                    await asyncio.sleep(1000)
                except asyncio.CancelledError:
                    return step.cancelled

            @workflow("t/w", cleanup="1m")
            def both(job):
                with job.saga() as saga:
                    saga.undo("async", lambda: None)
                    job.start.step("async", waits)
                    job.step("plain", lambda step: step.sleep(1000))
        """)
        process.advance()
        for name in ("async", "plain"):
            process.send("run", name=name, key=name, attempt=1)
        self.assertEqual(process.ask("stop", name="plain")["error"]["title"], "Cancelled")
        self.assertEqual(process.advance({"name": "plain", "error": {"type": "x", "status": 500}})["requests"], [])
        self.assertIs(process.ask("stop", name="async")["value"], True)
        self.assertEqual(process.advance({"name": "async", "value": True})["requests"][0]["undoes"], "async")
