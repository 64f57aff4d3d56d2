"""The HTTP client of the bench, which is the same for Fleet and for Restate.

The client shares the processors with the servers. So the loop that loads a server sends prepared bytes, reads only as
much of a response as it needs to find its end, and leaves the JSON until the time has been taken.
"""

import asyncio
import http.client
import json
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from typing import Any

from . import procfs
from .measurement import TIME_LIMIT_SECONDS, Measurement, RowError, Trial, common_result

JSON_HEADERS = {"Content-Type": "application/json", "Accept": "application/json"}

# Both systems finish a job's bookkeeping after their response. It counts in their processor time.
AFTERMATH_SECONDS = 0.05

ROUND_SECONDS = 1.0
MANY_CLIENTS = 32


@dataclass(frozen=True)
class Load:
    """Clients in closed loops. Each sends at least one request, and further ones until `seconds` have passed."""

    clients: int
    seconds: float


ONE_REQUEST = Load(clients=1, seconds=0)


def request_json(port: int, path: str, body: object = None, headers: Mapping[str, str] | None = None) -> Any:
    """A POST, or without a body a GET."""
    method, content = ("GET", None) if body is None else ("POST", json.dumps(body))
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIME_LIMIT_SECONDS)) as connection:
        connection.request(method, path, content, {**JSON_HEADERS, **(headers or {})})
        response = connection.getresponse()
        response_body = response.read()

    require_success(response.status, response_body)
    return json.loads(response_body)


def require_success(status: int, body: bytes) -> None:
    if not 200 <= status < 300:
        raise RowError(f"HTTP {status}: {body[:600].decode(errors='replace')}")


def exchange(servers: Sequence[int], send_requests: Callable[[], Any]) -> Trial:
    """Times a function of the bench that calls servers. Processor time and memory are only those of the servers."""

    def run(samples_memory: bool) -> Measurement:
        earlier_seconds = procfs.cpu_seconds(servers)
        with procfs.peak_memory(servers, samples_memory) as peak:
            started = time.perf_counter()
            result = send_requests()
            wall_seconds = time.perf_counter() - started

        time.sleep(AFTERMATH_SECONDS)
        return Measurement(wall_seconds, procfs.cpu_seconds(servers) - earlier_seconds, peak.resident_bytes, result)

    return Trial(run)


def posts(
    servers: Sequence[int], port: int, path: str, body: object, load: Load,
    result_of: Callable[[Any], Any] = lambda response: response,
) -> Trial:
    """Repeats one POST under a load. The times are those of the whole load, divided by its requests."""
    content = json.dumps(body, ensure_ascii=False).encode()
    headers = {"Host": f"127.0.0.1:{port}", **JSON_HEADERS, "Content-Length": len(content)}
    lines = [f"POST {path} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()), "", ""]
    request = "\r\n".join(lines).encode() + content

    def run(samples_memory: bool) -> Measurement:
        with asyncio.Runner() as runner:
            whole = exchange(servers, lambda: runner.run(run_clients(port, request, load))).run(samples_memory)

        responses = [json.loads(response) for response in whole.result]
        return replace(
            whole,
            wall_seconds=whole.wall_seconds / len(responses),
            cpu_seconds=whole.cpu_seconds / len(responses),
            result=common_result([result_of(response) for response in responses]),
        )

    return Trial(run)


async def run_clients(port: int, request: bytes, load: Load) -> list[bytes]:
    deadline = time.perf_counter() + load.seconds
    clients = asyncio.gather(*(run_client(port, request, deadline) for _ in range(load.clients)))
    return [response for responses in await asyncio.wait_for(clients, TIME_LIMIT_SECONDS) for response in responses]


async def run_client(port: int, request: bytes, deadline: float) -> list[bytes]:
    responses: list[bytes] = []
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    with closing(writer):
        while not responses or time.perf_counter() < deadline:
            writer.write(request)
            responses.append(await read_response(reader))
    return responses


async def read_response(reader: asyncio.StreamReader) -> bytes:
    head = await reader.readuntil(b"\r\n\r\n")
    _, has_length, after_name = head.lower().partition(b"\r\ncontent-length:")

    if has_length:
        body = await reader.readexactly(int(after_name.partition(b"\r\n")[0]))
    else:
        body = b""
        while chunk_bytes := int(await reader.readline(), 16):
            body += (await reader.readexactly(chunk_bytes + 2))[:-2]
        await reader.readline()

    require_success(int(head.split(maxsplit=2)[1]), body)
    return body
