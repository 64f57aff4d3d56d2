"""A mock of Microsoft Graph. Microsoft's types judge bodies and selected properties, but describe no addresses."""

import re
from urllib.parse import unquote, urlencode

from published_types import typed
from service import TOKEN, Reply, Service, page_of

SITE = "example.sharepoint.com,1,2"
ACCOUNT = "(?:me|users/[^/]+)"
ITEM = rf"(?:{ACCOUNT}/drive|sites/{SITE}/drive|drives/b!\d)/root(?::/([^:]+):)?"
TABLE = f"{ITEM}/workbook/tables/Orders"
ROUTES = {
    f"GET {ACCOUNT}(?:/mailFolders/inbox)?/messages": "list_messages",
    f"GET {ACCOUNT}/messages/([^/]+)": "get_message",
    f"GET {ACCOUNT}/messages/[^/]+/attachments": "list_attachments",
    rf"GET {ACCOUNT}/messages/[^/]+/attachments/(\d)/\$value": "get_attachment",
    f"POST {ACCOUNT}/sendMail": "send_mail",
    "GET sites/example.sharepoint.com:/sites/Sales%20EU": "get_site",
    f"GET sites/{SITE}/drives": "list_drives",
    f"GET {ITEM}": "get_item",
    f"GET {ITEM}/children": "list_children",
    f"GET {ITEM}/content": "download",
    f"PUT {ITEM}/content": "upload",
    f"GET {TABLE}/columns": "list_columns",
    f"GET {TABLE}/dataBodyRange": "get_range",
    f"POST {TABLE}/rows/add": "add_rows",
}


def graph_error(status, code, headers=None):
    return Reply({"error": typed("Graph.PublicError", {"code": code, "message": "Refused."})}, status, headers or {})


def selected(request, kind, entity):
    typed(f'Graph.{kind} & {{"@odata.type"?: string}}', entity)
    if "$select" not in request.query:
        return entity
    names = typed(f"(keyof Graph.{kind})[]", request.query["$select"].split(","))
    return {name: value for name, value in entity.items() if name in [*names, "@odata.type"]}


class Graph(Service):
    def __init__(self, storage):
        super().__init__()
        self.settings = {"auth": "bearer", "url": f"{self.url}/v1.0"}
        self.storage = storage
        self.messages = []
        # What the mailbox becomes after the next page.
        self.later_messages = []
        # Each has a kind, a name and its content.
        self.attachments = []
        self.sent = []
        self.files = {}
        self.shared_items = []
        self.columns = ["id", "name", "due"]
        self.range = {}
        self.added = []

    def respond(self, request):
        assert request.headers["Authorization"] == f"Bearer {TOKEN}"
        assert all(len(values) == 1 for values in request.parameters.values()), "a parameter is repeated"
        assert "/messages" not in request.path or 'IdType="ImmutableId"' in request.headers["Prefer"]
        for route, name in ROUTES.items():
            if match := re.fullmatch(route, f"{request.method} {request.path.removeprefix('/v1.0/')}"):
                reply = getattr(self, name)(request, *map(unquote, match.groups("")))
                reply.headers["request-id"] = str(len(self.requests))
                return reply
        raise AssertionError("there is no such route")

    def collection(self, request, kind, entities):
        entities, token = page_of(entities, request.query.get("$skiptoken"))
        content = {"value": [selected(request, kind, entity) for entity in entities]}
        if token:
            content["@odata.nextLink"] = f"{self.url}{request.path}?{urlencode(request.query | {'$skiptoken': token})}"
        return Reply(content)

    def list_messages(self, request):
        if request.query["$filter"].split()[0] != request.query["$orderby"].split()[0]:
            return graph_error(400, "InefficientFilter")
        messages = self.messages
        if before := re.search(r"receivedDateTime lt (\S+)", request.query["$filter"]):
            messages = [message for message in messages if message["receivedDateTime"] < before[1]]
        reply = self.collection(request, "Message", messages)
        self.messages = self.later_messages.pop() if self.later_messages else self.messages
        return reply

    def get_message(self, request, name):
        [message] = [message for message in self.messages if message["id"] == name]
        body = {"contentType": "html", "content": "<p>ä</p>"}
        if 'outlook.body-content-type="text"' in request.headers["Prefer"]:
            body = {"contentType": "text", "content": "ä\r\n"}
        return Reply(selected(request, "Message", message | {"body": body}))

    def list_attachments(self, request):
        attachments = [
            {"@odata.type": f"#microsoft.graph.{kind}Attachment", "id": str(index), "name": name, "size": 999}
            for index, (kind, name, _) in enumerate(self.attachments)
        ]
        return self.collection(request, "Attachment", attachments)

    def get_attachment(self, request, index):
        kind, _, content = self.attachments[int(index)]
        return graph_error(405, "ErrorInvalidRequest") if kind == "reference" else Reply(content)

    def send_mail(self, request):
        attachment = 'Graph.FileAttachment & {"@odata.type": "#microsoft.graph.fileAttachment"}'
        message = f'Omit<Graph.Message, "attachments"> & {{attachments: ({attachment})[]}}'
        self.sent.append(typed(f"{{message: {message}}}", request.json())["message"])
        return Reply(status=202)

    def get_site(self, request):
        return Reply(selected(request, "Site", {"id": SITE}))

    def list_drives(self, request):
        drives = [{"id": f"b!{index}", "name": name} for index, name in enumerate(["Documents", "Old", "Invoices"])]
        return self.collection(request, "Drive", drives)

    def item(self, path):
        facet = {"file": {}, "size": len(self.files[path])} if path in self.files else {"folder": {}}
        return {"id": "I", "name": path.split("/")[-1], "lastModifiedDateTime": "2025-03-31T08:00:00Z"} | facet

    def get_item(self, request, path):
        return Reply(selected(request, "DriveItem", self.item(path)))

    def list_children(self, request, folder):
        children = [self.item(path) for path in self.files if path.rpartition("/")[0] == folder]
        return self.collection(request, "DriveItem", children + self.shared_items)

    def download(self, request, path):
        if path not in self.files:
            return graph_error(404, "itemNotFound")
        self.storage.content = self.files[path]
        return Reply(status=302, headers={"Location": f"{self.storage.url}/download?tempauth=a"})

    def upload(self, request, path):
        if path in self.files and request.query.get("@microsoft.graph.conflictBehavior") == "fail":
            return graph_error(409, "nameAlreadyExists")
        self.files[path] = request.body
        return Reply(selected(request, "DriveItem", self.item(path)), 201)

    def list_columns(self, request, path):
        return self.collection(request, "WorkbookTableColumn", [{"name": name} for name in self.columns])

    def get_range(self, request, path):
        return Reply(selected(request, "WorkbookRange", self.range))

    def add_rows(self, request, path):
        rows = typed("Graph.WorkbookTableRow", request.json())["values"]
        assert {len(row) for row in rows} == {len(self.columns)}
        self.added += rows
        return Reply(selected(request, "WorkbookTableRow", {"index": 0, "values": rows}))
