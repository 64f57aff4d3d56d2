"""Files of CasareRPA with nodes for Windows. Wine gets PowerShell 7 in the place of Windows PowerShell."""

import json
import subprocess
import uuid
from itertools import pairwise
from pathlib import Path

from support import HAS_WINE, PATIENCE, PYTHON, WINE, Case, native, run, windows

HERE = Path(__file__).resolve().parent
COMPILERS = "x86_64-w64-mingw32-" if HAS_WINE else ""
HOSTILE = "a\" 'b' \u2019; New-Item hacked; $(New-Item hacked) & %PATH% Größe\\"


def casare(*nodes, data=(), **variables):
    """A file that runs nodes `(id, type, config)` in order. `data` has connections `("node.port", "node.port")`."""
    order = [(f"{one[0]}.exec_out", f"{other[0]}.exec_in") for one, other in pairwise(nodes)]
    return {
        "metadata": {"name": "Test"},
        "nodes": {key: {"node_id": key, "node_type": f"{kind}Node", "config": config} for key, kind, config in nodes},
        "connections": [{"source": source, "target": target} for source, target in [*order, *data]],
        "variables": {name: {"default_value": value} for name, value in variables.items()},
    }


def keep(*ports):
    """A node that makes the values of ports the job's result."""
    return "keep", "SetVariable", {"variable_name": "result", "value": ["{{" + port + "}}" for port in ports]}


class CasareCase(Case):
    def setUp(self):
        super().setUp()
        self.use_powershell()

    def outcome(self, definition):
        command = [*windows("fleetctl"), "run", native(self.save(definition)), "-o", "json"]
        return self.json_of(run(command, cwd=self.folder))["result"]

    def compile(self, source, *flags):
        program = self.folder / "program.exe"
        subprocess.run([f"{COMPILERS}gcc", source, *flags, "-o", program], check=True)
        return program


