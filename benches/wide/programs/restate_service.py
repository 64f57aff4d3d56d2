"""The service of Restate for the rows `python.*`. Granian serves `app`."""

from datetime import timedelta

import restate

# Well below the sleep of `park`, so that Restate suspends the invocation and replays it, like a parked job.
SUSPEND_AFTER = timedelta(milliseconds=300)

service = restate.Service("Wide")


# The SDK would run a plain function in a thread, which is slower.
async def add(left: int, right: int) -> int:
    return left + right


@service.handler()
async def steps(context: restate.Context, order: dict[str, int]) -> int:
    total = 0
    for position in range(order["count"]):
        total = await context.run_typed(f"step{position}", add, restate.RunOptions(), total, position)
    return total


@service.handler(inactivity_timeout=SUSPEND_AFTER)
async def park(context: restate.Context, order: dict[str, int]) -> int:
    total = await context.run_typed("first", add, restate.RunOptions(), order["start"], 10)
    await context.sleep(timedelta(seconds=1))
    return await context.run_typed("second", add, restate.RunOptions(), total, 100)


app = restate.app([service])
