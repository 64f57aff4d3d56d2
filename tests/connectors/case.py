"""Calls an operation of a connector as a user does, in a workflow for `fleetctl run`."""

import json
import os
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

from service import TOKEN

BINARY = bytes(range(256)) * 40
MARKUP = '*a_b* `c` [d](e) <b>&amp;</b> <!channel> <@U1> @here ${ .x } {{DATE(2025-03-31T00:00:00Z)}} "Größe" \\ 🙂'
# A spreadsheet would change each of them if a person typed it.
CELL_TEXTS = ["007", "=1+1", "+49 30 1234", "-x", "@a", "1/2", "TRUE", "1e5", "'quoted", "two\nlines 🙂"]

assert [name for _, name in socket.if_nameindex()] == ["lo"], "run these tests in a namespace that has only loopback"


def installed(variable):
    assert variable in os.environ, f"{variable} is not set; run .ci/install"
    return Path(os.environ[variable])


def pluck(items, name):
    return [item[name] for item in items]


class ConnectorCase(unittest.TestCase):
    """A subclass sets `settings`, those of the connection. `common` has the arguments that all its calls share."""

    maxDiff = None
    common = {}
    launcher = []
    flags = []
    document = {}

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, service):
        self.addCleanup(service.finish)
        return service

    def file(self, name, content=BINARY):
        (self.folder / name).write_bytes(content)
        return str(self.folder / name)

    def sparse_file(self, size):
        path = self.file("large.bin", b"")
        os.truncate(path, size)
        return path

    def outcome(self, operation, arguments, select="."):
        arguments = {name.removesuffix("_"): value for name, value in (self.common | arguments).items()}
        call = {
            "call": operation,
            "with": {"connection": "service"} | {name: f"${{ .{name} }}" for name in arguments},
            "output": {"as": f"${{ {{result: ({select})}} }}"},
        }
        attempt = {"try": [{"operation": call}], "catch": {"do": [{"report": {"set": {"error": "${ $error }"}}}]}}
        attempt["metadata"] = {"fleet": {"catchLost": True}}
        document = {"dsl": "1.0.3", "namespace": "test", "name": "connector", "version": "1.0.0"}
        workflow = json.dumps({"document": document | self.document, "do": [{"attempt": attempt}]})

        connection = {"type": operation.split(".")[0], "secret": TOKEN} | self.settings
        command = [os.environ["FLEET_TEST_FLEETCTL"], "run", self.file("workflow.json", workflow.encode())]
        run = subprocess.run(
            [*self.launcher, *command, *self.flags, "--input", "-", "--output", "json"],
            input=json.dumps(arguments),
            env={"FLEET_CONNECTION_SERVICE": json.dumps(connection)},
            cwd=self.folder,
            capture_output=True,
            text=True,
            timeout=300,
        )
        self.assertEqual(run.returncode, 0, run.stderr)
        self.assertNotIn(TOKEN, run.stdout + run.stderr)
        self.stderr = run.stderr
        return json.loads(run.stdout)

    def call(self, operation, select=".", **arguments):
        outcome = self.outcome(operation, arguments, select)
        self.assertIn("result", outcome)
        return outcome["result"]

    def fails(self, reason, operation, **arguments):
        """The error of a call, which must have `reason` in its type or detail."""
        outcome = self.outcome(operation, arguments)
        self.assertIn("error", outcome)
        self.assertIn(reason, f"{outcome['error']['type']} {outcome['error']['detail']}")
        return outcome["error"]

    def assert_has(self, result, **members):
        members = {name.removesuffix("_"): value for name, value in members.items()}
        self.assertEqual({name: result[name] for name in members}, members)

    def assert_saved(self, result, path, content=BINARY):
        self.assertEqual(self.folder / result["path"], self.folder / path)
        self.assertEqual(result["size"], len(content))
        self.assertTrue((self.folder / path).read_bytes() == content, f"{path} has other content")
