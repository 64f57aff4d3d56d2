"""Real nodes for the tests of the client, and a proxy that loses or replaces their responses."""

import functools
import http.client
import json
import os
import socket
import ssl
import subprocess
import tempfile
import threading
import time
import unittest
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from fleet_workflows.client import Client

PATIENCE = 60
ECHO = [{"echo": {"set": {"got": "${ . }"}}}]
ASK = {"call": "approval", "with": {"title": "Pay?"}}


def until(condition):
    """The first true result of `condition`."""
    deadline = time.monotonic() + PATIENCE
    while not (result := condition()):
        assert time.monotonic() < deadline, "the condition did not become true"
        time.sleep(0.02)
    return result


def free_address():
    with socket.socket() as tcp:
        tcp.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{tcp.getsockname()[1]}"


def unique():
    return f"n{uuid.uuid4().hex[:12]}"


def clean_environment():
    return {name: value for name, value in os.environ.items() if not name.startswith("FLEET_")}


def program(name):
    folder = os.environ.get("FLEET_PROGRAMS_DIR")
    assert folder, "set FLEET_PROGRAMS_DIR to the folder with fleetd and fleetctl"
    return str(Path(folder, name))


def own_certificate(folder):
    """The files of a certificate for `localhost` that signs itself, and of its key."""
    certificate, key = f"{folder}/own.pem", f"{folder}/own.key"
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost"
    options = ["-addext", "subjectAltName=DNS:localhost", "-out", certificate, "-keyout", key]
    subprocess.run([*command.split(), *options], check=True, capture_output=True)
    return certificate, key


class Node:
    def __init__(self, folder, arguments):
        self.name, self.address, self.http = unique(), free_address(), free_address()
        self.data = Path(folder, self.name)
        options = ["--name", self.name, "--data-dir", self.data, "--listen", self.address, "--http", self.http]
        config = Path(folder, f"{self.name}.yaml")
        config.write_text("robot: {allow: {shell: true}}")
        self._log = Path(folder, f"{self.name}.log")
        with self._log.open("w") as log:
            command = [program("fleetd"), *arguments, *options, "--config", config]
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env=clean_environment())

    def is_ready(self):
        assert self.process.poll() is None, self._log.read_text()
        return "ready for work" in self._log.read_text()

    def kill(self):
        self.process.kill()
        self.process.wait()


class Fleet:
    """A fleet that `add_cleanup` ends. `admin` is a client with the operator's certificate."""

    def __init__(self, add_cleanup, size=1, options=()):
        folder = tempfile.TemporaryDirectory()
        add_cleanup(folder.cleanup)
        self.folder, self.nodes, self._add_cleanup = folder.name, [], add_cleanup
        self._start(["start", *options])
        if "--dev" in options:
            return
        self.credential = self.nodes[0].data / "admin.json"
        until(self.credential.exists)
        for _ in range(size - 1):
            self._start(["join", "--seed", self.nodes[0].address, "--token", self.ctl("token", "create")["token"]])
        until(lambda: sum(node["voter"] for node in self.ctl("node", "list")["nodes"]) == size)
        self.key = self.create_key("admin")
        self.admin = self.client(credential=self.credential)

    def _start(self, arguments):
        node = Node(self.folder, arguments)
        self._add_cleanup(node.kill)
        self.nodes.append(node)
        until(node.is_ready)

    def ctl(self, *arguments):
        command = [program("fleetctl"), "--credential", self.credential, "-o", "json", *arguments]
        run = subprocess.run(command, capture_output=True, text=True, env=clean_environment())
        assert run.returncode == 0, run.stderr
        return json.loads(run.stdout)

    def create_key(self, role):
        return self.ctl("key", "create", unique(), "--role", role)["key"]

    def client(self, *arguments, **options):
        client = Client(*arguments, **options)
        self._add_cleanup(client.close)
        return client

    def leader_first(self):
        [leader] = [node["name"] for node in self.ctl("node", "list")["nodes"] if node["leader"]]
        return sorted(self.nodes, key=lambda node: node.name != leader)

    def deploy(self, tasks=ECHO, name=None, version="1.0.0"):
        """Deploys a workflow at the first node, and returns its name."""
        name = name or f"tests/{unique()}"
        document = {"dsl": "1.0.3", "namespace": "tests", "name": name.split("/")[1], "version": version}
        self.admin.request("POST", "/workflows", {"files": [json.dumps({"document": document, "do": tasks})]})
        return name

    def queue(self, **rules):
        """Creates a queue for a new workflow, and returns the names of both."""
        name, workflow = unique(), self.deploy()
        self.admin.request("POST", "/queues", {"name": name, "workflow": workflow, **rules})
        return name, workflow


@functools.cache
def shared_fleet():
    """One node for all tests of a module."""
    unittest.addModuleCleanup(shared_fleet.cache_clear)
    return Fleet(unittest.addModuleCleanup)


class Proxy(ThreadingHTTPServer):
    """Passes requests to a node. `rule(path, forward)` returns status, headers and body, or `None` to hang up."""

    def __init__(self, test, node, certificate=None):
        super().__init__(("127.0.0.1", 0), _Forwarder)
        self.node, self.paths, self.callers = node, [], set()
        self.rule = lambda path, forward: forward(path)
        self.address = f"127.0.0.1:{self.server_port}"
        self.url = f"http://{self.address}"
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, args=[0.01]).start()
        test.addCleanup(self.server_close)
        test.addCleanup(self.shutdown)

    def lose_next_response(self, meanwhile=lambda: None):
        usual = self.rule

        def lose(path, forward):
            self.rule = usual
            forward(path)
            meanwhile()

        self.rule = lose

    def handle_error(self, request, client_address):
        """Clients hang up on purpose."""


class _Forwarder(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        self.server.paths.append(self.path)
        self.server.callers.add(self.client_address)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        response = self.server.rule(self.path, lambda path: self._forward(path, body))
        if response is None:
            self.close_connection = True
            return
        status, headers, content = response
        self.send_response(status)
        for name, value in {"Content-Length": len(content), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    do_POST = do_GET

    def _forward(self, path, body):
        node = http.client.HTTPConnection(self.server.node.http, timeout=PATIENCE)
        try:
            node.request(self.command, path, body, dict(self.headers))
            response = node.getresponse()
            return response.status, {}, response.read()
        finally:
            node.close()

    def log_message(self, *_):
        pass


class FleetTest(unittest.TestCase):
    """Tests with the shared node."""

    def setUp(self):
        self.fleet = shared_fleet()
        self.client = self.fleet.admin

    def proxied(self, **options):
        """A proxy, and a client that uses it."""
        proxy = Proxy(self, self.fleet.nodes[0])
        return proxy, self.enterContext(Client(proxy.url, api_key=self.fleet.key, **options))
