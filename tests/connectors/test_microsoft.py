"""Mail, OneDrive, SharePoint and Excel of Microsoft 365."""

import base64

from case import BINARY, CELL_TEXTS, MARKUP, ConnectorCase, pluck
from mock_graph import SITE, Graph, graph_error
from published_types import check_types
from service import FOREIGN, HANG_UP, Reply, Storage

tearDownModule = check_types
JO = {"emailAddress": {"name": "Müller, Jo", "address": "jo@example.com"}}
MESSAGE = {"from": JO, "toRecipients": [JO], "subject": None, "isRead": False, "internetMessageId": "<1@example.com>"}


class GraphCase(ConnectorCase):
    def setUp(self):
        super().setUp()
        self.graph = self.start(Graph(self.start(Storage())))
        self.settings = self.graph.settings


class MailTest(GraphCase):
    def test_search_follows_throttled_pages(self):
        self.graph.messages = [MESSAGE | {"id": name} for name in "abcde"]
        self.graph.inject(graph_error(429, "TooManyRequests", {"Retry-After": "1"}), at="skiptoken")
        result = self.call("microsoft.mail.search")
        self.assertEqual((pluck(result["messages"], "id"), result["more"]), (list("abcde"), False))
        self.assert_has(result["messages"][0], from_="jo@example.com", to=["jo@example.com"], subject="", unread=True)
        self.assert_has(self.call("microsoft.mail.search", limit=3), count=3, more=True)

    def test_change_between_pages_repeats_and_skips_nothing(self):
        seconds = {"new": 9, "a": 8, "b": 7, "c": 7, "d": 7, "e": 6, "f": 5}
        box = [{"id": name, "receivedDateTime": f"2025-03-31T08:00:0{second}Z"} for name, second in seconds.items()]
        for later in [box, box[2:]]:
            self.graph.messages = box[1:]
            self.graph.later_messages = [later]
            self.assertEqual(pluck(self.call("microsoft.mail.search", limit=6)["messages"], "id"), list("abcdef"))

    def test_search_without_a_limit_is_never_cut(self):
        self.graph.messages = [{"id": str(number)} for number in range(501)]
        self.fails("more than 500", "microsoft.mail.search")

    def test_page_without_a_list_is_an_error(self):
        self.graph.messages = [MESSAGE | {"id": name} for name in "abc"]
        self.graph.inject(Reply({}), at="skiptoken")
        self.fails("unexpected response: it is not from Microsoft", "microsoft.mail.search")

    def test_quotes_cannot_change_a_search(self):
        self.settings["account"] = "ada@example.com"
        conditions = {"unread": False, "from": "o'b+1@example.com", "subject": "a') or #&", "since": "2025-03-31"}
        self.call("microsoft.mail.search", folder="anywhere", **conditions)

        [request] = self.graph.requests
        self.assertEqual(request.path, "/v1.0/users/ada%40example.com/messages")
        self.assertEqual(
            request.query["$filter"],
            "receivedDateTime ge 2025-03-31T00:00:00Z and isRead eq true"
            " and from/emailAddress/address eq 'o''b+1@example.com' and contains(subject,'a'') or #&')",
        )

    def test_read_saves_attachments_and_names_links(self):
        self.graph.messages = [MESSAGE | {"id": "A/+="}]
        self.graph.attachments = [("file", "../a", BINARY), ("reference", "Plan", None), ("item", "../a", b"mail")]
        self.fails('["Plan"] are only links', "microsoft.mail.read", id="A/+=", saveTo="in/")
        self.assertFalse((self.folder / "in").exists())

        result = self.call("microsoft.mail.read", id="A/+=", html=True, saveTo="in/", skipLinks=True)
        self.assert_has(result, text="ä\n", html="<p>ä</p>", messageId="1@example.com")
        self.assert_saved(result["attachments"][0], "in/A_+=-c/1-.._a")
        self.assert_saved(result["attachments"][1], "in/A_+=-c/2-.._a", b"mail")
        self.assertEqual(result["links"], ["Plan"])
        self.assertEqual(pluck(self.call("microsoft.mail.read", id="A/+=")["attachments"], "path"), [None, None])

    def test_similar_ids_get_their_own_folders(self):
        ids = ["AAMkx-PcAAA=", "AAMkx-PCAAA=", "AAMkx/PcAAA=", "AAMkx_PcAAA="]
        self.graph.messages = [MESSAGE | {"id": name} for name in ids]
        self.graph.attachments = [("file", "invoice.pdf", BINARY)]
        paths = [self.call("microsoft.mail.read", ".attachments[0].path", id=name, saveTo="in") for name in ids]
        self.assertEqual(len({path.lower() for path in paths}), len(ids))

    def test_sent_text_stays_text(self):
        self.common = {"to": '"Müller, Jo" <jo@example.com>', "bcc": ["b@example.com"]}
        result = self.call("microsoft.mail.send", subject=MARKUP, text=MARKUP, attachments=self.file("Größe.pdf"))
        self.assertEqual(result, {"recipients": ["jo@example.com", "b@example.com"]})

        [message] = self.graph.sent
        self.assert_has(message, toRecipients=[JO], subject=MARKUP, body={"contentType": "text", "content": MARKUP})
        self.assert_has(message["attachments"][0], name="Größe.pdf", contentBytes=base64.b64encode(BINARY).decode())

    def test_mistakes_and_lost_mail_are_not_sent_again(self):
        self.common = {"to": "a@example.com"}
        self.fails("line break", "microsoft.mail.send", subject="a\nb")
        self.fails("not both", "microsoft.mail.send", text="a", html="b")
        self.fails("3 MB", "microsoft.mail.send", attachments=self.sparse_file(3_000_001))
        self.graph.inject(HANG_UP)
        self.fails("/lost", "microsoft.mail.send", html="a")
        self.assertEqual(len(self.graph.requests), 1)


