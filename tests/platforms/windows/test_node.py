"""One node, and the fleets of `demo` and `dev`."""

import json
import subprocess

from support import HAS_WINE, Case, Node, holder, native, run, script, shell, until, windows, workflow


class OneNode(Case):
    def setUp(self):
        super().setUp()
        self.node = Node(self, "desk", "start")
        until("the node is ready", lambda: self.node.control("status").returncode == 0)

    def submit(self, *tasks, flags=("--wait",)):
        return self.node.control("submit", native(self.save(workflow(*tasks))), *flags)

    def test_job_runs_after_each_restart(self):
        for _ in range(2):
            self.json_of(self.node.control("node", "restart", "desk", "--force"))
            self.assertEqual(self.json_of(self.submit(shell("cmd", "echo %FLEET_NODE%"))), "desk\n")
        self.assertIsNone(self.node.process.poll())

        self.node.kill()
        until("the restarted process has ended too", lambda: self.node.control("status").returncode != 0)

    def test_command_for_sh_waits_with_the_reason(self):
        job = self.json_of(self.submit({"run": {"shell": {"command": "ls"}}}, flags=()))["jobId"]
        until("it has a reason", lambda: "only Windows nodes" in self.node.control("job", "get", job).stdout)

    def test_jobs_cannot_read_the_data_directory(self):
        path = native(self.node.data / "admin.json")
        detour = native(self.node.data) + "\\work\\..\\ADMIN.JSON"
        spellings = [path, path.replace("desk", "DESK"), "\\\\?\\" + path, detour]
        reasons = dict.fromkeys(spellings, "may not use the node's data directory")
        reasons |= {path.replace("desk", "desk."): "final space or dot", path + "::$DATA": "hidden stream"}
        for spelling, reason in reasons.items():
            ended = self.submit({"call": "files.read", "with": {"path": spelling}})
            self.assertIn(reason, ended.stdout + ended.stderr, spelling)
            self.assertNotIn("PRIVATE KEY", ended.stdout + ended.stderr)
        own = {"path": "DESK\\Work\\own.txt"}
        write = {"call": "files.write", "with": {**own, "content": "text"}}
        self.json_of(self.submit(write, {"call": "files.read", "with": own}))

    def test_other_accounts_cannot_read_the_data_directory(self):
        if HAS_WINE:
            # Wine keeps an access list as a mode, with the administrators as the group.
            self.assertEqual(
                [path.stat().st_mode & 0o007 for path in (self.node.data, self.node.data / "admin.json")], [0, 0]
            )
        else:
            rights = run(["icacls", str(self.node.data)]).stdout
            self.assertEqual(
                [group for group in ["Everyone", "BUILTIN\\Users", "Authenticated", "(I)"] if group in rights], []
            )

    def test_killed_guard_takes_its_processes_along(self):
        self.json_of(self.submit(script("python", holder(self.witness)), flags=()))
        until("the grandchild runs", lambda: self.witness.holders)
        if HAS_WINE:
            guard = run(["pgrep", "-f", f"__fleet-guard.*{self.folder.name.split()[-1]}"]).stdout.split()
            subprocess.run(["kill", "-KILL", *guard], check=True)
        else:
            query = f"Get-CimInstance Win32_Process -Filter 'ParentProcessId={self.node.process.pid}'"
            subprocess.run(["powershell", "-Command", query + " | % { Stop-Process -Force $_.ProcessId }"], check=True)
        until("the grandchild has ended", lambda: not self.witness.holders)

    def test_new_file_starts_a_job(self):
        (self.folder / "in").mkdir()
        self.json_of(self.node.control("workflow", "deploy", native(self.save(workflow(self.witness.call("/seen"))))))
        watch = ["--workflow", "test/it", "--files", native(self.folder / "in"), "--pattern", "*.TXT"]
        self.json_of(self.node.control("trigger", "create", "files", *watch))
        self.save("text", "in/a.txt")
        until("a job has run", lambda: self.witness.paths)

    def test_node_measures_its_machine(self):
        def health():
            return next(iter(json.loads(self.node.control("health").stdout)["nodes"]), {})

        until(
            "memory and disk are known", lambda: (found := health()).get("memoryPercent") and found.get("diskFreeBytes")
        )


class Demonstrations(Case):
    def test_demo_survives_its_kill(self):
        ended = run([*windows("fleetd"), "demo"])
        self.assertEqual(ended.returncode, 0, ended.stdout + ended.stderr)

    def test_development_fleet_runs_a_job(self):
        with (self.folder / "dev.log").open("w") as log:
            fleet = subprocess.Popen([*windows("fleetd"), "dev"], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.addCleanup(fleet.wait)
        self.addCleanup(fleet.kill)
        until("it is ready", lambda: run([*windows("fleetctl"), "status"]).returncode == 0)

        file = native(self.save(workflow(script("python", "print(6 * 7)"))))
        self.assertEqual(self.json_of(run([*windows("fleetctl"), "submit", file, "--wait", "-o", "json"])), "42\n")
        fleet.kill()
        until("its node has ended too", lambda: run([*windows("fleetctl"), "status"]).returncode != 0)
