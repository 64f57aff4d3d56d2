"""Converted CasareRPA nodes call Sheets without the connector. The importer's tests expect these requests."""

import json
import unittest
from email.message import Message
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

from discovery import GoogleService
from service import Request

CASES = Path(__file__).parent / "../../crates/language/import/tests/suite/sheets.jsonl"


class Judge(GoogleService):
    api = "sheets.v4"


class SheetsNodesTest(unittest.TestCase):
    def test_requests_and_replies_fit_the_discovery_document(self):
        judge = Judge()
        self.addCleanup(judge.finish)
        for line in CASES.read_text().splitlines():
            node_type, _, exchanges, _ = json.loads(line)
            for method_and_address, body, reply in exchanges:
                verb, address = method_and_address.split()
                address = urlsplit(f"/v4/spreadsheets{address}")
                request = Request(verb, address.path, parse_qs(address.query), Message(), b"")
                with self.subTest(node_type):
                    method, _ = judge.find_method(request)
                    judge.check_query(request, judge.document["parameters"] | method["parameters"])
                    self.assertEqual(body is not None, "request" in method)
                    judge.check(body or {}, method.get("request", {"type": "object"}))
                    judge.reply(request, reply, method["response"])
