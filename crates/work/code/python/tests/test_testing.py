"""The helper for unit tests, and through it the refusals of common mistakes."""

import io
import itertools
import os
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import redirect_stderr
from datetime import datetime
from functools import partial
from unittest import mock

from fleet_workflows import FinalError, StepError, task, testing, workflow


def flow(function):
    return workflow("t/w", secrets=["db"])(function)


@task(retries=2)
def book(step, text: str) -> str:
    if text == "final":
        raise FinalError(f"attempt {step.attempt}")
    if step.attempt < 3:
        raise OSError("busy")
    return f"{text}-{step.secret('db')}"


@workflow("t/invoice", secrets="db")
def invoice(job, amount: float):
    page = job.call("read", "pdf.text", path="a.pdf")
    try:
        if amount > 1000 and not job.approve("large"):
            return "unreachable"
    except StepError as error:
        return [error.denied, error.timed_out]
    return job.step("book", book, page["text"])


run_invoice = partial(testing.run, invoice, {"amount": 2000}, secrets={"db": "s"})
READ = {"read": {"text": "bill"}}


class Helper(unittest.TestCase):
    def test_job_has_its_scheduled_time_site_and_version(self):
        origin = flow(lambda job: [job.scheduled_at and job.scheduled_at.isoformat(), job.site, job.version])
        night = datetime.fromisoformat("2027-01-01T00:00:00+00:00")

        self.assertEqual(testing.run(origin).output, [None, "local", "1.0.0"])
        self.assertEqual(testing.run(origin, scheduled_at=night, site="b1").output, [night.isoformat(), "b1", "1.0.0"])

    def test_given_results_and_retries_lead_to_the_output(self):
        outcome = run_invoice(results=READ | {"large": None})
        self.assertEqual((outcome.output, list(outcome.requests)), ("bill-s", ["read", "large", "book"]))

    def test_given_errors_can_be_caught(self):
        self.assertEqual(run_invoice(results=READ | {"large": testing.DENIED}).output, [True, False])
        self.assertEqual(run_invoice(results=READ | {"large": testing.TIMED_OUT}).output, [False, True])

    def test_final_error_stops_the_retries(self):
        with self.assertRaisesRegex(testing.WorkflowFailed, r"^FinalError: attempt 1 \(test_testing.py:") as caught:
            run_invoice(results={"read": {"text": "final"}, "large": None})
        self.assertEqual(caught.exception.step, "book")

    def test_missing_and_unused_results_are_errors(self):
        self.assertRaisesRegex(AssertionError, "waits for `large`", run_invoice, results=READ)
        unused = READ | {"large": None, "bok": ""}
        self.assertRaisesRegex(AssertionError, "`results` has `bok`", run_invoice, results=unused)

    def test_false_does_not_grant_an_approval(self):
        self.assertRaisesRegex(AssertionError, "use `testing.DENIED`", run_invoice, results=READ | {"large": False})

    def test_repeated_name_is_an_error(self):
        twice = flow(lambda job: [job.sleep("a", "1s"), job.sleep("a", "1s")])
        self.assertRaisesRegex(AssertionError, "`a` is used twice", testing.run, twice)

    def test_replay_finds_code_that_is_not_deterministic(self):
        count = itertools.count()
        for function in (lambda job: next(count), lambda job: job.step("a", str, next(count))):
            self.assertRaisesRegex(AssertionError, "not deterministic", testing.run, flow(function))

    def test_shortest_sleep_ends_first_and_moves_the_time(self):
        @flow
        def race(job):
            waits = [job.start.listen("paid", "t"), job.start.sleep("a", "P1DT1M"), job.start.sleep("b", "1h 30 min")]
            return [job.first(waits).name, job.now(), waits[1].result(), job.now()]

        expected = ["b", "2030-01-01T01:30:00+00:00", None, "2030-01-02T00:01:00+00:00"]
        self.assertEqual(testing.run(race).output, expected)


