"""The official MCP client calls tasks."""

import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from robot import PROJECT

SERVER = '''
import subprocess
from datetime import date
from fleet_workflows import FinalError, serve, task

@task
def book(step, day: date, copies: int = 1) -> dict[str, str]:
    """Books an invoice."""
    print("noise", end="")
    subprocess.run("cat; echo noise", shell=True)
    return {"day": day.strftime("%A"), "key": step.idempotency_key}

@task(retries=2)
async def share(parts: int) -> float:
    if parts < 0:
        raise FinalError("negative")
    return 1 / parts

serve(book, share)
'''
CLIENT = """
import asyncio, json, sys
from mcp import ClientSession, StdioServerParameters, stdio_client

async def main():
    server = StdioServerParameters(command=sys.executable, args=[sys.argv[1]], env={"PYTHONPATH": sys.argv[2]})
    async with stdio_client(server) as streams, ClientSession(*streams) as session:
        await session.initialize()
        print((await session.list_tools()).model_dump_json(by_alias=True))
        for name, arguments in json.loads(sys.argv[3]):
            result = await session.call_tool(name, arguments, meta={"fleet/idempotencyKey": "k"})
            print(result.model_dump_json(by_alias=True))

asyncio.run(main())
"""
CALLS = [
    ("book", {"day": "2030-01-01"}),
    ("share", {"parts": 4}),
    ("book", {"day": "2030-01-01", "copy": 2}),
    ("share", {"parts": 0}),
    ("share", {"parts": -1}),
    ("absent", {}),
]


class Server(unittest.TestCase):
    def test_official_client_lists_and_calls_tasks(self):
        server = Path(self.enterContext(tempfile.TemporaryDirectory())) / "billing.py"
        server.write_text(SERVER)
        command = [sys.executable, "-c", CLIENT, server, PROJECT, json.dumps(CALLS)]
        environment = os.environ | {"PYTHONPATH": os.environ["FLEET_MCP_SDK_DIR"]}
        done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=120)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(re.findall("warning: the task `(.*)` is a tool.*`retries`", done.stderr), ["share"])
        listing, booked, shared, *failures = map(json.loads, done.stdout.splitlines())

        members = {"day": {"type": "string", "format": "date"}, "copies": {"type": "integer", "default": 1}}
        schema = {"type": "object", "properties": members, "required": ["day"], "additionalProperties": False}
        tool = listing["tools"][0]
        self.assertEqual([tool["name"], tool["description"]], ["book", "Books an invoice."])
        self.assertEqual(tool["inputSchema"], schema)
        self.assertEqual(booked["structuredContent"], {"day": "Tuesday", "key": "k"})
        self.assertEqual((shared["structuredContent"], shared["_meta"]), ({"result": 0.25}, {"fleet/hasState": False}))
        expected = [
            ("validation", "the input has the unknown member `copy`"),
            ("runtime", "ZeroDivisionError: division by zero (billing.py:17)"),
            ("validation", "FinalError: negative"),
            ("validation", "there is no task `absent`"),
        ]
        for failure, (type, text) in zip(failures, expected, strict=True):
            self.assertEqual((failure["isError"], failure["_meta"]["fleet/error"]["type"]), (True, type))
            self.assertIn(text, failure["content"][0]["text"])
