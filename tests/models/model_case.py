"""The base of cases that call a model with `fleetctl run`."""

import json
import os
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

KEY = "key-of-the-test"
INVOICE = {"type": "object", "properties": {"total": {"type": "integer"}}, "required": ["total"]}
TOOLS = [{"type": "function", "function": {"name": "pay", "description": "Pays an invoice.", "parameters": INVOICE}}]
CALL = {"id": "call_1", "type": "function", "function": {"name": "pay", "arguments": '{"total": 42}'}}
CONVERSATION = [
    {"role": "user", "content": "Pay 42 EUR, then say done."},
    {"role": "assistant", "content": None, "tool_calls": [CALL]},
    {"role": "tool", "tool_call_id": "call_1", "content": "paid"},
]


class ModelCase(unittest.TestCase):
    # The port of the model's server on loopback.
    port = 0

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.connection = {"type": "llm", "url": f"http://127.0.0.1:{self.port}/v1", "secret": KEY, "model": "small"}

    def serve(self, server):
        """Starts a mock, and points the connection at it."""
        self.server = self.enterContext(server)
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.shutdown)
        self.port = server.server_port
        self.connection["url"] = f"http://127.0.0.1:{self.port}/v1"

    def run_agent(self, **arguments):
        """The output of an agent with the tool `pay`."""
        arguments |= {"connection": "local", "prompt": "Pay.", "tools": [{"function": "pay", "description": "Pays."}]}
        workflow = {
            "document": {"dsl": "1.0.3", "namespace": "test", "name": "model", "version": "1.0.0"},
            "use": {"functions": {"pay": {"input": {"schema": {"document": INVOICE}}, "set": {"paid": True}}}},
            "do": [{"clerk": {"call": "llm.agent", "with": arguments}}],
        }
        return self.run_workflow(json.dumps(workflow), {})

    def run_workflow(self, source, data):
        """The output of a workflow that uses the connection `local`."""
        (self.folder / "workflow.yaml").write_text(source)
        command = [os.environ["FLEET_TEST_FLEETCTL"], "run", "workflow.yaml", "--input", json.dumps(data)]
        variables = {"FLEET_CONNECTION_LOCAL": json.dumps(self.connection), "HOME": str(self.folder)}

        ended = subprocess.run(command, cwd=self.folder, env=variables, capture_output=True, text=True, timeout=300)
        self.assertEqual(ended.returncode, 0, ended.stderr)
        return json.loads(ended.stdout)

    def outcome(self, operation, arguments):
        references = {name: f"${{ .{name} }}" for name in arguments}
        task = {"call": f"llm.{operation}", "with": {"connection": "local", **references}}
        attempt = {"try": [{"model": task}], "catch": {"do": [{"report": {"set": {"error": "${ $error }"}}}]}}
        document = {"dsl": "1.0.3", "namespace": "test", "name": "model", "version": "1.0.0"}
        return self.run_workflow(json.dumps({"document": document, "do": [{"attempt": attempt}]}), arguments)

    def call(self, operation, **arguments):
        outcome = self.outcome(operation, arguments)
        self.assertNotIn("error", outcome)
        return outcome

    def assert_fails(self, cause, operation, **arguments):
        """Returns the error, whose detail must contain `cause`."""
        outcome = self.outcome(operation, arguments)
        self.assertIn("error", outcome)
        self.assertIn(cause, outcome["error"]["detail"])
        return outcome["error"]
