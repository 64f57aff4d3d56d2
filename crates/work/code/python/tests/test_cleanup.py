"""Cancellation with cleanup, and sagas."""

import contextlib
import io
import unittest

from fleet_workflows import Cancelled, StepError, testing, workflow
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

    def test_unfinished_cleanup_fails_a_cancelled_job(self):
        def careless(job):
            with contextlib.suppress(StepError):
                job.cleanup.step("early", echo)
            with contextlib.suppress(Cancelled):
                job.step("work", echo)
            with contextlib.suppress(StepError):
                return 1 / job.cleanup.step("destroy", echo, 1)

        def hasty(job):
            with contextlib.suppress(Cancelled):
                job.step("work", echo)
            job.first([job.cleanup.start.step(name, echo) for name in "ab"])

        for function, results, expected in [
            (careless, {"early": OSError()}, "^Job cancelled"),
            (careless, {"destroy": OSError("closed")}, "^Cleanup not finished: .*step `destroy`.*closed"),
            (careless, {"destroy": 0}, "^Cleanup not finished: .*ZeroDivisionError"),
            (hasty, {}, "^Cleanup not finished: .*did not wait for step `b`"),
        ]:
            self.assertRegex(str(self.failure(function, cancel_at="work", results=results)), expected)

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

    def test_items_end_their_sagas_after_any_error_of_the_map(self):
        def item(job, id):
            with job.saga() as saga:
                saga.undo(id, echo)
                future = job.start.step(id, echo)
                yield None if id == "wrong" else future
            return future if id == "future" else None

        def pages(job):
            yield "a"
            job.step("page", echo)

        def requests(rows, **settings):
            failure = self.failure(lambda job: job.map(rows(job), lambda id: item(job, id.lower())), **settings)
            return " ".join(failure.requests)

        self.assertEqual(requests(pages, cancel_at="page"), "a page undo-a")
        self.assertEqual(requests(lambda _: ["a", None], results={"a": OSError()}), "a undo-a")
        self.assertEqual(requests(lambda _: ["future", "a"], results={"a": OSError()}), "future a undo-a")
        self.assertEqual(requests(lambda _: ["wrong"]), "wrong undo-wrong")

    def test_completed_saga_is_undone_with_the_one_around_it(self):
        def nested(job):
            def item(id):
                with job.saga() as saga:
                    saga.undo(id, echo)
                    yield job.start.sleep(id, "1h" if id == "a" else "1s")

            job.map("x", item)
            with job.saga():
                job.map("ab", item)
                job.sleep("end", "1h")

        def siblings(job):
            def item(id):
                with job.saga() as saga:
                    saga.undo(id, echo, (yield job.start.sleep(id, "1h" if id == "a" else "1s")))
                    assert id == "b"

            job.map("ab", item)

        self.assertEqual(" ".join(self.failure(nested, cancel_at="end").requests), "x a b end undo-b undo-a")
        with contextlib.redirect_stderr(io.StringIO()) as log:
            self.assertEqual(" ".join(self.failure(siblings).requests), "a b undo-a")
        self.assertEqual(log.getvalue(), "")

    def test_steps_that_a_saga_leaves_behind_are_named(self):
        def parallel(job):
            with job.saga() as saga:
                with job.saga():
                    job.step("read", echo)
                with contextlib.suppress(OSError), job.saga() as inner:
                    inner.undo("undone", echo, job.step("undone", echo))
                    raise OSError
                saga.undo("covered", echo)
                job.all(job.start.step(id, echo) for id in ("before", "covered", "bad", "after"))

        def rows(job):
            with job.saga() as saga:
                saga.undo("lock", echo, job.step("lock", echo))
                yield 1

        with contextlib.redirect_stderr(io.StringIO()) as log:
            self.failure(parallel, results={"bad": OSError()})
            run(lambda job: next(rows(job)))
        self.assertIn("the saga does not undo `read`, `before`, `after`:", log.getvalue())
        self.assertIn("the saga does not undo `lock`:", log.getvalue())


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

    def test_log_of_the_job_names_the_unread_steps(self):
        process = self.started("""
            @workflow("t/w", cleanup="1m")
            def both(job):
                with job.saga():
                    job.all(job.start.call(id, "t.book") for id in "ab")
        """)
        process.advance({"name": "a", "value": 1}, {"name": "b", "error": {"type": "x", "status": 500}})
        self.assertIn("the saga does not undo `a`:", str(process.logs))

    def test_child_whose_output_arrives_after_its_cancellation_is_named(self):
        process = self.started("""
            @workflow("t/w")
            def both(job):
                children = [job.start.child(name, "t/trip") for name in "ab"]
                job.sleep("due", "1s")
                for child in children:
                    child.cancel()
                job.sleep("rest", "1s")
        """)
        process.advance({"name": "due", "value": None})
        process.advance({"name": "a", "value": 1}, {"name": "b", "error": {"type": "x", "status": 499}})
        self.assertIn("`a` has completed before", str(process.logs))
        self.assertNotIn("`b`", str(process.logs))

    def test_last_turn_names_the_steps_that_it_cancels(self):
        process = self.started("""
            @workflow("t/w")
            def brief(job):
                job.start.child("a", "t/trip").cancel()
        """)
        self.assertEqual(process.advance().get("left"), {"a": "cancelled"})

    def test_stopped_function_ends_after_its_threads(self):
        process = self.started("""
            import asyncio, threading

            released = threading.Event()

            def book(step):
                step.progress(0)
                released.wait()
                print("booked")

            async def waits(step):
                await asyncio.to_thread(book, step)

            @workflow("t/w", cleanup="1m")
            def both(job):
                job.all([job.start.step("book", waits), job.start.step("release", lambda: released.set())])
        """)
        process.advance()
        self.assertEqual(process.run("book")["type"], "progress")
        process.send("stop", name="book")
        for _ in range(200):
            self.assertEqual(process.ask("ping"), {"type": "pong"})
        ended = {each["name"]: each for each in (process.run("release"), process.receive())}
        self.assertEqual(ended["book"]["error"]["title"], "CancelledError")
        self.assertEqual(process.logs, [("book", "stdout", "booked\n")])


