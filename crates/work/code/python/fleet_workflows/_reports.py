"""Turns an exception into an error of the protocol, with a stack trace that shows only the user's side."""

import json
import re
from traceback import FrameSummary, StackSummary, TracebackException
from typing import Any

from ._errors import FinalError, warn
from ._places import PACKAGE, file_name
from ._values import encode

_HIDDEN = (PACKAGE, "<frozen importlib")
_MESSAGE_BYTES_MAX = 2 << 10
_TRACE_BYTES_MAX = 9 << 10
_DATA_BYTES_MAX = 8 << 10
_DATA_DEPTH_MAX = 20
_CAUSES_MAX = 32
_STATUS_NAMES = ("status", "status_code", "http_status")
_DEBUGGER = "a job has no terminal for `breakpoint()`; debug the workflow with `testing.run`"
_EXIT = "`sys.exit` is not allowed in a workflow or step; return a value or raise an exception"
_MISSING_MODULE = (
    "; declare a library in `dependencies`, or put the module into the folder of the main file"
    "; to use a pyproject.toml, add `[tool.fleet]` to it"
)
# These headers have credentials in forms that the robot does not know, such as Base64.
_CREDENTIALS = ("authorization", "proxy-authorization", "cookie", "set-cookie")
_IN_WORDS = bytes(set(range(256)) - set(b" \t\r\n\"'"))
# What separates the words of a secret, also after escaping.
_GAP = r"""(?:\\[nrt]|[\s"'\\])+"""

_secrets: set[str] = set()


def note_secrets(value: Any) -> None:
    """Remembers the secrets in `value`, so that no report cuts them."""
    if isinstance(value, list | dict):
        for item in value.values() if isinstance(value, dict) else value:
            note_secrets(item)
    elif isinstance(value, str) and (words := list(filter(None, re.split(_GAP, value)))):
        _secrets.add(" ".join(words))


def report(error: BaseException, root: str, *, step: str | None = None, at: str | None = None) -> dict[str, Any]:
    """Describes `error`, with paths relative to the folder `root`.

    `step` names the step whose error this is. `at` is the place to name if the trace has none.
    """
    summary = TracebackException.from_exception(error)
    _hide_our_frames(summary)
    own_file = f'(?<=File "){re.escape(root)}[^"]*'
    text = re.sub(own_file, lambda path: file_name(path[0], root), "".join(summary.format()))
    text = text.replace(root, "").replace(FinalError.__module__ + ".", "")
    trace = _shortened(text.rstrip(), _TRACE_BYTES_MAX)
    title = type(error).__name__
    if step is not None:
        return {"title": title, "detail": trace, "step": step}
    message = _message(error, summary).replace(root, "")
    headline = _shortened(message.partition("\n")[0], _MESSAGE_BYTES_MAX).replace("\n", " ")
    place = _place(error, summary.stack, root) or at
    detail = f"{headline} ({place})" if place else headline
    if summary.stack or message != headline or isinstance(error, SyntaxError):
        detail += "\n\n" + trace
    return {"title": title, "detail": detail} | ({"final": True} if isinstance(error, FinalError | SystemExit) else {})


def describe(error: BaseException) -> dict[str, Any]:
    """What the workflow learns about the exception of a step."""
    message = str(TracebackException(type(error), error, None, lookup_lines=False))
    described = {"message": _shortened(message, _MESSAGE_BYTES_MAX), **_kind(error), "data": _data(error)}
    causes = _causes(error)
    return described | {"causes": causes} if causes else described


def _kind(error: BaseException) -> dict[str, Any]:
    """The classes of `error`, and the HTTP status that it or its response has."""
    kind: dict[str, Any] = {"classes": [cls.__name__ for cls in type(error).__mro__ if issubclass(cls, BaseException)]}
    for holder in (error, _attribute(error, "response")):
        for name in _STATUS_NAMES:
            status = _attribute(holder, name)
            if isinstance(status, int) and 400 <= status <= 599:
                return kind | {"status": int(status)}
    return kind


def _attribute(holder: Any, name: str) -> Any:
    try:
        return getattr(holder, name, None)
    except Exception:
        # A property may raise anything.
        return None


