"""What the rows share: the inputs, the HTTP server that jobs call, and a running Restate.

Everything is created when a row first needs it, in one temporary folder. Each row gets a new fleet, but most use the
same Restate, whose service has then been warmed up by the earlier rows.
"""

import socket
import sys
import tempfile
from contextlib import ExitStack, chdir, closing
from pathlib import Path

from .fleet import Fleet
from .http_client import request_json
from .installation import PROGRAMS, set_environment
from .measurement import Trial, wait_until
from .orders import OrderFiles
from .processes import Argument, ServerGroup, adopt_orphans, command, free_ports
from .restate import Language, Restate
from .shapes import Shape


class Bench:
    def __init__(self, cleanup: ExitStack, shape: Shape, programs: Path) -> None:
        self.shape = shape
        self.programs = programs
        self._cleanup = cleanup
        self._orders: dict[int, OrderFiles] = {}
        self._restates: dict[Language, Restate] = {}

        scratch = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="fleet-wide-")))
        self.inputs = scratch / "inputs"
        self.inputs.mkdir()
        set_environment(scratch)
        adopt_orphans()

        # A development fleet grants its working directory to jobs, so that must be an empty one.
        (scratch / "empty").mkdir()
        cleanup.enter_context(chdir(scratch / "empty"))

        # Without an endpoint, `fleetctl` would look for a fleet of the user. This port is bound, but accepts nobody.
        self._closed_port = cleanup.enter_context(socket.socket())
        self._closed_port.bind(("127.0.0.1", 0))

        [self._http_port] = free_ports(1)
        http_server = cleanup.enter_context(closing(ServerGroup()))
        http_server.start(sys.executable, PROGRAMS / "http_server.py", self._http_port, self.inputs)
        wait_until("the HTTP server", lambda: request_json(self._http_port, "/numbers/0"))

    def orders(self, count: int) -> OrderFiles:
        if count not in self._orders:
            self._orders[count] = OrderFiles(self.shape, count, self.inputs / f"orders-{count}")
        return self._orders[count]

    def url(self, path: str) -> str:
        return f"http://127.0.0.1:{self._http_port}/{path}"

    def url_of(self, file: Path) -> str:
        return self.url(str(file.relative_to(self.inputs)))

    def local_fleetctl(self, *arguments: Argument) -> Trial:
        """A command that needs no fleet."""
        endpoint = f"127.0.0.1:{self._closed_port.getsockname()[1]}"
        return command(self.programs / "fleetctl", "--endpoint", endpoint, *arguments)

    def new_fleet(self, cleanup: ExitStack, nodes: int = 1) -> Fleet:
        fleet = cleanup.enter_context(closing(Fleet(self.programs)))
        fleet.start_nodes(nodes, self.inputs)
        return fleet

    def new_restate(self, cleanup: ExitStack, language: Language = "typescript", nodes: int = 1) -> Restate:
        restate = cleanup.enter_context(closing(Restate(language)))
        restate.start_nodes(nodes)
        return restate

    def shared_restate(self, language: Language = "typescript") -> Restate:
        if language not in self._restates:
            self._restates[language] = self.new_restate(self._cleanup, language)
        return self._restates[language]
