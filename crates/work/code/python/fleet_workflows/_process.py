"""The process that a robot starts. `docs/internals/code.md` describes its messages.

The main thread reads the messages and runs the workflow function, which reads further messages whenever it waits.
Steps run on other threads.
"""

import atexit
import json
import os
import sys
from contextvars import Context, copy_context
from threading import Thread, Timer
from typing import IO, Any, NoReturn

from ._channel import Channel, Log
from ._definitions import Workflow
from ._determinism import mentions_chance
from ._errors import LibrariesMissing, warn
from ._files import finish_files, watch_files
from ._job import Job
from ._load import install, load, new_folder
from ._run import Host, Message, Run
from ._threads import late_timers, occupied_threads, other_threads, own_work

# How long exit hooks may take. The robot kills the process a little later.
_EXIT_SECONDS_MAX = 1
# Only the exit status reports their problems, because a text may have the secrets of any job.
_HOOK_FAILED = 70
_HOOK_CUT_OFF = 71
# The function of a released job stays on the stack, so that none of its code runs again. This limits the stack.
_RELEASED_JOBS_MAX = 50


def main(first: Message, messages: IO[bytes]) -> NoReturn:
    """Answers the message `first`, and then all further `messages`."""
    process = _Process(messages)
    process.prepare(first)
    process.serve()


if sys.platform == "win32":

    def _has_children() -> bool:
        """Windows keeps no record of a process's children, so there may always be some."""
        return True

else:
    import resource

    def _page_faults_of_children() -> int:
        return resource.getrusage(resource.RUSAGE_CHILDREN).ru_minflt

    # A program that has started this interpreter may have had children of its own.
    _PAGE_FAULTS_AT_START = _page_faults_of_children()

    def _has_children() -> bool:
        """Whether a program runs, or has run. One that has ended may have left others in the background."""
        if _page_faults_of_children() != _PAGE_FAULTS_AT_START:
            return True
        try:
            os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        except ChildProcessError:
            return False
        return True


def _may_start_python(source: str) -> bool:
    """Windows cannot fork, so its workers are new interpreters too."""
    has_workers = sys.platform == "win32" and ("multiprocessing" in source or "ProcessPool" in source)
    return has_workers or "sys.executable" in source


def _depth_of_stack() -> int:
    frame = sys._getframe()
    depth = 0
    while frame.f_back:
        frame = frame.f_back
        depth += 1
    return depth


def _exit_after_hooks() -> NoReturn:
    """Lets libraries flush their buffers. No hook, thread or worker process may keep this process alive."""
    has_failed = False

    def note_failure(ignored: Any) -> None:
        nonlocal has_failed
        is_success = isinstance(ignored.exc_value, SystemExit) and not ignored.exc_value.code
        has_failed |= "atexit" in str(ignored.err_msg) and not is_success

    try:
        Timer(_EXIT_SECONDS_MAX, os._exit, [_HOOK_CUT_OFF]).start()
        sys.unraisablehook = note_failure
        if join_workers := getattr(sys.modules.get("multiprocessing.util"), "_exit_function", None):
            atexit.unregister(join_workers)
        atexit._run_exitfuncs()
        if finish_files() and not has_failed:
            os._exit(0)
    finally:
        os._exit(_HOOK_FAILED)


