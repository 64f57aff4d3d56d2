"""Mocks of Google Sheets, Drive and Gmail."""

import base64
import email.policy
import re
from dataclasses import dataclass

from discovery import GoogleService, google_error
from service import Reply, page_of

TITLE = "Ada's / 100% A1!"
FOLDER = "application/vnd.google-apps.folder"


@dataclass
class Formula:
    text: str
    result: object = 0


def trimmed(items, empty):
    while items and items[-1] == empty:
        items.pop()
    return items


class Sheets(GoogleService):
    """One visible sheet, whose cells are `grid`."""

    api = "sheets.v4"
    # What somebody else makes of the grid just before a change arrives.
    concurrent_edit = list
    # The texts of values that have a format.
    displayed = {}

    def spreadsheets_get(self, request, spreadsheet):
        sheets = [{"sheetId": 0, "title": "Old", "hidden": True}, {"sheetId": 5, "title": TITLE}]
        return {"sheets": [{"properties": sheet} for sheet in sheets]}

    def values_get(self, request, spreadsheet, cells):
        title, first, last = re.fullmatch(r"'((?:[^']|'')*)'(?:!(\d+):(\d+))?", cells).groups()
        assert title.replace("''", "'") == TITLE
        rows = self.grid[int(first) - 1 : int(last)] if first else self.grid
        shown = "text" if request.query["valueRenderOption"] == "FORMULA" else "result"
        rows = [[getattr(cell, shown) if isinstance(cell, Formula) else cell for cell in row] for row in rows]
        if request.query["valueRenderOption"] == "FORMATTED_VALUE":
            rows = [[self.displayed.get(cell, str(cell)) for cell in row] for row in rows]
        return {"range": cells, "values": trimmed([trimmed(row, "") for row in rows], []) or None}

    def spreadsheets_batchUpdate(self, request, spreadsheet):
        changes = request.json()["requests"]
        assert changes
        self.grid = self.concurrent_edit(self.grid)
        for change in changes:
            [(kind, cells)] = change.items()
            start = cells | {"rowIndex": len(self.grid), "columnIndex": 0} if kind == "appendCells" else cells["start"]
            assert (start["sheetId"], cells["fields"]) == (5, "userEnteredValue")
            for row, content in enumerate(cells["rows"], start["rowIndex"]):
                for column, cell in enumerate(content["values"], start["columnIndex"]):
                    self.put(row, column, cell)
        return {"spreadsheetId": spreadsheet, "replies": [{} for _ in changes]}

    def put(self, row, column, cell):
        [(kind, value)] = cell.get("userEnteredValue", {"stringValue": ""}).items()
        self.grid += [[] for _ in range(len(self.grid), row + 1)]
        self.grid[row] += [""] * (column + 1 - len(self.grid[row]))
        self.grid[row][column] = Formula(value) if kind == "formulaValue" else value


class Drive(GoogleService):
    """A shared drive with the folder `shared`. Only requests that ask for shared drives see it."""

    api = "drive.v3"

    def __init__(self):
        super().__init__()
        self.files = {"shared": {"id": "shared", "name": "Shared", "mimeType": FOLDER, "driveId": "D", "parents": []}}
        self.contents = {}
        self.is_incomplete = False
        self.permissions = []

    def add(self, name, content=None, **more):
        file = {"id": f"f{len(self.files)}", "name": name, "mimeType": "application/pdf", "parents": ["shared"]} | more
        if content is not None:
            file["size"] = str(len(content))
        self.files[file["id"]] = file | {"modifiedTime": "2025-03-31T08:00:00.000Z", "webViewLink": f"{self.url}/view"}
        self.contents[file["id"]] = content
        return file["id"]

    def respond(self, request):
        # The document does not describe the second request of an upload.
        if (request.method, request.query.get("upload_id")) == ("PUT", "session"):
            opening, file = self.session
            return self.reply(opening, self.files[self.add(content=request.body, **file)], {"$ref": "File"})
        return super().respond(request)

    def files_get(self, request, file):
        if file not in self.files or request.query.get("supportsAllDrives") != "true":
            return google_error(404, "notFound")
        return Reply(self.contents[file]) if request.query.get("alt") == "media" else self.files[file]

    def files_export(self, request, file):
        return Reply(request.query["mimeType"].encode(), headers={"Content-Type": request.query["mimeType"]})

    def files_list(self, request):
        query = request.query
        if query["corpora"] != "drive":
            files, token = page_of(list(self.files.values()), query.get("pageToken"))
            return {"files": files, "nextPageToken": token, "incompleteSearch": self.is_incomplete}

        assert query["supportsAllDrives"] == query["includeItemsFromAllDrives"] == "true"
        assert (query["corpora"], query["driveId"]) == ("drive", "D")
        grammar = r"'(\w+)' in parents and trashed = false(?: and name = '((?:[^'\\]|\\['\\])*)')?"
        parent, name = re.fullmatch(grammar, query["q"]).groups()

        files = [file for file in self.files.values() if parent in file["parents"]]
        if name:
            files = [file for file in files if file["name"].lower() == re.sub(r"\\(.)", r"\1", name).lower()]
        files, token = page_of(files, query.get("pageToken"))
        return {"files": files, "nextPageToken": token, "incompleteSearch": self.is_incomplete}

    def files_create(self, request):
        if "uploadType" in request.query:
            return self.open_session(request, request.json())
        return self.files[self.add(**request.json())]

    def files_copy(self, request, file):
        copied = {name: self.files[file][name] for name in ["name", "parents"]} | request.json()
        return self.files[self.add(content=self.contents[file], **copied)]

    def files_update(self, request, file):
        if "uploadType" in request.query:
            return self.open_session(request, self.files[file])

        added, removed = (request.parameters.get(name, []) for name in ["addParents", "removeParents"])
        parents = [parent for parent in self.files[file]["parents"] + added if parent not in removed]
        assert len(parents) == 1, parents
        self.files[file] |= request.json() | {"parents": parents}
        return self.files[file]

    def files_delete(self, request, file):
        return Reply(status=204) if self.files.pop(file, None) else google_error(404, "notFound")

    def permissions_create(self, request, file):
        permission = request.json()
        assert "emailAddress" in permission or "sendNotificationEmail" not in request.query
        self.permissions.append(permission | {"id": f"p{len(self.permissions)}"})
        return self.permissions[-1]

    def permissions_list(self, request, file):
        permissions, token = page_of(self.permissions, request.query.get("pageToken"))
        return {"permissions": permissions, "nextPageToken": token}

    def permissions_get(self, request, file, permission):
        return next((other for other in self.permissions if other["id"] == permission), google_error(404, "notFound"))

    def permissions_delete(self, request, file, permission):
        self.permissions = [other for other in self.permissions if other["id"] != permission]
        return Reply(status=204)

    def open_session(self, request, file):
        assert (request.query["uploadType"], request.query["supportsAllDrives"]) == ("resumable", "true")
        self.session = (request, file)
        return Reply(headers={"Location": f"https://www.googleapis.com{request.path}?upload_id=session"})


