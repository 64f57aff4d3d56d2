"""A new development fleet on loopback, and the ways to give it work.

Its nodes have the default settings, including the sandbox, with two exceptions: jobs may use the folder of the inputs,
and the limit of HTTP requests is out of reach.
"""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from . import workflows
from .http_client import ONE_REQUEST, Load, posts, request_json
from .measurement import RowError, Trial, wait_until
from .processes import Argument, ServerGroup, command, free_ports

REQUESTS_PER_MINUTE = 10_000_000


class Fleet(ServerGroup):
    def __init__(self, programs: Path) -> None:
        super().__init__()
        self._programs = programs
        self._grpc_port, self.http_port = free_ports(2)

    def start_nodes(self, count: int, inputs: Path) -> None:
        settings = self.folder / "fleetd.yaml"
        settings.write_text(json.dumps({
            "node": {"http-rate": REQUESTS_PER_MINUTE},
            "robot": {"folders": {"inputs": {"path": str(inputs), "write": True}}},
        }))

        for number in range(1, count + 1):
            self._start_node(number, settings)
        wait_until("the group of voters", lambda: sum(node["voter"] for node in self.api("/nodes")["nodes"]) == count)
        self.run_fleetctl("bootstrap")

    def _start_node(self, number: int, settings: Path) -> None:
        is_first = number == 1
        grpc_port, http_port = (self._grpc_port, self.http_port) if is_first else free_ports(2)
        subcommand = ["start"] if is_first else ["join", "--seed", f"127.0.0.1:{self._grpc_port}"]
        self.start(
            self._programs / "fleetd", *subcommand, "--dev", "--config", settings, "--name", f"node-{number}",
            "--data-dir", self.folder / f"node-{number}",
            "--listen", f"127.0.0.1:{grpc_port}", "--http", f"127.0.0.1:{http_port}",
        )

        try:
            wait_until(f"node {number}", lambda: request_json(http_port, "/ready")["ready"])
        except RowError as error:
            raise RowError(f"{error}; the log ends with: {self.last_log_lines()}") from error

    def api(self, path: str, body: object = None) -> Any:
        return request_json(self.http_port, f"/api/v1{path}", body)

    def fleetctl(self, *arguments: Argument) -> Trial:
        """A command for this fleet, whose result is its JSON. The work of the nodes counts too."""
        return self.fleetctl_text("--output", "json", *arguments).with_result(json.loads)

    def fleetctl_text(self, *arguments: Argument) -> Trial:
        endpoint = f"127.0.0.1:{self._grpc_port}"
        return command(self._programs / "fleetctl", "--endpoint", endpoint, *arguments, servers=self.pids)

    def run_fleetctl(self, *arguments: Argument) -> None:
        self.fleetctl_text(*arguments).run(False)

    def deploy(self, name: str, tasks: Sequence[workflows.Task]) -> str:
        """Returns the full name of the workflow."""
        self.api("/workflows", {"files": [workflows.definition(name, tasks)]})
        return f"{workflows.NAMESPACE}/{name}"

    def jobs(self, workflow: str, job_input: object, load: Load = ONE_REQUEST) -> Trial:
        """Submits jobs and waits for them. The result is their output."""
        submission = {"workflow": workflow, "input": job_input, "wait": True}
        return posts(self.pids, self.http_port, "/api/v1/jobs", submission, load, result_of=output_of)

    def complete_job(self, workflow: str, **members: object) -> str:
        """Runs a job that is not timed, and returns its id. `members` are those of the submission."""
        job = self.api("/jobs", {"workflow": workflow, "wait": True, **members})
        output_of(job)
        return str(job["jobId"])


def output_of(job: dict[str, Any]) -> Any:
    if job["state"] != "completed":
        raise RowError(f"the state of the job is {job['state']}: {json.dumps(job['error'], ensure_ascii=False):.600}")
    return job["output"]
