"""A worker of Temporal whose jobs make a number of durable HTTP calls.

The arguments are Temporal's address, and the URL to call.
"""

import asyncio
import sys
from datetime import timedelta

import aiohttp
from temporalio import activity, workflow
from temporalio.client import Client
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

SLOTS = 128


@workflow.defn(name="steps")
class Steps:
    @workflow.run
    async def run(self, count: int) -> None:
        for _ in range(count):
            await workflow.execute_activity("call", start_to_close_timeout=timedelta(minutes=1))


async def main(address: str, url: str) -> None:
    async with aiohttp.ClientSession(raise_for_status=True) as session:

        @activity.defn
        async def call() -> str:
            async with session.post(url) as response:
                return await response.text()

        await Worker(
            await Client.connect(address),
            task_queue="bench",
            workflows=[Steps],
            activities=[call],
            workflow_runner=UnsandboxedWorkflowRunner(),
            max_concurrent_activities=SLOTS,
            max_concurrent_workflow_tasks=SLOTS,
        ).run()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], sys.argv[2]))
