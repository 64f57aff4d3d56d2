"""The robot's side of the protocol, for tests that start the real process."""

import json
import os
import subprocess
import sys
import tempfile
import textwrap
import threading
import unittest
from pathlib import Path

PROJECT = Path(__file__).resolve().parent.parent
SDK = {file.relative_to(PROJECT).as_posix(): file.read_text() for file in PROJECT.glob("fleet_workflows/**/*.py")}
HEADER = "from fleet_workflows import FinalError, StepError, task, workflow"
# Mode bits bind root only without its capabilities.
WITHOUT_CAPABILITIES = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []


class Process:
    """A process as a robot starts it. `logs` has the log messages so far."""

    def __init__(self, folder, python=sys.executable, launcher=(), **environment):
        environment = {"PATH": os.environ["PATH"], "HOME": str(folder), "TMPDIR": str(folder)} | environment
        command = [*launcher, python, "-c", (PROJECT / "boot.py").read_text()]
        self._stderr = tempfile.TemporaryFile()
        streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": self._stderr}
        self.child = subprocess.Popen(command, env=environment, cwd=folder, **streams)
        # A process that hangs fails its test.
        self._watchdog = threading.Timer(120, self.child.kill)
        self._watchdog.start()
        self.logs = []

    def close(self):
        self._watchdog.cancel()
        self.child.kill()
        self.child.communicate()
        self._stderr.close()

    def stderr(self):
        return os.pread(self._stderr.fileno(), 1 << 20, 0).decode()

    def send(self, type, **members):
        self.child.stdin.write(json.dumps({"type": type} | members).encode() + b"\n")
        self.child.stdin.flush()

    def receive(self):
        while True:
            line = self.child.stdout.readline()
            assert line.startswith(b"\x1e"), f"{line!r}: {self.stderr()}"
            message = json.loads(line[1:])
            if message["type"] != "log":
                return message
            self.logs.append((message.get("step"), message["stream"], message["text"]))

    def ask(self, type, **members):
        self.send(type, **members)
        return self.receive()

    def load(self, files, main="main.py", installs=True, **members):
        return self.ask("load", sdk=SDK, files=files, main=main, installs=installs, **members)

    def start(self, input=None, workflow="t/w", **members):
        self.send("start", workflow=workflow, id="job-1", seed="seed", startedMs=1000, input=input, **members)

    def advance(self, *results):
        return self.ask("advance", results=[{"atMs": 2000} | result for result in results])

    def run(self, name, attempt=1, secrets=None):
        return self.ask("run", name=name, key=f"key-{name}", attempt=attempt, secrets=secrets or {})


class ProcessTest(unittest.TestCase):
    """Gives each test a folder, and ends its processes."""

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()

    def process(self, **options):
        process = Process(self.folder, **options)
        self.addCleanup(process.close)
        return process

    def started(self, source, input=None, **start):
        """A process with a job of the workflow `t/w`. Line 2 of its file is the first line of `source`."""
        process = self.process()
        loaded = process.load({"main.py": HEADER + textwrap.dedent(source)})
        self.assertEqual(loaded["type"], "loaded", loaded)
        process.start(input, **start)
        return process
