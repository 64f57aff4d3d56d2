"""A program behaves the same in the process of a robot and in `testing.run`."""

import runpy
import textwrap
from contextvars import Context

from fleet_workflows import testing
from robot import HEADER, ProcessTest

RUNTIME = {"type": "https://serverlessworkflow.io/spec/1.0.0/errors/runtime", "status": 500}


class ParityTest(ProcessTest):
    """Runs the workflow `t/w`, whose function is `w`, and which has only steps with functions."""

    def on_robot(self, source, input=None, **start):
        """The end of the job, and the text of its log."""
        process, pending = self.started(source, input, **start), []
        turn = process.advance()
        while "end" not in turn:
            pending += [request["name"] for request in turn["requests"]]
            ran = process.run(pending.pop(0))
            turn = process.advance(ran | {"error": RUNTIME | ran["error"]} if "error" in ran else ran)
        return turn["end"], "".join(text for _, _, text in process.logs)

    def in_test(self, source, input=None):
        file = self.folder / "main.py"
        file.write_text(HEADER + textwrap.dedent(source))
        return Context().run(lambda: testing.run(runpy.run_path(str(file))["w"], input).output)

    def assert_output(self, source, expected):
        self.assertEqual(self.on_robot(source, enforcesRules=True), ({"value": expected}, ""))
        self.assertEqual(self.in_test(source), expected)

    def assert_complaint(self, source, expected, problem):
        """A new job and the test fail. An older job ends with `expected` and one warning."""
        end, log = self.on_robot(source, enforcesRules=True)
        self.assertIn("error", end)
        self.assertRegex(log, problem)
        end, log = self.on_robot(source)
        self.assertEqual(end, {"value": expected})
        self.assertRegex(log, rf"^warning: {problem}\n$")
        self.assertRaisesRegex(AssertionError, problem, self.in_test, source)


class Surroundings(ParityTest):
    def test_each_step_starts_from_the_context_of_the_import(self):
        source = """
            import decimal
            decimal.getcontext().rounding = decimal.ROUND_HALF_UP
            def tax():
                rounded = decimal.Decimal("0.285").quantize(decimal.Decimal("0.01"))
                decimal.getcontext().rounding = decimal.ROUND_DOWN
                return str(rounded)
            async def async_tax():
                return tax()
            @workflow("t/w")
            def w(job):
                return [job.step("a", tax), job.step("b", async_tax), tax(), job.step("c", tax)]
        """
        self.assert_output(source, ["0.29"] * 4)

    def test_async_steps_share_a_connection(self):
        source = """
            import asyncio, socket
            streams = []
            async def echo(text):
                if not streams:
                    streams.extend([await asyncio.open_connection(sock=end) for end in socket.socketpair()])
                (reader, _), (_, writer) = streams
                asyncio.get_running_loop().call_soon(writer.write, text.encode())
                return (await reader.read(1)).decode()
            async def close():
                for _, writer in streams:
                    writer.close()
                    await writer.wait_closed()
            @workflow("t/w")
            def w(job):
                return [job.step("a", echo, "a"), job.step("b", echo, "b"), job.step("close", close)]
        """
        self.assert_output(source, ["a", "b", None])

    def test_exit_of_an_async_step_leaves_the_loop_running(self):
        source = """
            async def leave():
                raise SystemExit
            async def stay():
                return "alive"
            @workflow("t/w")
            def w(job):
                try:
                    job.step("a", leave)
                except StepError as error:
                    return [error.title, job.step("b", stay)]
        """
        self.assert_output(source, ["SystemExit", "alive"])

    def test_forgotten_task_ends_with_its_step_and_a_warning(self):
        source = """
            import asyncio
            tasks = []
            async def start():
                tasks.append(asyncio.create_task(asyncio.Event().wait()))
                asyncio.create_task(asyncio.Event().wait()).cancel()
                await asyncio.gather(asyncio.sleep(0))
            @workflow("t/w")
            def w(job):
                job.step("a", start)
                return job.step("b", lambda: tasks[0].cancelled())
        """
        end, log = self.on_robot(source)
        self.assertEqual(end, {"value": True})
        self.assertRegex(log, r"^warning: the function has returned before a task.*\(main.py:5\)\n$")

    def test_task_of_a_library_outlives_its_step(self):
        library = "import asyncio\ndef connect(): return asyncio.create_task(asyncio.Event().wait())"
        source = f"""
            library, tasks = dict(), []
            exec(compile({library!r}, "/site-packages/library.py", "exec"), library)
            async def start():
                tasks.append(library["connect"]())
            async def stop():
                return tasks[0].cancel()
            @workflow("t/w")
            def w(job):
                return [job.step("a", start), job.step("b", stop)]
        """
        self.assert_output(source, [None, True])

    def test_frozen_exception_keeps_its_class(self):
        source = """
            from dataclasses import dataclass
            @dataclass(frozen=True)
            class Declined(Exception):
                code: int
            @task(timeout="1h")
            def pay():
                raise Declined(54)
            @workflow("t/w")
            def w(job):
                try:
                    job.options(timeout="1h").start.step("a", lambda: pay()).result()
                except StepError as error:
                    return error.title
        """
        self.assert_output(source, "Declined")

    def test_step_has_another_thread_than_the_import(self):
        source = """
            import sqlite3
            database = sqlite3.connect(":memory:")
            @workflow("t/w")
            def w(job):
                try:
                    return job.step("a", lambda: database.execute("select 1").fetchone())
                except StepError as error:
                    return error.title
        """
        self.assert_output(source, "ProgrammingError")


