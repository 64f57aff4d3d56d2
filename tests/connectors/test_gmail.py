"""Gmail."""

import base64
import html.entities
from email.message import EmailMessage

from case import BINARY, MARKUP, ConnectorCase, pluck
from discovery import google_error
from mock_google import Gmail
from service import FOREIGN, HANG_UP, Reply


def letter(text="Größe ???>>>", **options):
    message = EmailMessage()
    message["From"] = '"Müller, \\"Jo\\" <boss@example.com>" <jo@example.com>'
    message["To"] = 'a@example.com, "B, b" <o\'b@example.com>'
    message["Cc"] = "undisclosed-recipients:;"
    message["Subject"] = "Größe"
    message["Message-ID"] = "<1@example.com>"
    message.set_content(text, **options)
    return message


class GmailTest(ConnectorCase):
    def setUp(self):
        super().setUp()
        self.gmail = self.start(Gmail())
        self.settings = self.gmail.settings

    def test_search_follows_pages_and_skips_deleted_mail(self):
        self.gmail.inbox = {name: letter() for name in "abcde"}
        self.gmail.inject(google_error(404, "notFound"), at="messages/b")
        result = self.call("google.gmail.search", limit=4)
        self.assertEqual((pluck(result["messages"], "id"), result["more"]), (list("acd"), True))

        first = result["messages"][0]
        self.assert_has(first, from_="jo@example.com", fromName='Müller, "Jo" <boss@example.com>', subject="Größe")
        self.assert_has(first, to=["a@example.com", "o'b@example.com"], cc=[], messageId="1@example.com")
        self.assert_has(first, receivedAt="2025-03-31T08:00:00Z", unread=True, flagged=False)

    def test_search_without_a_limit_is_whole_or_fails(self):
        self.gmail.inbox = dict.fromkeys(map(str, range(30)), letter())
        self.assert_has(self.call("google.gmail.search"), count=30, more=False)

        self.gmail.inbox = dict.fromkeys(map(str, range(501)), letter())
        self.fails("more than 500", "google.gmail.search")

    def test_quotes_cannot_change_a_search(self):
        conditions = {"unread": False, "subject": 'a" OR "b', "since": "2025-03-31", "query": "c OR d"}
        result = self.call("google.gmail.search", folder="paid / 2025", **conditions)
        self.assertEqual(result, {"messages": [], "count": 0, "more": False})
        self.assert_has(self.gmail.search, labelIds="Label_1", q='is:read subject:"a OR b" after:1743379200 (c OR d)')
        self.fails("no label", "google.gmail.search", folder="Payed")

    def test_read_saves_each_attachment(self):
        message = self.gmail.inbox["m"] = letter(charset="iso-8859-1")
        message.add_alternative("<p>ä</p>" * 200, subtype="html")
        for name, content in [("../a.txt", BINARY), ("../a.txt", b"small"), ("ä" * 200 + ".txt", b"")]:
            message.add_attachment(content, "text", "plain", filename=name)

        result = self.call("google.gmail.read", id="m", html=True, saveTo="in")
        self.assert_has(result, text="Größe ???>>>\n", html="<p>ä</p>" * 200 + "\n")
        self.assert_saved(result["attachments"][0], "in/m/1-.._a.txt")
        self.assert_saved(result["attachments"][1], "in/m/2-.._a.txt", b"small")
        self.assert_saved(result["attachments"][2], f"in/m/3-{'ä' * 98}.txt", b"")
        self.assertEqual(pluck(self.call("google.gmail.read", id="m")["attachments"], "path"), [None] * 3)

    def test_message_without_plain_text_gets_that_of_its_html(self):
        source = '<style>p {}</style><!-- <p>x --><P title="a>b">1 <\n <b>2</b></P><tr><td>a</td><td>b<br>&lt;c&gt;\n'
        self.gmail.inbox["m"] = letter(source, subtype="html")
        result = self.call("google.gmail.read", id="m")
        self.assert_has(result, text="1 < 2\na b\n<c>\n", html=source)
        self.assertNotIn("warnings", result)

    def test_characters_of_html_are_those_of_python(self):
        names = [html.entities.codepoint2name[code] for code in [*range(160, 256), 38, 8211, 8222, 8364]]
        source = "".join(f"&{name};" for name in [*names, "#228", "#x1F642", "#xaf", "unknown"]) + "&amp;lt;"
        self.gmail.inbox["m"] = letter(source, subtype="html")
        self.assertEqual(self.call("google.gmail.read", ".text", id="m"), html.unescape(source) + "\n")

    def test_large_newsletter_gets_its_text(self):
        row = '<tr>\n  <td style="padding: 0 8px; color: #333333">Lamp &amp; cable</td>\n</tr>\n'
        self.gmail.inbox["m"] = letter(row * 2000, subtype="html")
        self.assertEqual(self.call("google.gmail.read", ".text", id="m"), "Lamp & cable\n" * 2000)

    def test_plain_footer_does_not_hide_the_body(self) -> None:
        self.gmail.inbox["m"] = letter("<p>a</p>", subtype="html")
        self.gmail.inbox["m"].add_attachment("footer", disposition="inline")
        self.assert_has(self.call("google.gmail.read", id="m"), text="a\n\nfooter\n", html="<p>a</p>\n")

    def test_only_invalid_text_is_an_error(self):
        self.gmail.inbox["m"] = letter("\ufffd")
        self.assertEqual(self.call("google.gmail.read", ".text", id="m"), "\ufffd\n")

        body = {"size": 5, "data": base64.urlsafe_b64encode("Größe".encode("latin-1")).decode()}
        self.gmail.inject(Reply({"id": "m", "internalDate": "1", "payload": {"mimeType": "text/plain", "body": body}}))
        self.fails("not valid UTF-8", "google.gmail.read", id="m")

    def test_reply_joins_its_conversation(self):
        self.gmail.inbox["m"] = letter()
        for answered, metadata in [("<1@example.com>", {"threadId": "t-m"}), ("2@example.com", {})]:
            self.call("google.gmail.send", to="a@example.com", inReplyTo=answered, text="ä", attachments=self.file("a"))
            self.assertEqual(self.gmail.requests[-1].metadata, metadata)
            self.assertEqual([part.get_content() for part in self.gmail.sent[-1].iter_parts()], ["ä", BINARY])

    def test_foreign_response_fails(self) -> None:
        for place in ["/labels", "/messages"]:
            self.gmail.inject(FOREIGN, at=place)
            self.assertNotIn("null", self.fails("not from Google", "google.gmail.search")["detail"])
        self.gmail.inject(FOREIGN)
        self.fails("/lost", "google.gmail.send", to="a@example.com", text="a")

    def test_python_reads_the_sent_message(self):
        files = {'Größe "1".pdf': BINARY, "a.eml": b"Subject: a\n\nb", "empty.bin": b""}
        result = self.call(
            "google.gmail.send",
            to='"Müller, Jörg Ünal" <jo@example.com>, "A \\"B\\"" <a@example.com>',
            bcc=["b@example.com"],
            inReplyTo="1@example.com",
            text=f"{MARKUP}\n--=_mixed\n.",
            html="<p>ä</p>",
            attachments=[self.file(name, content) for name, content in files.items()],
        )
        recipients = ["jo@example.com", "a@example.com", "b@example.com"]
        self.assertEqual(result, {"id": "sent1", "threadId": "thread1", "recipients": recipients})

        [message] = self.gmail.sent
        self.assertEqual([to.display_name for to in message["To"].addresses], ["Müller, Jörg Ünal", 'A "B"'])
        self.assertEqual((message["Bcc"], message["In-Reply-To"]), ("b@example.com", "<1@example.com>"))
        self.assertEqual(message.get_body(["plain"]).get_content(), f"{MARKUP}\r\n--=_mixed\r\n.")
        self.assertEqual(message.get_body(["html"]).get_content(), "<p>ä</p>")
        self.assertEqual({part.get_filename(): part.get_content() for part in message.iter_attachments()}, files)

    def test_subjects_arrive_unchanged(self):
        for subject in ["Plain", "", " a ", "=?UTF-8?B?YQ==?=", "x" * 1200, "🙂請求書" * 30, MARKUP]:
            self.call("google.gmail.send", to="a@example.com", subject=subject)
            self.assertEqual(self.gmail.sent[-1]["Subject"], subject)

    def test_mistakes_send_nothing(self):
        self.common = {"to": "a@example.com"}
        self.fails("line break", "google.gmail.send", subject="a\r\nBcc: b@example.com")
        self.fails("line break", "google.gmail.send", cc=["a@example.com\nBcc: b@example.com"])
        self.fails("/validation", "google.gmail.send", inReplyTo="a\n")
        for to in ["Ada", "a@example.com; B <b@example.com>", "A <a@example.com> B <b@example.com>"]:
            self.fails("not a mail address", "google.gmail.send", to=to)
        self.fails("no recipient", "google.gmail.send", to=[])
        self.fails("18 MB", "google.gmail.send", attachments=[self.sparse_file(9_000_001)] * 2)
        self.assertEqual(self.gmail.requests, [])

    def test_message_without_a_response_is_lost(self):
        self.gmail.inject(HANG_UP)
        self.fails("/lost", "google.gmail.send", to="a@example.com", text="a")
        self.assertEqual(len(self.gmail.sent), 1)

    def test_labels_change_by_name_or_id(self):
        self.assertEqual(pluck(self.call("google.gmail.labels")["labels"], "id"), ["INBOX", "UNREAD", "Label_1"])
        self.gmail.inject(HANG_UP, at="POST")
        result = self.call("google.gmail.label", id=["a", "b"], add=["paid / 2025"], remove=["UNREAD"])
        self.assertEqual(result["messages"], [{"id": name, "labels": ["INBOX", "Label_1"]} for name in "ab"])
        self.call("google.gmail.label", id="a", remove=["Label_1"])

        self.fails("no label `Payed`", "google.gmail.label", id="a", add=["Payed"], remove=["INBOX"])
        self.assertEqual(self.gmail.labels["a"], ["INBOX"])

    def test_deleted_message_is_in_the_trash(self):
        self.gmail.inject(HANG_UP)
        self.assertEqual(self.call("google.gmail.delete", id="a"), {"id": "a"})
        self.assertEqual(self.gmail.labels, {"a": ["TRASH"]})

    def test_one_attachment_is_saved_by_its_id(self):
        message = self.gmail.inbox["a"] = letter()
        message["Date"] = "Mon, 31 Mar 2025 10:00:00 +0200"
        message.add_attachment(BINARY, "application", "pdf", filename="a.pdf")
        read = self.call("google.gmail.read", id="a")
        self.assert_has(read, threadId="t-a", snippet="Start", labels=["INBOX", "UNREAD"])
        self.assert_has(read["headers"], date=message["Date"], to=message["To"])

        result = self.call("google.gmail.download", id="a", attachment=read["attachments"][0]["id"], to="in/b.pdf")
        self.assert_saved(result, "in/b.pdf")
