"""An aiosmtpd server on three ports: plain, STARTTLS and TLS. It saves messages as sent-N.eml and logins in `logins`."""

import asyncio
import itertools
import json
import pathlib
import ssl
import sys
import urllib.parse
import urllib.request

from aiosmtpd.smtp import SMTP, AuthResult

numbers = itertools.count(1)


class Handler:
    async def handle_EHLO(self, server, session, envelope, name, responses):
        # As Google's relay does.
        if name in ("localhost", "[127.0.0.1]"):
            return ["421 4.7.0 Try again later, closing connection. (EHLO)"]
        session.host_name = name
        return responses

    async def auth_XOAUTH2(self, server, arguments):
        # The provider whose address is in the file `introspection` judges the token. The refusal is that of Gmail.
        user, token = (await server.challenge_auth("")).decode().removesuffix("\1\1").split("\1auth=Bearer ")
        form = urllib.parse.urlencode({"token": token, "client_id": "server", "client_secret": "server"})
        with urllib.request.urlopen(pathlib.Path("introspection").read_text(), form.encode()) as response:
            claims = json.load(response)
        if claims["active"] and user == f"user={claims['email']}":
            return AuthResult(success=True)
        await server.challenge_auth('{"status":"401","schemes":"bearer"}')
        return AuthResult(success=False, handled=False)

    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("unknown@"):
            return "550 no such user"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        with open(f"sent-{next(numbers)}.eml", "wb") as file:
            file.write(f"X-Envelope: {' '.join(envelope.rcpt_tos)}\r\n".encode() + envelope.content)
        return "250 OK"


def authenticate(server, session, envelope, mechanism, login):
    with open("logins", "a") as file:
        print("tls" if server.transport.get_extra_info("ssl_object") else "plain", file=file)
    if login.login == b"microsoft@example.com":
        return AuthResult(success=False, handled=False, message="550 5.7.30 Basic authentication is not supported")
    return AuthResult(success=login.password == b"sesame", handled=False)


async def main():
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain("cert.pem", "key.pem")
    for port, starttls, wrapper in zip(sys.argv[1:], [None, tls, None], [None, None, tls]):
        def session(starttls=starttls):
            return SMTP(Handler(), hostname="test", tls_context=starttls, authenticator=authenticate, auth_require_tls=False)

        await asyncio.get_running_loop().create_server(session, "127.0.0.1", int(port), ssl=wrapper)
    print("ready", flush=True)
    await asyncio.Event().wait()


asyncio.run(main())
