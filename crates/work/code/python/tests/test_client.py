"""The calls of the client, against a real node."""

import pickle
import re
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from pathlib import Path

import client_types
import fleet_workflows
from client_fleet import ASK, PATIENCE, FleetTest, unique, until
from fleet_workflows.client import FleetError, ItemsRefused, JobError, WaitTimeout

ODD_TEXT = "a&state=failed #ü/+%20?"
COUNTER = """
from fleet_workflows import workflow

@workflow("tests/counter", version="1.0.0", cleanup="1h")
def counter(job):
    total = 0
    try:
        for number in range(9):
            request = job.receive(f"add-{number}", "add")
            if request.data < 0:
                request.reject("too small")
            else:
                total += request.data
                job.set_state(total)
                request.respond(total)
    finally:
        job.cleanup.sleep("linger", "1h")
"""


class Jobs(FleetTest):
    def test_result_is_the_output(self):
        job = self.client.submit(self.fleet.deploy(), {"name": "Zoë"})
        self.assertEqual(job.result(), {"got": {"name": "Zoë"}})
        self.assertEqual(self.client.job(job.id).get(), self.fleet.ctl("job", "get", job.id))

    def test_workflow_object_selects_its_version(self):
        name = self.fleet.deploy()
        self.fleet.deploy(name=name, version="2.0.0")

        @fleet_workflows.workflow(name, version="1.0.0")
        def code(job):
            pass

        job = self.client.submit(code)
        self.assertEqual(job.get()["workflow"], f"{name}:1.0.0")

    def test_result_raises_for_every_other_end(self):
        error = {"type": "https://example.com/broke", "status": 400, "title": "No money", "detail": "account 7"}
        failing = self.fleet.deploy([{"stop": {"raise": {"error": error}}}])
        with self.assertRaisesRegex(JobError, "has ended as failed: No money: account 7") as raised:
            self.client.submit(failing).result()
        self.assertEqual(pickle.loads(pickle.dumps(raised.exception)).job["error"]["status"], 400)
        with self.assertRaisesRegex(JobError, "dead_lettered"):
            self.client.submit(failing, queue=self.fleet.queue()[0]).result()
        waiting = self.fleet.deploy([{"ask": ASK}])
        with self.assertRaisesRegex(JobError, "timed_out"):
            self.client.submit(waiting, deadline=datetime.now(UTC) + timedelta(seconds=1)).result()
        job = self.client.submit(waiting)
        job.cancel()
        with self.assertRaisesRegex(JobError, "cancelled"):
            job.result()

    def test_wait_times_out_and_the_job_continues(self):
        job = self.client.submit(self.fleet.deploy(), tags=["nobody"])
        with self.assertRaisesRegex(WaitTimeout, "is still queued"):
            job.result(timeout=0.05)
        self.assertEqual(job.get()["state"], "queued")

    def test_result_outlasts_the_waits_of_the_node(self):
        proxy, client = self.proxied()
        job = client.submit(self.fleet.deploy([{"ask": ASK}]), {"n": 1})
        approval = until(lambda: next(self.client.approvals.list(job=job.id), None))

        def end_waits_early(path, forward):
            if len(proxy.paths) == 5:
                self.client.approvals.grant(approval)
            return forward(re.sub(r"timeoutMs=\d+", "timeoutMs=1", path))

        proxy.rule = end_waits_early
        self.assertEqual(job.result(), {"n": 1})

    def test_job_answers_requests_until_it_is_cancelled_by_force(self):
        file = Path(self.fleet.folder, "counter.py")
        file.write_text(COUNTER)
        self.fleet.ctl("workflow", "deploy", file)
        job = self.client.submit("tests/counter")
        for _ in range(2):
            job.send("add", 1, key="first")
            self.assertEqual(job.request("add", 2, key="second", timeout=PATIENCE), 3)
        self.assertEqual(job.get()["workflowState"], 3)

        def failure(message, *arguments, timeout=PATIENCE, **options):
            with self.assertRaisesRegex(FleetError, message) as raised:
                job.request(*arguments, timeout=timeout, **options)
            return raised.exception.kind

        self.assertEqual(failure("too small", "add", -1), "rejected")
        self.assertEqual(failure("key `third`", "other", key="third", timeout=0.05), "wait_timeout")
        job.cancel(force=True)
        self.assertEqual(job.wait(PATIENCE)["state"], "cancelled")
        self.assertEqual(failure("key `third`", "other", key="third"), "unanswered")

    def test_key_names_one_job(self):
        workflow, key = self.fleet.deploy(), unique()
        self.assertEqual(*[self.client.submit(workflow, {"n": 1}, key=key).id for _ in range(2)])
        with self.assertRaisesRegex(FleetError, "different content"):
            self.client.submit(workflow, {"n": 2}, key=key)

    def test_user_text_stays_text(self):
        queue, workflow = self.fleet.queue()
        self.client.submit(workflow, queue=queue, reference="a")
        first, second = (self.client.submit(workflow, queue=queue, reference=ODD_TEXT) for _ in range(2))
        self.assertEqual((first.existing, second.existing, second.id), (False, True, first.id))
        self.assertEqual([job["jobId"] for job in self.client.jobs(queue=queue, reference=ODD_TEXT)], [first.id])
        with self.assertRaises(FleetError):
            self.client.job(f"{first.id}/logs").get()

    def test_mistakes_are_refused(self):
        workflow = self.fleet.deploy()
        for message, call in {
            "not in the catalog": lambda: self.client.submit("tests/missing"),
            "no time zone": lambda: self.client.submit(workflow, not_before=datetime.now()),
            "`input.amount` is nan": lambda: self.client.submit(workflow, {"amount": float("nan")}),
            "key must be": lambda: self.client.submit(workflow, key=""),
            "the limit is": lambda: self.client.submit(workflow, "x" * 5_000_000),
            "tags": lambda: self.client.submit(workflow, tags="gpu"),
            "`job` is missing": lambda: self.client.job("").get(),
            "is empty": lambda: list(self.client.jobs(state=[])),
            "`job` is empty": lambda: list(self.client.approvals.list(job="")),
            "not a path": lambda: self.client.request("GET", "/api/v1/jobs"),
        }.items():
            with self.subTest(message), self.assertRaisesRegex(FleetError, message):
                call()
        self.assertEqual(list(self.client.jobs(workflow=workflow)), [])

    def test_threads_share_a_client(self):
        workflow = self.fleet.deploy()
        with ThreadPoolExecutor(8) as threads:
            results = list(threads.map(lambda n: self.client.submit(workflow, {"n": n}).result(), range(32)))
        self.assertEqual(results, [{"got": {"n": n}} for n in range(32)])

    def test_types_are_those_of_the_node(self):
        for path, text in client_types.files(self.client.request("GET", "/openapi.json")).items():
            self.assertEqual(path.read_text(), text, "run tests/client_types.py")