class ThreadTest(ProcessTest):
    def leaving(self, function, timeout="1h"):
        process = self.started(f"""
            import asyncio, threading

            started = threading.Event()
            released = threading.Event()

            def book():
                started.set()
                released.wait()

            async def returns():
                asyncio.get_running_loop().run_in_executor(None, book)
                started.wait()

            async def fails():
                await returns()
                raise OSError

            @workflow("t/w", cleanup="1m")
            def trip(job):
                job.start.step("release", lambda: released.set())
                with job.saga() as saga:
                    saga.undo("book", lambda: None)
                    job.options(timeout="{timeout}").step("book", {function})
                    raise OSError
        """)
        process.advance()
        return process

    def test_failed_function_ends_after_its_threads(self):
        process = self.leaving("fails")
        process.send("run", name="book", key="book", attempt=1)
        self.assertIn(b"waits for a thread", process.child.stdout.readline())
        for _ in range(200):
            self.assertEqual(process.ask("ping"), {"type": "pong"})
        ended = {each["name"]: each for each in (process.run("release"), process.receive())}
        process.advance({"name": "book", "error": ended["book"]["error"] | {"type": "x", "status": 500}})
        self.assertEqual(process.logs, [])

    def test_failed_function_does_not_wait_for_an_endless_thread(self):
        process = self.leaving("fails", timeout="10ms")
        self.assertEqual(process.run("book")["error"]["title"], "OSError")
        self.assertIn("has stopped waiting", str(process.logs))

    def test_return_before_a_thread_is_named(self):
        process = self.leaving("returns")
        process.run("book")
        self.assertIn("has returned before a thread", str(process.logs))


class LeftoverTest(ProcessTest):
    def test_process_with_background_work_serves_no_later_job(self):
        for work, is_left, warns in [
            ("asyncio.get_running_loop().call_later(1000, print)", True, True),
            ("threading.Timer(1000, print).start()", True, True),
            ("threading.Thread(target=lambda: threading.Event().wait()).start()", True, True),
            ("logging.handlers.QueueListener(queue.Queue()).start()", False, False),
            ("eval(compile('asyncio.create_task(asyncio.sleep(1000))', 'library', 'eval'))", False, False),
            ("asyncio.get_running_loop().call_later(1000, print).cancel()", False, False),
            ("await asyncio.wait_for(asyncio.sleep(0.001), 1000)", False, False),
        ]:
            process = self.started(f"""
                import asyncio, logging.handlers, queue, threading
                async def work():
                    {work}
                workflow("t/w")(lambda job: job.step("s", work))
            """)
            process.advance()
            self.assertEqual("hasChildren" in process.advance(process.run("s")), is_left, work)
            self.assertEqual("warning" in str(process.logs), warns, work)
