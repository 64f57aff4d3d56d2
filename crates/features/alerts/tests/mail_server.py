"""An aiosmtpd server that refuses like the servers of companies.

Its arguments are a port and `plain`, `starttls` or `smtps`. It prints its port, and appends a line for each accepted
message to the file `mails`.
"""

import asyncio
import email
import logging
import ssl
import sys
from pathlib import Path

from aiosmtpd.smtp import SMTP, AuthResult


class Handler:
    async def handle_EHLO(self, server, session, envelope, name, responses):
        if name in ("localhost", "[127.0.0.1]"):
            return ["421 4.7.0 Try again later, closing connection. (EHLO)"]
        session.host_name = name
        return responses

    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("gone@"):
            return "550 5.1.1 User unknown"
        if address.endswith("@elsewhere.example"):
            return "554 5.7.1 Relay access denied"
        if address.startswith("full@") and not Path("emptied").exists():
            return "452 4.2.2 Mailbox full"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        title = email.message_from_bytes(envelope.content)["Subject"].split()[-1]
        if envelope.mail_from.startswith("boss@"):
            return "554 5.2.252 SendAsDenied; fleet@example.com not allowed to send as boss@example.com"
        if envelope.mail_from.startswith("unverified@"):
            return "554 Message rejected: Email address is not verified."
        if title == "spam":
            return "550 5.7.1 message content rejected"
        with open("mails", "a") as file:
            print(title, *(address.split("@")[0] for address in envelope.rcpt_tos), file=file)
        return "250 OK"


def authenticate(server, session, envelope, mechanism, login):
    if login.login == b"microsoft":
        refusal = "550 5.7.30 Basic authentication is not supported for Client Submission."
    else:
        refusal = f"535 5.7.8 {login.password.decode()} is wrong"
    is_known = (login.login, login.password) == (b"fleet", b"sesame")
    return AuthResult(success=is_known, handled=False, message=None if is_known else refusal)


async def main():
    # aiosmtpd warns at each login about its own use of an old attribute.
    logging.disable(logging.WARNING)
    port, mode = sys.argv[1:]
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain("cert.pem", "key.pem")

    def session():
        return SMTP(
            Handler(),
            hostname="test",
            tls_context=tls if mode == "starttls" else None,
            require_starttls=mode == "starttls",
            authenticator=authenticate,
            auth_require_tls=False,
            # Microsoft offers only LOGIN.
            auth_exclude_mechanism=["PLAIN"] if mode == "starttls" else [],
        )

    loop = asyncio.get_running_loop()
    server = await loop.create_server(session, "127.0.0.1", int(port), ssl=tls if mode == "smtps" else None)
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


asyncio.run(main())
