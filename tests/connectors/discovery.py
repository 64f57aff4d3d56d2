"""The base of Google's mocks. The discovery documents of Google's client judge each request and successful reply."""

import email.policy
import json
import re
from pathlib import Path
from urllib.parse import unquote

from case import installed
from service import TOKEN, Reply, Service

DOCUMENTS = installed("FLEET_CONNECTORS_PYTHON_DIR") / "googleapiclient/discovery_cache/documents"
CONNECTOR = (Path(__file__).parent / "../../crates/language/workflow/connectors/google.yaml").read_text()
TYPES = {"string": [str], "boolean": [bool], "integer": [int], "number": [int, float]}
TYPES |= {"array": [list], "object": [dict]}


def google_error(status, reason):
    return Reply({"error": {"code": status, "message": reason, "errors": [{"reason": reason}]}}, status)


def methods_of(resource):
    yield from resource.get("methods", {}).values()
    for child in resource.get("resources", {}).values():
        yield from methods_of(child)


def parse_mask(tokens):
    """The tokens of `a,b(c)` as {"a": {}, "b": {"c": {}}}."""
    mask = {}
    for token in tokens:
        if token == ")":
            break
        mask[token.rstrip("(")] = parse_mask(tokens) if token.endswith("(") else {}
    return mask


def split_upload(request):
    """The metadata and the message of a multipart upload."""
    head = f"Content-Type: {request.headers['Content-Type']}\r\n\r\n".encode()
    upload = email.message_from_bytes(head + request.body, policy=email.policy.strict)
    types = [part.get_content_type() for part in [upload, *upload.iter_parts()]]
    assert types == ["multipart/related", "application/json", "message/rfc822"], types

    # The parser does not keep the bytes of an inner message.
    content = request.body.split(f"\r\n--{upload.get_boundary()}".encode())[1].partition(b"\r\n\r\n")[2]
    return json.loads(upload.get_payload(0).get_content()), content


class GoogleService(Service):
    """A subclass names its `api`, and has a function such as `files_list` for each method."""

    def __init__(self):
        super().__init__()
        self.document = json.loads((DOCUMENTS / f"{self.api}.json").read_text())
        self.settings = {"auth": "bearer", "url": self.url}

    def respond(self, request):
        assert request.headers["Authorization"] == f"Bearer {TOKEN}"
        method, values = self.find_method(request)
        assert set(method["scopes"]) & set(CONNECTOR.split()), "the connector asks for no scope of this method"
        # The test overrides the host, so only the file can show it.
        hosts = re.findall(rf"url: (https://[^/]+/){'/'.join(request.path.split('/')[1:3])}/", CONNECTOR)
        assert set(hosts) == {self.document["rootUrl"]}, hosts

        self.check_query(request, self.document["parameters"] | method["parameters"])
        if request.query.get("uploadType") == "multipart":
            assert method["mediaUpload"]["protocols"]["simple"]["multipart"]
            request.metadata, request.body = split_upload(request)
            self.check(request.metadata, method["request"])
        elif request.query.get("uploadType") == "media":
            assert f"{request.headers.get_content_maintype()}/*" in method["mediaUpload"]["accept"]
            assert len(request.body) <= int(method["mediaUpload"]["maxSize"])
        elif request.body:
            self.check(request.json(), method.get("request", {"type": "object", "properties": {}}))

        reply = getattr(self, "_".join(method["id"].split(".")[-2:]))(request, *values)
        return reply if isinstance(reply, Reply) else self.reply(request, reply, method["response"])

    def find_method(self, request):
        for method in methods_of(self.document):
            path = f"/{self.document['servicePath']}{method['path']}"
            if "uploadType" in request.query:
                path = method["mediaUpload"]["protocols"]["simple"]["path"] if "mediaUpload" in method else ""
            match = re.fullmatch(re.sub(r"\{.*?\}", "([^/:]+)", path), request.path)
            if match and method["httpMethod"] == request.method:
                return method, map(unquote, match.groups())
        raise AssertionError("the document has no such method")

    def check_query(self, request, parameters):
        for name, values in request.parameters.items():
            parameter = parameters[name]
            assert parameter["location"] == "query" and (len(values) == 1 or parameter["repeated"]), name
            for value in values:
                self.check(value if parameter["type"] == "string" else json.loads(value), parameter)
        for name, parameter in parameters.items():
            assert name in request.parameters or parameter["location"] == "path" or not parameter.get("required"), name

    def resolve(self, schema):
        return self.document["schemas"][schema["$ref"]] if "$ref" in schema else schema

    def check(self, value, schema):
        schema = self.resolve(schema)
        if schema["type"] == "any":
            return
        assert type(value) in TYPES[schema["type"]] and value in schema.get("enum", [value]), (value, schema)
        assert "maximum" not in schema or value <= int(schema["maximum"]), (value, schema)

        if isinstance(value, list):
            for item in value:
                self.check(item, schema["items"])
        if isinstance(value, dict):
            for name, member in value.items():
                self.check(member, schema["properties"][name])

    def reply(self, request, content, schema):
        """The content with only the `fields` of the request."""
        content = {name: value for name, value in content.items() if value is not None}
        self.check(content, schema)
        mask = parse_mask(iter(re.findall(r"[^,()]+\(?|\)", request.query.get("fields", ""))))
        return Reply(self.masked(content, mask, schema))

    def masked(self, value, mask, schema):
        if not mask:
            return value
        if isinstance(value, list):
            return [self.masked(item, mask, schema["items"]) for item in value]
        members = self.resolve(schema)["properties"]
        assert mask.keys() <= members.keys(), mask
        return {name: self.masked(value[name], mask[name], members[name]) for name in mask if name in value}
