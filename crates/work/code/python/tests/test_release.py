"""A process takes other jobs after a job has parked."""

from robot import ProcessTest

SOURCE = """
    import subprocess
    def depth(count=0):
        try:
            return depth(count + 1)
        except RecursionError:
            return count
    @workflow("t/w")
    def w(job, way="plain"):
        if way == "child":
            job.step("start", lambda: subprocess.run(["true"]).returncode)
        if way == "handler":
            try:
                raise KeyError("of another job")
            except KeyError:
                job.sleep("in handler", "1h")
        try:
            job.sleep("wait", "1h")
        finally:
            print("ended")
        return depth()
"""
WOKEN = {"name": "wait", "value": None}


class ReleaseTest(ProcessTest):
    def test_released_function_does_not_go_on(self):
        process = self.started(SOURCE)
        process.advance()
        self.assertEqual(process.ask("release"), {"type": "released", "hasChildren": False})

        process.start()
        self.assertIn("value", process.advance(WOKEN)["end"])
        self.assertEqual([text for _, _, text in process.logs], ["ended\n"])

    def test_later_jobs_keep_their_stack_until_the_process_is_spent(self):
        process = self.started(SOURCE)
        first_depth = process.advance(WOKEN)["end"]["value"]
        for _ in range(50):
            process.start()
            process.advance()
            self.assertFalse(process.ask("release")["hasChildren"])

        process.start()
        self.assertGreaterEqual(process.advance(WOKEN)["end"]["value"], first_depth)
        process.start()
        process.advance()
        self.assertTrue(process.ask("release")["hasChildren"])

    def test_child_or_open_exception_spends_the_process(self):
        with_child = self.started(SOURCE, {"way": "child"})
        with_child.advance()
        with_child.advance(with_child.run("start"))
        self.assertTrue(with_child.ask("release")["hasChildren"])

        in_handler = self.started(SOURCE, {"way": "handler"})
        in_handler.advance()
        self.assertTrue(in_handler.ask("release")["hasChildren"])
