"""A user's test of the guide's example. It must also pass a strict check of its types."""

from typing import assert_type

from fleet_workflows import Client, Job, Step, testing, workflow
from hello import hello


async def fetch(number: int) -> str:
    return str(number)


async def book(step: Step, number: int) -> str:
    return f"{step.name} {number}"


def results(job: Job, client: Client) -> None:
    assert_type(job.step("fetch", fetch, 1), str)
    assert_type(job.start.step("book", book, 1).result(), str)
    assert_type(job.child("greet", hello.with_input("Ada")), dict[str, str])
    assert_type(client.submit(hello.with_input(name="Ada"), key="1").result(), dict[str, str])


def different_workflows(job: Job, client: Client) -> None:
    @workflow("demo/count")
    def count(job: Job, number: int = 1) -> dict[str, str]:
        return {"number": str(number)}

    for each in [hello, count]:
        client.submit(each)
        assert_type(job.child(each.name, each), dict[str, str])


def mistakes(job: Job, client: Client) -> None:
    """The check fails if one of these lines is accepted."""
    job.sleep("pause", 3)  # type: ignore[arg-type]
    job.step("fetch", fetch, "1")  # type: ignore[call-overload]
    job.start.step("book", book, "1")  # type: ignore[call-overload]
    job.child("greet", hello.with_input(name=1))  # type: ignore[arg-type]
    client.submit(hello.with_input(nam="Ada"))  # type: ignore[call-arg]
    client.submitt(hello)  # type: ignore[attr-defined]


print(testing.run(hello, {"name": "Ada"}).output["greeting"])
