"""Builds the request for each kind of step, and starts it without waiting."""

from collections.abc import Callable, Coroutine, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Concatenate, ParamSpec, TypedDict, TypeVar, Unpack, overload

from ._call import Call
from ._closures import may_be_in_loop
from ._definitions import Invocation, Workflow, task_settings
from ._errors import UsageError
from ._functions import step_function
from ._run import Future, Message, Run
from ._settings import Duration, duration, epoch_ms, option_name, text, texts
from ._shapes import Shape
from ._step import Step
from ._task_options import unguarded
from ._values import Place, Secret, encode

if TYPE_CHECKING:
    from datetime import datetime

    from ._requests import Request

_P = ParamSpec("_P")
_T = TypeVar("_T")

Async = Coroutine[Any, Any, _T]
Child = str | Workflow[Any] | Invocation[Any]

_ANY = Shape()
_RETRIES = {"timeout", "retries", "retryDelay", "catchLost"}
_SETTINGS = {"step": _RETRIES | {"once"}, "call": _RETRIES | {"once"}, "child": _RETRIES, "listen": {"timeout"}}


class Event(TypedDict, total=False):
    """The attributes of an event besides its type. None is refused, because it would match every event."""

    subject: str
    source: str


class Wait(Event, total=False):
    """The event to wait for, and the time after which the step fails."""

    timeout: "Duration | None"


class Level(TypedDict, total=False):
    """The names or roles that may decide an approval, and their time."""

    approvers: str | Sequence[str]
    within: Duration


class Question(Level, total=False):
    """The settings of an approval. `form` is a JSON Schema."""

    description: str
    escalate: Sequence[Level]
    remind: Duration
    form: Mapping[str, Any]


def _approvers(value: Any, name: str) -> list[str]:
    if not (names := texts(value, name)):
        raise UsageError("`approvers` names nobody; leave it out if everybody may decide")
    return names


def _members(given: Mapping[str, Any], known: Any) -> Message:
    """The members of a request for the keyword arguments `given`, which the TypedDict `known` describes."""
    for name in given.keys() - known.__optional_keys__:
        raise UsageError(f"there is no setting `{name}`; use {', '.join(sorted(known.__optional_keys__))}")
    return {"by" if name == "approvers" else name: _READERS[name](value, name) for name, value in given.items()}


_READERS: dict[str, Callable[[Any, str], Any]] = {
    **dict.fromkeys(["subject", "source", "description"], text),
    **dict.fromkeys(["timeout", "within", "remind"], duration),
    "approvers": _approvers,
    "escalate": lambda levels, _: [_members(level, Level) for level in levels],
    "form": lambda form, _: encode(form, ("the form",)),
}


class _Grant(Shape):
    """The result of an approval without a form. It is true, so that `if job.approve(…)` means what it says."""

    def decode(self, value: Any, place: Place) -> bool:
        return True


