"""Gives nodes the work of a busy site, so that an instrumented `fleetd` records which of its code is hot.

The compiler optimizes code that never runs here for size. So the work covers each path whose speed matters: jobs on one
node and on a site with nodes without a copy, expressions, lists, pages and the balancer. All traffic stays on loopback.
"""

from __future__ import annotations

import argparse
import http.client
import json
import os
import random
import shlex
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

HOST = "127.0.0.1"
# Above the ports of replicas and of outgoing connections.
PORTS = range(61_000, 65_000)
CLIENTS = 32
PATIENCE_SECONDS = 120
LISTS_AND_PAGES = ("/api/v1/jobs", "/api/v1/nodes", "/api/v1/status", "/metrics", "/jobs", "/nodes")
OUTPUTS = {"one": {"id": 7}, "five": {"id": 7}, "data": {"line": '3,"Row-3"'}}


class TrainingError(Exception):
    """A node has not done its work, or has done it wrong."""


FAILURES = (OSError, http.client.HTTPException, TrainingError)


@dataclass(frozen=True)
class Node:
    peer_port: int
    http_port: int


class StepHandler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.wfile.write(b'HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 8\r\n\r\n{"id":7}')


class StepServer(ThreadingHTTPServer):
    request_queue_size = 4 * CLIENTS


class Client(http.client.HTTPConnection):
    def __init__(self, port: int) -> None:
        super().__init__(HOST, port, timeout=PATIENCE_SECONDS)

    def call(self, method: str, path: str, body: object = None) -> bytes:
        self.request(method, path, None if body is None else json.dumps(body), {"Content-Type": "application/json"})
        response = self.getresponse()
        content = response.read()
        if response.status >= 300:
            raise TrainingError(f"{method} {path} returned status {response.status}: {content[:300]!r}")
        return content


def call(port: int, method: str, path: str, body: object = None) -> bytes:
    with closing(Client(port)) as client:
        return client.call(method, path, body)


def responds(port: int, path: str) -> bool:
    try:
        call(port, "GET", path)
    except FAILURES:
        return False
    return True


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise TrainingError(f"timed out after {PATIENCE_SECONDS} seconds while waiting until {what}")
        time.sleep(0.1)


def free_ports() -> Iterator[int]:
    for port in random.sample(PORTS, len(PORTS)):
        with socket.socket() as probe:
            try:
                probe.bind((HOST, port))
            except OSError:
                continue
        yield port


@contextmanager
def running_node(fleetd: Path, ports: Iterator[int], seed: Node | None) -> Iterator[Node]:
    node = Node(next(ports), next(ports))
    with tempfile.TemporaryDirectory() as folder:
        settings = Path(folder, "fleetd.yaml")
        settings.write_text("node: {http-rate: 6000000}\n")
        command = [str(fleetd), *(["join", "--seed", f"{HOST}:{seed.peer_port}"] if seed else ["start"]), "--dev"]
        command += ["--config", str(settings), "--data-dir", f"{folder}/data", "--name", f"node-{node.peer_port}"]
        command += ["--listen", f"{HOST}:{node.peer_port}", "--http", f"{HOST}:{node.http_port}"]
        command += ["--slots", str(CLIENTS), "--stop-on-stdin-close"]
        # A variable such as FLEET_SEEDS would make the node join a real fleet.
        environment = {"PATH": os.environ["PATH"], "HOME": folder}

        log = Path(folder, "log")
        with log.open("wb") as output:
            process = subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=output, stderr=output)
        try:
            wait_until("a node is ready", lambda: process.poll() is not None or responds(node.http_port, "/ready"))
            yield node
        finally:
            stop(process, log)


def stop(process: subprocess.Popen[bytes], log: Path) -> None:
    """Closes the input of a node, and waits for its end. A killed program would not write its profile."""
    try:
        process.communicate(timeout=PATIENCE_SECONDS)
    except subprocess.TimeoutExpired:
        process.kill()
    if process.wait() != 0:
        raise TrainingError(f"fleetd exited with code {process.returncode}: {log.read_text()[-2_000:]}")


