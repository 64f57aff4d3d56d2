"""Offers tasks as the tools of an MCP server on standard input and output. Calls run one after the other."""

import asyncio
import json
import os
import sys
from collections.abc import Callable, Coroutine
from contextlib import closing
from contextvars import copy_context
from typing import Any

from ._async_tasks import new_loop, owning_tasks
from ._channel import Channel
from ._definitions import TASK_SETTINGS, task_settings
from ._errors import UsageError, warn
from ._functions import Function
from ._hints import Program
from ._reports import report
from ._run import Message
from ._step import Step
from ._task_options import option_names

_VERSIONS = ["2025-11-25", "2025-06-18", "2025-03-26", "2024-11-05"]


def serve(*tasks: Callable[..., Any]) -> None:
    """Serves `tasks` until standard input ends. Each tool has the name of its function."""
    Program.is_tool_server = True
    # All calls share one event loop, so that they can share clients. It starts with the first `async` task.
    runner = asyncio.Runner(loop_factory=new_loop)
    server = _Server(tasks, runner)
    with closing(runner), open(os.dup(0), "rb") as messages:
        channel = Channel()
        # Standard output now leads to standard error. Buffered text would be lost when the robot stops the server.
        sys.stdout.flush()
        sys.stdout = sys.stderr
        for line in messages:
            if line.strip() and (response := server.respond(line)):
                channel.send({"jsonrpc": "2.0"} | response)


class _Server:
    def __init__(self, tasks: tuple[Callable[..., Any], ...], runner: asyncio.Runner) -> None:
        if not tasks or not all(hasattr(task, TASK_SETTINGS) for task in tasks):
            raise UsageError("`serve` takes functions that are marked with `@task`, as in `serve(book, cancel)`")
        self._functions = {function.name: function for function in map(Function, tasks)}
        if len(self._functions) < len(tasks):
            raise UsageError("two tasks have the same name; rename one of them")
        for name, function in self._functions.items():
            if options := option_names(task_settings(function.function)):
                warn(f"the task `{name}` is a tool here, without its {options}; use `try` and `timeout` in YAML")
        self._runner = runner
        self._tools = [_tool(function) for function in self._functions.values()]
        self._root = os.path.join(os.path.dirname(os.path.abspath(sys.argv[0])), "")

    def respond(self, line: bytes) -> Message | None:
        """The response to a request; None for notifications and responses."""
        try:
            request = json.loads(line)
        except ValueError as error:
            return _error(None, -32700, f"the message is not JSON: {error}")
        if not isinstance(request, dict):
            return _error(None, -32600, "a message must be a JSON object")
        if "id" not in request or "method" not in request:
            return None
        id, parameters = request["id"], request.get("params") or {}
        if not isinstance(parameters, dict) or not isinstance(parameters.get("_meta") or {}, dict):
            return _error(id, -32602, "`params` and its `_meta` must be objects")
        match request["method"]:
            case "initialize":
                return {"id": id, "result": _greeting(parameters.get("protocolVersion"))}
            case "ping":
                return {"id": id, "result": {}}
            case "tools/list":
                return {"id": id, "result": {"tools": self._tools}}
            case "tools/call":
                return {"id": id, "result": self._call(parameters)}
        return _error(id, -32601, f"there is no method `{request['method']}`")

    def _call(self, parameters: Message) -> Message:
        name, arguments = str(parameters.get("name")), parameters.get("arguments")
        if name not in self._functions:
            return _failure("validation", 400, f"there is no task `{name}`; the tasks are {', '.join(self._functions)}")
        function = self._functions[name]
        try:
            keywords = function.keywords({} if arguments is None else arguments, ("the input",))
        except Exception as error:
            return _failure("validation", 400, str(error))
        step = Step(name, (parameters.get("_meta") or {}).get("fleet/idempotencyKey"))
        try:
            value = function.run(step, (), keywords, self._complete)
        except (Exception, SystemExit) as error:
            problem = report(error, self._root)
            kind = ("validation", 400) if problem.get("final") else ("runtime", 500)
            return _failure(*kind, f"{problem['title']}: {problem['detail']}")
        # The protocol allows only objects as structured results.
        output = value if isinstance(value, dict) else {"result": value}
        return _result(json.dumps(output, ensure_ascii=False)) | {"structuredContent": output}

    def _complete(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        return self._runner.run(owning_tasks(coroutine, self._root), context=copy_context())


def _tool(function: Function) -> Message:
    tool = {"name": function.name, "inputSchema": function.parameters.schema}
    return tool | {"description": function.summary} if function.summary else tool


def _greeting(wanted: object) -> Message:
    return {
        "protocolVersion": wanted if wanted in _VERSIONS else _VERSIONS[0],
        "capabilities": {"tools": {}},
        "serverInfo": {"name": "fleet-workflows", "version": "1"},
    }


def _result(text: str) -> Message:
    return {"content": [{"type": "text", "text": text}], "_meta": {"fleet/hasState": False}}


def _failure(type: str, status: int, text: str) -> Message:
    result = _result(text)
    result["_meta"]["fleet/error"] = {"type": type, "status": status}
    return result | {"isError": True}


def _error(id: object, code: int, message: str) -> Message:
    return {"id": id, "error": {"code": code, "message": message}}
