"""Workflows that show what happens to their process."""

import asyncio
import atexit
import os
import signal
import subprocess
import time
from pathlib import Path

from fleet_workflows import Job, Step, StepError, workflow
from outside import Outside, visit

# A slow import, which takes longer than the timeout below.
time.sleep(1.5)


def process_ids(has_child: bool) -> list[int]:
    return [os.getpid(), subprocess.Popen(["sleep", "600"]).pid] if has_child else [os.getpid()]


def hang_once(step: Step) -> int:
    if step.attempt == 1:
        time.sleep(600)
    return step.attempt


def outlast(step: Step, outside: Outside) -> None:
    visit(step, outside)
    time.sleep(3)
    visit(step, outside, "waited")


@workflow("test/background", version="1.0.0")
def background(job: Job) -> list[int]:
    command = "sleep 600 >/dev/null 2>&1 & echo $!"
    return job.step("ids", lambda: [os.getpid(), int(subprocess.check_output(command, shell=True))])


@workflow("test/ids", version="1.0.0")
def ids(job: Job, child: bool = False) -> list[int]:
    return job.step("ids", process_ids, child)


@workflow("test/parking", version="1.0.0")
def parking(job: Job, child: bool = False) -> list[list[int]]:
    before = job.step("before", process_ids, child)
    job.approve("wait")
    return [before, job.step("after", process_ids, False)]


def add_hook(step: Step) -> str:
    file = Path(os.environ["XDG_CACHE_HOME"], step.job_id)
    atexit.register(file.touch)
    return str(file)


# With this setting, the lease of a job ends as soon as the job does.
@workflow("test/hook", version="1.0.0", settings={"onDisconnect": "finish"})
def hook(job: Job) -> str:
    return job.step("add", add_hook)


@workflow("test/restart", version="1.0.0")
def restart(job: Job, outside: Outside) -> int:
    beside = job.start.step("beside", outlast, outside)
    attempt = job.options(timeout="1s", retries=1, retry_delay="10ms").step("hang", hang_once)
    job.step("after", visit, outside)
    beside.result()
    return attempt


def after(seconds: float, result: str) -> str:
    time.sleep(seconds)
    return result


@workflow("test/late", version="1.0.0")
def late(job: Job) -> str:
    beside = job.start.step("beside", after, 4, "")
    charged = job.options(timeout="1s").step("charge", after, 2, "charged")
    beside.result()
    return charged


async def nap() -> str:
    await asyncio.sleep(2)
    return "woken"


async def block() -> None:
    after(600, "")


@workflow("test/blocking", version="1.0.0")
def blocking(job: Job) -> list[object] | None:
    beside = job.start.step("beside", nap)
    try:
        job.options(timeout="1s").step("block", block)
    except StepError as error:
        return [error.timed_out, beside.result()]
    return None


@workflow("test/crash", version="1.0.0")
def crash(job: Job) -> list[object] | None:
    try:
        job.step("die", lambda: os.kill(os.getpid(), signal.SIGKILL))
    except StepError as error:
        return [error.status, job.step("after", lambda: "alive")]
    return None


@workflow("test/hanging", version="1.0.0")
def hanging(job: Job, outside: Outside) -> list[bool]:
    timed_out = []
    for future in [job.options(timeout="1s").start.step(f"{n}", visit, outside, "all") for n in range(5)]:
        try:
            future.result()
        except StepError as error:
            timed_out.append(error.timed_out)
    return timed_out
