"""The exceptions that workflows raise and catch, and warnings about mistakes that do not fail a job."""

import sys
from typing import Any

_ExceptionClass = type[BaseException]

_RUNTIME = "https://serverlessworkflow.io/spec/1.0.0/errors/runtime"

CANCELLED = {
    "type": "https://serverlessworkflow.io/spec/1.0.0/errors/cancelled",
    "status": 499,
    "title": "Step cancelled",
    "detail": "the workflow has cancelled this step",
}
"""The error of a step that the workflow has cancelled."""

JOB_CANCELLED = CANCELLED | {"title": "Job cancelled", "detail": "the job is being stopped"}
"""The error of each unprotected step after the cancellation of its job."""


def warn(problem: str) -> None:
    """Writes a warning to the job's log."""
    print(f"warning: {problem}", file=sys.stderr)


class LibrariesMissing(Exception):
    """The cache lacks the program's libraries, and this process must leave them to an installer."""


class FinalError(Exception):
    """A failure that no retry can avoid. Raise it, or a subclass, to stop the retries."""


class UsageError(FinalError):
    """The code breaks a rule of workflows, or a value does not have its declared type."""


class CompensationFailed(FinalError):
    """A saga is only partly undone. The message names the failed compensations, and the error that has led to them."""


class Cancelled(BaseException):
    """The job was cancelled or has timed out during `step`. `except Exception` does not catch this."""

    def __init__(self, step: str) -> None:
        super().__init__(step)
        self.step = step

    def __str__(self) -> str:
        return f"the job was stopped at step `{self.step}`"


class StepError(Exception):
    """A step has failed, after all its retries.

    If its function raised an exception, `title` is the name of that class. `type` and `status` are those that a YAML
    workflow would catch. `message` is the exception's text, `classes` names its class and its bases, and `data` has its
    public attributes as JSON. The last two are empty for other errors.
    """

    def __init__(self, step: str, title: str, detail: str = "", type: str = _RUNTIME, status: int = 500) -> None:
        super().__init__(step, title, detail, type, status)
        self.step = step
        self.title = title
        self.detail = detail
        self.type = type
        self.status = status
        self.message = detail.partition("\n")[0]
        self.classes: list[str] = []
        self._data: dict[str, Any] = {}
        self._unknown: dict[str, bool] = {}

    def _warn_if_unknown(self, part: str) -> None:
        if self._unknown.pop(part, False):
            cause = "an older robot has stored it, or the function did not raise it"
            warn(f"the error of step `{self.step}` has no {part}, because {cause}; use its `title` and `detail`")

    @property
    def data(self) -> dict[str, Any]:
        """The public attributes of the function's exception."""
        self._warn_if_unknown("`data`")
        return self._data

    @data.setter
    def data(self, data: dict[str, Any]) -> None:
        self._data = data
        self._unknown.pop("`data`", None)

    def is_a(self, cls: _ExceptionClass | str) -> bool:
        """Whether the function raised this class or a subclass. Only their names are compared."""
        if (cls if isinstance(cls, str) else cls.__name__) in (self.classes or [self.title]):
            return True
        self._warn_if_unknown("base classes")
        return False

    def __str__(self) -> str:
        cause = ": ".join(filter(None, [self.title, self.detail.partition("\n")[0]]))
        return f"step `{self.step}` failed: {cause}"

    @property
    def timed_out(self) -> bool:
        """Whether the step exceeded its timeout, or nobody decided the approval in time."""
        return self.type.endswith("/timeout") or self._is_approval("Approval expired")

    @property
    def denied(self) -> bool:
        """Whether a person denied the approval."""
        return self._is_approval("Approval denied")

    def _is_approval(self, title: str) -> bool:
        return self.type.endswith("/authorization") and self.title == title