class _Process:
    def __init__(self, messages: IO[bytes]) -> None:
        self._messages = messages
        self._channel = Channel(b"\x1e")
        self._logs = [Log(self._channel, "stdout"), Log(self._channel, "stderr")]
        self._root = self._first_directory = self._working_directory = os.sep
        self._workflows: dict[str, Workflow[Any]] = {}
        self._run: Run | None = None
        self._imported = Context()
        self._mentions_chance = False
        self._threads_of_import: list[Thread] = []
        self._released_jobs = 0
        self._frames_of_released_jobs = 0

    def prepare(self, message: Message) -> None:
        """Answers `pack`, `install` or `load`."""
        try:
            answer = {"pack": self._pack, "install": self._install, "load": self._load}[message["type"]](message)
        except LibrariesMissing:
            answer = {"type": "needsLibraries"}
        except BaseException as error:
            from ._reports import report

            answer = {"type": "failed", "error": report(error, self._root)}
        self._send(answer)

    def _pack(self, message: Message) -> Message:
        from ._pack import choose_layout, pack

        path = os.path.realpath(message["path"])
        self._root = os.path.join(os.path.dirname(path), "")
        layout = choose_layout(path)
        self._root = os.path.join(layout.root, "")
        return {"type": "packed"} | pack(layout)

    def _install(self, message: Message) -> Message:
        # A report removes the root from all paths, and this program has no folder.
        self._root = "<program>/"
        install(message["files"], message["main"])
        return {"type": "installed"}

    def _load(self, message: Message) -> Message:
        self._first_directory = os.getcwd()
        self._root = new_folder()
        files = message["files"]
        if any(map(_may_start_python, files.values())):
            # A new interpreter may import the program again, and so must find this package beside it.
            files = files | message["sdk"]
        watch_files()
        offered = load(self._root, files, message["main"], message["installs"], message.get("isWalled", False))
        self._working_directory = os.getcwd()
        self._imported = copy_context()
        self._threads_of_import = occupied_threads()
        self._mentions_chance = mentions_chance(message["files"].values())
        self._workflows = {workflow.name: workflow for workflow in offered}
        return {"type": "loaded", "workflows": [workflow._entry for workflow in offered]}

    def serve(self) -> NoReturn:
        """Runs one job after the other."""
        while True:
            results = self._receive_results()
            assert self._run is not None, "`start` must precede `advance`"
            turn = self._run.execute(Job(self._run), results)
            self._send({"type": "turn"} | turn | ({"hasChildren": True} if self._has_leftovers(self._run) else {}))

    def _has_leftovers(self, run: Run) -> bool:
        """Whether something could act during a later job. The robot then ends this process."""
        return bool(self._report_own_threads(run) or late_timers or _has_children())

    def _release(self) -> None:
        """Tells the robot whether later jobs may run on top of the function that waits."""
        assert self._run is not None, "`start` must precede `release`"
        self._released_jobs += 1
        # The exception that the function handles would become the context of the exceptions of later jobs.
        is_in_handler = sys.exception() is not None
        is_spent = is_in_handler or self._released_jobs > _RELEASED_JOBS_MAX
        self._send({"type": "released", "hasChildren": is_spent or self._has_leftovers(self._run)})

    def _serve_above_released_job(self) -> NoReturn:
        """Later jobs may recurse as deeply as the first one."""
        frames = _depth_of_stack()
        # Python 3.11 also counts the calls through C, which have no frames.
        sys.setrecursionlimit(sys.getrecursionlimit() + 2 * (frames - self._frames_of_released_jobs))
        self._frames_of_released_jobs = frames
        self.serve()

    def _report_own_threads(self, run: Run) -> bool:
        """Returns whether there are some. Those of libraries stay, because they serve pools and logs."""
        threads = other_threads(self._threads_of_import)
        found = {work for thread, frame in threads.items() if (work := own_work(thread, frame, self._root))}
        if unnamed := found - run.named_threads:
            warn(f"the end of the process will cut off {', '.join(sorted(unnamed))}; join each thread in its step")
            run.named_threads |= unnamed
        return bool(found)

    def _exchange(self, requests: list[Message]) -> list[Message]:
        if self._run and self._run.may_leave_robot(requests):
            self._report_own_threads(self._run)
        left = self._run.left if self._run else {}
        notices = self._run.take_notices() if self._run else {}
        self._send({"type": "turn", "requests": requests} | ({"left": left} if left else {}) | notices)
        return self._receive_results(is_waiting=True)

    def _receive_results(self, is_waiting: bool = False) -> list[Message]:
        """Handles messages up to the next `advance`."""
        while line := self._messages.readline():
            message = json.loads(line)
            match message["type"]:
                case "advance":
                    return list(message["results"])
                case "run":
                    self._dispatch(message)
                case "stop" if self._run:
                    self._run.stop_attempt(message["name"])
                case "ping":
                    self._answer_ping()
                case "start":
                    self._start(message)
                    if is_waiting:
                        self._serve_above_released_job()
                case "release":
                    self._release()
                case _:
                    self.prepare(message)
        _exit_after_hooks()

    def _start(self, message: Message) -> None:
        # A step of the previous job may have changed it.
        os.chdir(self._working_directory)
        message["folder"] = message.get("folder") or self._first_directory
        host = Host(self._root, self._imported, self._exchange, warn, self._mentions_chance, self._send_progress)
        self._run = Run(self._workflows[message["workflow"]], message, host)

    def _send_progress(self, progress: Message) -> None:
        if not self._channel.is_forked:
            self._channel.send({"type": "progress"} | progress)

    def _answer_ping(self) -> None:
        def answer() -> None:
            self._channel.send({"type": "pong"})

        # Importing `asyncio` takes long, and without it no step can block others.
        if f"{__package__}._loop" in sys.modules:
            from ._loop import call_soon

            call_soon(answer)
        else:
            answer()

    def _dispatch(self, message: Message) -> None:
        assert self._run is not None, "`start` must precede `run`"
        self._run.start_attempt(message, lambda outcome: self._send({"type": "ran"} | outcome, outcome["name"]))

    def _send(self, message: Message, step: str | None = None) -> None:
        for log in self._logs:
            log.finish(step)
        self._channel.send(message)