class DriveTest(GraphCase):
    def test_list_follows_pages_and_reports_a_cut(self):
        self.graph.files = {f"In #1/{name}": b"abc" for name in "abcde"}
        entries = self.call("microsoft.drive.list", path="/In #1/")["entries"]
        self.assertEqual(pluck(entries, "path"), list(self.graph.files))
        self.assert_has(entries[0], name="a", type="file", size=3, modified="2025-03-31T08:00:00Z")
        self.assert_has(self.call("microsoft.drive.list", path="In #1", limit=2), count=2, more=True)
        self.fails("not a folder", "microsoft.drive.list", path="In #1/a")

    def test_shared_item_has_the_type_of_its_target(self) -> None:
        self.graph.shared_items = [{"name": kind, "remoteItem": {kind: {}}} for kind in ("folder", "file", "package")]
        self.assertEqual(pluck(self.call("microsoft.drive.list")["entries"], "type"), ["folder", "file", "other"])

    def test_null_selector_is_refused(self) -> None:
        self.fails("`site` is null", "microsoft.drive.upload", site=None, from_=self.file("a"), to="a")
        self.fails("`from` is null", "microsoft.mail.search", from_=None)
        self.assertEqual(self.graph.requests, [])

    def test_site_and_library_select_the_drive(self):
        self.call("microsoft.drive.list", site="https://example.sharepoint.com/sites/Sales%20EU/")
        self.assertEqual(self.graph.requests[-1].path, f"/v1.0/sites/{SITE}/drive/root/children")

        self.common = {"site": "example.sharepoint.com/sites/Sales EU"}
        self.call("microsoft.drive.list", library="Invoices")
        self.assertEqual(self.graph.requests[-1].path, "/v1.0/drives/b!2/root/children")
        self.fails("Invoices", "microsoft.drive.list", library="Missing")

    def test_file_with_an_odd_name_returns_unchanged(self):
        name = "Ada's 100%20 #1+ä.bin"
        self.assert_has(self.call("microsoft.drive.upload", from_=self.file(name), to="Out/"), path=f"Out/{name}")
        self.assertEqual(self.graph.files, {f"Out/{name}": BINARY})
        self.assert_saved(self.call("microsoft.drive.download", from_=f"Out/{name}", to="in/"), f"in/{name}")

    def test_upload_replaces_only_if_asked(self):
        self.graph.files = {"a": b"old"}
        self.fails("nameAlreadyExists", "microsoft.drive.upload", from_=self.file("a"), to="/")
        self.call("microsoft.drive.upload", from_=self.file("a"), to="/", overwrite=True)
        self.assertEqual(self.graph.files, {"a": BINARY})

    def test_foreign_response_does_not_replace_the_file(self) -> None:
        self.graph.files = {"a": b"new"}
        self.graph.storage.inject(FOREIGN)
        self.fails("not from Microsoft", "microsoft.drive.download", from_="a", to=self.file("good"))
        self.assertEqual((self.folder / "good").read_bytes(), BINARY)

    def test_mistakes_leave_no_file(self):
        self.fails("itemNotFound", "microsoft.drive.download", from_="a", to="a")
        self.fails("cannot contain", "microsoft.drive.download", from_="b/../a", to="a")
        self.fails("250 MB", "microsoft.drive.upload", from_=self.sparse_file(250_000_001), to="a")
        self.assertFalse((self.folder / "a").exists() or self.graph.files)


