"""A server with stated responses. The types of the package `openai` judge its requests and its regular replies."""

import json
import os
import sys
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer

sys.path.insert(0, os.environ["FLEET_OPENAI_DIR"])

from openai.types.chat import ChatCompletion
from openai.types.chat.completion_create_params import CompletionCreateParamsNonStreaming
from pydantic import TypeAdapter

REQUEST = TypeAdapter(CompletionCreateParamsNonStreaming)


def irregular(content, reason="stop", **message):
    """A completion that may violate the official types, as those of other servers do."""
    message = {"role": "assistant", "content": content, **message}
    return {
        "id": "chatcmpl-1",
        "object": "chat.completion",
        "created": 1,
        "model": "small-1",
        "choices": [{"index": 0, "finish_reason": reason, "message": message}],
        "usage": {"prompt_tokens": 90, "completion_tokens": 7, "total_tokens": 97},
    }


def completion(content, reason="stop", **message):
    reply = irregular(content, reason, **message)
    ChatCompletion.model_validate(reply, strict=True, extra="forbid")
    return reply


def expanded(value):
    """Pydantic checks the items of an iterable only when they are read."""
    if isinstance(value, dict):
        return {key: expanded(member) for key, member in value.items()}
    return [expanded(item) for item in value] if isinstance(value, list | Iterator) else value


def judge(request):
    # The validation drops unknown members and converts values, so the comparison finds both.
    if expanded(REQUEST.validate_python(request)) != request:
        raise ValueError(f"the official types do not describe {request}")


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.reply(*self.server.answer(self.path, None))

    def do_POST(self):
        self.server.requests.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.server.authorization = self.headers["Authorization"]
        self.reply(*self.server.answer(self.path, self.server.requests[-1]))

    def reply(self, status, content):
        is_page = isinstance(content, str)
        body = (content if is_page else json.dumps(content)).encode()
        self.send_response(status)
        self.send_header("Content-Type", "text/html" if is_page else "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Retry-After", "0")
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *arguments):
        """Keeps the report of the cases readable."""


class MockServer(HTTPServer):
    def __init__(self, port=0):
        super().__init__(("127.0.0.1", port), Handler)
        self.responses = []
        self.requests = []
        self.authorization = None

    def respond(self, content, status=200):
        self.responses.append((status, content))

    def answer(self, path, request):
        """The status and the content for a request."""
        return self.responses.pop(0) if path == "/v1/chat/completions" else (404, "")
