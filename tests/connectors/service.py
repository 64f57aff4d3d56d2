"""The base of the mock services: an HTTP server on loopback that records requests and injects faults."""

import json
import threading
import traceback
from dataclasses import dataclass, field
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

TOKEN = "token-of-the-test"
# A fault: the service does the work, and closes the connection without a response.
HANG_UP = object()


@dataclass
class Request:
    method: str
    # With its percent escapes.
    path: str
    parameters: dict[str, list[str]]
    headers: Message
    body: bytes
    # What an upload says about its content.
    metadata: dict = field(default_factory=dict)

    @property
    def query(self):
        return {name: values[-1] for name, values in self.parameters.items()}

    def json(self):
        assert self.headers.get_content_type() == "application/json", self.headers
        return json.loads(self.body)


@dataclass
class Reply:
    content: object = b""
    status: int = 200
    headers: dict[str, str] = field(default_factory=dict)


# What a gateway may send in place of the service.
FOREIGN = Reply({"message": "maintenance"})


class Service(ThreadingHTTPServer):
    """A subclass has `respond(request)`. An exception in it fails the test."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.requests = []
        self.faults = []
        self.violations = []
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def inject(self, fault, at=""):
        """Applies a `Reply` or `HANG_UP` to the next request whose method and address contain `at`."""
        self.faults.append((at, fault))

    def take_fault(self, line):
        return self.faults.pop(0)[1] if self.faults and self.faults[0][0] in line else None

    def finish(self):
        self.shutdown()
        self.server_close()
        assert not self.violations, self.violations[0]
        assert not self.faults, f"no request met {self.faults}"


class Storage(Service):
    """Another host, for pre-signed addresses. It must not receive the credential."""

    def __init__(self):
        super().__init__()
        self.content = b""

    def respond(self, request):
        assert TOKEN not in f"{request.headers}{request.query}"
        if request.method == "GET":
            return Reply(self.content)
        self.content = request.body
        return Reply(f"OK - {len(request.body)}".encode(), headers={"Content-Type": "text/plain"})


class Handler(BaseHTTPRequestHandler):
    def exchange(self):
        address = urlsplit(self.path)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        parameters = parse_qs(address.query, keep_blank_values=True)
        request = Request(self.command, address.path, parameters, self.headers, body)
        self.server.requests.append(request)

        fault = self.server.take_fault(self.requestline)
        try:
            assert "Transfer-Encoding" not in self.headers, "uploads must state their length"
            reply = fault if isinstance(fault, Reply) else self.server.respond(request)
        except Exception:
            self.server.violations.append(f"{self.requestline}\n{traceback.format_exc()}")
            reply = Reply(status=418)
        if fault is not HANG_UP:
            self.send(reply)

    def send(self, reply):
        is_json = not isinstance(reply.content, bytes)
        body = json.dumps(reply.content).encode() if is_json else reply.content
        media_type = "application/json; charset=utf-8" if is_json else "application/octet-stream"

        self.send_response(reply.status)
        for name, value in ({"Content-Type": media_type, "Content-Length": len(body)} | reply.headers).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = exchange

    def log_message(self, *arguments):
        pass


def page_of(items, token):
    """Two items and the next token, if any. The second page is empty, as the real services allow."""
    pages = [items[start : start + 2] for start in range(0, len(items), 2)] or [[]]
    if len(pages) > 1:
        pages.insert(1, [])
    number = int(token.removeprefix("a+/=&")) if token else 0
    return pages[number], f"a+/=&{number + 1}" if number + 1 < len(pages) else None
