"""Google Drive."""

import hashlib

from case import BINARY, ConnectorCase, pluck
from discovery import google_error
from mock_google import FOLDER, Drive
from service import FOREIGN, HANG_UP, Reply


class DriveTest(ConnectorCase):
    def setUp(self):
        super().setUp()
        self.drive = self.start(Drive())
        self.settings = self.drive.settings

    def test_list_follows_pages_and_reports_a_cut(self):
        files = [self.drive.add(name, b"abc") for name in "abcd"] + [self.drive.add("e", mimeType=FOLDER)]
        self.drive.inject(google_error(403, "userRateLimitExceeded"), at="pageToken")
        result = self.call("google.drive.list", folder="shared")
        self.assertEqual(pluck(result["entries"], "id"), files)
        self.assert_has(result["entries"][0], name="a", type="file", size=3, modified="2025-03-31T08:00:00.000Z")
        self.assert_has(result["entries"][4], type="folder", size=None)

        for limit in (2, 3, 5):
            self.assert_has(self.call("google.drive.list", folder="shared", limit=limit), count=limit, more=limit < 5)

    def test_doubtful_list_fails(self):
        self.assert_has(self.fails("notFound", "google.drive.list", folder="missing"), status=404)
        self.fails("not a folder", "google.drive.list", folder=self.drive.add("a"))
        self.drive.is_incomplete = True
        self.fails("incomplete", "google.drive.list", folder="shared")

    def test_name_with_quotes_matches_exactly(self):
        name = "Ada's \\' or name != '+&"
        self.drive.add(name.upper())
        file = self.drive.add(name)
        self.assertEqual(pluck(self.call("google.drive.list", folder="shared", name=name)["entries"], "id"), [file])

    def test_download_stays_in_its_folder(self):
        result = self.call("google.drive.download", from_=self.drive.add("../1/2.pdf", BINARY), to="in/")
        self.assert_saved(result, "in/.._1_2.pdf")
        self.assert_has(result, sha256=hashlib.sha256(BINARY).hexdigest())

    def test_interrupted_download_starts_again(self):
        self.drive.inject(Reply(b"part", headers={"Content-Length": "100"}), at="alt=media")
        self.assert_saved(self.call("google.drive.download", from_=self.drive.add("a", BINARY), to="b"), "b")

    def test_foreign_response_does_not_replace_the_file(self) -> None:
        self.common = {"to": self.file("good")}
        self.drive.inject(FOREIGN, at="alt=media")
        self.fails("not from Google", "google.drive.download", from_=self.drive.add("a", b"new"))

        document = self.drive.add("Plan", mimeType="application/vnd.google-apps.document")
        self.drive.inject(FOREIGN, at="/export")
        self.fails("not from Google", "google.drive.download", from_=document, format="pdf")
        self.assertEqual((self.folder / "good").read_bytes(), BINARY)

    def test_null_selector_is_refused_unless_it_may_be_omitted(self) -> None:
        self.fails("`name` is null", "google.drive.list", folder="shared", name=None)
        self.fails("`folder` is null", "google.drive.upload", from_=self.file("a"), folder=None, omitIfNull=["name"])
        self.fails("`sheet` is null", "google.sheets.upsert", spreadsheet="s", sheet=None, key="id", rows=[])
        self.fails("`from` is null", "google.gmail.search", from_=None)
        self.assertEqual(self.drive.requests, [])

        self.drive.add("a")
        result = self.call("google.drive.list", folder="shared", name=None, limit=None, omitIfNull=["name"])
        self.assert_has(result, count=1)

    def test_trashed_file_is_not_downloaded(self) -> None:
        self.fails("in the trash", "google.drive.download", from_=self.drive.add("b", BINARY, trashed=True), to="b")
        self.assertFalse((self.folder / "b").exists())

    def test_parallel_upload_is_an_error(self) -> None:
        self.common = {"folder": "shared", "from": self.file("a")}
        self.call("google.drive.upload")

        # The second upload does not see the first one yet.
        self.drive.inject(Reply({"files": []}), at="orderBy")
        self.assertIn("/lost", self.fails("several files", "google.drive.upload")["type"])

    def test_document_is_exported(self):
        file = self.drive.add("Plan", mimeType="application/vnd.google-apps.document")
        self.fails("set `format`", "google.drive.download", from_=file, to="in/")
        result = self.call("google.drive.download", from_=file, to="in/", format="pdf")
        self.assert_saved(result, "in/Plan.pdf", b"application/pdf")

    def test_upload_replaces_only_if_asked(self):
        self.common = {"folder": "shared", "from": self.file("Ada's.bin")}
        self.drive.inject(HANG_UP, at="PUT")
        self.fails("/lost", "google.drive.upload")
        self.fails("overwrite", "google.drive.upload")
        self.assertEqual(self.drive.contents, {"f1": BINARY})

        self.file("Ada's.bin", b"new")
        self.assert_has(self.call("google.drive.upload", overwrite=True), id="f1", name="Ada's.bin", size=3)
        self.assertEqual(self.drive.contents, {"f1": b"new"})

        self.drive.add("Ada's.bin")
        self.fails("several files", "google.drive.upload", overwrite=True)

    def test_search_follows_pages_and_omits_the_trash(self):
        files = ["shared", *(self.drive.add(name) for name in "abc")]
        result = self.call("google.drive.search", query="starred or name = 'a'")
        self.assertEqual(pluck(result["entries"], "id"), files)
        self.assert_has(
            self.drive.requests[0].query, q="(starred or name = 'a') and trashed = false", corpora="allDrives"
        )

        self.assert_has(
            self.call("google.drive.search", query="starred", trashed=True, sharedDrives=False, limit=1), more=True
        )
        self.assert_has(self.drive.requests[-1].query, q="(starred)", corpora="user")

        self.call("google.drive.search", query="fullText contains 'a'")
        self.assertNotIn("orderBy", self.drive.requests[-1].query)

    def test_file_is_described(self):
        result = self.call("google.drive.info", file=self.drive.add("a", b"abc", starred=True))
        self.assert_has(result, name="a", type="file", size=3, parents=["shared"], starred=True, trashed=False)
        self.fails("notFound", "google.drive.info", file="missing")

    def test_folder_and_copy_are_made_once(self):
        file = self.drive.add("a", b"abc")
        folder = self.call("google.drive.makeFolder", name="2025", folder="shared")
        self.assert_has(folder, name="2025", type="folder", parents=["shared"])
        self.assert_has(self.call("google.drive.copy", file=file, folder=folder["id"]), size=3, parents=[folder["id"]])
        self.assert_has(self.call("google.drive.copy", file=file, name="b"), name="b", parents=["shared"])
        self.fails("`folder` is null", "google.drive.copy", file=file, folder=None)

        for operation, arguments in [("copy", {"file": file}), ("makeFolder", {"name": "a", "folder": "shared"})]:
            self.drive.inject(HANG_UP, at="POST")
            self.fails("/lost", f"google.drive.{operation}", **arguments)

    def test_move_is_repeated_after_an_outage(self):
        file = self.drive.add("a")
        folder = self.drive.add("done", mimeType=FOLDER)
        self.drive.inject(HANG_UP, at="PATCH")
        self.assert_has(self.call("google.drive.move", file=file, folder=folder), name="a", parents=[folder])
        self.assert_has(self.call("google.drive.move", file=file, name="b"), name="b", parents=[folder])
        self.fails("not a folder", "google.drive.move", file=folder, folder=file)
        self.fails("`folder`, `name` or both", "google.drive.move", file=file)

    def test_deletion_uses_the_trash_unless_it_is_permanent(self):
        file = self.drive.add("a")
        self.assertEqual(self.call("google.drive.delete", file=file), {"id": file})
        self.assertTrue(self.drive.files[file]["trashed"])
        self.drive.inject(HANG_UP, at="DELETE")
        self.call("google.drive.delete", file=file, permanent=True)
        self.fails("notFound", "google.drive.delete", file=file, permanent=True)

    def test_permissions_are_given_listed_and_removed(self):
        self.common = {"file": self.drive.add("a")}
        self.fails("give `to`", "google.drive.share", to=None)
        result = self.call("google.drive.share", to="ada@example.com", role="writer", text="Look")
        self.assert_has(result, id="p0", type="user", address="ada@example.com", url=f"{self.drive.url}/view")
        self.assert_has(self.drive.requests[-1].query, sendNotificationEmail="true", emailMessage="Look")
        self.assert_has(self.call("google.drive.share", type="domain", to="example.com"), domain="example.com")
        self.assert_has(self.call("google.drive.share", type="anyone"), role="reader")
        self.assert_has(self.call("google.drive.permissions"), count=3)

        self.fails("notFound", "google.drive.unshare", permission="p9")
        self.call("google.drive.unshare", permission="p1")
        self.assertEqual(pluck(self.call("google.drive.permissions")["permissions"], "type"), ["user", "anyone"])
