"""Ollama. The types of its package judge the requests and replies of its own API.

The mock treats a long prompt as `server/routes.go` and `llm/llama_server.go` of ollama/ollama do.
"""

import base64
import json

from mock_server import MockServer, completion
from model_case import INVOICE, ModelCase

# The import of `mock_server` has added the folder of this package.
# isort: split
from ollama._types import ChatRequest, ChatResponse, Message, Options

TOO_LONG = "the prompt is longer than the context length currently available to the model"
ROWS = "\n".join(f"{10_000 + number};2026-03-01;{number}.50;EUR" for number in range(900))


def judge(request):
    # Only the server's types have these two members.
    known = {name: value for name, value in request.items() if name not in ["truncate", "shift"]}
    assert known.keys() <= ChatRequest.model_fields.keys(), known
    ChatRequest.model_validate(known)
    Options.model_validate(known["options"], strict=True, extra="forbid")
    for message in known["messages"]:
        images = [{"value": base64.b64decode(image, validate=True)} for image in message.get("images", [])]
        Message.model_validate(message | {"images": images}, extra="forbid")


class Ollama(MockServer):
    """Its model has a context of 4,096 tokens, and each character is one token."""

    version = "0.30.0"
    reason = "stop"

    def __init__(self, port=0):
        super().__init__(port)
        self.paths = []

    def answer(self, path, request):
        self.paths.append(path)
        if path == "/v1/chat/completions":
            usage = {"prompt_tokens": 2051, "completion_tokens": 7}
            return 200, completion('{"total": 1}') | {"system_fingerprint": "fp_ollama", "usage": usage}
        if self.version and path == "/api/version":
            return 200, {"version": self.version}
        return self.chat(request) if self.version and path == "/api/chat" else (404, "")

    def chat(self, request):
        tokens = sum(len(message["content"]) for message in request["messages"])
        may_cut = request.get("truncate", True) or request.get("shift", True)
        if tokens >= request["options"].get("num_ctx", 4096) and not may_cut:
            return 400, {"error": TOO_LONG}

        message = {"role": "assistant", "content": "", "thinking": "It is due."} | self.responses.pop(0)[1]
        reply = {"model": "small", "message": message, "done": True, "done_reason": self.reason}
        reply |= {"prompt_eval_count": tokens, "eval_count": 7}
        ChatResponse.model_validate(reply, extra="forbid")
        return 200, reply


class OllamaTest(ModelCase):
    def setUp(self):
        super().setUp()
        self.serve(Ollama())

    def tearDown(self):
        self.assertEqual(self.server.responses, [])
        for request in self.server.requests:
            if "truncate" in request:
                judge(request)

    def test_long_prompt_is_an_error(self):
        self.assert_fails(TOO_LONG, "extract", prompt=ROWS, schema=INVOICE)
        self.assert_fails("`options.num_ctx`", "ask", prompt="付款条件为三十天。" * 2000)

    def test_larger_context_takes_the_long_prompt(self):
        self.server.respond({"content": '{"total": 42}'})
        result = self.call("extract", prompt=ROWS, schema=INVOICE, extraBody={"options": {"num_ctx": 65_536}})
        self.assertEqual(result["data"], {"total": 42})
        self.assertEqual(self.server.requests[-1]["format"], INVOICE)

    def test_usual_port_needs_one_reply(self):
        # All ports of the namespace are free.
        self.serve(Ollama(11434))
        self.server.respond({"content": "Yes"})
        result = self.call("ask", prompt="Well?")
        self.assertEqual(result, {"text": "Yes", "model": "small", "usage": {"input": 5, "output": 7}})
        self.assertEqual(self.server.paths, ["/api/version", "/api/chat"])

    def test_other_server_may_have_the_usual_port(self):
        self.serve(MockServer(11434))
        self.server.respond(completion("Yes"))
        self.assertEqual(self.call("ask", prompt="Well?")["text"], "Yes")

    def test_arguments_get_the_names_of_ollama(self):
        self.connection |= {"api": "ollama", "extraBody": json.dumps({"reasoning_effort": "none", "stop": "."})}
        (self.folder / "scan.png").write_bytes(b"\x89PNG\r\n\x1a\n")
        self.server.respond({"content": "A scan"})
        self.call("ask", prompt="Look.", images=["scan.png"], temperature=0.5, maxTokens=9)

        [request] = self.server.requests
        self.assertEqual(request["messages"], [{"role": "user", "content": "Look.", "images": ["iVBORw0KGgo="]}])
        self.assertEqual(request["options"], {"temperature": 0.5, "num_predict": 9, "stop": ["."]})
        self.assertIs(request["think"], False)
        self.assert_fails("download the image", "ask", prompt="Look.", images=[f"{self.connection['url']}/scan.png"])

    def test_agent_calls_a_tool(self):
        calls = [{"function": {"name": "pay", "arguments": {"total": 42}}}]
        self.server.respond({"tool_calls": calls})
        self.server.respond({"content": "Paid."})
        self.assertEqual(self.run_agent()["text"], "Paid.")

        asked = {"role": "assistant", "content": "", "thinking": "It is due.", "tool_calls": calls}
        answered = {"role": "tool", "content": '{"paid":true}', "tool_name": "pay"}
        self.assertEqual(self.server.requests[-1]["messages"][1:], [asked, answered])

    def test_full_context_cuts_off_the_reply(self):
        self.server.reason = "length"
        self.server.respond({"content": "It is"})
        self.assert_fails("cut off", "ask", prompt="Well?")

    def test_server_that_cannot_refuse_a_prompt_is_an_error(self):
        self.server.version = "0.12.5"
        self.assert_fails("update it to 0.12.6", "ask", prompt="Well?")

        # A gateway passes on only the API of OpenAI.
        self.server.version = None
        self.assert_fails("`api=openai`", "ask", prompt="Well?")
        self.connection["api"] = "openai"
        self.assertEqual(self.call("ask", prompt="Well?")["text"], '{"total": 1}')
