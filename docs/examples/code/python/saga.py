"""Books all parts of a trip, or cancels them in reverse order."""

from fleet_workflows import Job, StepError, workflow
from service import Refused, post


@workflow("python/saga", cleanup="10m")
def book_trip(job: Job, service: str, trip: str) -> str:
    try:
        with job.saga() as saga:
            for part in ("flight", "hotel"):
                booking = {"trip": trip, "part": part}
                # This comes first, because a booking may succeed although its response is lost.
                saga.undo(part, post, f"{service}/cancel", booking)
                job.step(part, post, f"{service}/book", booking)
    except StepError as error:
        if not error.is_a(Refused):
            raise
        return f"no {error.step}"
    return "booked"