def _causes(error: BaseException) -> list[dict[str, Any]]:
    """The different kinds of exceptions behind `error`. `from None` only hides one from the trace, so it counts too."""
    chain, seen = [error], {id(error)}
    for current in chain:
        grouped = _attribute(current, "exceptions")
        for inner in (current.__cause__, current.__context__, *(grouped if isinstance(grouped, tuple) else ())):
            if isinstance(inner, BaseException) and id(inner) not in seen:
                seen.add(id(inner))
                chain.append(inner)
    kinds = {json.dumps(kind): kind for kind in map(_kind, chain[1:])}
    return list(kinds.values())[:_CAUSES_MAX]


def _data(error: BaseException) -> dict[str, Any]:
    """The public attributes that JSON can hold."""
    names = [*vars(error), *getattr(error, "__dataclass_fields__", ())]
    if isinstance(error, OSError) and error.errno is not None:
        names += ["errno", "filename"]

    data: dict[str, Any] = {}
    for name in dict.fromkeys(name for name in names if not name.startswith("_")):
        try:
            extended = data | _without_credentials({name: encode(getattr(error, name), (name,))})
        except Exception:
            # Many exceptions refer to objects that are no data, such as a connection.
            continue
        if len(json.dumps(extended)) <= _DATA_BYTES_MAX and _depth(extended) <= _DATA_DEPTH_MAX:
            data = extended
        else:
            limits = f"{_DATA_BYTES_MAX} bytes or {_DATA_DEPTH_MAX} levels"
            warn(f"the data of `{type(error).__name__}` lacks `{name}`, because it would have more than {limits}")
    return data


def _without_credentials(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: "***" if key.lower() in _CREDENTIALS else _without_credentials(value[key]) for key in value}
    return list(map(_without_credentials, value)) if isinstance(value, list) else value


def _depth(value: Any) -> int:
    if not isinstance(value, list | dict):
        return 0
    return 1 + max(map(_depth, value.values() if isinstance(value, dict) else value), default=0)


def _message(error: BaseException, summary: TracebackException) -> str:
    if isinstance(error, SystemExit):
        return _EXIT
    if type(error).__name__ == "BdbQuit":
        return _DEBUGGER
    if isinstance(error, SyntaxError):
        return str(error.msg)
    # The summary has a text even if the exception's own `__str__` fails.
    message = str(summary).strip() or type(error).__name__
    return message + _MISSING_MODULE if isinstance(error, ModuleNotFoundError) else message


def _place(error: BaseException, stack: list[FrameSummary], root: str) -> str | None:
    """The innermost place in the user's own files."""
    places = [(frame.filename, frame.lineno) for frame in stack]
    if isinstance(error, SyntaxError):
        places.append((error.filename or "", error.lineno))
    return next((f"{file_name(file, root)}:{line}" for file, line in reversed(places) if file.startswith(root)), None)


def _hide_our_frames(summary: TracebackException) -> None:
    pending = [summary]
    while pending:
        current = pending.pop()
        current.stack = StackSummary(frame for frame in current.stack if not frame.filename.startswith(_HIDDEN))
        pending += filter(None, [current.__cause__, current.__context__, *(current.exceptions or [])])


def _shortened(text: str, limit: int) -> str:
    """Valid Unicode of about `limit` bytes at most. The start shows the entry point, and the end the cause.

    If there are secrets, it cuts at spaces and quotes, because the robot cannot mask a part of one.
    """
    data = text.encode(errors="backslashreplace")
    if len(data) > limit:
        for secret in sorted((each for each in _secrets if " " in each), key=len, reverse=True):
            text = re.sub(_GAP.join(map(re.escape, re.split(_GAP, secret))), "***", text, flags=re.IGNORECASE)
        data = text.encode(errors="backslashreplace")
    if len(data) > limit:
        unsafe = _IN_WORDS if _secrets else b""
        data = data[: limit // 3].rstrip(unsafe) + "\n…\n".encode() + data[-(limit * 2 // 3) :].lstrip(unsafe)
    return data.decode(errors="ignore")
