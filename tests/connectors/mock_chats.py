"""Mocks of Slack, Teams and Telegram."""

import email.policy
import json
import subprocess
from urllib.parse import parse_qsl

from published_types import PACKAGES, typed
from service import TOKEN, Reply, Service

CHANNEL = "C0123456789"
TIMESTAMP = "1743400000.000100"
CHAT = -1001234567890


def with_json(form, *names):
    """A form has only text, so these members are JSON."""
    return {name: json.loads(value) if name in names else value for name, value in form.items()}


class Slack(Service):
    def __init__(self, storage):
        super().__init__()
        self.storage = storage
        self.calls = []

    def respond(self, request):
        assert (request.method, request.headers["Authorization"]) == ("POST", f"Bearer {TOKEN}")
        upload = {"file_id": "F1", "upload_url": f"{self.storage.url}/upload/v1/abc"}
        name, reply = {
            "/api/chat.postMessage": ("ChatPostMessage", {"channel": CHANNEL, "ts": TIMESTAMP}),
            "/api/files.getUploadURLExternal": ("FilesGetUploadURLExternal", upload),
            "/api/files.completeUploadExternal": ("FilesCompleteUploadExternal", {"files": [{"id": "F1"}]}),
        }[request.path]

        if name == "ChatPostMessage":
            arguments = request.json()
        else:
            assert request.headers.get_content_type() == "application/x-www-form-urlencoded"
            arguments = with_json(dict(parse_qsl(request.body.decode())), "length", "files", "blocks")
        self.calls.append(typed(f"Slack.{name}Arguments", arguments))
        return Reply(typed(f"Slack.{name}Response", {"ok": True} | reply))


class Teams(Service):
    def respond(self, request):
        assert (request.method, request.path) == ("POST", "/invoke")
        assert request.query == {"sp": "/triggers/manual/run", "sig": TOKEN}
        assert request.json()["type"] == "message"
        [attachment] = request.json()["attachments"]
        assert attachment["contentType"] == "application/vnd.microsoft.card.adaptive"

        command = ["node", "card.mjs", PACKAGES / "adaptivecards/dist/adaptivecards.js"]
        self.blocks = json.loads(subprocess.check_output(command, input=json.dumps(attachment["content"]).encode()))
        return Reply(status=202, headers={"x-ms-workflow-run-id": "1"})


class Telegram(Service):
    def respond(self, request):
        _, bot, method = request.path.split("/")
        assert (request.method, bot) == ("POST", f"bot123:{TOKEN}")
        is_form = request.headers.get_content_type() == "multipart/form-data"
        self.arguments = self.read_form(request) if is_form else request.json()
        typed(f'Telegram.Opts<never>["{method}"]', self.arguments)
        reply_type = f'Telegram.ApiSuccess<ReturnType<Telegram.ApiMethods<never>["{method}"]>>'
        return Reply(typed(reply_type, {"ok": True, "result": self.result(method)}))

    def result(self, method):
        message = {"message_id": 7, "date": 1743400000, "chat": {"id": CHAT, "type": "supergroup", "title": "Team"}}
        text = {"text": self.arguments.get("text", "a")}
        file = {"file_id": "a", "file_unique_id": "b"}
        sender = {"from": {"id": 1, "is_bot": False, "first_name": "Ada"}}
        updates = [{"update_id": number, "message": message | text | sender} for number in (4, 5)]
        return {
            "sendMessage": message | text,
            "sendDocument": message | {"document": file},
            "sendPhoto": message | {"photo": [file | {"width": 1, "height": 1}]},
            "sendLocation": message | {"location": {"latitude": 1, "longitude": 1}},
            "editMessageText": message | text | {"edit_date": 1743400001},
            "deleteMessage": True,
            "answerCallbackQuery": True,
            "getUpdates": [update for update in updates if update["update_id"] >= self.arguments.get("offset", 0)],
        }[method]

    def read_form(self, request):
        head = f"Content-Type: {request.headers['Content-Type']}\r\n\r\n".encode()
        form = email.message_from_bytes(head + request.body, policy=email.policy.HTTP)
        assert not form.defects, form.defects

        parts = {part.get_param("name", header="Content-Disposition"): part for part in form.iter_parts()}
        self.document = next(part for part in parts.values() if part.get_filename()).get_payload(decode=True)
        texts = {name: part.get_filename() or part.get_payload(decode=True).decode() for name, part in parts.items()}
        return with_json(texts, "reply_parameters", "disable_content_type_detection", "disable_notification")
