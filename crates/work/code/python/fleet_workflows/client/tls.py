"""Opens verified connections.

The certificate of a node has the node's id instead of a host name. It must descend from the fleet's root, which a
credential file contains. An API key has only the digest of the root, so the root is first fetched from the node, over a
connection that carries nothing else. Certificates of `https://` addresses get the ordinary checks.
"""

import hashlib
import os
import re
import socket
import ssl
import sys
import tempfile
from typing import Any

from .errors import FleetError
from .settings import ApiKey, Certificate, Credential, Endpoint, unusable_credential

NODE_NAME = re.compile(r"fleet://[^/]+/node/[^/]+")
OWN_EXPIRED_ADVICE = (
    "Check the clock of that node. If your credential has expired, run `fleetd issue-credential` on a voter "
    "of the first site, and copy the new `admin.json` from its data directory."
)
# By the codes of OpenSSL for a certificate that is not valid yet, and for one that has expired.
NODE_VALIDITY_ADVICE = {
    9: (
        "Correct this machine's clock. If it is right, the fleet was founded with a clock that was ahead: "
        "wait until the certificate begins, or found a new fleet with `fleetd start` in an empty data directory."
    ),
    10: (
        "Check the clocks of both machines. A node renews its certificate within a minute after its start. "
        "If it was off for more than a year, run `fleetd revive` on a voter of its site."
    ),
}


class Dialer:
    """Connects to endpoints with one credential. Threads that create the same context at once do no harm."""

    def __init__(self, credential: Credential) -> None:
        self._credential = credential
        self._fleet = _operator_context(credential) if isinstance(credential, Certificate) else None
        self._ordinary: ssl.SSLContext | None = None

    def dial(self, endpoint: Endpoint, timeout: float) -> socket.socket:
        """A connection. Raises `FleetError` for a wrong server, and `OSError` if another attempt may succeed."""
        if endpoint.scheme == "http":
            return _connect(endpoint, timeout)
        if endpoint.scheme == "https":
            self._ordinary = self._ordinary or ssl.create_default_context()
            return _handshake(self._ordinary, endpoint, timeout)
        if self._credential is None:
            # Only endpoints on this machine are accepted without a credential.
            return _handshake(_fleet_context(None), endpoint, timeout)
        if self._fleet is None and isinstance(self._credential, ApiKey):
            self._fleet = _fleet_context(_fetch_root(endpoint, self._credential, timeout))
        assert self._fleet is not None
        return _require_node(_handshake(self._fleet, endpoint, timeout), endpoint)


def refusal(error: Exception, endpoint: Endpoint) -> FleetError | None:
    """The error if a node has refused our certificate. In TLS 1.3, that shows only after the handshake."""
    reason = str(getattr(error, "reason", ""))
    if not re.search("ALERT_.*(CERTIFICATE|UNKNOWN_CA|ACCESS_DENIED)", reason):
        return None
    detail = f"{endpoint.text} refused the certificate of the credential: {reason}"
    advice = OWN_EXPIRED_ADVICE if "EXPIRED" in reason else "Ask an administrator for a new credential."
    return FleetError("unauthenticated", detail, advice)


def _connect(endpoint: Endpoint, timeout: float) -> socket.socket:
    connection = socket.create_connection((endpoint.host, endpoint.port), timeout)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


def _handshake(context: ssl.SSLContext, endpoint: Endpoint, timeout: float) -> ssl.SSLSocket:
    try:
        with _connect(endpoint, timeout) as plain:
            return context.wrap_socket(plain, server_hostname=endpoint.host if context.check_hostname else None)
    except ssl.SSLCertVerificationError as error:
        raise _untrusted(endpoint, error.verify_message, error.verify_code) from error
    except ssl.SSLError as error:
        if error.reason not in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
            raise
        advice = "Use the port of `node.listen`, or begin the endpoint with http://."
        raise FleetError("invalid_input", f"{endpoint.text} does not speak TLS", advice) from error


def _fleet_context(root: str | bytes | None) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname = False
    context.set_alpn_protocols(["http/1.1"])
    if root is None:
        context.verify_mode = ssl.CERT_NONE
    else:
        context.load_verify_locations(cadata=root)
    return context


def _operator_context(certificate: Certificate) -> ssl.SSLContext:
    # `ssl` reads keys only from files. Other users cannot enter the folder.
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "credential.pem")
        with open(path, "w", encoding="utf-8") as file:
            file.write(f"{certificate.key}\n{certificate.chain}")
        try:
            context = _fleet_context(certificate.root)
            context.load_cert_chain(path)
        except (ssl.SSLError, ValueError, TypeError) as error:
            raise unusable_credential("the file") from error
    return context


def _fetch_root(endpoint: Endpoint, key: ApiKey, timeout: float) -> bytes:
    with _handshake(_fleet_context(None), endpoint, timeout) as connection:
        for certificate in _shown_certificates(connection):
            if hashlib.sha256(certificate).hexdigest() == key.root_digest:
                return certificate
    raise _untrusted(endpoint, "it is not from the fleet of the API key")


def _shown_certificates(connection: Any) -> list[bytes]:
    if sys.version_info >= (3, 13):
        return list(connection.get_unverified_chain())
    # Earlier versions have the same method, but not in public.
    return [ssl.PEM_cert_to_DER_cert(each.public_bytes()) for each in connection._sslobj.get_unverified_chain()]


def _require_node(connection: ssl.SSLSocket, endpoint: Endpoint) -> ssl.SSLSocket:
    certificate: Any = connection.getpeercert()
    if any(kind == "URI" and NODE_NAME.fullmatch(name) for kind, name in certificate.get("subjectAltName", ())):
        return connection
    connection.close()
    raise _untrusted(endpoint, "it does not belong to a node")


def _untrusted(endpoint: Endpoint, cause: str, code: int = 0) -> FleetError:
    advice = (
        NODE_VALIDITY_ADVICE.get(code, "Check that the endpoint and the credential belong to the same fleet.")
        if endpoint.scheme == "fleet"
        else "For the port of `node.listen`, omit https://. For an authority of your own, set `SSL_CERT_FILE`."
    )
    return FleetError("unauthenticated", f"the certificate of {endpoint.text} is not trusted: {cause}", advice)
