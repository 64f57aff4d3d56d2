"""Each recipe, started as its file records, with the real tools, a mail server, MinIO and the mock services."""

import email.policy
import json
import socket
import sqlite3
import subprocess
import zipfile
from contextlib import closing
from datetime import UTC, datetime, timedelta
from io import BytesIO
from pathlib import Path

import test_s3
from case import BINARY, pluck
from mock_chats import CHAT, Slack, Teams, Telegram
from mock_google import Gmail, Sheets
from recipe_case import RecipeCase, fetch, get, until
from service import TOKEN, Reply, Service, Storage
from test_gmail import letter

INVOICE = Path(__file__).parents[2] / "docs/examples/robots/invoice-2031.pdf"
# That time of day does not come during the test.
MAILING = {"from": "fleet@example.com", "to": "ada@example.com", "zone": "UTC"}
MAILING["time"] = f"{datetime.now(UTC) + timedelta(hours=12):%H:%M}"


class Api(Service):
    def __init__(self, reply):
        super().__init__()
        self.reply = reply
        self.settings = {"url": self.url}

    def respond(self, request):
        return self.reply


def completion(data, **members: object):
    choice = {"finish_reason": "stop", "message": {"role": "assistant", "content": json.dumps(data)}}
    return Reply({"model": "small", "choices": [choice], **members})


def workbook_text(content):
    with zipfile.ZipFile(BytesIO(content)) as workbook:
        return "".join(workbook.read(name).decode() for name in workbook.namelist())


