"""Errors about the validity of a certificate name the remedy. OpenSSL's server takes the place of a node."""

import json
import subprocess
import tempfile
import unittest
from pathlib import Path

from client_fleet import free_address
from fleet_workflows.client import Client, FleetError

AUTHORITY = """[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
unique_subject = no
default_md = sha256
copy_extensions = copy
policy = names
[names]
commonName = supplied
"""
YEARS = {"past": (2001, 2002), "present": (2001, 2101), "future": (2100, 2101)}


class Validity(unittest.TestCase):
    def certificate(self, folder, name, period):
        """Writes a certificate that signs itself, and its key. Returns both texts."""
        start, end = YEARS[period]
        for command in [
            f"req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} -keyout {name}.key -out request "
            "-addext subjectAltName=URI:fleet://site/node/1",
            f"ca -config authority -batch -notext -selfsign -keyfile {name}.key -in request -out {name}.pem "
            f"-startdate {start}0101000000Z -enddate {end}0101000000Z",
        ]:
            subprocess.run(["openssl", *command.split()], cwd=folder, check=True, capture_output=True)
        return [(folder / f"{name}.{extension}").read_text() for extension in ("pem", "key")]

    def test_error_names_the_command_of_fleetd(self):
        for node, own, command in [
            ("present", "past", "issue-credential"),
            ("past", "present", "revive"),
            ("future", "present", "start"),
        ]:
            folder, address = Path(self.enterContext(tempfile.TemporaryDirectory())), free_address()
            (folder / "authority").write_text(AUTHORITY)
            (folder / "index").touch()
            (root, _), (chain, key) = self.certificate(folder, "node", node), self.certificate(folder, "own", own)
            file = folder / "admin.json"
            file.touch(0o600)
            file.write_text(json.dumps({"version": 1, "ca": root, "certificate": chain, "key": key, "endpoints": []}))
            options = f"-accept {address} -cert node.pem -key node.key -CAfile own.pem -Verify 1 -verify_return_error"
            quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
            server = subprocess.Popen(["openssl", "s_server", "-www", *options.split()], cwd=folder, **quiet)
            self.addCleanup(server.wait)
            self.addCleanup(server.kill)
            # The client tries again until the server listens.
            with self.subTest(command), self.assertRaisesRegex(FleetError, f"`fleetd {command}`"):
                Client(address, credential=file).queues.list()
