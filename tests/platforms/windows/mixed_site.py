"""A site of two Linux nodes and one node under Wine."""

import contextlib
import itertools
import json
import signal
import sys
import threading

from support import Case, Node, holder, linux, run, script, until, workflow

KILLS = 20


class MixedSite(Case):
    def setUp(self):
        super().setUp()
        self.nodes = [Node(self, "first", "start", is_windows=False)]
        until("the first node is ready", lambda: self.control("status").returncode == 0)
        token = self.json_of(self.control("token", "create", "--uses", "2"))["token"]
        joining = ["join", "--seed", self.nodes[0].address, "--token", token]
        self.nodes.append(Node(self, "second", *joining, is_windows=False))
        self.desk = Node(self, "desk", *joining)
        until("all three vote", self.is_whole)

    def control(self, *arguments):
        endpoints = [word for node in self.nodes for word in ("--endpoint", node.address)]
        return run(
            [*linux("fleetctl"), *endpoints, "--credential", self.folder / "first/admin.json", *arguments, "-o", "json"]
        )

    def members(self):
        listed = self.control("node", "list")
        return json.loads(listed.stdout)["nodes"] if listed.returncode == 0 else []

    def is_whole(self):
        return sum(node["voter"] and node["state"] == "alive" for node in self.members()) == 3

    def status(self, job):
        return self.json_of(self.control("job", "get", job))["state"]

    def start_job_on_windows(self):
        """Its second step blocks on Windows, and ends at once on Linux."""
        code = "import os, sys\nif os.name != 'nt': sys.exit()\n" + holder(self.witness)
        blocking = script("python", code) | {"metadata": {"fleet": {"onLost": "retry"}}}
        file = self.save(workflow(self.witness.call("/before"), blocking, self.witness.call("/after")))
        for node in self.nodes:
            self.json_of(self.control("node", "drain", node.name))
        job = self.json_of(self.control("submit", file))["jobId"]
        until("the grandchild runs", lambda: self.witness.holders)
        for node in self.nodes:
            self.json_of(self.control("node", "resume", node.name))
        return job

    def assert_finished_elsewhere(self, job):
        until("the job has completed", lambda: self.status(job) == "completed")
        self.assertEqual(self.witness.paths, ["/before", "/hold", "/after"])
        self.assertEqual(self.witness.holders, set())

    def test_job_of_the_killed_node_finishes_elsewhere(self):
        self.assertEqual([node["platform"] for node in self.members()], ["windows", "linux", "linux"])
        job = self.start_job_on_windows()
        self.desk.kill()
        self.assert_finished_elsewhere(job)

    def test_processes_of_a_frozen_node_end_with_the_lease(self):
        job = self.start_job_on_windows()
        self.desk.process.send_signal(signal.SIGSTOP)
        self.assert_finished_elsewhere(job)

    def test_killed_leader_loses_no_accepted_job(self):
        self.file = self.save(workflow(self.witness.call("/job/${ .number }")))
        self.numbers = itertools.count()
        self.accepted = {}
        for _ in range(KILLS):
            self.let_windows_lead()
            with self.submitting():
                wanted = len(self.accepted) + 3
                until("it has accepted jobs", lambda wanted=wanted: len(self.accepted) >= wanted)
                self.kill_leader(self.desk)

        for number, job in self.accepted.items():
            until(f"job {number} has completed", lambda job=job: self.status(job) == "completed")
            self.assertIn(f"/job/{number}", self.witness.paths)
        print(f"{len(self.accepted)} accepted jobs, {len(self.witness.paths)} calls", file=sys.__stderr__)

    @contextlib.contextmanager
    def submitting(self):
        stop = threading.Event()

        def submit():
            while not stop.is_set():
                number = next(self.numbers)
                ended = self.control("submit", self.file, "--input", json.dumps({"number": number}))
                if ended.returncode == 0:
                    self.accepted[number] = json.loads(ended.stdout)["jobId"]

        submitter = threading.Thread(target=submit)
        submitter.start()
        try:
            yield
        finally:
            stop.set()
            submitter.join()

    def leader(self):
        return next((node["name"] for node in self.members() if node["leader"]), None)

    def kill_leader(self, node):
        node.kill()
        until("another node leads", lambda: self.leader() not in (None, node.name))
        node.start()

    def let_windows_lead(self):
        """Kills other leaders. The Windows node wins about every second election."""
        for _ in range(40):
            until("all three vote", self.is_whole)
            leader = until("a node leads", self.leader)
            if leader == self.desk.name:
                return
            self.kill_leader(next(node for node in self.nodes if node.name == leader))
        self.fail("the Windows node has won no election")
