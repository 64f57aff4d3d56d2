"""Idempotency keys, with which a repeated request adds no second job or event."""

import re
import uuid
from collections.abc import Iterator
from contextlib import contextmanager

from .errors import FleetError, invalid


@contextmanager
def keyed(given: str | None) -> Iterator[str]:
    """The given key or a new one. An error gets the key, so that the caller can repeat the call."""
    if given is not None and (not isinstance(given, str) or not given):
        raise invalid("the key must be a text that is not empty")
    key = given or str(uuid.uuid4())
    try:
        yield key
    except FleetError as error:
        error.key = key
        raise


def job_of_conflict(detail: str) -> str | None:
    """The job that already has the key, if `detail` reports one.

    A node before version 0.5 refuses a repeat if a newer version of the workflow was deployed in between. Nobody else
    knows a generated key, so that job is then the one of the first attempt. A given key may have another input.
    """
    found = re.search(r"job ([0-9a-f-]{36}) already exists with different content", detail)
    return found[1] if found else None
