"""The standard tools log in at real servers with a connection."""

import subprocess

from case import BINARY, ConnectorCase
from service import TOKEN

# They are packages of the system's Python.
SERVERS = """
import sys
from aiosmtpd.controller import Controller
from aiosmtpd.handlers import Mailbox
from aiosmtpd.smtp import AuthResult
from pyftpdlib.handlers import FTPHandler
from pyftpdlib.servers import FTPServer

def check(server, session, envelope, mechanism, login):
    return AuthResult(success=tuple(login) == (b"robot", sys.argv[1].encode()), handled=False)

Controller(Mailbox("mail"), "127.0.0.1", 25, authenticator=check, auth_required=True, auth_require_tls=False,
           server_hostname="localhost", ready_timeout=60).start()
FTPHandler.authorizer.add_user("robot", sys.argv[1], ".", perm="elradfmw")
server = FTPServer(("127.0.0.1", 21), FTPHandler)
print("ready", flush=True)
server.serve_forever()
"""

SSH_SERVER = """
import asyncio, sys, asyncssh

class Server(asyncssh.SSHServer):
    def password_auth_supported(self):
        return True

    def validate_password(self, user, password):
        return (user, password) == ("robot", sys.argv[1])

async def serve():
    key = asyncssh.generate_private_key("ssh-ed25519")
    await asyncssh.listen("127.0.0.1", 22, server_factory=Server, server_host_keys=[key],
                          sftp_factory=True, gss_host=None)
    print(key.get_fingerprint(), flush=True)
    await asyncio.Future()

asyncio.run(serve())
"""


class ServerCase(ConnectorCase):
    def serve(self, script):
        """Starts the servers of `script`, and returns its first line."""
        command = ["/usr/bin/python3", "-c", script, TOKEN]
        servers = self.enterContext(subprocess.Popen(command, cwd=self.folder, stdout=subprocess.PIPE, text=True))
        self.addCleanup(servers.kill)
        return servers.stdout.readline().strip()


class Logins(ServerCase):
    def test_mail_takes_its_server_and_login(self):
        self.assertEqual(self.serve(SERVERS), "ready")
        self.settings = {"smtp": "smtp://127.0.0.1:25", "user": "robot", "tls": "false"}
        message = {"from_": "robot@example.com", "to": "ada@example.com", "subject": "Report", "text": "Done."}
        self.call("email.send", **message)
        self.fails("needs its setting `imap`", "email.read")
        self.settings["user"] = "another"
        self.fails("authorization", "email.send", **message)

        [delivered] = (self.folder / "mail/new").iterdir()
        self.assertIn("Subject: Report", delivered.read_text())

    def test_transfer_takes_its_server_and_login(self):
        self.assertEqual(self.serve(SERVERS), "ready")
        self.settings = {"server": "ftp://127.0.0.1", "user": "robot"}
        self.assertEqual(self.call("ftp.info", ".type", path="."), "folder")
        self.call("ftp.upload", from_=self.file("order.bin"), to="sent.bin")
        self.assertEqual((self.folder / "sent.bin").read_bytes(), BINARY)


class SftpLogin(ServerCase):
    def test_sftp_takes_its_host_key_and_login(self):
        self.settings = {"server": "sftp://127.0.0.1", "user": "robot", "hostKey": self.serve(SSH_SERVER)}
        self.call("sftp.upload", from_=self.file("order.bin"), to="sent.bin")
        self.assertEqual((self.folder / "sent.bin").read_bytes(), BINARY)
