"""The HTTP server that jobs and browsers call: `http_server.py PORT FOLDER`.

`/numbers/N` returns a small object with N, and any other path a file of the folder. Its time counts for both sides of a
row, so it keeps each file's response in memory and parses only the first line of a request.
"""

import asyncio
import json
import sys
from functools import cache
from pathlib import Path
from typing import cast

CONTENT_TYPES = {".json": "application/json", ".html": "text/html; charset=utf-8"}
PORT, FOLDER = int(sys.argv[1]), Path(sys.argv[2]).resolve()


def response(status: str, content_type: str, body: bytes) -> bytes:
    return f"HTTP/1.1 {status}\r\nContent-Type: {content_type}\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


@cache
def file_response(path: str) -> bytes:
    file = (FOLDER / path.removeprefix("/")).resolve()
    if not (file.is_relative_to(FOLDER) and file.suffix in CONTENT_TYPES and file.is_file()):
        return response("404 Not Found", "text/plain", b"")
    return response("200 OK", CONTENT_TYPES[file.suffix], file.read_bytes())


def respond(target: str) -> bytes:
    path = target.partition("?")[0]
    if not path.startswith("/numbers/"):
        return file_response(path)

    body = {"number": int(path.removeprefix("/numbers/")), "state": "booked", "message": "The order was accepted."}
    return response("200 OK", CONTENT_TYPES[".json"], json.dumps(body).encode())


class Connection(asyncio.Protocol):
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._unfinished = b""

    def data_received(self, data: bytes) -> None:
        # All requests are GETs, which end with their head.
        *requests, self._unfinished = (self._unfinished + data).split(b"\r\n\r\n")
        for request in requests:
            self._transport.write(respond(request.split(maxsplit=2)[1].decode()))


async def serve() -> None:
    server = await asyncio.get_running_loop().create_server(Connection, "127.0.0.1", PORT)
    await server.serve_forever()


asyncio.run(serve())
