"""A step finds the folder of its job: on a robot, in `testing.run`, and as a tool."""

import json
import os
import subprocess
import sys
from pathlib import Path

from fleet_workflows import Job, Step, testing, workflow
from robot import HEADER, PROJECT, ProcessTest

SOURCE = f"""{HEADER}
import os
os.chdir("/")

@task
def where(step):
    return str(step.folder / "a.txt")

@workflow("t/w")
def w(job):
    return job.step("where", where)
"""


def write(step: Step) -> str:
    with open(step.folder / "a.txt", "a") as file:
        file.write("a")
    return "a.txt"


def read(step: Step, name: str) -> str:
    return (step.folder / name).read_text()


@workflow("t/files")
def files(job: Job) -> str:
    return job.step("read", read, job.step("write", write))


class Folders(ProcessTest):
    def python(self, source, input=""):
        options = {"cwd": self.folder, "env": os.environ | {"PYTHONPATH": str(PROJECT)}, "text": True}
        return subprocess.check_output([sys.executable, "-Bc", source], input=input, **options)

    def test_each_job_has_its_folder_or_the_first_directory(self):
        process = self.process()
        process.load({"main.py": SOURCE})
        for members in [{"folder": "/jobs/1"}, {}, {"folder": "/jobs/2"}, {"folder": None}]:
            process.start(**members)
            process.advance()
            self.assertEqual(process.run("where").get("value"), f"{members.get('folder') or self.folder}/a.txt")

    def test_tool_has_the_working_directory(self):
        source = SOURCE.replace('os.chdir("/")', "from fleet_workflows import serve") + "serve(where)"
        response = self.python(source, json.dumps({"id": 1, "method": "tools/call", "params": {"name": "where"}}))
        self.assertEqual(json.loads(response)["result"].get("structuredContent"), {"result": f"{self.folder}/a.txt"})

    def test_each_test_run_has_a_new_folder(self):
        for outcome in [testing.run(files), testing.run(files)]:
            self.assertEqual((outcome.output, (outcome.folder / "a.txt").read_text()), ("a", "a"))

        with self.assertRaises(testing.WorkflowFailed) as failure:
            testing.run(files, results={"read": ValueError()})
        self.assertEqual(os.listdir(failure.exception.folder), ["a.txt"])

    def test_folder_of_a_test_run_is_deleted_at_exit(self):
        folder = Path(self.python(SOURCE + "from fleet_workflows import testing\nprint(testing.run(w).folder, end='')"))
        self.assertEqual((folder.is_absolute(), folder.exists()), (True, False))

    def test_given_folder_supplies_files_and_stays(self):
        (self.folder / "b.txt").write_text("b")
        outcome = testing.run(files, results={"write": "b.txt"}, folder=os.path.relpath(self.folder))
        self.assertEqual((outcome.output, outcome.folder), ("b", self.folder))

        self.python(SOURCE + f"from fleet_workflows import testing\ntesting.run(w, folder={str(self.folder)!r})")
        self.assertEqual(os.listdir(self.folder), ["b.txt"])
