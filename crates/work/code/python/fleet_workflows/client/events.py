"""Publishes and reads events. The idempotency key is the id of the event, which the site stores only once."""

import logging
from collections.abc import Iterator, Sequence
from typing import cast

from .idempotency import keyed
from .responses import EventRecord, PublishedEvent
from .transport import Transport

log = logging.getLogger(__package__)

PAGE_EVENTS = 200


class Events:
    """The events of the site."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    def publish(
        self,
        type: str,
        data: object = None,
        *,
        subject: str | None = None,
        source: str | None = None,
        key: str | None = None,
    ) -> PublishedEvent:
        """Publishes an event for the jobs that listen."""
        with keyed(key) as id:
            attributes = {"type": type, "id": id, "data": data, "subject": subject, "source": source}
            event = {name: value for name, value in attributes.items() if value is not None}
            return cast(PublishedEvent, self._transport.call("POST", "/events", {"event": event}, repeatable=True))

    def read(self, type: str | Sequence[str] | None = None, *, after: int = 0) -> Iterator[EventRecord]:
        """The stored events, oldest first. To continue later, give the `place` of the last one as `after`."""
        reported: set[str] = set()
        while True:
            page = self._transport.call("GET", "/events", {"type": type, "after": after, "limit": PAGE_EVENTS})
            for warning in page.get("warnings", ()):
                if warning not in reported:
                    reported.add(warning)
                    log.warning("%s", warning)
            if not page["events"]:
                return
            yield from page["events"]
            after = page["next"]