class ExcelTest(GraphCase):
    common = {"path": "Books/2025.xlsx", "table": "Orders"}

    def test_rows_are_objects_and_dates_are_text(self):
        self.graph.range = {
            "rowIndex": 3,
            "values": [[7, False, 45747], ["", "", ""], [0, "007", ""]],
            "text": [["007 days", "FALSE", "2025-03-31"], ["", "", ""], ["000 days", "007", ""]],
            "numberFormat": [['000 "days";[Red]-0', "General", "yyyy-mm-dd"]] * 3,
        }
        rows = [{"id": 7, "name": False, "due": "2025-03-31"}, {"id": 0, "name": "007", "due": None}]
        self.assert_has(self.call("microsoft.excel.read"), rows=rows, rowNumbers=[4, 6], count=2)
        result = self.call("microsoft.excel.read", formatted=True, offset=1, limit=1)
        self.assert_has(result, rows=[rows[1] | {"id": "000 days"}], total=2)

        self.graph.range["values"] = None
        self.fails("too large", "microsoft.excel.read")

    def test_names_are_trimmed_and_a_boolean_is_no_date(self) -> None:
        self.graph.columns = ["a ", "b", "b "]
        self.graph.range = {"rowIndex": 1, "values": [[True] * 3], "text": [["TRUE"] * 3], "numberFormat": [["d"] * 3]}
        self.assert_has(self.call("microsoft.excel.read"), rows=[{"a": True, "b": True, "b ": True}])

    def test_appended_text_has_an_apostrophe(self):
        values = [*CELL_TEXTS, 1.5, False, 12345678901234567, {"formula": "=A2"}]
        rows = [{"name": value} for value in values]
        self.fails("formula in the column `name`", "microsoft.excel.append", rows=rows)
        self.assertEqual(self.call("microsoft.excel.append", rows=rows, formulas=["name"]), {"count": 14})
        cells = [*(f"'{text}" for text in CELL_TEXTS), 1.5, False, "'12345678901234567", "=A2"]
        self.assertEqual(self.graph.added, [[None, cell, None] for cell in cells])

    def test_mistakes_and_timeouts_add_no_further_row(self):
        self.assertEqual(self.call("microsoft.excel.append", rows=[]), {"count": 0})
        self.fails('lacks the columns ["Name"]', "microsoft.excel.append", rows=[{"id": 1}, {"Name": "a"}])
        self.graph.inject(graph_error(504, "gatewayTimeout"), at="POST")
        self.fails("/lost", "microsoft.excel.append", rows=[{"id": 1}])
        self.graph.inject(FOREIGN, at="POST")
        self.fails("/lost", "microsoft.excel.append", rows=[{"id": 1}])
        self.assertEqual(self.graph.added, [])
