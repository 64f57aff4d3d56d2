"""`job.map` with several steps for each item."""

from robot import ProcessTest

ERROR = {"type": "https://serverlessworkflow.io/spec/1.0.0/errors/runtime", "status": 500, "title": "Failed"}
GENERATOR = """
    @workflow("t/w")
    def w(job):
        def ship(id):
            try:
                box = yield job.start.call(f"pack-{id}", "t.pack")
            except StepError:
                return "caught"
            return box + (yield job.start.call(f"send-{id}", "t.send", key=job.uuid(), at=job.now()))
        return job.map("abc", ship, limit=2)
"""


class SeveralSteps(ProcessTest):
    def history(self, order, failing=()):
        """The requested names of each turn, and the end. A replay up to each turn must make the same requests."""
        results = [
            {"name": name, "atMs": 2000 + index} | ({"error": ERROR} if name in failing else {"value": name[-1]})
            for index, name in enumerate(order.split())
        ]
        process = self.started(GENERATOR)
        turns = [process.advance(), *map(process.advance, results)]

        for count, turn in enumerate(turns):
            process.start()
            replay = process.advance(*results[:count])
            self.assertEqual(replay["requests"], [each for past in turns[: count + 1] for each in past["requests"]])
            self.assertEqual(replay.get("end"), turn.get("end"))
        self.assertEqual(process.logs, [])
        return [" ".join(each["name"] for each in turn["requests"]) for turn in turns], turns[-1]["end"]

    def test_items_overtake_each_other_within_the_limit(self):
        names, end = self.history("pack-b send-b pack-a pack-c send-a", failing=["pack-c"])
        self.assertEqual(names, ["pack-a pack-b", "send-b", "pack-c", "send-a", "", ""])
        self.assertEqual(end, {"value": ["aa", "bb", "caught"]})

    def test_failure_lets_only_the_running_items_finish(self):
        names, end = self.history("pack-b send-b pack-a send-a", failing=["send-b", "send-a"])
        self.assertEqual(names, ["pack-a pack-b", "send-b", "", "send-a", ""])
        self.assertEqual(end["error"]["step"], "send-b")

    def test_function_that_waits_keeps_its_requests_and_gives_a_warning(self):
        source = """
            @workflow("t/w")
            def w(job, limit):
                job.map("ab", lambda id: job.start.call(f"{id}2", "t.b", box=job.call(f"{id}1", "t.a")), limit=limit)
        """
        names = ["a1", "a2", "b1", "b2"]
        for limit, log in [(4, r"^warning: the function of `job.map` waits.*\(main.py:4\)\n$"), (1, "^$")]:
            process = self.started(source, {"limit": limit})
            turn = process.advance(*({"name": name, "value": 1} for name in names))
            self.assertEqual([each["name"] for each in turn["requests"]], names)
            self.assertRegex("".join(text for _, _, text in process.logs), log)