class Queues(FleetTest):
    def paused_queue(self):
        queue, _ = self.fleet.queue()
        self.client.request("POST", "/queues/{queue}/pause", {"queue": queue})
        return queue

    def test_many_items_are_added_once_and_listed(self):
        queue, key = self.paused_queue(), unique()
        first, second = (self.client.queues.add(queue, ({"n": n} for n in range(1001)), key=key) for _ in range(2))
        self.assertEqual((first["added"], first["jobs"][-1]["line"], second), (1001, 1001, first))
        self.assertEqual(self.client.job(first["jobs"][-1]["jobId"]).get()["input"], {"n": 1000})
        listed = [job["jobId"] for job in self.client.jobs(queue=queue, state=["queued", "running"])]
        self.assertCountEqual(listed, [job["jobId"] for job in first["jobs"]])
        self.assertEqual({each["name"]: each["jobs"]["queued"] for each in self.client.queues.list()}[queue], 1001)

    def test_large_items_take_several_requests(self):
        self.assertEqual(self.client.queues.add(self.paused_queue(), ["x" * 800_000] * 3)["added"], 3)

    def test_generator_may_reuse_its_object(self):
        row = {}
        jobs = self.client.queues.add(self.paused_queue(), (row.update(n=n) or row for n in range(2)))["jobs"]
        self.assertEqual([self.client.job(job["jobId"]).get()["input"] for job in jobs], [{"n": 0}, {"n": 1}])

    def test_refused_items_raise(self):
        queue, _ = self.fleet.queue()
        self.client.submit(self.fleet.deploy(), queue=queue, reference="b")
        self.client.queues.add(queue, ["c"], reference=str)
        with self.assertRaisesRegex(ItemsRefused, "refused 1 of 3 items; item 2: ") as raised:
            self.client.queues.add(queue, ["a", "b", "c"], reference=str)
        self.assertEqual([raised.exception.result[count] for count in ("added", "refused", "existing")], [1, 1, 1])

    def test_bad_item_adds_nothing(self):
        queue = self.paused_queue()
        for message, inputs, reference in [
            ("not a list", {"n": 1}, None),
            ("item 1002", [{}] * 1001 + [object()], None),
            ("item 2: a different item", [{"n": 1}, {"n": 2}], lambda _: "same"),
            ("item 1: the reference", [{}], lambda input: input.get("order")),
        ]:
            with self.subTest(message), self.assertRaisesRegex(FleetError, message):
                self.client.queues.add(queue, inputs, reference=reference)
        self.assertEqual(list(self.client.jobs(queue=queue)), [])


