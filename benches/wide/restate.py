"""Restate on loopback, with one service in TypeScript or Python: the peer of all rows with durable steps.

It has two partitions instead of its default of 24, because that is faster on a small machine.
"""

import json
import socket
import sys
from typing import Any, Literal

from .http_client import ONE_REQUEST, Load, posts, request_json
from .installation import PROGRAMS
from .measurement import RowError, Trial, wait_until
from .processes import ServerGroup, free_ports

PARTITIONS = 2

Language = Literal["typescript", "python"]


class Restate(ServerGroup):
    def __init__(self, language: Language) -> None:
        super().__init__()
        self._language = language
        self._ingress_port, self._admin_port, self._service_port = free_ports(3)
        self._service_pid = 0

    def start_nodes(self, count: int) -> None:
        self.start_service()

        addresses = free_ports(count)
        for position in range(count):
            self._start_node(position, addresses)

        try:
            deployment = {"uri": f"http://127.0.0.1:{self._service_port}"}
            wait_until("Restate", lambda: request_json(self._admin_port, "/deployments", deployment))

            # An invocation goes to a random partition, and each partition starts separately.
            for _ in range(4 * PARTITIONS):
                wait_until("Restate", lambda: self.invoke("steps", {"count": 2}))
        except RowError as error:
            raise RowError(f"{error}; the log ends with: {self.last_log_lines()}") from error

    def _start_node(self, position: int, node_ports: list[int]) -> None:
        is_first = position == 0
        ingress_port, admin_port = (self._ingress_port, self._admin_port) if is_first else free_ports(2)
        variables = {
            "RESTATE_BIND_PORT": str(node_ports[position]),
            "RESTATE_INGRESS__BIND_ADDRESS": f"127.0.0.1:{ingress_port}",
            "RESTATE_ADMIN__BIND_ADDRESS": f"127.0.0.1:{admin_port}",
            "RESTATE_DEFAULT_NUM_PARTITIONS": str(PARTITIONS),
            "RESTATE_LOG_FILTER": "warn",
        }

        if len(node_ports) > 1:
            urls = [f"http://127.0.0.1:{port}/" for port in node_ports]
            variables["RESTATE_ADVERTISED_ADDRESS"] = urls[position]
            variables["RESTATE_METADATA_CLIENT__ADDRESSES"] = json.dumps(urls)
            # As in Fleet, a majority has each record before it counts.
            variables["RESTATE_DEFAULT_REPLICATION"] = str(len(node_ports) // 2 + 1)

        name = f"node-{position + 1}"
        self.start(
            "restate-server", "--node-name", name, "--base-dir", self.folder / name, "--bind-ip", "127.0.0.1",
            "--listen-mode", "tcp", "--auto-provision", json.dumps(is_first), variables=variables,
        )

    def start_service(self) -> None:
        if self._language == "python":
            self._service_pid = self.start(
                sys.executable, "-m", "granian", "--host", "127.0.0.1", "--port", self._service_port, "--http", 2,
                "--interface", "asginl", "--no-ws", "--working-dir", PROGRAMS, "restate_service:app",
            )
        else:
            self._service_pid = self.start(
                "node", PROGRAMS / "restate_service.mjs", self._service_port, variables={"RESTATE_LOGGING": "ERROR"}
            )

        # The rows `first` time this wait, so its interval is short.
        wait_until("the service of Restate", self._service_listens, interval_seconds=0.002)

    def _service_listens(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self._service_port)) == 0

    def stop_service(self) -> None:
        self.stop(self._service_pid)

    def invocations(self, handler: str, argument: object, load: Load = ONE_REQUEST) -> Trial:
        return posts(self.pids, self._ingress_port, f"/Wide/{handler}", argument, load)

    def invoke(self, handler: str, argument: object, idempotency_key: str | None = None) -> Any:
        headers = {"Idempotency-Key": idempotency_key} if idempotency_key else None
        return request_json(self._ingress_port, f"/Wide/{handler}", argument, headers)

    def query(self, sql: str) -> list[dict[str, Any]]:
        return list(request_json(self._admin_port, "/query", {"query": sql})["rows"])

    def client_variables(self) -> dict[str, str]:
        """The variables that direct the command `restate` to these servers."""
        return {
            "RESTATE_ADMIN_URL": f"http://127.0.0.1:{self._admin_port}",
            "RESTATE_INGRESS_URL": f"http://127.0.0.1:{self._ingress_port}",
        }
