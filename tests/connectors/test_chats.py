"""Slack, Teams and Telegram."""

import html
import sys
from importlib import import_module

from case import BINARY, MARKUP, ConnectorCase, installed
from mock_chats import CHANNEL, CHAT, TIMESTAMP, Slack, Teams, Telegram
from published_types import check_types, typed
from service import HANG_UP, TOKEN, Reply, Storage

tearDownModule = check_types


def slack_error(error, **more):
    return typed("Slack.ChatPostMessageResponse", {"ok": False, "error": error} | more)


def telegram_error(status, description, **parameters):
    error = {"ok": False, "error_code": status, "description": description, "parameters": parameters}
    return Reply(typed("Telegram.ApiError", error), status)


class SlackTest(ConnectorCase):
    common = {"channel": CHANNEL}

    def setUp(self):
        super().setUp()
        self.slack = self.start(Slack(self.start(Storage())))
        self.settings = {"url": f"{self.slack.url}/api"}

    def test_text_has_no_markup_or_mentions_unless_asked(self):
        self.assertEqual(self.call("slack.send", text=MARKUP), {"id": TIMESTAMP, "channel": CHANNEL})
        self.assert_has(self.slack.calls[0], text=html.escape(MARKUP, quote=False), mrkdwn=False)

        self.call("slack.send", text=MARKUP, markup=True, inReplyTo=TIMESTAMP)
        self.assert_has(self.slack.calls[1], text=MARKUP, mrkdwn=True, thread_ts=TIMESTAMP)

    def test_file_is_sent_as_the_official_client_sends_it(self):
        path = self.file("Größe & more.bin")
        result = self.call("slack.sendFile", path=path, text=MARKUP, inReplyTo=TIMESTAMP)
        self.assertEqual(result, {"id": "F1", "name": "Größe & more.bin", "size": len(BINARY)})

        sys.path.append(str(installed("FLEET_SENDERS_PYTHON_DIR")))
        blocks = import_module("slack_sdk.models.blocks")
        section = blocks.RichTextSectionElement(elements=[blocks.RichTextElementParts.Text(text=MARKUP)])
        comment = blocks.RichTextBlock(elements=[section])
        client = import_module("slack_sdk").WebClient(TOKEN, base_url=f"{self.slack.url}/api/")
        client.proxy = None
        client.files_upload_v2(file=path, channel=CHANNEL, thread_ts=TIMESTAMP, blocks=[comment])

        self.assertEqual(self.slack.calls[:2], self.slack.calls[2:])
        self.assertEqual([(sent.method, sent.body) for sent in self.slack.storage.requests], [("POST", BINARY)] * 2)

    def test_error_in_a_200_fails(self):
        self.slack.inject(Reply(slack_error("missing_scope", needed="chat:write")))
        self.assert_has(self.fails("needs the scope chat:write", "slack.send", text="a"), status=403)

        self.slack.inject(Reply(slack_error("not_in_channel")), at="completeUpload")
        self.fails("not_in_channel", "slack.sendFile", path=self.file("a"))

        self.slack.inject(Reply(b"<p>Sign in to the network</p>", headers={"Content-Type": "text/html"}))
        self.fails("not from Slack", "slack.send", text="a")

    def test_throttled_message_is_sent_once(self):
        self.slack.inject(Reply(slack_error("ratelimited"), 429, {"Retry-After": "1"}))
        self.call("slack.send", text="a")
        self.assertEqual((len(self.slack.requests), len(self.slack.calls)), (2, 1))

    def test_retry_after_beyond_the_time_limit_fails(self):
        self.slack.inject(Reply(slack_error("ratelimited"), 429, {"Retry-After": "86400"}))
        self.assert_has(self.fails("ratelimited", "slack.send", text="a"), status=429)

    def test_message_with_an_unknown_outcome_is_lost(self):
        self.slack.inject(HANG_UP)
        self.fails("/lost", "slack.send", text="a")
        self.slack.inject(Reply(slack_error("internal_error")))
        self.fails("/lost", "slack.send", text="a")
        self.assertEqual(len(self.slack.requests), 2)

    def test_limits_are_refused_before_any_request(self):
        self.fails("40,000", "slack.send", text="a" * 40_001)
        self.fails("id of the channel", "slack.sendFile", channel="#general", path=self.file("a"))
        self.fails("empty", "slack.sendFile", path=self.file("a", b""))
        self.assertEqual(self.slack.requests, [])


class TeamsTest(ConnectorCase):
    def setUp(self):
        super().setUp()
        self.teams = self.start(Teams())
        self.settings = {"secret": f"{self.teams.url}/invoke?sp=%2Ftriggers%2Fmanual%2Frun&sig={TOKEN}"}

    def test_text_has_no_markup_unless_asked(self):
        self.assertEqual(self.call("teams.send", title="*A*", text=f"{MARKUP}\r\n\n- {{{{{{b"), {"accepted": True})
        self.assertEqual(["".join(runs) for runs in self.teams.blocks], ["*A*", MARKUP, "\u00a0", "- {{{b"])
        self.assertEqual([run for runs in self.teams.blocks for run in runs if "{{" in run], [])

        self.call("teams.send", text="**a**", markup=True)
        self.assertEqual(self.teams.blocks, [{"markdown": "**a**"}])

    def test_acceptance_needs_no_header(self) -> None:
        self.teams.inject(Reply(status=202))
        self.assertEqual(self.call("teams.send", text="a"), {"accepted": True})

    def test_older_webhook_confirms_in_two_ways(self) -> None:
        for reply in [Reply(b"1"), Reply({"statusCode": 200, "isSuccessStatusCode": True})]:
            self.teams.inject(reply)
            self.assertEqual(self.call("teams.send", text="a"), {"accepted": True})

    def test_failures_are_reported_without_the_address(self):
        self.teams.inject(Reply({"error": {"code": "WorkflowTriggerIsNotEnabled", "message": "It is disabled."}}, 400))
        self.fails("It is disabled.", "teams.send", text="a")

        refusal = b"Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error 413"
        self.teams.inject(Reply(refusal, headers={"Content-Type": "text/plain"}))
        self.assert_has(self.fails("delivery failed", "teams.send", text="a"), status=413)

        self.teams.inject(HANG_UP)
        self.fails("/lost", "teams.send", text="a")
        self.fails("28 KB", "teams.send", text="ä" * 14_000)
        self.assertEqual(len(self.teams.requests), 3)