class ApprovalsAndEvents(FleetTest):
    def test_approvals_are_granted_and_denied(self):
        workflow = self.fleet.deploy([{"ask": {**ASK, "with": {"title": "Pay?", "form": {"type": "object"}}}}])
        granted, denied = self.client.submit(workflow), self.client.submit(workflow)
        until(lambda: sum(each["workflow"].startswith(workflow) for each in self.client.approvals.list()) == 2)
        self.client.approvals.grant(granted.id, data={"account": "tools"})
        self.assertEqual(self.client.approvals.deny(denied.id, note="too much")["note"], "too much")
        self.assertEqual(granted.result(), {"account": "tools"})
        with self.assertRaisesRegex(JobError, "Approval denied"):
            denied.result()

    def test_reading_task_events_logs_a_warning(self):
        with self.assertLogs("fleet_workflows.client", "WARNING") as logs:
            list(self.client.events.read("io.serverlessworkflow.task.cancelled.v1"))
        self.assertEqual(len(logs.output), 1)
        self.assertIn("task events can be missing", logs.output[0])

    def test_events_are_read_in_pages(self):
        type = f"tests.{unique()}"
        with ThreadPoolExecutor(16) as threads:
            places = list(threads.map(lambda n: self.client.events.publish(type, n)["place"], range(201)))
        self.client.events.publish("tests.other")
        read = [(event["place"], event["event"]["data"]) for event in self.client.events.read(type)]
        self.assertEqual(read, sorted(zip(places, range(201), strict=True)))
        self.assertEqual([event["place"] for event in self.client.events.read(type, after=read[-2][0])], [max(places)])


class LostResponses(FleetTest):
    def test_submit_adds_one_job_also_after_a_deployment(self):
        proxy, client = self.proxied()
        for version in ("1.0.0", "2.0.0"):
            workflow = self.fleet.deploy()
            proxy.lose_next_response(lambda name=workflow, new=version: self.fleet.deploy(name=name, version=new))
            job = client.submit(workflow)
            self.assertEqual([each["jobId"] for each in client.jobs(workflow=workflow)], [job.id])

    def test_items_are_added_once_also_after_a_deployment(self):
        (proxy, client), (queue, workflow) = self.proxied(), self.fleet.queue()
        proxy.lose_next_response(lambda: self.fleet.deploy(name=workflow, version="2.0.0"))
        result = client.queues.add(queue, [{}, {}])
        self.assertCountEqual([job["jobId"] for job in client.jobs(queue=queue)], [j["jobId"] for j in result["jobs"]])

    def test_event_is_stored_once(self):
        (proxy, client), type = self.proxied(), f"tests.{unique()}"
        proxy.lose_next_response()
        place = client.events.publish(type)["place"]
        self.assertEqual([event["place"] for event in client.events.read(type)], [place])

    def test_decision_does_not_reach_the_next_approval(self):
        proxy, client = self.proxied()
        job = client.submit(self.fleet.deploy([{"a": ASK}, {"b": ASK}, {"c": ASK}]))

        def opened(count):
            return until(lambda: len(found := list(self.client.approvals.list(job=job.id))) == count and found)

        proxy.lose_next_response(lambda: opened(2))
        self.assertEqual(client.approvals.grant(opened(1)[0])["state"], "granted")
        proxy.lose_next_response(lambda: opened(3))
        with self.assertRaisesRegex(FleetError, "may have been made"):
            client.approvals.grant(job.id)
        self.assertCountEqual([each["state"] for each in opened(3)], ["granted", "granted", "open"])

    def test_other_changes_are_not_repeated(self):
        proxy, client = self.proxied()
        proxy.lose_next_response()
        with self.assertRaises(FleetError) as raised:
            client.request("POST", "/queues", {"name": unique()})
        self.assertEqual((raised.exception.outcome_unknown, len(proxy.paths)), (True, 1))

    def test_call_gives_up_with_a_key_for_the_repeat(self):
        (proxy, client), workflow = self.proxied(timeout=1), self.fleet.deploy()
        proxy.rule = lambda path, forward: forward(path) and (504, {}, b"<h1>Gateway Timeout</h1>")
        with self.assertRaisesRegex(FleetError, "Repeat the call with the key") as raised:
            client.submit(workflow)
        job = self.client.submit(workflow, key=raised.exception.key)
        self.assertEqual([each["jobId"] for each in self.client.jobs(workflow=workflow)], [job.id])

    def test_refused_change_is_repeated_unless_the_delay_is_too_long(self):
        proxy, client = self.proxied()
        proxy.rule = lambda path, forward: forward(path) if len(proxy.paths) > 1 else (429, {}, b"")
        client.request("POST", "/queues", {"name": unique()})
        proxy.rule = lambda path, forward: (429, {"Retry-After": "3600"}, b"")
        with self.assertRaises(FleetError) as raised:
            client.queues.list()
        self.assertEqual((raised.exception.status, len(proxy.paths), len(proxy.callers)), (429, 3, 1))

    def test_page_of_another_server_is_an_error(self):
        proxy, client = self.proxied(timeout=0.5)
        proxy.rule = lambda path, forward: (200, {}, b"<h1>Sign in</h1>\n")
        with self.assertRaisesRegex(FleetError, "not JSON"):
            client.queues.list()
        with self.assertRaisesRegex(FleetError, "no node sends"):
            list(client.job("7").watch())
        self.assertEqual(client.request("GET", "/queues", raw=True), b"<h1>Sign in</h1>\n")
