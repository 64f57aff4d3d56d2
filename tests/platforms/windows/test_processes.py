"""The processes of tasks, with `fleetctl run`. Python judges which arguments arrive."""

import json
import os
from unittest import mock

from support import Case, holder, native, run, script, shell, until, windows, workflow

PRINT_ARGUMENTS = "import json, sys; print(json.dumps(sys.argv[1:]))"
HOSTILE = [
    "",
    "a b",
    'say "hi"',
    "C:\\dir\\",
    "a & echo x > hacked",
    "%PATH%",
    "$(1)",
    "-x:y",
    "Größe 5 € 日本",
    "a\nb",
]


def writing(text, encoding, stream="stdout"):
    return script("python", f"import sys; sys.{stream}.buffer.write({text!r}.encode({encoding!r}))")


def printing_in(encoding, task):
    task.setdefault("metadata", {}).setdefault("fleet", {})["encoding"] = encoding
    return task


class Processes(Case):
    def test_script_gets_each_argument_unchanged(self):
        node = "console.log(JSON.stringify(process.argv.slice(2)))"
        for language, code in [("python", PRINT_ARGUMENTS), ("js", node)]:
            self.assertEqual(json.loads(self.result(script(language, code, arguments=HOSTILE))), HOSTILE)

    def test_cmd_gets_each_argument_unchanged(self):
        self.save(PRINT_ARGUMENTS, "print.py")
        arguments = ["a b", "a=b, c; d", "C:\\Program Files (x86)", "C:\\in\\.", "Größe 5 €"]
        self.assertEqual(json.loads(self.result(shell("cmd", "python print.py %*", arguments=arguments))), arguments)

    def test_batch_file_never_gets_a_doubled_backslash(self):
        self.save("@echo %~1\r\n", "show.bat")
        self.assertIn("final backslash", self.refusal(shell("cmd", "call show %1", arguments=["C:\\in\\"])))
        self.assertEqual(self.result(shell("cmd", "call show %IN%", environment={"IN": "C:\\in\\"})), "C:\\in\\\n")

    def test_data_never_becomes_a_command_of_cmd(self):
        self.save("@echo %~1\r\n", "show.bat")
        for value in ["a & echo x > hacked", 'a" & echo x > hacked & "', "a\necho x > hacked"]:
            for task in [
                shell("cmd", "echo %~1", arguments=[value]),
                shell("cmd", "show.bat %1", arguments=[value]),
                shell("cmd", "echo %NAME%", environment={"NAME": value}),
            ]:
                self.assertIn("unsafe for cmd", self.refusal(task))
        self.assertFalse((self.folder / "hacked").exists())

    def test_cmd_has_lines_variables_and_an_exit_code(self):
        task = shell("cmd", "echo one\necho %WORD%\nexit /b 3", environment={"word": "two"})
        task["run"]["return"] = "all"
        self.assertEqual(self.result(task), {"code": 3, "stdout": "one\ntwo\n", "stderr": ""})

    def test_cmd_continues_after_a_failed_program(self):
        self.assertEqual(self.result(shell("cmd", 'python -c "raise SystemExit(3)"\npython -c "print(1)"')), "1\n")

    def test_command_for_cmd_keeps_its_characters(self):
        self.save(PRINT_ARGUMENTS, "print.py")
        command = 'md Größe€日本\nchcp 850 >nul\nfor %%i in (é) do python print.py "5 € 😀" %1ä%WORD%ö %%iü'
        printed = self.result(shell("cmd", command, arguments=["a"], environment={"WORD": "b"}))
        self.assertEqual(json.loads(printed), ["5 € 😀", "aäbö", "éü"])
        self.assertTrue((self.folder / "Größe€日本").is_dir())
        self.assertIn("not ASCII", self.refusal(shell("cmd", "echo %Größe%")))

    def test_echo_keeps_its_characters(self):
        self.assertEqual(self.result(shell("cmd", "echo Größe 5 € 日本")), "Größe 5 € 日本\n")

    def test_command_for_sh_is_refused(self):
        self.assertIn("platform: linux", self.refusal({"run": {"shell": {"command": "echo x > hacked"}}}))
        self.assertFalse((self.folder / "hacked").exists())

    def test_output_in_utf8_or_with_a_mark_is_text(self):
        for encoding in ["utf-8", "utf-8-sig", "utf-16"]:
            self.assertEqual(self.result(writing("Größe\r\n", encoding)), "Größe\n", encoding)
        self.assertEqual(self.result(script("python", "print('5 € 日本')")), "5 € 日本\n")

    def test_other_output_needs_its_encoding(self):
        for encoding in ["cp1252", "cp850", "utf-16le"]:
            task = writing("Größe\r\n", encoding)
            self.assertIn("`encoding`", self.refusal(task))
            self.assertEqual(self.result(printing_in(encoding, task)), "Größe\n", encoding)
        self.assertEqual(self.result(writing("5 €\r\n", "ansi", "stderr")), "")

    def test_python_in_a_command_keeps_the_encoding_of_its_files(self) -> None:
        self.save("import sys; print(sys.flags.utf8_mode, 'Größe')", "mode.py")
        task = printing_in("windows-1252", shell("cmd", "python mode.py >mode.txt\npython mode.py"))
        self.assertEqual(self.result(task), "0 Größe\n")
        self.assertEqual((self.folder / "mode.txt").read_text("cp1252"), "0 Größe\n")
        self.assertEqual(self.result(shell("cmd", "python mode.py", environment={"PYTHONUTF8": "1"})), "1 Größe\n")

    def test_secret_is_masked_in_each_encoding(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, FLEET_SECRET_WORD="GeheimÖl77"))
        line = r"sys.argv[1].encode(page) + b' \r\n'"
        pages = ["ansi", "oem", "utf-8", "utf-16-le"]
        code = f"import sys\nfor page in {pages}: sys.stderr.buffer.write({line})\nsys.exit(1)"
        task = script("python", code, arguments=["${ $secrets.word }"])
        file = self.save(workflow(task) | {"use": {"secrets": ["word"]}})
        ended = run([*windows("fleetctl"), "run", native(file)], cwd=self.folder)
        printed = (ended.stdout + ended.stderr).replace("\0", "").replace("\\u0000", "")
        self.assertGreaterEqual(printed.count("***"), 4, printed)
        self.assertNotIn("Geheim", printed)

    def test_large_input_and_output_arrive_whole(self):
        text = "".join(f"line {number} ä\n" for number in range(30_000))
        code = "import sys; sys.stdout.write(sys.stdin.read())"
        self.assertTrue(self.result(script("python", code, stdin=text)) == text)

    def test_descendants_end_with_their_task(self):
        held = self.folder / "held"
        code = holder(self.witness).replace(
            "time.sleep(600)", f"import os\nwhile not os.path.exists({native(held)!r}): pass"
        )
        self.witness.holders = Announcing(held)
        self.result(script("python", code))
        until("the grandchild has ended", lambda: not self.witness.holders)

    def test_only_a_killed_background_program_gets_a_warning(self):
        self.use_powershell()
        self.save("import time; time.sleep(600)", "late.py")
        finished = [shell("cmd", 'start /wait "" python -V'), shell("powershell", "python -V"), script("js", "1")]
        ended = self.attempt(shell("cmd", 'start "" python late.py'), *finished)
        self.assertEqual((ended.returncode, ended.stderr.count("Warning for")), (0, 1), ended.stderr)
        self.assertIn("task0: a background program was killed", ended.stderr)

    def test_tools_list_their_servers(self):
        servers = self.json_of(run([*windows("fleet-tools"), "list", "-o", "json"]))["servers"]
        self.assertLessEqual({"files", "sheet", "pdf", "sql"}, {each["name"] for each in servers if each["available"]})


class Announcing(set):
    """Creates a file when it gets its first member."""

    def __init__(self, file):
        self.file = file

    def add(self, member):
        super().add(member)
        self.file.touch()
