"""Calls a webhook of each sender over TLS. The sender's own library signs the request, if it has one.

Arguments: the port, the certificate, and the command line of fleetctl. The current folder has the JavaScript libraries.
"""

import http.client
import json
import ssl
import subprocess
import sys
import time
from datetime import UTC, datetime
from urllib.parse import urlencode

import standardwebhooks
import stripe
from slack_sdk.signature import SignatureVerifier
from twilio.request_validator import RequestValidator

PORT, CERTIFICATE, *FLEETCTL = sys.argv[1:]
SECRET, OTHER_SECRET = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", "whsec_C2FVsBQIhrscChlQIMV+b5sSYspob7oD"
FORM = {"Content-Type": "application/x-www-form-urlencoded"}


def fleetctl(*words):
    return json.loads(subprocess.run([*FLEETCTL, *words, "-o", "json"], check=True, stdout=subprocess.PIPE).stdout)


def post(target, headers, body):
    connection = http.client.HTTPSConnection(
        "localhost", int(PORT), context=ssl.create_default_context(cafile=CERTIFICATE)
    )
    connection.request("POST", f"/hooks/{target}", body.encode(), {"Content-Type": "application/json", **headers})
    response = connection.getresponse()
    return response.status, response.read().decode(), response.headers


def node(script, secret, body):
    command = [
        "node",
        "--input-type=module",
        "-e",
        f"const [secret, body] = process.argv.slice(1); {script}",
        secret,
        body,
    ]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def octokit(secret, body):
    return node("console.log(await (await import('@octokit/webhooks-methods')).sign(secret, body))", secret, body)


# Each function returns headers and body of the delivery `key` of an event `paid`, signed at the time `at`.


def github(secret, key, at, event="paid"):
    body = '{"city": "Köln"}'
    return {"X-Hub-Signature-256": octokit(secret, body), "X-GitHub-Delivery": key, "X-GitHub-Event": event}, body


def gitlab(secret, key, at):
    return {
        "X-Gitlab-Token": secret,
        "Idempotency-Key": key,
        "X-Gitlab-Event-UUID": "same",
        "X-Gitlab-Event": "paid",
    }, "{}"


def bitbucket(secret, key, at):
    # Bitbucket has no library. It signs as GitHub does.
    return {"X-Hub-Signature": octokit(secret, "{}"), "X-Request-UUID": key, "X-Event-Key": "paid"}, "{}"


def stripe_(secret, key, at):
    body = json.dumps({"id": key, "type": "paid"})
    return {"Stripe-Signature": stripe.WebhookSignature.generate_signature_header(body, secret, at) + ",v0=00"}, body


def slack(secret, key, at, body=None):
    body = body or json.dumps({"type": "event_callback", "event_id": key, "event": {"type": "paid"}})
    signature = SignatureVerifier(secret).generate_signature(timestamp=str(at), body=body)
    return {"X-Slack-Signature": signature, "X-Slack-Request-Timestamp": str(at)}, body


def shopify(secret, key, at):
    script = """await import('@shopify/shopify-api/adapters/node');
        console.log(await (await import('@shopify/shopify-api/runtime')).createSHA256HMAC(secret, body))"""
    return {
        "X-Shopify-Hmac-Sha256": node(script, secret, "{}"),
        "X-Shopify-Webhook-Id": key,
        "X-Shopify-Topic": "paid",
    }, "{}"


def twilio(secret, key, at):
    fields = {"To": "+49 30", "Body": "Grüße & Co", "EventType": "paid"}
    signature = RequestValidator(secret).compute_signature(f"https://localhost:{PORT}/hooks/twilio", fields)
    return {**FORM, "X-Twilio-Signature": signature, "I-Twilio-Idempotency-Token": key}, urlencode(fields)


def standard(secret, key, at):
    body, sent = '{"type": "paid"}', datetime.fromtimestamp(at, UTC)
    # A sender that changes its secret signs with the old one too.
    signatures = [standardwebhooks.Webhook(one).sign(key, sent, body) for one in ("whsec_b2xk", secret)]
    return {"webhook-id": key, "webhook-timestamp": str(at), "webhook-signature": " ".join(signatures)}, body


def check(name, sign):
    fleetctl("trigger", "create", name, "--webhook", "--sender", name, "--secret", SECRET, "--workflow", "hooks/echo")
    now = int(time.time())
    for key in ("1", "1", "2"):
        response = post(name, *sign(SECRET, key, now))
        assert response[0] == 202, (name, response)
    assert post(name, *sign(OTHER_SECRET, "3", now))[0] == 401, name
    headers, body = sign(SECRET, "3", now)
    if name != "gitlab":
        assert post(name, headers, body + " ")[0] == 401, f"{name} accepts a changed body"
    if name in ("stripe", "slack", "standard"):
        status, text, _ = post(name, *sign(SECRET, "3", now - 900))
        assert status == 401 and "signed time" in text, (name, text)
        headers, body = sign(SECRET, "1", now)
        assert post(name, {**headers, "X-Delivery-Id": "replay"}, body)[0] == 202
    jobs = fleetctl("job", "list", "--schedule", name)["jobs"]
    assert len(jobs) == 2, (name, jobs)
    data = fleetctl("job", "get", jobs[0]["jobId"])["input"][0]["data"]
    assert data["event"] == "paid" and SECRET not in json.dumps(data), data
    print(name)


for sender in (github, gitlab, bitbucket, stripe_, slack, shopify, twilio, standard):
    check(sender.__name__.rstrip("_"), sender)

NOW = int(time.time())
assert post("github", *github(SECRET, "9", NOW, "ping"))[:2] == (200, "pong")
assert post("slack", *slack(SECRET, "", NOW, '{"type": "url_verification", "challenge": "abc"}'))[:2] == (200, "abc")
assert post("slack", FORM, "ssl_check=1&token=x")[0] == 200
proof = post("standard", {"webhook-challenge": "abc"}, "")[2]["webhook-challenge-response"]
standardwebhooks.Webhook(SECRET).verify_endpoint_verification_response("abc", proof)
fired = [fleetctl("trigger", "get", name)["fired"] for name in ("github", "slack", "standard")]
assert fired == [2, 2, 2], "a handshake is no event"

signed, command = slack(SECRET, "", NOW, "command=%2Fdeploy&trigger_id=7")
assert post("slack", {**signed, **FORM}, command)[:2] == (200, ""), "Slack would show a body to the person"

signed, button = slack(SECRET, "", NOW, urlencode({"payload": '{"type": "block_actions", "trigger_id": "8"}'}))
assert [post("slack", {**signed, **FORM}, button)[0] for _ in range(2)] == [200, 200]
assert fleetctl("trigger", "get", "slack")["fired"] == 4, "the id of a button is in its payload"

validator = RequestValidator(SECRET)
path = f"twilio?bodySHA256={validator.compute_hash('[1]')}"
signed = {"X-Twilio-Signature": validator.compute_signature(f"https://localhost/hooks/{path}", {}, "HMAC_SHA256")}
assert post(path, signed, "[1]")[:2] == (202, "<Response/>")
assert post(path, signed, "[2]")[0] == 401