class Chance(ParityTest):
    def test_clock_and_random_values_are_reported(self):
        for imports, call, problem in [
            ("from uuid import uuid4", "uuid4()", "draws a random value"),
            ("import random", "random.choice('ab')", "draws a random value"),
            ("import random", "random.Random()", "draws a random value"),
            ("import secrets", "secrets.token_hex()", "draws a random value"),
            ("from time import time as read", "read()", "reads the clock"),
            ("from datetime import datetime", "datetime.now()", "reads the clock"),
            ("from datetime import date", "date.today()", "reads the clock"),
        ]:
            source = f"""
                {imports}
                @workflow("t/w")
                def w(job):
                    values = [{call} for _ in range(2)]
                    return job.step("a", lambda: len(values))
            """
            with self.subTest(call):
                self.assert_complaint(source, 2, rf"the workflow is not deterministic: it {problem}.*\(main.py:5\)")

    def test_random_value_reaches_no_step_although_its_error_is_caught(self):
        source = """
            import uuid
            @workflow("t/w")
            def w(job):
                try:
                    job.step("a", str, uuid.uuid4().hex)
                except FinalError:
                    return "caught"
        """
        turn = self.started(source, enforcesRules=True).advance()
        self.assertEqual(turn["requests"], [])
        self.assertIn("draws a random value", turn["end"]["error"]["detail"])

    def test_time_in_a_private_record_of_a_library_is_not_reported(self):
        library = "import dataclasses, time\n@dataclasses.dataclass\nclass Line:\n"
        library += "    at: float = dataclasses.field(default_factory=time.time)\ndef log(): Line()"
        source = f"""
            library = dict(__name__="__main__")
            exec(compile({library!r}, "/site-packages/library.py", "exec"), library)
            w = workflow("t/w")(lambda job: library["log"]())
        """
        self.assert_output(source, None)

    def test_steps_seeds_and_log_lines_are_not_reported(self):
        source = """
            import logging, random, time, uuid
            @workflow("t/w")
            def w(job):
                logging.Logger("quiet").makeRecord("quiet", 0, "", 0, "has the time", (), None)
                random.seed(job.uuid())
                values = [random.random(), random.Random(job.random()).random(), job.now()]
                return job.step("a", lambda: len([*values, time.time(), uuid.uuid4()]))
        """
        self.assert_output(source, 5)