class Mistakes(unittest.TestCase):
    def test_mistakes_fail_with_their_line(self):
        pool = self.enterContext(ThreadPoolExecutor())
        for function, cause in [
            (lambda job: [job.start.emit("a", "t").name], "returned without waiting for the step `a`"),
            (lambda job: f"{job.start.sleep('a', '1s')}", "`a` is a future"),
            (lambda job: job.all([job.sleep("a", "1s")]), "expected a future"),
            (lambda job: job.step("a", "result"), "needs a function, not its result"),
            (lambda job: job.step("a", lambda context: 1), "if its first parameter is `step`"),
            (lambda job: job.step("a", lambda: datetime.max), "would come back as a `str`"),
            (lambda job: job.step("a", lambda: b"paid"), "the function has run, but its result cannot be stored"),
            (lambda job: job.step("a", str, job.secret("db")), "can only be a whole value"),
            (lambda job: job.call("a", "x.y", key=f"Bearer {job.secret('db')}"), "can only be a whole value"),
            (lambda job: job.secret("other"), "`other` is not declared"),
            (lambda job: job.sleep("a", 5), "must be a duration"),
            (lambda job: job.sleep("3d"), "needs a name and either"),
            (lambda job: job.sleep("a", until=datetime(2030, 1, 1)), "with a time zone"),
            (lambda job: job.listen("a", "t", subject=None), "`subject` must be a text"),
            (lambda job: job.approve("a", approvers=None), "`approvers` must be a text"),
            (lambda job: job.approve("a", approvers=[]), "names nobody"),
            (lambda job: job.approve("a", approver="x"), "there is no setting `approver`"),
            (lambda job: job.options(retry=3), "there is no option `retry`"),
            (lambda job: job.options(retries=3).approve("a"), "does not have the option `retries`"),
            (lambda job: pool.submit(lambda: job.uuid()).result(), "in place of threads"),
        ]:
            with self.subTest(cause), self.assertRaises(testing.WorkflowFailed) as caught:
                testing.run(flow(function))
            place = f"(test_testing.py:{function.__code__.co_firstlineno})"
            headline = caught.exception.detail.partition("\n")[0]
            self.assertTrue(cause in headline and headline.endswith(place), headline)

    def test_lambda_in_a_loop_sees_its_own_item(self):
        loop = flow(lambda job: job.all([job.start.step(item, lambda: item) for item in "ab"]))  # noqa: B023
        self.assertEqual(testing.run(loop).output, ["a", "b"])

    def test_function_in_a_loop_sees_its_own_item(self):
        calls = 0

        @flow
        def loop(job):
            for item in "ab":

                def pair(*, last: int = 1) -> tuple[str, int]:
                    nonlocal calls
                    calls += 1
                    return item, last  # noqa: B023

                futures[item] = job.start.step(item, pair)
            return repr(job.all(futures.values()))

        futures = {}
        self.assertEqual((testing.run(loop).output, calls), ("[('a', 1), ('b', 1)]", 2))

    def test_functions_of_a_factory_share_their_variables(self):
        def connect():
            token = None

            def log_in():
                nonlocal token
                token = "new"

            def read():
                log_in()
                return token

            return read

        self.assertEqual(testing.run(flow(lambda job: job.step("a", connect()))).output, "new")

    def test_denied_approval_does_not_win_a_race(self):
        race = flow(lambda job: job.first([job.start.approve("ok"), job.start.sleep("due", "1d")]).name)
        self.assertRaisesRegex(testing.WorkflowFailed, "denied", testing.run, race, results={"ok": testing.DENIED})

    def test_partial_keeps_the_options_of_its_task(self):
        bound = flow(lambda job: job.step("a", partial(book, text="bill")))
        self.assertEqual(testing.run(bound, secrets={"db": "s"}).output, "bill-s")

    def test_wrong_input_is_refused(self):
        for input, cause in [({}, "lacks the member `amount`"), ({"amount": 1, "x": 1}, "unknown member `x`")]:
            self.assertRaisesRegex(testing.WorkflowFailed, cause, testing.run, invoice, input)


class Environment(unittest.TestCase):
    def test_variable_that_a_robot_lacks_is_named(self):
        def read():
            return {**os.environ} and os.environ["PATH"] and os.getenv("ERP_URL")

        with mock.patch.dict(os.environ, ERP_URL="a"), redirect_stderr(io.StringIO()) as log:
            self.assertEqual(testing.run(flow(lambda job: job.step("read", read))).output, "a")
        self.assertRegex(log.getvalue(), "^warning: .* `ERP_URL`.*\n$")
