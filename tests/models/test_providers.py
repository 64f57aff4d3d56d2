"""The hosted providers. Each tells its users to call it with the package `openai`, whose types judge the requests.

Each mock adds the rules in which its provider differs. Its comment names any public report about them.
"""

import json

from mock_server import MockServer, completion, irregular, judge
from model_case import CALL, INVOICE, ModelCase

SIGNATURE = {"google": {"thought_signature": "c2lnbmVk"}}


def refusal(message, param=None, code=None):
    return 400, {"error": {"message": message, "type": "invalid_request_error", "param": param, "code": code}}


class Provider(MockServer):
    """Its model pays once if it has tools, and otherwise returns the JSON that the instructions ask for."""

    # What a reply with a tool call has beyond OpenAI's types. The next request must repeat it.
    of_message = {}
    of_call = {}

    def answer(self, path, request):
        if path != "/v1/chat/completions":
            return 404, ""
        if refused := self.check(request):
            return refused

        messages = request["messages"]
        if "tools" not in request:
            data = {"label": "bill"} if "label" in messages[0]["content"] else {"total": 42}
            return 200, completion(json.dumps(data))
        if len(messages) == 1:
            return 200, irregular(None, "tool_calls", tool_calls=[CALL | self.of_call], **self.of_message)

        for returned, members in [(messages[1], self.of_message), (messages[1]["tool_calls"][0], self.of_call)]:
            if {name: returned.pop(name, None) for name in members} != members:
                return refusal(f"{list(members)} must be passed back")
        return 200, completion("Paid.")


class OpenAi(Provider):
    """A reasoning model; see BerriAI/litellm, pull request 34569."""

    def check(self, request):
        if "max_tokens" in request:
            return refusal("Use 'max_completion_tokens' instead.", "max_tokens", "unsupported_parameter")
        if "tools" in request and request.get("reasoning_effort") != "none":
            return refusal("To use function tools, set reasoning_effort to 'none'.", "reasoning_effort")
        return None


class Anthropic(Provider):
    """See chrisvel/tududi, issue 1383."""

    def check(self, request):
        if "response_format" in request and request["response_format"]["json_schema"].get("strict") is not True:
            return refusal("response_format.json_schema.strict: Field required")
        return None


class DeepSeek(Provider):
    """See llm-exe/llm-exe, issue 662. Earlier versions have the status 422."""

    of_message = {"reasoning_content": "It is due."}
    status = 400

    def check(self, request):
        if request.get("response_format", {}).get("type") == "json_schema":
            return self.status, refusal("This response_format type is unavailable now")[1]
        return None


class Gemini(Provider):
    """It refuses the members and keywords that it does not know, and puts its error into a list."""

    of_call = {"extra_content": SIGNATURE}

    def check(self, request):
        if '"not"' in json.dumps(request.get("response_format")):
            message = "Unknown name \"not\" at 'generation_config.response_schema': Cannot find field."
            return 400, [{"error": {"code": 400, "message": message, "status": "INVALID_ARGUMENT"}}]
        return None


class ProviderTest(ModelCase):
    def assert_operations_work(self, provider):
        self.serve(provider)
        schema = INVOICE | {"not": {"required": ["error"]}}
        self.assertEqual(self.call("extract", prompt="42 EUR", schema=schema, maxTokens=9)["data"], {"total": 42})
        self.assertEqual(self.call("classify", prompt="42 EUR", labels=["bill", "other"])["label"], "bill")
        self.assertEqual(self.run_agent()["text"], "Paid.")
        for request in provider.requests:
            judge(request)

    def test_openai(self):
        self.assert_operations_work(OpenAi())

    def test_anthropic(self):
        self.assert_operations_work(Anthropic())

    def test_deepseek(self):
        self.assert_operations_work(DeepSeek())
        self.server.status = 422
        self.assertEqual(self.call("extract", prompt="42 EUR", schema=INVOICE)["data"], {"total": 42})

    def test_gemini(self):
        self.assert_operations_work(Gemini())

    def test_request_gets_two_corrections(self):
        self.serve(OpenAi())
        tools = [{"type": "function", "function": {"name": "pay"}}]
        self.call("chat", messages=[{"role": "user", "content": "Pay."}], tools=tools, maxTokens=9)
        last = self.server.requests[-1]
        self.assertEqual([last["max_completion_tokens"], last["reasoning_effort"]], [9, "none"])

    def test_chosen_member_is_not_corrected(self):
        self.serve(OpenAi())
        arguments = {"messages": [{"role": "user", "content": "Pay."}], "extraBody": {"reasoning_effort": "high"}}
        tools = [{"type": "function", "function": {"name": "pay"}}]
        self.assert_fails("set reasoning_effort to 'none'", "chat", tools=tools, **arguments)
        self.assertEqual(len(self.server.requests), 1)
