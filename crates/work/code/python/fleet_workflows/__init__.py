"""Durable workflows, tasks and a client for Fleet.

Every job pays for imports, so the client and the tool server are loaded only when a program asks for them.
"""

from typing import TYPE_CHECKING

from ._definitions import Invocation, Workflow, task, workflow
from ._errors import Cancelled, CompensationFailed, FinalError, StepError, UsageError
from ._job import Job
from ._run import Future
from ._step import Step
from ._values import Secret

__all__ = [
    "Cancelled",
    "Client",
    "CompensationFailed",
    "FinalError",
    "Future",
    "Invocation",
    "Job",
    "Request",
    "Secret",
    "Step",
    "StepError",
    "UsageError",
    "Workflow",
    "serve",
    "task",
    "workflow",
]

if TYPE_CHECKING:
    from ._requests import Request
    from ._server import serve
    from .client import Client
else:

    def __getattr__(name):
        from importlib import import_module

        module = {"Client": ".client", "Request": "._requests", "serve": "._server"}.get(name)
        if module is None:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(import_module(module, __name__), name)
