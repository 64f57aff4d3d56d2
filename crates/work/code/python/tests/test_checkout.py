"""`testing.run` sees the files that a robot would have, and no others."""

import subprocess
import sys

from robot import HEADER, PROJECT
from test_contents import SETTINGS, ContentsTest

MAIN = f"""{HEADER}
import importlib, os
from pathlib import Path
HERE = Path(__file__).parent

@workflow("t/w")
def w(job, code: str):
    return job.step("s", lambda step: eval(code))
"""
TEST = """
import sys
from fleet_workflows import testing
from main import w

for code in sys.argv[1:]:
    try:
        print(testing.run(w, {"code": code}).output)
    except (AssertionError, testing.WorkflowFailed) as error:
        print(str(error).splitlines()[0])
"""


class Checkout(ContentsTest):
    def outcomes(self, files, *codes):
        """The output or the error of a step with each of `codes`."""
        self.write({"main.py": MAIN} | files)
        options = {"cwd": self.folder, "env": {"PYTHONPATH": f"{PROJECT}:{self.folder}/app"}, "text": True}
        return subprocess.check_output([sys.executable, "-Bc", TEST, *codes], **options).splitlines()

    def test_script_fails_if_it_uses_a_file_that_stays_behind(self):
        codes = {
            "[file.name for file in (HERE / 'blocked').glob('*')]": "blocked",
            "(HERE / 'rates.csv').read_text()": "rates.csv",
            "importlib.import_module('plugin').RATE": "plugin.py",
        }
        outcomes = self.outcomes({"blocked/eu.txt": "", "rates.csv": "", "plugin.py": "RATE = 1"}, *codes)
        for name, outcome in zip(codes.values(), outcomes, strict=True):
            self.assertIn(f"reads {name}, which a robot would lack; add it to `files`", outcome)

    def test_file_that_the_import_reads_counts_too(self):
        files = {"main.py": MAIN + "(HERE / 'rates.csv').read_text()", "rates.csv": ""}
        self.assertIn("reads rates.csv, which a robot would lack", self.outcomes(files, "1")[0])

    def test_project_is_the_read_only_working_directory(self):
        files = {"pyproject.toml": SETTINGS + "exclude = ['old']", "data/a": "a", "tests/b": "b", "old/c": ""}
        reads = [f"Path('{name}').read_text()" for name in ("data/a", "tests/b", "old/c")]
        writes = [f"({path}).write_text('ab')" for path in ("Path('new')", "step.folder / 'new'")]
        data, fixture, excluded, refused, written = self.outcomes(files, *reads, *writes)

        self.assertEqual((data, fixture, written), ("a", "b", "2"))
        self.assertIn("reads old/c, which a robot would lack", excluded)
        self.assertIn("Permission denied, as on a robot; write to `step.folder`", refused)
        self.assertFalse((self.folder / "app/new").exists())

    def test_program_that_needs_a_decision_fails_its_test(self):
        [outcome] = self.outcomes({"pyproject.toml": SETTINGS, ".env": ""}, "1")
        self.assertRegex(outcome, r'cannot be deployed: .* `exclude = \[".env"\]`')
