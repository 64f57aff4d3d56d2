"""The samples' only effect: a POST request with JSON. The service must act only once for each idempotency key."""

import json
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from fleet_workflows import FinalError, Step, task


class Refused(FinalError):
    """The service has refused the request, so a retry would not help."""


def send(url: str, body: object, key: str) -> Any:
    headers = {"Content-Type": "application/json", "Idempotency-Key": key}
    try:
        with urlopen(Request(url, json.dumps(body).encode(), headers)) as response:
            return json.load(response)
    except HTTPError as error:
        if error.code == 422:
            raise Refused(f"{url} has refused the request") from error
        raise


@task(retries=3, timeout="2m")
def post(step: Step, url: str, body: dict[str, Any]) -> Any:
    return send(url, body, step.idempotency_key)
