"""What the function of a step knows about its own run."""

import os
import time
from collections.abc import Callable
from contextvars import ContextVar
from copy import deepcopy
from threading import Event
from typing import TYPE_CHECKING, Any, TypeVar

from ._errors import Cancelled, UsageError

if TYPE_CHECKING:
    from pathlib import Path

_T = TypeVar("_T")

_PROGRESS_SECONDS = 0.1

# The name of the step whose function is running.
current_step: ContextVar[str | None] = ContextVar("current_step", default=None)

# The name and keys of each secret that a step of this process has read. A variable may keep it for any later step.
_read: set[tuple[str, ...]] = set()


class StopSignal(Event):
    """Set when the robot asks a running function to stop."""

    on_stop: Callable[[], object] | None = None

    def stop(self) -> None:
        self.set()
        if on_stop := self.on_stop:
            on_stop()


class Step:
    """One attempt of a step. A task that is called as a tool has only `name`, `idempotency_key` and `folder`."""

    def __init__(
        self,
        name: str,
        idempotency_key: str | None = None,
        attempt: int | None = None,
        job_id: str | None = None,
        secrets: dict[str, Any] | None = None,
        signal: StopSignal | None = None,
        folder: str | None = None,
    ) -> None:
        self.name = name
        self._signal = signal
        self._folder = folder
        self._send_progress: Callable[[dict[str, Any]], None] | None = None
        self._progress_due = 0.0
        self._progress_message = ""
        self._key, self._attempt, self._job_id, self._secrets = idempotency_key, attempt, job_id, secrets

    @property
    def idempotency_key(self) -> str:
        """A text that is the same for all attempts of this step, also on another robot."""
        return _given(self._key, "idempotency_key")

    @property
    def attempt(self) -> int:
        """The number of this attempt, from 1."""
        return _given(self._attempt, "attempt")

    @property
    def job_id(self) -> str:
        """The id of the job."""
        return _given(self._job_id, "job_id")

    @property
    def folder(self) -> "Path":
        """The folder of the job. Its files move to other robots, but its path may change, so return only names."""
        # The import would slow down the start of every process.
        from pathlib import Path

        return Path(self._folder or os.getcwd())

    @property
    def cancelled(self) -> bool:
        """Whether the function should stop. If its work is incomplete, it must raise an exception and not return."""
        return self._signal is not None and self._signal.is_set()

    def sleep(self, seconds: float) -> None:
        """Like `time.sleep`, but raises `Cancelled` as soon as the function should stop."""
        if self._signal is None:
            time.sleep(seconds)
        elif self._signal.wait(seconds):
            raise Cancelled(self.name)

    def progress(self, done: int, total: int | None = None, message: str = "") -> None:
        """Shows how far the function has come, while it runs. A count within 0.1 s of the last one may be skipped."""
        counts = [done] if total is None else [done, total]
        if not all(type(count) is int and 0 <= count < 2**53 for count in counts) or not isinstance(message, str):
            raise UsageError('`step.progress` takes integers from 0 and a text, as in `step.progress(3, 10, "rows")`')

        now = time.monotonic()
        if self._send_progress and (now >= self._progress_due or done == total or message != self._progress_message):
            self._progress_due = now + _PROGRESS_SECONDS
            self._progress_message = message
            self._send_progress({"step": self.name, "done": done, "total": total, "message": message})

    def __getstate__(self) -> dict[str, Any]:
        """A copy for another process has no connection to the robot."""
        return self.__dict__ | {"_send_progress": None}

    def secret(self, name: str, *keys: str) -> Any:
        """The value of a secret that the workflow declares, or its member at `keys`."""
        secrets = _given(self._secrets, "secret")
        if name not in secrets:
            raise undeclared_secret(name)
        value = secrets[name]
        for key in keys:
            if not isinstance(value, dict) or key not in value:
                raise UsageError(f"the secret `{name}` has no member `{'.'.join(keys)}`")
            value = value[key]
        _read.add((name, *keys))
        return deepcopy(value)


def secrets_read(secrets: dict[str, Any]) -> list[list[str]]:
    """The parts of `secrets` that the robot must mask in a result."""
    return [list(keys) for keys in sorted(_read) if keys[0] in secrets]


def undeclared_secret(name: str) -> UsageError:
    """The error for a secret that the workflow may not read."""
    return UsageError(f"the secret `{name}` is not declared; add it to `secrets` of the workflow")


def _given(value: _T | None, member: str) -> _T:
    if value is None:
        raise UsageError(f"`step.{member}` is not available, because the caller of this tool does not send it")
    return value