class Commands(CasareCase):
    def test_values_reach_powershell_as_data(self):
        script = """Set-Content -Encoding UTF8 -LiteralPath '{{folder}}\\seen.txt' {{text}}, "<{{text}}>", '$a {{text}}'
            {{count}} + 1; {{code}}; if ({{flag}}) { 'yes' } else { 'no' }; "${env:UNSET}$(Get-ExecutionPolicy)"
            exit 3"""
        nodes = ("a", "RunPowerShell", {"script": script}), keep("a.stdout", "a.return_code", "a.success")
        file = casare(*nodes, folder=native(self.folder), text=HOSTILE, count="41", code="007", flag=False)
        self.assertEqual(self.outcome(file), ["42\n007\nno\nRemoteSigned\n", 3, False])

        seen = (self.folder / "seen.txt").read_text("utf-8-sig").splitlines()
        self.assertEqual(seen, [HOSTILE, f"<{HOSTILE}>", f"$a {HOSTILE}"])
        self.assertFalse((self.folder / "hacked").exists())

    def test_value_does_not_become_a_command_of_cmd(self):
        (self.folder / "tool.bat").write_text("@echo %1")
        tool = native(self.folder / "tool")
        refused = [
            ("program", "RunCommand", {"command": 'cmd /c type "{{text}}"'}),
            ("inner", "RunCommand", {"command": "pwsh -Command echo {{text}}"}),
            ("shell", "RunPowerShell", {"script": "cmd /c echo {{text}}"}),
            ("batch", "RunPowerShell", {"script": f"& '{tool}.bat' " + "'{{text}}'"}),
            ("short", "RunPowerShell", {"script": f"& '{tool}' " + "'{{text}}'"}),
        ]
        file = casare(
            *refused,
            ("fixed", "RunCommand", {"command": "cmd /c echo one"}),
            ("plain", "RunPowerShell", {"script": "cmd /c echo {{word}}"}),
            keep("fixed.stdout", "plain.stdout", *(f"{node[0]}.stderr" for node in refused)),
            text="a&ver",
            word="two",
        )
        fixed, plain, *errors = self.outcome(file)
        self.assertEqual([fixed, plain], ["one\n", "two\n"])
        for error in errors:
            self.assertIn("could read a value", error)

    def test_computed_program_is_checked(self):
        (self.folder / "tool.bat").write_text("@echo ran> ran.txt")
        refused = {
            "found": "& (Get-Item tool.*).FullName '{{text}}'; 'after'",
            "alias": "Set-Alias other (Get-Item tool.*).FullName; other '{{text}}'",
            "started": "start -Wait (Get-Item tool.*).FullName '{{text}}'",
        }
        safe = "start -Wait python -Args '-V'; & ('pyt' + 'hon') -c 'import sys; print(sys.argv[1])' '{{text}}'"
        nodes = [(key, "RunPowerShell", {"script": script}) for key, script in {**refused, "safe": safe}.items()]
        ports = keep("safe.stdout", "found.success", *(f"{key}.stderr" for key in refused))
        printed, has_succeeded, *errors = self.outcome(casare(*nodes, ports, text="a&ver"))
        self.assertEqual((printed, has_succeeded), ("a&ver\n", False))
        for error in errors:
            self.assertIn("could read a value", error)
        self.assertFalse((self.folder / "ran.txt").exists())

    def test_last_statement_of_powershell_decides(self):
        file = casare(
            ("early", "RunPowerShell", {"script": "Get-Item absent.txt; 'after' # comment"}),
            ("last", "RunPowerShell", {"script": "'before'; Get-Item absent.txt"}),
            ("thrown", "RunPowerShell", {"script": "throw 'no'; 'after'"}),
            ("program", "RunPowerShell", {"script": "cmd /c exit 4"}),
            keep(
                "early.stderr",
                "early.stdout",
                *(f"{node}.return_code" for node in ("early", "last", "thrown", "program")),
            ),
        )
        errors, *ports = self.outcome(file)
        self.assertIn("Get-Item", errors)
        self.assertEqual(ports, ["after\n", 0, 1, 1, 4])

    def test_other_commands_of_the_file_run_on_windows(self):
        inner = self.folder / "in ner"
        inner.mkdir()
        (inner / "show.py").write_text("import json, sys\nprint(json.dumps(sys.argv[1:]))\nsys.exit(4)")
        (inner / "tool.bat").write_text("echo ran > ran.txt")
        there = {"working_dir": native(inner)}
        file = casare(
            ("set", "EnvironmentVariable", {"action": "set", "var_name": "WORD", "value": "Größe"}),
            ("get", "EnvironmentVariable", {"var_name": "WORD"}),
            ("python", "RunPythonFile", {"file_path": "show.py", "args": "{{words}}", **there}),
            ("batch", "RunBatchScript", {"script": 'echo %WORD%> "{{name}}.txt"', **there}),
            ("list", "RunCommand", {"command": "dir", "args": "/b *.txt", "shell": True, **there}),
            ("tool", "RunCommand", {"command": r".\tool.bat {{name}}", **there}),
            ("shell", "RunPowerShell", {"script": "1"}),
            keep("python.stdout", "python.return_code", "get.value", "list.stdout", "tool.stderr"),
            words=[HOSTILE, "", "-x"],
            name="Smith and Sons",
        )
        printed, *others, refusal = self.outcome(file)
        self.assertEqual([json.loads(printed), *others], [[HOSTILE, "", "-x"], 4, "Größe", "Smith and Sons.txt\n"])
        self.assertIn("is not a program", refusal)
        self.assertFalse((inner / "ran.txt").exists())


