"""Runs the programs for Windows: with Wine on Linux, and directly on Windows."""

import json
import os
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from unittest import mock

HAS_WINE = os.name != "nt"
WINE = [str(Path(__file__).with_name("wine"))] if HAS_WINE else []
PREFIX = os.environ.get("WINEPREFIX")
PYTHON = os.environ["FLEET_WINDOWS_TOOLS"] + "/languages/python.exe" if HAS_WINE else sys.executable
PATIENCE = 120


def windows(program):
    return [*WINE, str(Path(os.environ["FLEET_WINDOWS_PROGRAMS"], f"{program}.exe"))]


def linux(program):
    return [str(Path(os.environ["FLEET_LINUX_PROGRAMS"], program))]


def native(path):
    """The name of a file for a Windows program."""
    return "Z:" + str(path).replace("/", "\\") if HAS_WINE else str(path)


def run(command, **options):
    # Wine sometimes gives Linux the exit code 0 of a program that has failed. `start` reads the code as Windows has it.
    if HAS_WINE and command[0] == WINE[0] and Path(command[1]).is_absolute():
        command = [*WINE, "start", "/exec", native(command[1]), *command[2:]]

    # A process of Wine may keep a pipe open for seconds after the program has ended.
    with tempfile.TemporaryFile() as output, tempfile.TemporaryFile() as errors:
        code = subprocess.call(command, stdin=subprocess.DEVNULL, stdout=output, stderr=errors, timeout=300, **options)
        texts = [file.seek(0) or file.read().decode(errors="replace") for file in (output, errors)]
    return subprocess.CompletedProcess(command, code, *texts)


def until(what, condition):
    """Returns the first true result of `condition`."""
    deadline = time.monotonic() + PATIENCE
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"waited in vain until {what}")
        time.sleep(0.1)
    return result


def free_address():
    with socket.create_server(("127.0.0.1", 0)) as server:
        return f"127.0.0.1:{server.getsockname()[1]}"


def has_udp_socket(address):
    host, port = address.split(":")
    with socket.socket(type=socket.SOCK_DGRAM) as gossip:
        try:
            gossip.bind((host, int(port)))
        except OSError:
            return True
    return False


def workflow(*tasks, **settings):
    document = {"dsl": "1.0.3", "namespace": "test", "name": "it", "version": "1.0.0", "metadata": {"fleet": settings}}
    return {"document": document, "do": [{f"task{number}": task} for number, task in enumerate(tasks)]}


def shell(name, command, **fields):
    return {"run": {"shell": {"command": command, **fields}}, "metadata": {"fleet": {"shell": name}}}


def script(language, code, **fields):
    return {"run": {"script": {"language": language, "code": code, **fields}}}


def holder(witness):
    """Python code whose grandchild stays connected to `witness` for as long as it lives."""
    hold = f"import urllib.request; urllib.request.urlopen('{witness.url}/hold')"
    start = f"import subprocess, sys; subprocess.Popen([sys.executable, '-c', {hold!r}], creationflags=8)"
    return f"import subprocess, sys, time\nsubprocess.run([sys.executable, '-c', {start!r}])\ntime.sleep(600)"


class Witness(ThreadingHTTPServer):
    """Counts effects from outside: the paths of requests, and the connections to `/hold` that are still open."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Recorder)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.paths = []
        self.holders = set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def call(self, path):
        return {"call": "http", "with": {"method": "get", "endpoint": self.url + path}}


class Recorder(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.paths.append(self.path)
        if self.path != "/hold":
            self.send_response(204)
            self.end_headers()
            return
        self.server.holders.add(self)
        try:
            self.rfile.read()
        except ConnectionResetError:
            pass
        self.server.holders.remove(self)

    def log_message(self, *_):
        pass


class Node:
    """A process of `fleetd`, which keeps its addresses and its data over restarts."""

    def __init__(self, test, name, *flags, is_windows=True):
        self.name = name
        self.address = free_address()
        self.data = test.folder / name
        self.log = test.folder / f"{name}.log"
        config = test.folder / "fleetd.json"
        allow = {"shell": True, "script": ["python"], "tools": ["files"]}
        config.write_text(json.dumps({"robot": {"allow": allow, "sandbox": "off"}}))

        path = native if is_windows else str
        self.command = [*(windows if is_windows else linux)("fleetd"), *flags, "--name", name, "--listen", self.address]
        self.command += ["--http", free_address(), "--data-dir", path(self.data), "--config", path(config)]
        self.start()
        test.addCleanup(self.kill)

    def start(self):
        # Wine sometimes keeps the UDP socket of a killed process for good, although no process of the node is left.
        if HAS_WINE and has_udp_socket(self.address):
            self.address = free_address()
            self.command[self.command.index("--listen") + 1] = self.address
            print(f"{self.name} moves to another port", file=sys.__stderr__)

        with self.log.open("a") as log:
            streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            self.process = subprocess.Popen(self.command, cwd=self.log.parent, **streams)

    def control(self, *arguments):
        """Runs `fleetctl` for Windows with the credential of this node, which has founded its fleet."""
        access = ["--endpoint", self.address, "--credential", native(self.data / "admin.json")]
        return run([*windows("fleetctl"), *access, *arguments, "-o", "json"])

    def kill(self):
        self.process.kill()
        self.process.wait()


class Case(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="fleet Größe ", ignore_cleanup_errors=True)
        self.folder = Path(self.enterContext(folder))
        self.addCleanup(self.show_logs)
        self.witness = Witness()
        self.addCleanup(self.witness.server_close)
        self.addCleanup(self.witness.shutdown)

    def use_powershell(self):
        """Gives Wine PowerShell 7 under the name of Windows PowerShell."""
        if HAS_WINE:
            tools = native(os.environ["FLEET_WINDOWS_TOOLS"])
            # Wine loads the libraries of .NET only with `mscoree`, which is otherwise turned off.
            variables = {"WINEPATH": rf"{tools}\powershell\powershell;{tools}\languages", "WINEDLLOVERRIDES": "mshtml="}
            self.enterContext(mock.patch.dict(os.environ, variables))

    def show_logs(self):
        """Only a failed test shows them, because the runner buffers the output."""
        for log in self.folder.glob("*.log"):
            print(log.name, log.read_text(encoding="utf-8", errors="replace")[-4000:], sep="\n")

    def save(self, definition, name="workflow.json"):
        file = self.folder / name
        file.write_text(definition if isinstance(definition, str) else json.dumps(definition), encoding="utf-8")
        return file

    def attempt(self, *tasks):
        """Runs the tasks with `fleetctl run`."""
        return run([*windows("fleetctl"), "run", native(self.save(workflow(*tasks))), "-o", "json"], cwd=self.folder)

    def result(self, *tasks):
        return self.json_of(self.attempt(*tasks))

    def refusal(self, *tasks):
        ended = self.attempt(*tasks)
        self.assertNotEqual(ended.returncode, 0, ended.stdout)
        return ended.stdout + ended.stderr

    def json_of(self, ended):
        self.assertEqual(ended.returncode, 0, ended.stdout + ended.stderr)
        return json.loads(ended.stdout)