class Recipes(RecipeCase):
    def start_slack(self):
        self.slack = self.start(Slack(self.start(Storage())))
        return {"url": f"{self.slack.url}/api"}

    def start_model(self, data):
        self.model = self.start(Api(completion(data)))
        return self.model.settings | {"model": "small"}

    def start_mail(self):
        command = "/usr/bin/python3 -m aiosmtpd -n -l 127.0.0.1:25 -c aiosmtpd.handlers.Mailbox mail".split()
        self.addCleanup(self.enterContext(subprocess.Popen(command, cwd=self.folder)).kill)
        until(lambda: socket.create_connection(("127.0.0.1", 25))).close()
        return {"smtp": "smtp://127.0.0.1:25", "auth": "none"}

    def take_mail(self):
        [file] = (self.folder / "mail/new").iterdir()
        message = email.message_from_bytes(file.read_bytes(), policy=email.policy.default)
        file.unlink()
        return message

    def test_morning_report(self):
        api = self.start(Api(Reply({"inStock": 12})))
        api.inject(Reply(status=404), at="/stock/B")
        file = self.file("products.csv", b"Part no.,Name\n007,<b>Lamp\nB/2,Cable\n")
        answers = MAILING | {"file": file, "column": "Part no.", "path": "/stock/{value}"}
        self.deploy("morning-report", answers, http=api.settings, email=self.start_mail())

        self.assert_like_its_test(self.scheduled_job())
        self.assertEqual([request.path for request in api.requests], ["/stock/007", "/stock/B%2F2"])
        table = self.take_mail().get_body("html").get_content()
        self.assertIn("<td>007</td><td>&lt;b&gt;Lamp</td><td>12</td>", table)
        self.assertIn("<td>Cable</td><td></td><td>not found</td>", table)

        self.file("products.csv", b"Part no.,Name\n")
        self.scheduled_job()
        self.assertIn("rows: 0", self.take_mail()["Subject"])
        self.file("products.csv", b"Part,Name\n007,Lamp\n")
        self.assertIn("row 1 of the data has no value", self.scheduled_job("failed")["reason"])
        self.assert_waiting_shows_warnings()

    def assert_waiting_shows_warnings(self) -> None:
        api = self.start(Api(Reply({"id": -99999999999999999999})))
        document = {"dsl": "1.0.3", "namespace": "default", "name": "rounded", "version": "1.0.0"}
        tasks = [{"read": {"call": "http", "with": {"method": "get", "endpoint": api.url}}}]
        self.fleetctl("submit", "-", "--wait", typed=json.dumps({"document": document, "do": tasks}))
        self.assertRegex(self.stderr, "Warning for read: .*was rounded")

    def test_approve_payment(self):
        bank = self.start(Api(Reply({"id": 7})))
        answers = {"approver": "approver", "channel": "#finance", "path": "/payments"}
        deployed = self.deploy("approve-payment", answers, http=bank.settings, slack=self.start_slack())
        [webhook] = deployed["workflows"][0]["start"]
        payment = self.first_test["input"]

        jobs = []
        for decision, paid, state in [("deny", 0, "completed"), ("grant", 0, "completed"), ("grant", 1, "failed")]:
            headers = {"X-API-Key": webhook["secret"], "Content-Type": "application/json"}
            fetch(webhook["address"], json.dumps(payment | {"account": "unseen"}).encode(), headers)
            self.assertIn("Pay 240 EUR", str(until(lambda: self.slack.calls).pop()))
            [approval] = until(lambda: get("/approvals")["approvals"])
            self.assertEqual(len(bank.requests), paid)
            self.fleetctl("approval", decision, approval["jobId"])
            jobs.append(self.next_job(state))

        self.assert_like_its_test(jobs[1])
        self.assertIn("already used this reference", jobs[2]["reason"])
        self.assertEqual([request.json() for request in bank.requests], [payment])

    def test_invoice_form(self):
        invoice = {"supplier": "Example Lamps Ltd", "number": "2031", "total": 1250, "currency": "EUR"}
        model = self.start_model(invoice | {"isInvoice": True})
        self.deploy("invoice-form", {"file": self.folder / "invoices.xlsx"}, llm=model)
        for _ in range(4):
            self.send_form({"email": "ada@example.com"}, invoice=INVOICE.read_bytes())

        jobs = [self.next_job() for _ in range(4)]
        self.assert_like_its_test(jobs[0])
        self.assertIn(b"1,250.00", self.model.requests[0].body)
        for text in ["Supplier", "Example Lamps Ltd", "ada@example.com", *pluck(jobs, "jobId")]:
            self.assertIn(text, workbook_text((self.folder / "invoices.xlsx").read_bytes()))

        # This count shows that the server has shortened the prompt.
        self.model.reply = completion(invoice, usage={"prompt_tokens": 3, "completion_tokens": 9})
        self.send_form({"email": "ada@example.com"}, invoice=INVOICE.read_bytes())
        self.assertIn("read only 3 tokens", self.next_job("failed")["reason"])

    def test_import_rows(self):
        api = self.start(Api(Reply({"id": 7})))
        self.deploy("import-rows", {"path": "/customers"}, http=api.settings)
        self.fleetctl("queue", "add", self.trigger, "--data=-", typed="name,email\n007,a@example.com\n")

        self.assert_like_its_test(self.next_job())
        self.assertEqual(api.requests[0].json(), {"name": "007", "email": "a@example.com"})

        api.reply = Reply({"message": "email is not valid"}, status=422)
        self.fleetctl("queue", "add", self.trigger, "--data=-", typed="name,email\nBob,none\n")
        self.next_job("dead_lettered")
        self.assertEqual(len(api.requests), 2)

    def test_announce_rows(self):
        file = self.file("orders.csv", b"Order number,Customer\n1,Ada\n")
        answers = {"file": file, "column": "Order number", "channel": "#orders"}
        self.deploy("announce-rows", answers, slack=self.start_slack())
        self.wait_for_first_poll()
        Path(self.file("new.csv", b"Order number,Customer\n1,Ada\n2,Bob\n")).replace(file)

        self.assert_like_its_test(self.next_job())
        self.assertEqual(pluck(self.slack.calls, "text"), ["A row was added.\nOrder number: 2, Customer: Bob"])

    def test_contact_form(self):
        sheets = self.start(Sheets())
        sheets.grid = []
        telegram = self.start(Telegram())
        bot = {"url": telegram.url + "/bot{secret}", "secret": f"123:{TOKEN}"}
        self.deploy("contact-form", {"spreadsheet": "book", "chat": CHAT}, google=sheets.settings, telegram=bot)
        self.send_form({"name": "Ada", "email": "ada@example.com", "message": "=1+1"})

        self.assert_like_its_test(self.next_job())
        self.assertEqual(sheets.grid[0], ["Received", "Name", "Email", "Message"])
        self.assertEqual(sheets.grid[1][1:], ["Ada", "ada@example.com", "=1+1"])
        self.assertEqual(telegram.arguments["text"], "Ada (ada@example.com) wrote:\n=1+1")

    def test_urgent_mail(self):
        gmail = self.start(Gmail())
        gmail.inbox = {"old": letter()}
        model = self.start_model({"label": "urgent"})
        self.deploy("urgent-mail", {"channel": "#support"}, google=gmail.settings, llm=model, slack=self.start_slack())
        self.wait_for_first_poll()

        for subtype in ["plain", "html"]:
            gmail.inbox = gmail.inbox | {subtype: letter("We cannot sign in.", subtype=subtype)}
            self.assert_like_its_test(self.next_job())
            self.assertIn(b"We cannot sign in.", self.model.requests.pop().body)
        self.assertEqual(pluck(self.slack.calls, "text"), ["Urgent mail from jo@example.com: Größe"] * 2)

    def test_database_report(self):
        database = self.enterContext(closing(sqlite3.connect(self.folder / "shop.db")))
        database.executescript("CREATE TABLE orders (customer, total); INSERT INTO orders VALUES ('Lovelace', 42)")
        answers = MAILING | {"query": "SELECT customer, total\nFROM orders", "folder": self.folder / "reports"}
        settings = {"url": f"sqlite:{self.folder}/shop.db", "auth": "none"}
        self.deploy("database-report", answers, sql=settings, email=self.start_mail())

        self.assert_like_its_test(self.scheduled_job())
        message = self.take_mail()
        self.assertIn("rows: 1", message["Subject"])
        self.assertIn("Lovelace", workbook_text(next(message.iter_attachments()).get_content()))

        database.executescript("DELETE FROM orders")
        self.scheduled_job()
        self.assertIn("rows: 0", self.take_mail()["Subject"])

    def test_watch_website(self):
        website = self.start(Api(Reply(status=503)))
        teams = self.start(Teams())
        webhook = {"secret": f"{teams.url}/invoke?sp=%2Ftriggers%2Fmanual%2Frun&sig={TOKEN}"}
        self.deploy("watch-website", {"address": website.url}, teams=webhook)
        # Its own jobs must not come between those of the test.
        self.fleetctl("schedule", "pause", self.workflow)
        self.assert_like_its_test(self.next_job() if get("/jobs")["jobs"] else self.scheduled_job())

        website.reply = Reply(b"<p>Welcome", headers={"Content-Type": "text/html"})
        website.inject(Reply(status=301, headers={"Location": "/home"}))
        self.assertEqual([self.scheduled_job()["output"] for _ in range(2)], [{"state": "up"}] * 2)
        self.assertIn("/home", [request.path for request in website.requests])
        [outage, recovery] = teams.requests
        self.assertIn(b"is down", outage.body)
        self.assertIn(b"is up", recovery.body)

    def test_archive_files(self):
        minio = test_s3.MinioTest()
        self.addCleanup(minio.doCleanups)
        minio.setUp()
        (self.folder / "scans").mkdir()
        self.deploy("archive-files", {"folder": self.folder / "scans", "bucket": "bucket"}, s3=minio.settings)

        versions = {}
        for content in [BINARY, b"changed"]:
            Path(self.file("next", content)).replace(self.folder / "scans/a b.pdf")
            job = self.next_job()
            versions[job["output"]["path"]] = content

        self.assert_like_its_test(job)
        self.assertEqual([minio.rclone("cat", f":s3:bucket/{key}") for key in versions], [BINARY, b"changed"])