class TaskOptions(ParityTest):
    def test_task_in_a_step_without_its_options_is_reported(self):
        for kind in ("def", "async def"):
            source = f"""
                @task(once=True, retries=0, timeout="1h")
                {kind} pay():
                    return "paid"
                @workflow("t/w")
                def w(job):
                    return job.step("a", lambda: pay())
            """
            problem = r"a step calls the task `pay` without its `once`, `timeout`; .*\(main.py:7\)"
            self.assert_complaint(source, "paid", problem)

    def test_task_fails_after_a_timeout_that_its_step_lacks(self):
        end, _ = self.on_robot("""
            import time
            @task(timeout="1ms")
            def slow():
                time.sleep(0.01)
            @workflow("t/w")
            def w(job):
                job.step("a", lambda: slow())
        """)
        self.assertIn("the task `slow` has run, but exceeded its timeout", end["error"]["detail"])

    def test_step_with_the_options_may_call_the_task(self):
        source = """
            @workflow("t/w")
            def w(job):
                started = []
                for name in "ab":
                    @task(retries=2)
                    def greet() -> tuple[str]:
                        return (name,)
                    started.append(job.start.step(name, greet))
                return [repr(job.all(started)), job.options(retries=1).step("c", lambda: greet()), greet()]
        """
        self.assert_output(source, ["[('a',), ('b',)]", ["b"], ["b"]])


class Variables(ParityTest):
    def test_started_function_sees_the_data_of_its_start(self):
        for function in ("lambda: describe(order)", "lambda *, o=order: describe(o)", "partial(describe, order)"):
            source = f"""
                import threading
                from dataclasses import dataclass
                from functools import partial
                @dataclass
                class Person:
                    name: str
                def describe(order):
                    with order["lock"]:
                        return [order["to"].name, order["self"]["seen"], len(order["tags"])]
                @workflow("t/w")
                def w(job):
                    order, started = dict(to=Person(""), seen=[], tags=set(), lock=threading.Lock()), []
                    order["self"] = order
                    for name in ["ada", "bob"]:
                        order["to"].name = name
                        order["seen"].append(name)
                        order["tags"].add(name)
                        started.append(job.start.step(name, {function}))
                    return job.all(started)
            """
            with self.subTest(function):
                self.assert_output(source, [["ada", ["ada"], 1], ["bob", ["ada", "bob"], 2]])

    def test_change_by_a_step_reaches_only_an_older_workflow(self):
        source = """
            @workflow("t/w")
            def w(job):
                done, state = [], {"old": 1, "tags": set()}
                def note(name):
                    done.append(name)
                    state["tags"].add(name)
                    state[name] = state.pop("old")
                job.all([job.start.step(name, note, name) for name in "ab"])
                return [done, sorted(state.pop("tags")), state]
        """
        problem = r"a step changes a variable of the workflow.*\(main.py:9\)"
        self.assert_complaint(source, [["a", "b"], ["a", "b"], {"a": 1, "b": 1}], problem)

    def test_started_function_sees_the_large_list_of_its_start(self):
        source = """
            @workflow("t/w")
            def w(job):
                rows = list(range(2000))
                started = job.start.step("a", lambda: rows[0])
                rows.reverse()
                return started.result()
        """
        self.assert_output(source, 0)


