"""Commands for `shell: powershell`. Windows has PowerShell 5.1, and Wine gets PowerShell 7 under that name."""

import json
import os
from unittest import mock

from support import Case, native, run, shell, windows, workflow

HOSTILE = [
    "-second",
    "",
    "-first:x",
    "--%",
    "a b",
    'it\'s "quoted" \u2019 \u201d',
    "C:\\dir\\",
    "$(New-Item hacked)",
    "'; New-Item hacked; '",
    "`n %PATH% $env:PATH @args *",
    "007",
    "Größe 5 € 日本 😀",
    "a\r\nb",
]
TEXT = "Größe 5 € 日本 😀"


class PowerShell(Case):
    def setUp(self):
        super().setUp()
        self.use_powershell()

    def ending(self, command, **fields):
        """The exit code and both streams."""
        task = shell("powershell", command, **fields)
        task["run"]["return"] = "all"
        ending = self.result(task)
        return ending["code"], ending["stdout"], ending["stderr"]

    def output(self, command, **fields):
        code, output, errors = self.ending(command, **fields)
        self.assertEqual((code, errors), (0, ""))
        return output

    def test_arguments_arrive_unchanged(self):
        for command in [
            "ConvertTo-Json -Compress $args",
            "param($first, [string]$second, $third)\nConvertTo-Json -Compress (@($first, $second, $third) + $args)",
        ]:
            self.assertEqual(json.loads(self.output(command, arguments=HOSTILE)), HOSTILE)
        self.assertFalse((self.folder / "hacked").exists())

    def test_no_argument_and_one_empty_argument_differ(self):
        self.assertEqual([self.output("$args.Count", arguments=given) for given in ([], [""])], ["0\n", "1\n"])

    def test_numbers_and_booleans_keep_their_type(self):
        values = [False, 20, -1.5, "false", "20"]
        arguments = ["${ " + json.dumps(value) + " }" for value in values]
        self.assertEqual(json.loads(self.output("ConvertTo-Json $args", arguments=arguments)), values)
        command = "param([bool]$Delete, $Amount) $Delete; $Amount -gt 100; $Amount * 2"
        self.assertEqual(self.output(command, arguments=arguments[:2]), "False\nFalse\n40\n")

    def test_null_is_refused_and_a_quoted_false_gets_a_warning(self):
        task = shell("powershell", "$args", arguments=["false", "${ null }"])
        self.assertIn("puts null into a text", self.refusal(task))
        checked = run([*windows("fleetctl"), "validate", native(self.save(workflow(task)))])
        self.assertIn("${ false }", checked.stdout + checked.stderr)

    def test_false_of_powershell_gets_a_warning(self):
        file = self.save(workflow(shell("powershell", "$args", arguments=["$False"])))
        checked = run([*windows("fleetctl"), "validate", native(file)])
        self.assertIn("${ false }", checked.stdout + checked.stderr)

    def test_shell_starts_with_any_path(self):
        for name, command in [("cmd", "echo %PATH%"), ("powershell", "$env:PATH.Split(';')[-1]")]:
            self.assertEqual(self.result(shell(name, command, environment={"PATH": "C:\\x"})), "C:\\x\n")

    def test_input_is_utf8(self):
        for command, expected in [
            ("[Console]::In.ReadToEnd().Split([char]10) -join '|'", f"{TEXT}|b\n"),
            ("@($input) -join '|'", f"{TEXT}|b\n"),
            ('process { "<$_>" }', f"<{TEXT}>\n<b>\n"),
            ("python -c 'import sys; print(sys.stdin.read().splitlines())'", f"['{TEXT}', 'b']\n"),
        ]:
            self.assertEqual(self.output(command, stdin=f"{TEXT}\nb"), expected, command)

    def test_text_keeps_its_characters(self):
        command = f"'{TEXT}'\n$env:WORD\n[Console]::Error.WriteLine('{TEXT}')"
        self.assertEqual(self.ending(command, environment={"WORD": TEXT}), (0, f"{TEXT}\n{TEXT}\n", f"{TEXT}\n"))

    def test_table_survives_an_exit(self):
        for end, expected in [("", 0), ("exit 3", 3)]:
            code, output, _ = self.ending(f"[pscustomobject]@{{ Name = 'Ada'; Age = 36 }}\n{end}")
            self.assertEqual((code, output.split()), (expected, ["Name", "Age", "----", "---", "Ada", "36"]))

    def test_wide_table_is_not_cut(self):
        output = self.output("[pscustomobject]@{ Long = 'x' * 300; Last = 'end' }")
        self.assertEqual(output.split()[-2:], ["x" * 300, "end"])

    def test_redirected_warning_names_the_remedy(self):
        warn = "python -c 'import sys; print(7, file=sys.stderr)' 2>&1"
        # Only version 5.1 raises this error by itself.
        code, _, errors = self.ending(f"{warn}\nWrite-Error 7 -ErrorId NativeCommandError")
        self.assertEqual((code, errors.count("Remove the redirection")), (1, 1))
        self.assertEqual(self.ending(f"$ErrorActionPreference = 'Continue'\n{warn}")[0], 0)

    def test_failure_ends_the_command_with_a_code(self):
        for command, expected, cause in [
            ("exit 3\n'after'", 3, ""),
            ("throw 'Größe'\n'after'", 1, "Größe"),
            ("Get-Item absent.txt\n'after'", 1, "Get-Item"),
            ("absent-program\n'after'", 1, "absent-program"),
            ("'before'\nif (", 1, "Create"),
            ("python -c 'raise SystemExit(4)'", 4, ""),
        ]:
            code, output, errors = self.ending(command)
            self.assertEqual((code, output), (expected, ""), command)
            self.assertIn(cause, errors)

    def test_program_may_warn_or_fail_before_a_success(self):
        warn = "python -c 'import sys; print(7, file=sys.stderr)'"
        self.assertEqual(self.ending(f"python -c 'raise SystemExit(4)'\n{warn}\n'after'"), (0, "after\n", "7\n"))

    def test_error_is_one_plain_line(self):
        self.assertEqual(self.ending("\nthrow 'word ' * 40"), (1, "", "word " * 40 + " (line 2)\n"))

    def test_error_shows_no_part_of_a_secret(self):
        self.enterContext(mock.patch.dict(os.environ, FLEET_SECRET_PHRASE=" ".join(["horse"] * 30)))
        for command in ["param([int]$n) $n", "Get-Item $args[0] -ErrorAction Continue; exit 1"]:
            task = shell("powershell", command, arguments=["${ $secrets.phrase }"])
            file = self.save(workflow(task) | {"use": {"secrets": ["phrase"]}})
            errors = run([*windows("fleetctl"), "run", native(file)]).stderr
            self.assertNotIn("horse", errors)
            self.assertIn("***", errors)

    def test_wrapped_or_shortened_secret_gets_a_warning(self):
        self.enterContext(mock.patch.dict(os.environ, FLEET_SECRET_PHRASE="violet anchor marble Quartz77 lantern"))
        table = "Format-Table @{ e = 'K'; width = 22 }, U"
        for layout in ["Format-List | Out-String -Width 25", table, f"{table} -Wrap"]:
            command = "[pscustomobject]@{ K = $args[0]; U = 'user' } | " + layout
            task = shell("powershell", command, arguments=["${ $secrets.phrase }"])
            file = self.save(workflow(task) | {"use": {"secrets": ["phrase"]}})
            ended = run([*windows("fleetctl"), "run", native(file)])
            self.assertEqual(ended.returncode, 0, ended.stderr)
            # The task's log has a similar line, which must not count.
            self.assertRegex(ended.stderr, "Warning for task0: .*masking seems to have missed", layout)

    def test_table_has_no_colours(self):
        self.assertNotIn("\x1b", self.result(shell("powershell", "[pscustomobject]@{ Name = 'Ada' }")))

    def test_handled_failure_needs_an_exit(self):
        handled = "python -c 'raise SystemExit(4)'\nif ($LASTEXITCODE) { 'handled' }\n"
        self.assertEqual([self.ending(handled + end)[0] for end in ("", "exit 0")], [4, 0])
