"""Decides where and when a failed request is sent again. It has no clock and sends nothing.

A request that is not repeatable is sent again only if it certainly had no effect.
"""

import json
from collections.abc import Sequence
from dataclasses import dataclass

from .errors import FleetError
from .settings import Endpoint

DELAY_MIN = 0.05
DELAY_MAX = 1.0
# For responses of proxies, which name no kind.
KINDS = {429: "resource_exhausted", 502: "unavailable", 503: "unavailable", 504: "deadline_exceeded"}


@dataclass
class Failure(Exception):
    """A failed attempt."""

    error: FleetError
    may_have_effect: bool = False
    retry_after: float = 0.0
    leader: str | None = None


def failure_of(endpoint: Endpoint, status: int, retry_after: str, body: bytes) -> Failure:
    """The failure that a response describes."""
    try:
        problem = json.loads(body)
        error = FleetError(problem["kind"], problem["detail"], problem.get("nextStep"), status)
        error.job_id = problem.get("jobId")
        leader = problem.get("leader")
    except (ValueError, KeyError, TypeError):
        text = " ".join(body[:200].decode(errors="replace").split())
        detail = f"{endpoint.text} responded with status {status}" + (f": {text}" if text else "")
        error = FleetError(KINDS.get(status, "unexpected_response"), detail, None, status)
        leader = None
    delay = float(retry_after) if retry_after.isdecimal() else 0.0
    return Failure(error, status >= 500 and error.kind != "not_leader", delay, leader)


class Retries:
    """The attempts of one call. They go round the endpoints, with a growing delay after each round."""

    def __init__(self, endpoints: Sequence[Endpoint], first: Endpoint, repeatable: bool) -> None:
        self._endpoints = endpoints
        self._position = endpoints.index(first)
        self._repeatable = repeatable
        self._failed = 0
        self._requested_delay = 0.0
        self._follows_hint = False
        self._errors: dict[str, FleetError] = {}
        self.endpoint = first
        self.may_have_effect = False

    def after(self, failure: Failure, leader: Endpoint | None, jitter: float) -> float | None:
        """Selects the next endpoint and returns the delay before it, or `None` if no attempt may follow."""
        self._errors.pop(self.endpoint.text, None)
        self._errors[self.endpoint.text] = failure.error
        self.may_have_effect |= failure.may_have_effect
        if not failure.error.is_temporary or (failure.may_have_effect and not self._repeatable):
            return None
        self._follows_hint = leader is not None and not self._follows_hint
        if leader is not None and self._follows_hint:
            self.endpoint = leader
            return 0.0
        self._failed += 1
        self.endpoint = self._endpoints[(self._position + self._failed) % len(self._endpoints)]
        self._requested_delay = max(self._requested_delay, failure.retry_after)
        rounds, rest = divmod(self._failed, len(self._endpoints))
        if rest and failure.error.kind != "resource_exhausted":
            return 0.0
        delay = max(self._requested_delay, min(DELAY_MIN * 2.0 ** min(rounds, 16), DELAY_MAX))
        self._requested_delay = 0.0
        return delay * (1 + jitter / 4)

    def error(self) -> FleetError:
        """The error of the call. If it is temporary, it has the last failure of each endpoint."""
        errors = list(self._errors.values())
        if not errors[-1].is_temporary:
            return errors[-1]
        # A response explains more than a failed connection.
        best = next((error for error in reversed(errors) if error.status), errors[-1])
        detail = "; ".join(f"{text}: {error.detail}" for text, error in self._errors.items())
        return FleetError(best.kind, detail, best.next_step, best.status)
