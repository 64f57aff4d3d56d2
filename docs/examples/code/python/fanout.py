"""Resizes and publishes photos, four at a time. The job's page shows the progress."""

from collections.abc import Generator
from typing import Any

from fleet_workflows import Future, Job, Step, task, workflow
from service import post, send

WIDTHS = (200, 1200)


@task(retries=3, timeout="2m")
def resize(step: Step, service: str, photo: str) -> None:
    for done, width in enumerate(WIDTHS):
        step.progress(done, len(WIDTHS), f"{width} pixels")
        # Each effect of a step needs its own key.
        send(f"{service}/resize", {"photo": photo, "width": width}, f"{step.idempotency_key}-{width}")


@workflow("python/fanout")
def album(job: Job, service: str, photos: list[str]) -> list[str]:
    published = 0

    def publish(photo: str) -> Generator[Future[Any], Any, str]:
        nonlocal published
        yield job.start.step(f"resize-{photo}", resize, service, photo)
        link: str = yield job.start.step(f"publish-{photo}", post, f"{service}/publish", {"photo": photo})

        published += 1
        job.set_state({"published": published})
        return link

    return job.map(photos, publish, limit=4)
