"""Responses of the HTTP API. Do not edit: `python/tests/client_types.py` writes this file."""

from typing import Any, NotRequired, TypedDict


class TaskRecord(TypedDict):
    """A task of a job."""

    task: str
    name: str
    state: str
    runs: int
    attempt: int
    node: str | None
    startedAt: str | None
    endedAt: str | None
    input: Any
    output: Any
    error: Any
    skipped: NotRequired[str | None]
    warning: NotRequired[str | None]
    outdated: NotRequired[bool]
    kept: NotRequired[bool]
    iteration: NotRequired[int | None]
    iterations: NotRequired[int | None]


class FailedAttempt(TypedDict):
    """A failed attempt of a job that ran again."""

    number: int
    node: str | None
    at: str | None
    error: Any


class Resolution(TypedDict):
    """The decision of an operator about a job that failed for good."""

    kind: str
    by: str
    at: str | None
    note: str | None
    retriedAs: str | None


class JobRow(TypedDict):
    """The row that a job runs."""

    batchId: str
    file: str
    line: int


class NextAttempt(TypedDict):
    """The attempt for which a job waits."""

    at: str | None
    error: str


class StepProgress(TypedDict):
    """How far a running function has come."""

    step: str
    done: int
    total: int | None
    message: str | None


class JobRecord(TypedDict):
    """A job."""

    jobId: str | None
    retryOf: str | None
    parent: str | None
    workflow: str
    site: str
    state: str
    reason: str | None
    node: str | None
    attempt: int
    createdAt: str | None
    startedAt: str | None
    endedAt: str | None
    input: Any
    output: Any
    error: Any
    tasks: list[TaskRecord]
    tasksPending: NotRequired[bool]
    queue: str | None
    reference: str | None
    schedule: str | None
    scheduledAt: NotRequired[str | None]
    notBefore: str | None
    deadline: str | None
    failures: int
    failedAttempts: list[FailedAttempt]
    openApprovals: int
    resolution: Resolution | None
    principal: str | None
    row: NotRequired[JobRow | None]
    firstFields: NotRequired[list[str]]
    retry: NotRequired[NextAttempt | None]
    workflowState: NotRequired[Any]
    progress: NotRequired[list[StepProgress]]
    continuedFrom: NotRequired[str | None]
    continuedAs: NotRequired[str | None]
    currentJob: NotRequired[str | None]
    recalledFrom: NotRequired[str | None]
    deletedAt: NotRequired[str | None]
    unfinishedDescendants: NotRequired[int | None]


class Rules(TypedDict):
    """The rules of a queue, named as in the queue itself."""

    workflow: str | None
    priority: int | None
    retries: int | None
    retryDelayMs: int | None
    retryBackoffPercent: int | None
    retryMaxDelayMs: int | None
    retryJitterPercent: int | None
    retryFrom: str | None
    noRetryStatuses: NotRequired[list[int] | None]
    concurrency: int | None
    perWorkflow: int | None
    key: str | None
    perKey: int | None
    holdKey: NotRequired[bool | None]
    rateCount: int | None
    ratePerMs: int | None
    agingMs: int | None
    ttlMs: int | None
    maxRunTimeMs: int | None
    leaseMs: int | None
    namespaces: NotRequired[list[str] | None]


class Queue(TypedDict):
    """A queue."""

    name: str
    site: str
    paused: bool
    createdAt: str | None
    changedAt: str | None
    oldestAt: str | None
    rules: Rules
    jobs: dict[str, int]
    sharedCounts: NotRequired[list[str]]
    notes: NotRequired[list[str]]


class AddedJob(TypedDict):
    """The result of adding one item."""

    line: int
    jobId: str | None
    existing: bool
    differs: NotRequired[bool]
    failed: NotRequired[bool]
    error: str | None


class AddedJobs(TypedDict):
    """The results of adding items to a queue."""

    queue: str
    added: int
    existing: int
    refused: int
    jobs: list[AddedJob]
    batchId: NotRequired[str | None]
    warning: NotRequired[str | None]


class Approval(TypedDict):
    """A task that waits for the decision of a person."""

    approvalId: str | None
    jobId: str | None
    workflow: str
    site: str
    task: str
    title: str
    description: str | None
    shown: NotRequired[dict[str, Any] | None]
    state: str
    approvers: list[str]
    level: int
    levelsLeft: int
    openedAt: str | None
    dueAt: str | None
    form: Any
    decidedBy: str | None
    decidedAt: str | None
    note: str | None
    override: bool


class PublishedEvent(TypedDict):
    """An event that was published."""

    id: str
    source: str
    type: str
    place: int


class EventOrigin(TypedDict):
    """Who created an event."""

    kind: str
    name: str | None
    namespace: str | None


class EventRecord(TypedDict):
    """An event that a site keeps."""

    place: int
    at: str | None
    site: str | None
    event: Any
    origin: EventOrigin | None
