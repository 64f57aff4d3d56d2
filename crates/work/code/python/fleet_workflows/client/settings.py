"""Endpoints and credentials. They are found and checked as by `fleetctl`, before anything is sent."""

import base64
import ipaddress
import json
import os
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import urlsplit

from .errors import FleetError, invalid

API_PATH = "/api/v1"
DEFAULT_ENDPOINT = "127.0.0.1:7000"
DEFAULT_CREDENTIAL = ".config/fleet/credential.json"


@dataclass(frozen=True)
class Endpoint:
    """An address of the API. The scheme `fleet` means TLS with a certificate of the fleet."""

    text: str
    scheme: str
    host: str
    port: int
    path: str

    @property
    def is_loopback(self) -> bool:
        """Whether the address is on this machine."""
        try:
            return self.host == "localhost" or ipaddress.ip_address(self.host).is_loopback
        except ValueError:
            return False


@dataclass(frozen=True)
class ApiKey:
    """An API key. It names the SHA-256 of its fleet's root certificate."""

    text: str = field(repr=False)
    root_digest: str


@dataclass(frozen=True)
class Certificate:
    """The content of an operator's credential file, such as `admin.json`."""

    root: str
    chain: str
    key: str = field(repr=False)
    endpoints: list[str]


Credential = ApiKey | Certificate | None


def from_variables(variables: Mapping[str, str]) -> tuple[str | None, str | None, str | None]:
    """The endpoints, the API key and the credential file that the environment selects."""
    endpoints = variables.get("FLEET_ENDPOINT") or None
    if key := variables.get("FLEET_API_KEY"):
        return endpoints, key, None
    default = os.path.expanduser(f"~/{DEFAULT_CREDENTIAL}")
    return endpoints, None, variables.get("FLEET_CREDENTIAL") or (default if os.path.exists(default) else None)


def credential_of(api_key: str | None, file: str | os.PathLike[str] | None) -> Credential:
    """The credential that the arguments of a client select."""
    if api_key is not None and file is not None:
        raise invalid("both an API key and a credential file are given", "Give only one of them.")
    if api_key is not None:
        return _parse_key(api_key.strip())
    return None if file is None else _read_certificate(Path(file))


def endpoints_of(given: str | Sequence[str] | None, credential: Credential) -> list[Endpoint]:
    """The given endpoints, else those of the credential, else the default."""
    if given is None:
        given = (credential.endpoints if isinstance(credential, Certificate) else []) or DEFAULT_ENDPOINT
    texts = given.split(",") if isinstance(given, str) else given
    if not texts:
        raise invalid("the list of endpoints is empty")
    return [endpoint_of(text.strip(), credential) for text in texts]


def endpoint_of(text: str, credential: Credential) -> Endpoint:
    """The endpoint at `text`, if `credential` can be used there safely."""
    endpoint = _parse_endpoint(text)
    if endpoint.scheme == "http" and not endpoint.is_loopback:
        raise invalid(f"{text} is neither encrypted nor on this machine", "Use HOST:7000, or an address with https://.")
    if endpoint.scheme != "fleet" and isinstance(credential, Certificate):
        raise invalid(f"{text} accepts no credential file", "Use HOST:7000, or set `FLEET_API_KEY`.")
    if credential is None and not endpoint.is_loopback:
        advice = "Set `FLEET_API_KEY`, or set `FLEET_CREDENTIAL` to a copy of `admin.json`."
        raise FleetError("unauthenticated", f"a credential is required for {text}", advice)
    return endpoint


def _parse_endpoint(text: str) -> Endpoint:
    if "@" in text:
        raise invalid("an endpoint cannot have a user name or password", "Use an API key.")
    wrong = invalid(f"`{text}` is not an endpoint", "Write HOST:PORT, or an address that begins with https://.")
    try:
        url = urlsplit(text if "://" in text else f"fleet://{text}")
        port = url.port or {"http": 80, "https": 443}.get(url.scheme)
    except ValueError:
        raise wrong from None
    is_known = url.scheme in ("http", "https") or ("://" not in text and not url.path)
    if not is_known or not url.hostname or not port or re.search(r"[^!-~]|[?#]", text):
        raise wrong
    return Endpoint(text, url.scheme, url.hostname, port, url.path.rstrip("/").removesuffix(API_PATH) + API_PATH)


def _parse_key(text: str) -> ApiKey:
    parts = re.fullmatch(r"[\w-]+\.([\w-]+)\.[\w-]+", text, re.ASCII)
    try:
        return ApiKey(text, json.loads(base64.urlsafe_b64decode(f"{parts[1] if parts else ''}=="))["iss"])
    except (ValueError, KeyError, TypeError):
        advice = "Copy all of it, or create one with `fleetctl key create`."
        raise FleetError("unauthenticated", "the API key is damaged", advice) from None


def _read_certificate(path: Path) -> Certificate:
    try:
        mode, content = path.stat().st_mode, path.read_bytes()
    except OSError as error:
        raise invalid(f"cannot read the credential {path}: {error.strerror}", "Check the path.") from error
    if os.name == "posix" and mode & 0o077:
        raise FleetError("permission_denied", f"{path} can be read by other users", f"Run `chmod 600 {path}`.")
    try:
        members = json.loads(content)
    except ValueError:
        members = None
    match members:
        case {"version": 1, "ca": str(root), "certificate": str(chain), "key": str(key), "endpoints": list(endpoints)}:
            return Certificate(root, chain, key, endpoints)
    raise unusable_credential(str(path))


def unusable_credential(name: str) -> FleetError:
    """The error for a damaged credential file."""
    advice = (
        "Copy `admin.json` again from the data directory of the fleet's first node, "
        "or run `fleetd issue-credential` there."
    )
    return invalid(f"{name} is not a usable credential", advice)