class DefaultFactories(ParityTest):
    SOURCE = """
        import dataclasses, datetime, functools, itertools, uuid
        @dataclasses.dataclass
        class Ticket:
            id: object = dataclasses.field(default_factory={})
        @workflow("t/w")
        def w(job, ticket: Ticket):
            return ticket.id == 0
    """

    def test_default_that_a_replay_would_not_repeat_is_reported(self):
        problem = "the workflow is not deterministic: the default of `Ticket.id`"
        for factory in ("uuid.uuid4", "datetime.date.today", "functools.partial(datetime.datetime.now, datetime.UTC)"):
            source = self.SOURCE.format(factory)
            end, log = self.on_robot(source, {"ticket": {}})
            self.assertEqual(end, {"value": False})
            self.assertRegex(log, f"^warning: {problem}.*\n$")
            self.assertRaisesRegex(AssertionError, problem, self.in_test, source, {"ticket": {}})

    def test_calendar_or_library_in_a_default_is_reported(self):
        clocks = ("time.ctime", "time.asctime", "time.gmtime", "time.localtime", "lambda: time.strftime('%F')")
        for module, factory in [*(("time", clock) for clock in clocks), ("email.utils", "email.utils.formatdate")]:
            with self.subTest(factory):
                source = self.SOURCE.replace("itertools", module).format(factory)
                self.assertRegex(self.on_robot(source, {"ticket": {}})[1], "the default of `Ticket.id` reads the clock")

    def test_calendar_without_a_time_is_reported(self):
        for call in ("strftime('%F')", "localtime()", "localtime(None)", "gmtime()", "ctime()", "asctime()"):
            source = f"\nimport time\nw = workflow('t/w')(lambda job: bool(time.{call}))"
            self.assert_complaint(source, True, ".* reads the clock .*")

    def test_default_of_a_library_is_reported(self):
        (library := self.folder / "site-packages").mkdir()
        for factory in ("lambda: time.time()", "functools.partial(time.time)"):
            (library / "stamps.py").write_text(
                "import dataclasses, functools, time\n@dataclasses.dataclass\n"
                f"class Stamp:\n    at: float = dataclasses.field(default_factory={factory})"
            )
            source = f"""
                import runpy
                Stamp = runpy.run_path("{library}/stamps.py")["Stamp"]
                w = workflow("t/w")(lambda job: bool(Stamp()))
            """
            self.assert_complaint(source, True, ".* reads the clock .*")
            self.assert_output(source.replace("Stamp()", "Stamp(1)"), True)

    def test_workflow_may_format_a_given_time(self):
        source = self.SOURCE.replace("itertools", "time").format("int")
        source = source.replace("ticket.id == 0", "time.strftime('%Y', time.gmtime(ticket.id))")
        self.assertEqual(self.on_robot(source, {"ticket": {}}), ({"value": "1970"}, ""))

    def test_given_value_replaces_the_default(self):
        for factory in ("uuid.uuid4", "lambda: uuid.uuid4(), init=False"):
            self.assertTrue(self.in_test(self.SOURCE.format(factory), {"ticket": {"id": 0}}))

    def test_factory_gets_no_trial_call(self):
        source = self.SOURCE.format("itertools.count().__next__, metadata={'unit': 'time'}")
        self.assertEqual(self.on_robot(source, {"ticket": {}}), ({"value": True}, ""))


class Debugger(ParityTest):
    def test_breakpoint_on_a_robot_names_the_way_to_debug(self):
        process = self.started("""
            def look():
                breakpoint()
                return 1
            workflow("t/w")(lambda job: job.step("s", look))
        """)
        process.advance()
        self.assertIn("debug the workflow with `testing.run`", process.run("s")["error"]["detail"])


class OlderJournal(ParityTest):
    def test_reading_the_missing_data_of_an_error_gives_a_warning(self):
        process = self.started("""
            @workflow("t/w")
            def w(job):
                try:
                    job.step("s", lambda: 1)
                except StepError as error:
                    return error.data.get("a") or error.data.get("b")
        """)
        self.assertEqual(process.advance({"name": "s", "error": RUNTIME})["end"], {"value": None})
        [(_, _, text)] = process.logs
        self.assertRegex(text, "^warning: the error of step `s` has no `data`")

    def test_asking_for_a_missing_base_class_gives_a_warning(self):
        process = self.started("""
            @workflow("t/w")
            def w(job, name):
                try:
                    job.step("s", lambda: 1)
                except StepError as error:
                    return error.is_a(name) or error.is_a(name)
        """)
        for name in ("KeyError", "LookupError"):
            self.assertEqual(process.logs, [])
            process.start({"name": name})
            turn = process.advance({"name": "s", "error": RUNTIME | {"title": "KeyError"}})
            self.assertEqual(turn["end"], {"value": name == "KeyError"})
        [(_, _, text)] = process.logs
        self.assertRegex(text, "^warning: the error of step `s` has no base classes")
