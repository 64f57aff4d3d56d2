"""Prints the random values for one OAuth 2 authorization request, with the challenge of RFC 7636."""

import base64
import hashlib
import json
import secrets

verifier = secrets.token_urlsafe(72)
challenge = base64.urlsafe_b64encode(hashlib.sha256(verifier.encode()).digest()).decode().rstrip("=")
print(json.dumps({"state": secrets.token_urlsafe(32), "code_verifier": verifier, "code_challenge": challenge}))