def deploy_workflows(node: Node, step_port: int) -> None:
    request = {"method": "post", "endpoint": f"http://{HOST}:{step_port}/"}
    plain = {"call": "http", "with": request}
    with_data = {"call": "http", "with": {**request, "body": "${ {order: .} }"}, "output": {"as": "${ {id} }"}}
    rows = '${ [range(20) | {id: ., name: "Row \\(.)", amount: (. * 1.5)}] | sort_by(-.amount) }'
    line = '${ [$item.id, ($item.name | gsub(" "; "-"))] | @csv }'
    workflows: dict[str, list[object]] = {
        "one": [plain],
        "five": [plain, with_data, plain, with_data, plain],
        "data": [
            {"fork": {"branches": [{"left": plain}, {"right": with_data}]}},
            {"set": {"rows": rows}},
            {"for": {"in": "${ .rows }"}, "do": [{"line": {"if": "${ $item.amount > 3 }", "set": {"line": line}}}]},
        ],
    }

    for name, tasks in workflows.items():
        document = {"dsl": "1.0.3", "namespace": "training", "name": name, "version": "1.0.0"}
        workflow = {"document": document, "do": [{f"task{number}": task} for number, task in enumerate(tasks)]}
        call(node.http_port, "POST", "/api/v1/workflows", {"files": [json.dumps(workflow)]})


def run_jobs(nodes: list[Node], jobs_per_client: int) -> None:
    def run_client(number: int) -> None:
        with closing(Client(nodes[number % len(nodes)].http_port)) as client:
            for turn in range(number, number + jobs_per_client):
                name = ("one", "five", "one", "five", "data")[turn % 5]
                request = {"workflow": f"training/{name}", "input": {"turn": turn}, "wait": True}
                job = json.loads(client.call("POST", "/api/v1/jobs", request))
                if job.get("output") != OUTPUTS[name]:
                    raise TrainingError(f"a job does not have the output {OUTPUTS[name]}: {job}")
            client.call("GET", LISTS_AND_PAGES[number % len(LISTS_AND_PAGES)])

    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(run_client, range(CLIENTS)))


def balance_requests(node: Node, port: int, requests: int) -> None:
    command = f"exec {shlex.quote(sys.executable)} -m http.server --bind $$FLEET_LISTEN $$PORT 2>/dev/null"
    compose = {"services": {"web": {"command": command, "ports": [port], "x-fleet": {"check": {"http": "/"}}}}}
    call(node.http_port, "POST", "/api/v1/services", {"file": json.dumps(compose)})
    try:
        wait_until("the service responds", lambda: responds(port, "/"))
        with closing(Client(port)) as client:
            for _ in range(requests):
                client.call("GET", "/")
    finally:
        # A replica would outlive its node.
        call(node.http_port, "DELETE", "/api/v1/services/web")
        wait_until("the service is removed", lambda: not responds(node.http_port, "/api/v1/services/web"))


def train(fleetd: Path, rounds: int, node_count: int) -> None:
    ports = free_ports()
    with StepServer((HOST, 0), StepHandler) as steps, ExitStack() as running:
        threading.Thread(target=steps.serve_forever, daemon=True).start()
        running.callback(steps.shutdown)
        first = running.enter_context(running_node(fleetd, ports, None))
        deploy_workflows(first, steps.server_port)
        run_jobs([first], 3 * rounds)
        balance_requests(first, next(ports), 60 * rounds)

        others = [running.enter_context(running_node(fleetd, ports, first)) for _ in range(node_count - 1)]
        run_jobs([first, *others], rounds)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("fleetd", type=Path)
    parser.add_argument("--rounds", type=int, default=50, help="the amount of work")
    parser.add_argument("--nodes", type=int, default=9, help="the size of the site")
    arguments = parser.parse_args()

    try:
        train(arguments.fleetd.resolve(), arguments.rounds, arguments.nodes)
    except FAILURES as error:
        sys.exit(f"train: {error}")


if __name__ == "__main__":
    main()
