"""Finds the peers, and sets the environment that all processes of the bench inherit.

`install-peers` puts the folders `conda`, `npm` and `venv` side by side. The bench runs in that `venv`, so it needs no
option to find the other two.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

PROGRAMS = Path(__file__).resolve().parent / "programs"
PEERS = Path(sys.prefix).parent
NODE_MAJOR_VERSION = 26

# These would lead a program away from the servers of the bench.
REMOVED_VARIABLES = {"FLEET_CREDENTIAL", "FLEET_ENDPOINT", "ALL_PROXY", "HTTP_PROXY", "HTTPS_PROXY"}


def has_current_peers() -> bool:
    """An older Node.js runs neither Fleet's TypeScript nor the service of Restate."""
    node = PEERS / "conda/bin/node"
    if not node.is_file():
        return False

    version = subprocess.run([node, "--version"], capture_output=True, text=True, check=True).stdout
    return int(version.removeprefix("v").partition(".")[0]) >= NODE_MAJOR_VERSION


def set_environment(scratch: Path) -> None:
    for name in list(os.environ):
        if name.upper() in REMOVED_VARIABLES:
            del os.environ[name]

    # Restate's programs are taken without their wrappers for Node.js, and Python without that of a version manager.
    # Either wrapper would add to each start.
    restate_folders = sorted(PEERS.glob("npm/node_modules/@restatedev/*-linux-*/bin"))
    folders = [PEERS / "venv/bin", PEERS / "conda/bin", *restate_folders]

    os.environ.update(
        PATH=os.pathsep.join([*map(str, folders), os.environ["PATH"]]),
        WIDE_NPM_DIR=str(PEERS / "npm"),
        XDG_CONFIG_HOME=str(scratch / "config"),
        RESTATE_CLI_CONFIG_HOME=str(scratch / "config/restate"),
        RESTATE_DISABLE_TELEMETRY="true",
        DO_NOT_TRACK="1",
    )

    # Fleet and Playwright must drive the same browser.
    if chromium := shutil.which("chromium"):
        os.environ["FLEET_BROWSER"] = chromium
