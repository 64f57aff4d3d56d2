"""The requests of each operation, and the replies that public bug reports describe for compatible servers."""

import base64

from mock_server import MockServer, completion, irregular, judge
from model_case import CALL, CONVERSATION, INVOICE, KEY, TOOLS, ModelCase

FACTS = {"model": "small-1", "usage": {"input": 90, "output": 7}}


class MockTest(ModelCase):
    def setUp(self):
        super().setUp()
        self.serve(MockServer())

    def tearDown(self):
        self.assertEqual(self.server.responses, [])
        for request in self.server.requests:
            judge(request)

    def test_judge_refuses_wrong_requests(self):
        image = {"role": "user", "content": [{"type": "image_url", "image_url": "data:"}]}
        for mistake in [{"maxTokens": 1}, {"temperature": "1"}, {"messages": [image]}, {"tools": [{"name": "pay"}]}]:
            with self.assertRaises(ValueError):
                judge({"model": "small", "messages": CONVERSATION, **mistake})

    def test_ask_keeps_text_unchanged(self):
        text = ' ${ .secret } {model} "ä" <think>\n'
        self.server.respond(completion(text))
        self.assertEqual(self.call("ask", prompt=text), {"text": text, **FACTS})

        messages = [{"role": "user", "content": text}]
        self.assertEqual(self.server.requests, [{"model": "small", "messages": messages, "stream": False}])
        self.assertEqual(self.server.authorization, f"Bearer {KEY}")

    def test_arguments_reach_a_server_without_a_key(self):
        self.connection["auth"] = "none"
        del self.connection["secret"]
        self.server.respond(completion("Yes"))
        self.call("ask", prompt="Well?", system="Be brief.", model="large", temperature=0, maxTokens=9)

        [request] = self.server.requests
        self.assertEqual([request["model"], request["temperature"], request["max_tokens"]], ["large", 0, 9])
        self.assertEqual(request["messages"][0], {"role": "system", "content": "Be brief."})
        self.assertIsNone(self.server.authorization)

    def test_refused_limit_is_sent_under_its_new_name(self):
        self.server.respond({"error": {"message": "No", "param": "max_tokens", "code": "unsupported_parameter"}}, 400)
        self.server.respond(completion("Yes"))
        self.assertEqual(self.call("ask", prompt="Well?", maxTokens=9)["text"], "Yes")

        limits = [(request.get("max_tokens"), request.get("max_completion_tokens")) for request in self.server.requests]
        self.assertEqual(limits, [(9, None), (None, 9)])

    def test_images_join_the_first_user_message_in_order(self):
        files = {"png": b"\x89PNG\r\n\x1a\n", "jpeg": b"\xff\xd8\xff\xe0"}
        for kind, content in files.items():
            (self.folder / f"scan.{kind}").write_bytes(content)
        png, jpeg = [f"data:image/{kind};base64,{base64.b64encode(data).decode()}" for kind, data in files.items()]
        link = f"http://127.0.0.1:{self.port}/scan.png"
        messages = [{"role": role, "content": "Look."} for role in ["system", "user", "assistant", "user"]]

        self.server.respond(completion("Scans"))
        self.call("chat", messages=messages, tools=[], images=["scan.png", link, "scan.jpeg", png])

        images = [{"type": "image_url", "image_url": {"url": url}} for url in [png, link, jpeg, png]]
        messages[1]["content"] = [{"type": "text", "text": "Look."}, *images]
        self.assertEqual(self.server.requests, [{"model": "small", "messages": messages, "stream": False}])

    def test_bad_arguments_send_nothing(self):
        (self.folder / "scan.pdf").write_text("%PDF-1.7")
        self.assert_fails("scan.pdf is not an image", "ask", prompt="Look.", images=["scan.pdf"])
        self.assert_fails("role `user`", "chat", messages=CONVERSATION[1:], images=["data:,"])
        self.assert_fails("`type: object`", "extract", prompt="42 EUR", schema={"type": "array"})
        del self.connection["model"]
        self.assert_fails("no model is selected", "ask", prompt="Well?")
        self.assertEqual(self.server.requests, [])

    def test_extract_reads_json_in_common_wrappings(self):
        text = '{"total": 42, "note": "```"}'
        parts = [{"type": "thinking", "thinking": []}, {"type": "text", "text": text}]
        for reply in [completion(f'<think>\n{{"total": 1}}</think>\n\n```json\n{text}\n```\n'), irregular(parts)]:
            self.server.respond(reply)
            result = self.call("extract", prompt="42 EUR", system="Be exact.", schema=INVOICE)
            self.assertEqual(result, {"data": {"total": 42, "note": "```"}, **FACTS})

        request = self.server.requests[0]
        self.assertEqual(request["response_format"]["json_schema"]["schema"], INVOICE)
        self.assertRegex(request["messages"][0]["content"], '^Be exact.\n\n.*"total"')

    def test_extract_refuses_other_replies(self):
        for text, cause in [
            ('{"total": "42"}', "/total"),
            ("It is 42.", "not JSON: It is 42."),
            ('{"total": 1} {"total": 2}', "not JSON"),
        ]:
            self.server.respond(completion(text))
            self.assert_fails(cause, "extract", prompt="42 EUR", schema=INVOICE)

    def test_classify_returns_only_a_listed_label(self):
        self.server.respond(completion('{"label": "bill"}'))
        self.assertEqual(self.call("classify", prompt="42 EUR", labels=["bill", "other"]), {"label": "bill", **FACTS})

        self.server.respond(completion('{"label": "spam"}'))
        self.assert_fails("/label", "classify", prompt="42 EUR", labels=["bill", "other"])

    def test_chat_returns_tool_calls(self):
        self.server.respond(completion(None, "tool_calls", tool_calls=[CALL]))
        result = self.call("chat", messages=CONVERSATION, tools=TOOLS)

        calls = [{"id": "call_1", "name": "pay", "arguments": {"total": 42}}]
        self.assertEqual(result, {"text": None, "toolCalls": calls, **FACTS})
        [request] = self.server.requests
        self.assertEqual([request["messages"], request["tools"]], [CONVERSATION, TOOLS])

    def test_agent_sends_reasoning_and_signatures_back(self):
        call = CALL | {"extra_content": {"google": {"thought_signature": "a"}}}
        details = [{"type": "reasoning.encrypted", "data": "signature", "id": "call_1", "format": None}]
        reasoning = {"reasoning_content": "It is due.", "reasoning_details": details}
        self.server.respond(irregular(None, "tool_calls", tool_calls=[call], **reasoning))
        self.server.respond(completion("I have paid.\n</think>\n\nPaid."))
        self.assertEqual(self.run_agent()["text"], "Paid.")

        # The types of OpenAI lack these members, and judge the rest.
        message = self.server.requests[1]["messages"][1]
        self.assertEqual({name: message.pop(name, None) for name in reasoning}, reasoning)
        self.assertEqual(message["tool_calls"][0].pop("extra_content"), call["extra_content"])

    def test_irregular_tool_calls_get_ids_and_arguments(self):
        unreadable = ['{"total": ', "[1]", "{}{}"]
        calls = [{"id": "", "function": {"name": "pay", "arguments": one}} for one in [{"a": 1}, "", None, *unreadable]]
        self.server.respond(irregular("", tool_calls=calls))
        result = self.call("chat", messages=CONVERSATION, tools=TOOLS)

        self.assertIsNone(result["text"])
        self.assertEqual([call["arguments"] for call in result["toolCalls"]], [{"a": 1}, {}, {}, *unreadable])
        self.assertEqual(len({call["id"] for call in result["toolCalls"]}), len(calls))

    def test_unusable_reply_is_an_error_with_its_cause(self):
        for reply, cause in [
            (completion("It is", "length", tool_calls=[CALL]), "cut off"),
            (completion("It is", "content_filter"), "content filter"),
            (completion(None, refusal="I cannot."), "refused to reply: I cannot."),
            (irregular("It is", "abort"), '"abort"'),
            (irregular("\n", reasoning_content="Let me see."), "empty"),
            (completion("<think>Let me see."), "empty"),
            (completion('<tool_call>{"name": "pay"}</tool_call>'), "could not read the model's tool call"),
            ({"choices": []}, "no reply of a model"),
            ("<html>Sign in</html>", "no reply of a model"),
        ]:
            with self.subTest(reply):
                self.server.respond(reply)
                self.assert_fails(cause, "chat", messages=CONVERSATION, tools=TOOLS)

    def test_error_of_the_server_keeps_its_message(self):
        for status, body, cause, reported_status in [
            (400, {"object": "error", "message": "too long"}, "too long", 400),
            (400, {"error": {"code": "content_filter", "message": "policy"}}, "blocked the prompt: policy", 400),
            (400, "bad syntax", "bad syntax", 400),
            (400, [{"error": {"code": 400, "message": "no such field"}}], "request: no such field", 400),
            (422, {"error": {"message": "wrong type"}}, "wrong type", 422),
            (404, {"error": "unknown model"}, "unknown model", 404),
            (429, {"error": {"code": "insufficient_quota", "message": "no budget"}}, "no budget", 402),
            (200, {"error": {"code": 402, "message": "no credits"}}, "no credits", 402),
        ]:
            with self.subTest(body):
                self.server.respond(body, status)
                self.assertEqual(self.assert_fails(cause, "ask", prompt="Well?")["status"], reported_status)

    def test_request_is_repeated_while_the_server_is_busy(self):
        self.server.respond({"error": {"code": 503, "message": "Loading model"}}, 503)
        self.server.respond(completion("Yes"))
        self.assertEqual(self.call("ask", prompt="Well?")["text"], "Yes")

    def test_unreported_usage_is_null(self):
        for usage in [None, {"prompt_tokens": 0, "completion_tokens": 0}]:
            self.server.respond({**completion("Yes"), "usage": usage})
            self.assertEqual(self.call("ask", prompt="Well?"), {"text": "Yes", "model": "small-1", "usage": None})

    def test_prompt_with_fewer_tokens_than_words_is_an_error(self):
        self.server.respond(completion("Yes"))
        self.assert_fails("only 90 tokens of a prompt with 91 words", "ask", prompt="word " * 91)

    def test_round_or_cached_count_of_tokens_is_no_error(self):
        for usage in [{"prompt_tokens": 4096}, {"prompt_tokens": 5, "cache_read_input_tokens": 4000}]:
            self.server.respond(completion("Yes") | {"usage": usage | {"completion_tokens": 1}})
            self.assertEqual(set(self.call("ask", prompt="word " * 3_500)), {"text", "model", "usage"})

    def test_reply_without_a_reason_must_be_whole_json(self):
        self.server.respond(irregular("It is", None))
        self.assert_fails("whether the reply is complete", "ask", prompt="Well?")
        self.server.respond(irregular('{"total": 42}', None))
        self.assertEqual(self.call("extract", prompt="42 EUR", schema=INVOICE), {"data": {"total": 42}, **FACTS})

    def test_reasoning_is_not_the_answer(self):
        for reasoning in ["It is 40%.\n</think>\n\n", "<thought>It is 40%.</thought>", "[THINK]It is 40%.[/THINK]"]:
            self.server.respond(completion(f"{reasoning}We offer 5%."))
            self.assertEqual(self.call("ask", prompt="Well?")["text"], "We offer 5%.")

        self.server.respond(completion('It is a bill.\n</think>\n\n{"label": "bill"}'))
        self.assertEqual(self.call("classify", prompt="42 EUR", labels=["bill", "other"])["label"], "bill")

    def test_reasoning_without_a_certain_end_is_an_error(self):
        for prompt, text in [
            ("Well?", "<think>A </think> is quoted. It is 40%.</think>We offer 5%."),
            ("Well?", "A <think> is quoted. It is 40%.</think>We offer 5%."),
            ("Well?", "<|channel|>analysis<|message|>It is 40%."),
            ("Translate: vor </think> nach", "before </think> after"),
        ]:
            with self.subTest(text):
                self.server.respond(completion(text))
                self.assertNotIn("40%", self.assert_fails("cannot be told from", "ask", prompt=prompt)["detail"])

    def test_tag_inside_json_is_data(self):
        self.server.respond(completion('{"total": 1, "note": "</think>"}'))
        self.assertEqual(self.call("extract", prompt="</think>", schema=INVOICE)["data"]["note"], "</think>")

    def test_task_overrides_the_extra_body_of_its_connection(self):
        self.connection["extraBody"] = '{"seed": 1, "top_p": 0.5, "temperature": 1, "metadata": {"a": "b"}}'
        self.server.respond(completion("Yes"))
        self.call("ask", prompt="Well?", temperature=0, extraBody={"seed": 2, "top_p": None, "metadata": {"c": "d"}})

        [request] = self.server.requests
        added = {name: value for name, value in request.items() if name not in ["model", "messages", "stream"]}
        self.assertEqual(added, {"seed": 2, "temperature": 0, "metadata": {"a": "b", "c": "d"}})

    def test_wrong_settings_send_nothing(self):
        self.assert_fails("cannot have `stream`", "ask", prompt="Well?", extraBody={"stream": True})
        self.connection["extraBody"] = "seed=1"
        self.assert_fails("must be a JSON object", "ask", prompt="Well?")
        self.connection["api"] = "olama"
        self.assert_fails("must be ollama or openai", "ask", prompt="Well?")
        self.assertEqual(self.server.requests, [])
