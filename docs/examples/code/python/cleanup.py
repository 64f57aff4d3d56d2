"""Lends a machine for a working day. It is also destroyed after an error or `fleetctl job cancel ID`."""

from fleet_workflows import Job, workflow
from service import post


@workflow("python/cleanup", cleanup="10m")
def lend(job: Job, service: str, machine: str) -> None:
    try:
        # Even an interrupted request may have created the machine.
        job.step("create", post, f"{service}/create", {"machine": machine})
        job.sleep("use", "8h")
    finally:
        job.cleanup.step("destroy", post, f"{service}/destroy", {"machine": machine})