class Start:
    """The methods of `job` that start a step and return its `Future`."""

    def __init__(self, run: Run, settings: Message) -> None:
        self._run, self._settings = run, settings

    def _request(
        self, kind: str, name: str, members: Message, shape: Shape = _ANY, call: Callable[[], Call] | None = None
    ) -> Future[Any]:
        for setting in self._settings.keys() - _SETTINGS.get(kind, ()) - {"cleanup"}:
            raise UsageError(f"`job.{kind}` does not have the option `{option_name(setting)}`")
        return self._submit({"name": text(name, "name"), "kind": kind} | members | self._settings, shape, call)

    def _submit(self, request: Message, shape: Shape, call: Callable[[], Call] | None) -> Future[Any]:
        return self._run.request(request, shape, call)

    @overload
    def step(
        self, name: str, function: Callable[Concatenate[Step, _P], Async[_T]], /, *args: _P.args, **kwargs: _P.kwargs
    ) -> Future[_T]: ...
    @overload
    def step(
        self, name: str, function: Callable[_P, Async[_T]], /, *args: _P.args, **kwargs: _P.kwargs
    ) -> Future[_T]: ...
    @overload
    def step(
        self, name: str, function: Callable[Concatenate[Step, _P], _T], /, *args: _P.args, **kwargs: _P.kwargs
    ) -> Future[_T]: ...
    @overload
    def step(self, name: str, function: Callable[_P, _T], /, *args: _P.args, **kwargs: _P.kwargs) -> Future[_T]: ...
    def step(self, name: str, function: Any, /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Starts `job.step`."""
        may_change = isinstance(function, partial) or may_be_in_loop(unguarded(function))
        return self._step(name, function, args, kwargs, may_change=may_change)

    def _step(
        self, name: str, function: Any, args: tuple[Any, ...], kwargs: dict[str, Any], *, may_change: bool
    ) -> Future[Any]:
        read = step_function(unguarded(function))
        members = task_settings(function)
        if arguments := read.named(args, kwargs):
            # The function receives the arguments themselves, so they keep their types.
            members["input"] = encode(arguments, (f"the input of `{name}`",), is_typed=True)
        return self._request("step", name, members, read.result, partial(Call, read, args, kwargs, may_change))

    def call(self, name: str, tool: str, /, **arguments: Any) -> Future[Any]:
        """Starts `job.call`."""
        secrets = []

        def note(secret: Secret, place: Place) -> None:
            pointer = "".join("/" + str(key).replace("~", "~0").replace("/", "~1") for key in place[1:])
            secrets.append({"pointer": pointer, "keys": secret.keys})

        members = {"tool": text(tool, "tool"), "arguments": encode(arguments, (f"the input of `{name}`",), note)}
        return self._request("call", name, members | {"secrets": secrets} if secrets else members)

    @overload
    def child(self, name: str, workflow: Invocation[_T]) -> Future[_T]: ...
    @overload
    def child(self, name: str, workflow: Workflow[_T], input: Any = None) -> Future[_T]: ...
    @overload
    def child(self, name: str, workflow: str, input: Any = None, *, version: str | None = None) -> Future[Any]: ...
    def child(self, name: str, workflow: Any, input: Any = None, *, version: str | None = None) -> Future[Any]:
        """Starts `job.child`."""
        return self._child("child", name, workflow, input, version)

    def detach(self, name: str, workflow: Child, input: Any = None, *, version: str | None = None) -> Future[str]:
        """Starts `job.detach`."""
        return self._child("detach", name, workflow, input, version)

    def _child(self, kind: str, name: str, workflow: Any, input: Any, version: str | None) -> Future[Any]:
        shape = _ANY
        change = None
        subject = f"the input of `{name}`"
        if isinstance(workflow, Invocation):
            if input is not None:
                raise UsageError("`with_input` has already given the input; remove the other one")
            workflow, input, change = workflow.workflow, workflow.input, workflow._change
        if isinstance(workflow, Workflow):
            if version is not None:
                raise UsageError("a workflow object has its own version; pass its name to choose another")
            encoded = workflow._input(input, subject)
            if change := change or workflow._change_of(input):
                if kind == "detach":
                    raise UsageError(change)
                self._run.refuse(change)
            input = encoded
            workflow, version, shape = workflow.name, workflow.version, workflow._function.result
        members = {"workflow": text(workflow, "workflow")}
        members["input"] = encode({} if input is None else input, (subject,))
        if version is not None:
            members["version"] = text(version, "version")
        return self._request(kind, name, members, shape if kind == "child" else _ANY)

    def sleep(self, name: str, length: "Duration | None" = None, /, *, until: "datetime | None" = None) -> Future[None]:
        """Starts `job.sleep`."""
        if (length is None) == (until is None):
            raise UsageError('`job.sleep` needs a name and either a duration or `until`: `job.sleep("pause", "3d")`')
        if until is None:
            return self._request("sleep", name, {"duration": duration(length, "duration")})
        return self._request("sleep", name, {"untilMs": epoch_ms(until, "until")})

    def listen(self, name: str, type: str | Sequence[str], **wait: Unpack[Wait]) -> Future[Any]:
        """Starts `job.listen`."""
        return self._request("listen", name, self._awaited(type, wait))

    def receive(self, name: str, type: str | Sequence[str], *, timeout: "Duration | None" = None) -> "Future[Request]":
        """Starts `job.receive`."""
        from ._requests import Received

        members = self._awaited(type, {"timeout": timeout})
        return self._request("listen", name, members | {"requests": True}, Received(self._run))

    def _awaited(self, type: str | Sequence[str], wait: Wait) -> Message:
        if wait.get("timeout") is None:
            wait.pop("timeout", None)
        elif "timeout" in self._settings:
            raise UsageError("`timeout` is also in `job.options`; remove one of them")
        types = texts(type, "type") if isinstance(type, (list, tuple)) else text(type, "type")
        return {"type": types} | _members(wait, Wait)

    def emit(self, name: str, type: str, data: Any = None, **event: Unpack[Event]) -> Future[None]:
        """Starts `job.emit`."""
        members = {"type": text(type, "type")} | _members(event, Event)
        if data is not None:
            members["data"] = encode(data, (f"the data of `{name}`",))
        return self._request("emit", name, members)

    def approve(self, name: str, title: str | None = None, **question: Unpack[Question]) -> Future[Any]:
        """Starts `job.approve`."""
        members = {"title": text(name if title is None else title, "title")} | _members(question, Question)
        return self._request("approve", name, members, _ANY if "form" in question else _Grant())
