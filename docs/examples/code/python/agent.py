"""A model calls tools until it has an answer. Its replies are stored, so a replay takes the same path."""

from typing import NotRequired, TypedDict

from fleet_workflows import Job, workflow
from service import post

TOOLS = ("search", "ticket")
TURNS_MAX = 20


class Reply(TypedDict):
    text: str
    tool: NotRequired[str]


@workflow("python/agent")
def agent(job: Job, service: str, question: str) -> str:
    messages = [f"user: {question}"]
    for turn in range(TURNS_MAX):
        reply: Reply = job.step(f"model-{turn}", post, f"{service}/model", {"messages": messages})
        tool = reply.get("tool")
        if not tool:
            return reply["text"]

        result = "unknown tool"
        if tool in TOOLS:
            result = job.step(f"tool-{turn}", post, f"{service}/{tool}", {"text": reply["text"]})
        messages.append(f"{tool}({reply['text']}): {result}")

    raise RuntimeError(f"the model has no answer after {TURNS_MAX} turns")
