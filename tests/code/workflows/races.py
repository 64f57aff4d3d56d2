"""Workflows whose events arrive while they wait for an approval."""

from fleet_workflows import Job, StepError, workflow


@workflow("test/decision", version="1.0.0")
def decision(job: Job) -> str:
    job.approve("open")
    paid = job.start.listen("paid", "order.paid", subject=job.id)
    cancelled = job.start.listen("cancelled", "order.cancelled", subject=job.id)
    return job.first([paid, cancelled]).name


@workflow("test/cart", version="1.0.0")
def cart(job: Job) -> list[int]:
    job.approve("open")
    items: list[int] = []
    checkout = job.start.listen("checkout", "cart.checkout", subject=job.id)
    while True:
        added = job.start.listen(f"add-{len(items)}", "cart.add", subject=job.id)
        if job.first([added, checkout]) is checkout:
            return items
        items.append(added.result())
        job.step(f"save-{len(items)}", lambda: None)


@workflow("test/types", version="1.0.0")
def types(job: Job) -> list[int]:
    job.approve("open")
    items: list[int] = []
    while True:
        event = job.listen(f"next-{len(items)}", ["cart.checkout", "cart.add"], subject=job.id)
        if event["type"] == "cart.checkout":
            return items
        items.append(event["data"])


@workflow("test/dunning", version="1.0.0")
def dunning(job: Job) -> list[int]:
    lost = job.start.listen("paid-0", "invoice.paid", subject=job.id)
    job.first([lost, job.start.sleep("due", "10ms")])
    job.approve("send-reminder")
    return [job.listen(f"paid-{number}", "invoice.paid", subject=job.id) for number in (1, 2)]


@workflow("test/withdrawn", version="1.0.0")
def withdrawn(job: Job) -> list[object]:
    early = job.start.listen("early", "invoice.paid", subject=job.id)
    job.sleep("pause", "10ms")
    early.cancel()
    job.approve("open")
    try:
        return [early.result()]
    except StepError as error:
        return [error.title, job.listen("late", "invoice.paid", subject=job.id)]
