"""Responses that have the status 200, but not the expected content."""

import json

from case import ConnectorCase
from service import FOREIGN, Reply, Service

PAGE = Reply(b"<html>Sign in</html>", headers={"Content-Type": "text/html"})
DOWNLOAD = {"steps": [{"request": {"url": "/export", "saveTo": "${ .to }"}}], "input": {"type": "object"}}
CONNECTOR = {
    "name": "crm",
    "connection": {"auth": "bearer"},
    "error": "${ $response.content | (objects, arrays) | .problem }",
    "operations": {
        "download": DOWNLOAD | {"description": "Saves the export."},
        "read": {"steps": [{"request": {"url": "/export"}}], "description": "Returns the export."},
    },
}


class BuiltInTest(ConnectorCase):
    def setUp(self) -> None:
        super().setUp()
        self.server = self.start(Service())

    def test_change_needs_a_confirmation(self) -> None:
        url = self.server.url
        upload = {"bucket": "bucket", "from": self.file("a"), "to": "a", "overwrite": True}
        for operation, settings, arguments, reply in [
            ("teams.send", {"secret": f"{url}/hook?sig=abcdefgh"}, {"text": "a"}, PAGE),
            ("teams.send", {"secret": f"{url}/hook?sig=abcdefgh"}, {"text": "a"}, FOREIGN),
            ("slack.send", {"url": url}, {"channel": "a", "text": "a"}, Reply({"ok": True})),
            ("microsoft.mail.send", {"url": url, "auth": "bearer"}, {"to": "a@example.com", "text": "a"}, Reply()),
            ("s3.upload", {"url": url, "user": "fleet-test"}, upload, Reply()),
        ]:
            self.settings = settings
            self.server.inject(reply)
            # An upload that overwrites can safely run again.
            kind = "/communication" if operation == "s3.upload" else "/lost"
            self.assertIn(kind, self.fails("is not from", operation, **arguments)["type"])

    def test_web_page_does_not_replace_the_file(self) -> None:
        self.settings = {"url": self.server.url, "user": "fleet-test"}
        for headers in [{}, {"ETag": '"5f3e1a2b-264"'}]:
            self.server.inject(Reply(PAGE.content, headers=PAGE.headers | headers))
            self.fails("not from S3", "s3.download", bucket="bucket", from_="a", to=self.file("a", b"good"))
            self.assertEqual((self.folder / "a").read_bytes(), b"good")

    def test_other_content_than_a_list_is_unexpected(self) -> None:
        self.settings = {"url": self.server.url, "user": "fleet-test"}
        for reply in [PAGE, Reply(b"Welcome")]:
            self.server.inject(reply)
            self.fails("/communication unexpected response", "s3.list", bucket="bucket")


class OwnTest(ConnectorCase):
    document = {"metadata": {"fleet": {"tools": ["files"]}}}

    def setUp(self) -> None:
        super().setUp()
        self.server = self.start(Service())
        self.settings = {"url": self.server.url, "auth": "bearer"}
        self.flags = ["--connector", self.file("crm.yaml", json.dumps(CONNECTOR).encode())]

    def test_error_does_not_replace_the_file(self) -> None:
        path = self.file("export", b"good")
        self.server.inject(Reply({"problem": "export not ready"}))
        self.fails("export not ready", "crm.download", to=path)
        self.assertEqual((self.folder / "export").read_bytes(), b"good")

        for media_type in ["application/json", "application/xml"]:
            content = f"not {media_type}".encode()
            self.server.inject(Reply(content, headers={"Content-Type": media_type}))
            self.assert_saved(self.call("crm.download", to=path), "export", content)

    def test_failure_of_the_error_expression_does_not_replace_the_file(self) -> None:
        for _attempt in range(3):
            self.server.inject(Reply(b'[{"problem": "not ready"}]', headers={"Content-Type": "application/json"}))
        self.fails("nothing was saved", "crm.download", to=self.file("export", b"good"))
        self.assertEqual((self.folder / "export").read_bytes(), b"good")

    def test_large_download_that_may_be_an_error_has_a_warning(self) -> None:
        content = json.dumps({"problem": "a" * 300_000}).encode()
        for media_type, warns in [("application/json", True), ("application/pdf", False)]:
            self.server.inject(Reply(content, headers={"Content-Type": media_type}))
            self.call("crm.download", to=self.file("export"))
            self.assertEqual("may be an error message" in self.stderr, warns)

    def test_rounded_integer_is_not_passed_on(self) -> None:
        self.server.inject(Reply({"id": 12345678901234567890123}))
        self.fails("beyond 64 bits", "crm.read")