class TelegramTest(ConnectorCase):
    common = {"chat": CHAT}

    def setUp(self):
        super().setUp()
        self.telegram = self.start(Telegram())
        self.settings = {"url": self.telegram.url + "/bot{secret}", "secret": f"123:{TOKEN}"}

    def test_text_has_no_markup_unless_asked(self):
        self.assertEqual(self.call("telegram.send", text=MARKUP), {"id": 7, "chat": CHAT})
        self.assert_has(self.telegram.arguments, text=MARKUP, chat_id=CHAT)
        self.assertNotIn("parse_mode", self.telegram.arguments)

        self.call("telegram.send", text="<b>a</b>", markup=True, inReplyTo=7)
        self.assert_has(self.telegram.arguments, parse_mode="HTML", reply_parameters={"message_id": 7})

    def test_throttled_file_arrives_whole(self):
        self.telegram.inject(telegram_error(429, "Too Many Requests", retry_after=1))
        self.call("telegram.sendFile", path=self.file("Größe 1.bin"), text=MARKUP, inReplyTo=7)
        self.assert_has(self.telegram.arguments, document="Größe 1.bin", caption=MARKUP, chat_id=str(CHAT))
        self.assertEqual(self.telegram.document, BINARY)

    def test_retry_after_beyond_the_time_limit_fails(self):
        self.telegram.inject(telegram_error(429, "Too Many Requests", retry_after=86400))
        self.assert_has(self.fails("Too Many Requests", "telegram.send", text="a"), status=429)

    def test_failures_are_reported_without_the_token(self):
        self.telegram.inject(telegram_error(400, "group chat was upgraded", migrate_to_chat_id=-1009))
        self.fails("now has the id -1009", "telegram.send", text="a")

        self.telegram.inject(HANG_UP)
        self.fails("/lost", "telegram.send", text="a")
        self.fails("4096", "telegram.send", text="a" * 4097)
        self.fails("50 MB", "telegram.sendFile", path=self.sparse_file(51 << 20))
        self.assertEqual(len(self.telegram.requests), 2)

    def test_photo_is_uploaded_or_linked(self):
        self.assert_has(self.call("telegram.sendPhoto", path=self.file("a.png"), text="a", silent=True), id=7)
        self.assert_has(self.telegram.arguments, photo="a.png", caption="a", disable_notification=True)
        self.assertEqual(self.telegram.document, BINARY)

        self.assert_has(self.call("telegram.sendPhoto", url="https://shop.example/a.png"), id=7)
        self.assertEqual(self.telegram.arguments, {"chat_id": CHAT, "photo": "https://shop.example/a.png"})
        self.fails("either `path` or `url`", "telegram.sendPhoto")

    def test_location_is_sent_once(self):
        self.assertEqual(self.call("telegram.sendLocation", latitude=52.5, longitude=-13), {"id": 7, "chat": CHAT})
        self.assert_has(self.telegram.arguments, latitude=52.5, longitude=-13)
        self.telegram.inject(HANG_UP)
        self.fails("/lost", "telegram.sendLocation", latitude=0, longitude=0)

    def test_edit_is_repeated_after_an_outage_but_no_deletion(self):
        self.telegram.inject(HANG_UP)
        self.telegram.inject(telegram_error(400, "Bad Request: message is not modified"))
        self.assertEqual(self.call("telegram.edit", id=7, text="<b>a</b>", markup=True), {"id": 7})
        self.assert_has(self.telegram.arguments, message_id=7, text="<b>a</b>", parse_mode="HTML")
        self.assertEqual(self.call("telegram.edit", id=7, text="b"), {"id": 7})
        self.telegram.inject(telegram_error(400, "Bad Request: message to edit not found"))
        self.fails("not found", "telegram.edit", id=8, text="a")

        self.telegram.inject(HANG_UP)
        self.fails("/lost", "telegram.delete", id=6)
        self.assertEqual(self.call("telegram.delete", id=7), {"id": 7})
        self.assertEqual(self.telegram.arguments, {"chat_id": CHAT, "message_id": 7})

    def test_updates_continue_at_their_cursor(self):
        self.common = {}
        self.assertEqual(self.call("telegram.updates", "[.items[].update_id, .cursor]"), [4, 5, 6])
        self.assertEqual(self.call("telegram.updates", cursor=6), {"items": [], "cursor": 6})

        self.call("telegram.answer", id="q", text="Done", alert=True)
        self.assertEqual(self.telegram.arguments, {"callback_query_id": "q", "text": "Done", "show_alert": True})