class System(CasareCase):
    def test_process_is_listed_and_ended(self):
        code = "import os, sys; print(os.getpid(), flush=True); sys.stdin.read()"
        streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        process = self.enterContext(subprocess.Popen([*WINE, PYTHON, "-c", code], **streams))
        pid = int(process.stdout.readline())
        file = casare(
            ("list", "ProcessList", {"filter_name": "PYTHON.exe"}),
            ("none", "ProcessKill", {"pid_or_name": "no such * program"}),
            ("kill", "ProcessKill", {"pid_or_name": pid}),
            keep("list.processes", "none.killed_count", "none.success", "kill.killed_count", "kill.success"),
        )
        listed, *ports = self.outcome(file)
        self.assertEqual(ports, [0, False, 1, True])
        process.wait(PATIENCE)

        (entry,) = [entry for entry in listed if entry["pid"] == pid]
        self.assertEqual((entry["name"], entry["status"]), ("python.exe", "running"))
        self.assertGreater(entry["create_time"], 1e9)

    def test_service_is_started_restarted_and_stopped(self):
        name = f"fleet-test-{uuid.uuid4().hex}"
        events = self.folder / "service.log"
        line = f'"{native(self.compile(HERE / "service.c", "-municode"))}" "{native(events)}"'
        created = run([*WINE, "sc", "create", name, "binPath=", line, "DisplayName=", f"The {name}"])
        self.assertEqual(created.returncode, 0, created.stdout)
        self.addCleanup(run, [*WINE, "sc", "delete", name])
        self.addCleanup(run, [*WINE, "sc", "stop", name])

        own = {"service_name": name}
        file = casare(
            ("start", "StartService", own),
            ("again", "StartService", own),
            ("list", "ListServices", {"state_filter": "running"}),
            ("restart", "RestartService", {"wait_time": 0, **own}),
            ("stop", "StopService", own),
            ("status", "GetServiceStatus", own),
            ("absent", "GetServiceStatus", {"service_name": "fleet-test-*"}),
            ("fails", "StartService", {"service_name": "fleet-test-*"}),
            keep(
                "list.services",
                *(f"{node}.success" for node in ("start", "again", "restart", "stop", "fails")),
                "status.status",
                "absent.status",
            ),
        )
        listed, *ports = self.outcome(file)
        self.assertEqual(ports, [True, True, True, True, False, "stopped", "not_found"])
        self.assertIn({"name": name, "display_name": f"The {name}", "status": "running"}, listed)
        self.assertEqual(events.read_text().split(), ["started", "stopped"] * 2)


class Elements(CasareCase):
    def outcome(self, definition):
        if not HAS_WINE:
            return super().outcome(definition)
        # Wine has almost no UI Automation, so the converted workflow uses the other API.
        converted = run([*windows("fleetctl"), "workflow", "convert", native(self.save(definition))])
        self.assertIn("api: uia", converted.stdout, converted.stderr)
        return super().outcome(converted.stdout.replace("api: uia", "api: win32"))

    def test_order_is_entered_in_a_dialog(self):
        dialogs = self.folder / "dialogs.o"
        subprocess.run([f"{COMPILERS}windres", HERE / "orders.rc", dialogs], check=True)
        program = self.compile(HERE / "orders.c", dialogs, "-municode", "-mwindows", "-lcomctl32")
        events = self.folder / "events.log"
        launch = {"application_path": native(program), "arguments": f'"{native(events)}"', "keep_open": False}

        def at(window, strategy, value, /, **config):
            return {"window": "{{" + window + ".window}}", "selector": {"strategy": strategy, "value": value}, **config}

        file = casare(
            ("main", "LaunchApplication", launch),
            ("tabs", "FindElement", at("main", "control_type", "Tab")),
            ("tab", "SelectTab", {"tab_index": 1}),
            ("add", "DesktopClickElement", at("main", "name", "Add...")),
            ("dialog", "WaitForWindow", {"title": "Add order"}),
            ("field", "DesktopWaitForElement", at("dialog", "automation_id", "200")),
            ("type", "DesktopTypeText", {"text": "{{customer}}"}),
            ("read", "GetElementText", {}),
            ("country", "SelectFromDropdown", at("dialog", "control_type", "ComboBox", value="Österreich")),
            ("paid", "CheckCheckbox", at("dialog", "control_type", "CheckBox")),
            ("courier", "SelectRadioButton", at("dialog", "name", "Courier")),
            ("absent", "VerifyElementExists", at("dialog", "name", "Absent", timeout=0.2)),
            ("ok", "DesktopClickElement", at("dialog", "name", "OK")),
            ("closed", "WaitForWindow", {"title": "Add order", "state": "hidden"}),
            ("remove", "GetElementProperty", at("main", "name", "Remove", property_name="IsEnabled")),
            keep("read.text", "absent.exists", "remove.value"),
            data=[
                ("tabs.element", "tab.tab_control"),
                ("field.element", "type.element"),
                ("field.element", "read.element"),
            ],
            customer="Zoë {Enter}",
        )
        self.assertEqual(self.outcome(file), ["Zoë {Enter}", False, False])
        expected = ["tab 1", "country 1", "added Zoë {Enter};1;Österreich;paid pin= courier=1"]
        self.assertEqual(events.read_text("utf-8").splitlines(), expected)