class Gmail(GoogleService):
    """Python's `email` package builds the `inbox`, and parses the `sent` messages."""

    api = "gmail.v1"

    def __init__(self):
        super().__init__()
        self.inbox = {}
        self.attachments = []
        self.sent = []
        self.labels = {}

    def labels_list(self, request, user):
        system = [{"id": name, "name": name, "type": "system"} for name in ["INBOX", "UNREAD"]]
        return {"labels": [*system, {"id": "Label_1", "name": "Paid / 2025", "type": "user"}]}

    def messages_list(self, request, user):
        self.search = request.query
        names = list(self.inbox)
        token = request.query.get("pageToken")
        if wanted := re.fullmatch(r"rfc822msgid:(\S+)", request.query.get("q", "")):
            names = [name for name in names if self.inbox[name]["Message-ID"] == f"<{wanted[1]}>"]
        messages, token = page_of([{"id": name, "threadId": f"t-{name}"} for name in names], token)
        return {"messages": messages or None, "nextPageToken": token, "resultSizeEstimate": len(names)}

    def messages_get(self, request, user, name):
        payload = self.describe(self.inbox[name])
        if request.query.get("format") == "metadata":
            wanted = request.parameters["metadataHeaders"]
            payload = {"headers": [header for header in payload["headers"] if header["name"] in wanted]}
        return self.summary(name) | {"internalDate": "1743408000123", "snippet": "Start", "payload": payload}

    def summary(self, name):
        return {"id": name, "threadId": f"t-{name}", "labelIds": self.labels.get(name, ["INBOX", "UNREAD"])}

    def messages_modify(self, request, user, name):
        change = request.json()
        kept = [label for label in self.summary(name)["labelIds"] if label not in change["removeLabelIds"]]
        self.labels[name] = list(dict.fromkeys(kept + change["addLabelIds"]))
        return self.summary(name)

    def messages_trash(self, request, user, name):
        self.labels[name] = ["TRASH"]
        return self.summary(name)

    def describe(self, part):
        headers = [{"name": name, "value": str(value)} for name, value in part.items()]
        described = {"mimeType": part.get_content_type(), "filename": part.get_filename(""), "headers": headers}
        if part.is_multipart():
            return described | {"body": {"size": 0}, "parts": [self.describe(child) for child in part.iter_parts()]}

        content = part.get_payload(decode=True) if part.is_attachment() else part.get_content().encode()
        body = {"size": len(content), "data": base64.urlsafe_b64encode(content).decode()}
        if len(content) > 1000:
            self.attachments.append(body)
            body = {"size": len(content), "attachmentId": str(len(self.attachments) - 1)}
        return described | {"body": body}

    def attachments_get(self, request, user, message, attachment):
        return self.attachments[int(attachment)]

    def messages_send(self, request, user):
        for line in request.body.split(b"\r\n"):
            assert re.fullmatch(rb"[ -~]{0,998}", line) and (b"=?" not in line or len(line) <= 76), line
        message = email.message_from_bytes(request.body, policy=email.policy.strict)
        assert not [defect for part in message.walk() for header in part.values() for defect in header.defects]
        self.sent.append(message)
        return {"id": "sent1", "threadId": "thread1"}
