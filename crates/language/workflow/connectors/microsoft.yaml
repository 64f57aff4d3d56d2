name: microsoft
title: Microsoft 365
connection:
  auth: oauth
  url: https://graph.microsoft.com/v1.0
  tenant: common
  authorizeUrl: https://login.microsoftonline.com/{tenant}/oauth2/v2.0/authorize
  tokenUrl: https://login.microsoftonline.com/{tenant}/oauth2/v2.0/token
  scopes: offline_access Mail.Read Mail.Send Files.ReadWrite.All Sites.Read.All
  appScopes: https://graph.microsoft.com/.default
  # The address of the user whose mail and OneDrive the connection uses. Default: the person who signed in.
  account: ''

# SharePoint also throttles with the status 503, and then says for how long.
error: |-
  ${ ($response.content | objects | .error | objects | "\(.code): \(.message)") as $message
    | if $response.status == 503 and $response.headers["retry-after"] then {message: $message, status: 429} else $message end }

# `&name` marks an argument or a step, and `*name` repeats it in a later operation.
operations:
  mail.search:
    description: >-
      Finds messages, the newest first. Returns `count`, `more`, and `messages` with `id`, `messageId`, `from`, `fromName`, `to`, `cc`,
      `replyTo`, `subject`, `receivedAt`, `unread` and `flagged`.
    input:
      type: object
      additionalProperties: false
      properties:
        folder: {type: string, minLength: 1, default: inbox, description: 'A standard folder such as `archive`, an id, or `anywhere`.'}
        unread: {type: boolean, description: 'Only unread messages, or with false only read ones.'}
        from: {type: string, pattern: '^[^\s<>@]+@[^\s<>@]+$', description: Only messages from exactly this address.}
        subject: {type: string, minLength: 1, description: Only messages whose subject contains this text.}
        since: {type: string, pattern: '^\d{4}-\d\d-\d\d$', description: 'Only messages from this day (UTC) or later, such as 2025-03-31.'}
        limit: {type: integer, minimum: 1, description: 'The most messages to return. Without it, more than 500 are an error.'}
        omitIfNull:
          type: array
          items: {type: string, enum: [folder, unread, from, subject, since]}
          description: &omission The arguments for which `null` means not given. Otherwise a filter or target that is `null` is an error.
    steps:
      - &findAccount
        name: account
        set: ${ $connection.account // "" | if . == "" then "me" else "users/\(@uri)" end }
      - name: folder
        set: ${ .folder | if . == "anywhere" then $steps.account else "\($steps.account)/mailFolders/\(@uri)" end }
      # Graph sorts only by a property that comes first in the filter.
      - name: query
        set:
          $filter: |-
            ${ def quoted: "'" + gsub("'"; "''") + "'";
               [ "receivedDateTime ge \(.since // "1900-01-01")T00:00:00Z",
                 (.unread | values | "isRead eq \(not)"),
                 (.from | values | "from/emailAddress/address eq \(quoted)"),
                 (.subject | values | "contains(subject,\(quoted))") ] | join(" and ") }
          $orderby: receivedDateTime desc
          $select: id,internetMessageId,from,toRecipients,ccRecipients,replyTo,subject,receivedDateTime,isRead,flag
          $top: ${ [(.limit // 500) + 1, 500] | min }
      # Graph's link to the next page names a position, which moves when a message arrives or leaves. So the next page begins with
      # the second of the last message instead, unless that second fills the page. The link contains the query.
      - name: found
        request:
          url: ${ $page.link // "/\($steps.folder)/messages" }
          query: |-
            ${ if $page.link then {}
               elif $page then $steps.query | .["$filter"] += " and receivedDateTime lt \($page.before)"
               else $steps.query end }
          # An ordinary id changes when the message moves to another folder.
          headers: &stableIds {Prefer: IdType="ImmutableId"}
          confirm: &isList ${ $response.content.value | type == "array" }
          pages:
            items: ${ $response.content.value | map(select($page.seen[.id] | not)) }
            next: |-
              ${ $response.content | select(.["@odata.nextLink"])
                | (.value | map(.receivedDateTime | strings | .[:19]) | unique) as $seconds
                | {seen: ($page.seen + (.value | map({(.id): true}) | add))}
                  + if ($seconds | length) > 1 then {before: ($seconds[0] + "Z" | fromdate + 1 | todate)}
                    else {link: .["@odata.nextLink"]} end }
            limit: ${ .limit // 500 }
      - if: ${ .limit == null and $steps.found.more }
        fail: {message: 'more than 500 messages match; add a condition such as `since`, or set `limit` to get only the newest'}
      - &summarize
        name: messages
        set: |-
          ${ $steps.found.items // [$steps.message] | map({
            id,
            messageId: (.internetMessageId | if . then gsub("[<>]"; "") else null end),
            from: .from.emailAddress.address,
            fromName: .from.emailAddress.name,
            to: [.toRecipients[]?.emailAddress.address | values],
            cc: [.ccRecipients[]?.emailAddress.address | values],
            replyTo: [.replyTo[]?.emailAddress.address | values],
            subject: (.subject // ""),
            receivedAt: .receivedDateTime,
            unread: (.isRead | not),
            flagged: (.flag.flagStatus == "flagged") }) }
    output:
      messages: ${ $steps.messages }
      count: ${ $steps.messages | length }
      more: ${ $steps.found.more }

  mail.read:
    description: >-
      Reads a message and leaves it unread. Returns the fields of a search, `text`, `attachments` with `name`, `mediaType`, `size`
      and `path`, and `links`, the names of attachments that only link to a file.
    input:
      type: object
      additionalProperties: false
      required: [id]
      properties:
        id: {type: string, minLength: 1, description: The `id` from a search.}
        html: {type: boolean, default: false, description: Whether to return `html` as well.}
        saveTo: {type: string, format: path, minLength: 1, description: The folder for attachments. Each message gets a subfolder.}
        skipLinks: {type: boolean, default: false, description: Whether `saveTo` leaves out links. Otherwise a link is an error.}
    steps:
      - *findAccount
      - name: message
        request:
          url: /${ $steps.account }/messages/${ .id | @uri }
          headers: {Prefer: 'IdType="ImmutableId", outlook.body-content-type="text"'}
          confirm: &hasBody ${ $response.content.body.contentType }
      - *summarize
      - name: html
        if: ${ .html }
        request:
          url: /${ $steps.account }/messages/${ .id | @uri }
          query: {$select: body}
          headers: {Prefer: 'IdType="ImmutableId", outlook.body-content-type="html"'}
          confirm: *hasBody
          output: {html: '${ $response.content.body.content }'}
      # The message's `hasAttachments` ignores inline images.
      - name: attached
        request:
          url: ${ $page // "/\($steps.account)/messages/\(.id | @uri)/attachments?$select=id,name,contentType,size" }
          headers: *stableIds
          confirm: *isList
          pages: &pages
            items: ${ $response.content.value }
            next: ${ $response.content["@odata.nextLink"] }
            limit: ${ .limit }
      - name: files
        set: ${ $steps.attached.items | map(select(.["@odata.type"] | endswith(".referenceAttachment") | not)) }
      - name: links
        set: ${ $steps.attached.items - $steps.files | map(.name) }
      - if: ${ .saveTo != null and $steps.links != [] and (.skipLinks | not) }
        fail:
          message: 'the attachments ${ $steps.links } are only links, and cannot be saved; set `skipLinks: true` to save the others'
      # Ids may differ only in case, which Windows ignores. Each digit of the suffix marks the capitals and slashes of four characters.
      - name: subfolder
        set: |-
          ${ .id[-200:]
            | gsub("[^A-Za-z0-9+=_-]"; "_") + "-" + ([scan(".{1,4}")
                | reduce explode[] as $code (0; . * 2 + (if $code == 47 or ($code >= 65 and $code <= 90) then 1 else 0 end))
                | "0123456789abcdef"[.:. + 1]] | join("")) }
      - name: saved
        if: ${ .saveTo != null }
        each: ${ $steps.files | to_entries }
        request:
          url: /${ $steps.account }/messages/${ .id | @uri }/attachments/${ $item.value.id | @uri }/$value
          headers: *stableIds
          accept: [200]
          saveTo: |-
            ${ def safe: gsub("[/\\\\:*?\"<>|[:cntrl:]]"; "_") | until(utf8bytelength <= 200; .[1:]);
               "\(.saveTo | rtrimstr("/"))/\($steps.subfolder)/\($item.key + 1)-\($item.value.name // "" | safe)" }
          confirm: ${ $response.headers["request-id"] }
    output: |-
      ${ $steps.messages[0] + $steps.html + {
        text: ($steps.message.body.content // "" | split("\r\n") | join("\n")),
        attachments: ($steps.files | to_entries
          | map($steps.saved[.key] as $saved | .value | {name, mediaType: .contentType, size: ($saved.size // .size), path: $saved.path})),
        links: $steps.links } }

  mail.send:
    description: Sends a message. Returns `recipients`.
    input:
      type: object
      additionalProperties: false
      properties:
        to: {type: [string, array], items: {type: string}, description: 'The recipients, as a list or separated by commas.'}
        cc: {type: [string, array], items: {type: string}, description: The recipients of copies.}
        bcc: {type: [string, array], items: {type: string}, description: The recipients that the others do not see.}
        replyTo: {type: [string, array], items: {type: string}, description: The address for replies.}
        subject: {type: string, maxLength: 255, description: The subject.}
        text: {type: string, description: The content as plain text.}
        html: {type: string, description: 'The content as HTML, in place of `text`.'}
        attachments: {type: [string, array], items: {type: string}, format: path, description: 'Files to attach, at most 3 MB in all.'}
    steps:
      - *findAccount
      - if: ${ .text != null and .html != null }
        fail: {message: 'Microsoft 365 takes `text` or `html`, but not both'}
      - if: ${ [.to, .cc, .bcc, .replyTo, .subject] | any(.. | strings; test("[\r\n]")) }
        fail: {message: an address or the subject contains a line break}
      # Each mailbox is ada@example.com, Ada <ada@example.com> or "Lovelace, Ada" <ada@example.com>.
      - name: mailboxes
        set: |-
          ${ def mailbox:
               (capture("^\"(?<name>(?:[^\"\\\\]|\\\\.)*)\"\\s*<(?<address>.*)>$") | .name |= gsub("\\\\(?<sign>.)"; .sign))
               // capture("^(?<name>[^<>@]*?)\\s*<(?<address>.*)>$") // {name: "", address: .};
             {to, cc, bcc, replyTo}
             | map_values([.. | strings | scan("(?:\"(?:[^\"\\\\]|\\\\.)*\"|[^,])+")
                 | gsub("^\\s+|\\s+$"; "") | select(. != "") | mailbox]) }
      - name: invalid
        set: ${ [$steps.mailboxes[][].address | select(test("^[A-Za-z0-9.!#$%&'*+/=?^_`{|}~-]+@[A-Za-z0-9.-]+$") | not)] }
      - if: ${ $steps.invalid != [] }
        fail: {message: '`${ $steps.invalid[0] }` is not a mail address in ASCII; put quotes around a name that has a comma or an @'}
      - name: recipients
        set: ${ $steps.mailboxes | .to + .cc + .bcc | map(.address) }
      - if: ${ $steps.recipients == [] }
        fail: {message: 'the message has no recipient; set `to`, `cc` or `bcc`'}
      - name: sizes
        each: ${ [.attachments | .. | strings] }
        file: {path: '${ $item }'}
      - if: ${ [$steps.sizes[].size] | add > 3000000 }
        fail: {message: the attachments exceed 3 MB; send a link from `microsoft.drive.upload` instead}
      - name: files
        each: ${ [.attachments | .. | strings] }
        file: {path: '${ $item }', content: true}
      - request:
          method: POST
          url: /${ $steps.account }/sendMail
          json:
            message: |-
              ${ def recipients: map({emailAddress: (if .name == "" then {address} else . end)});
                 { toRecipients: ($steps.mailboxes.to | recipients),
                   ccRecipients: ($steps.mailboxes.cc | recipients),
                   bccRecipients: ($steps.mailboxes.bcc | recipients),
                   replyTo: ($steps.mailboxes.replyTo | recipients),
                   subject: (.subject // ""),
                   body: {contentType: (if .html then "html" else "text" end), content: (.html // .text // "")},
                   attachments: ($steps.files
                     | map({"@odata.type": "#microsoft.graph.fileAttachment", name, contentType: .mediaType, contentBytes: .base64})) } }
          confirm: ${ $response.status == 202 and $response.headers["request-id"] }
    output:
      recipients: ${ $steps.recipients }

  drive.list:
    description: >-
      Lists a folder of OneDrive or SharePoint. Returns `count`, `more`, and `entries` with `id`, `path`, `name`, `type`, `size`,
      `modified` and `url`. The type is `file`, `folder`, or `other`, such as for a notebook.
    input:
      type: object
      additionalProperties: false
      properties:
        site: &site {type: string, minLength: 1, description: 'A site such as example.sharepoint.com/sites/Sales. Default: OneDrive.'}
        library: &library {type: string, minLength: 1, description: 'The name of a document library. Default: the standard one.'}
        path: {type: string, default: /, description: The folder.}
        limit: {type: integer, minimum: 1, description: 'The most entries to return. Default: all.'}
        omitIfNull:
          type: array
          items: {type: string, enum: [site, library, path]}
          description: *omission
    steps:
      - {name: path, set: '${ .path | split("/") - [""] }'}
      - *findAccount
      - &findSite
        name: site
        if: ${ .site != null }
        request:
          url: /sites/${ .site | ltrimstr("https://") | split("/") - [""] | map(@urid | @uri) | join("/") | sub("/"; ":/") }
          query: {$select: id}
          confirm: &hasId ${ $response.content.id }
          output: sites/${ $response.content.id }
      - &listLibraries
        name: libraries
        if: ${ .library != null }
        request:
          url: ${ $page // "/\($steps.site // $steps.account)/drives?$select=id,name" }
          confirm: *isList
          pages:
            items: ${ $response.content.value }
            next: ${ $response.content["@odata.nextLink"] }
      - &requireLibrary
        if: ${ .library != null and (.library | IN($steps.libraries.items[].name) | not) }
        fail: {message: 'there is no library `${ .library }`; the libraries are ${ [$steps.libraries.items[].name] }', status: 404}
      # A colon would end the path in the address.
      - &checkPath
        if: ${ any($steps.path[]; test("^\\.\\.?$|[:\\\\]")) }
        fail: {message: 'a path in OneDrive or SharePoint cannot contain a colon, a backslash, or the names `.` and `..`'}
      - &locateItem
        name: item
        set: |-
          ${ .library as $library
            | (first($steps.libraries.items[]? | select(.name == $library) | "drives/\(.id)") // "\($steps.site // $steps.account)/drive")
              + if $steps.path == [] then "/root" else "/root:/\($steps.path | map(@uri) | join("/")):" end }
      # Graph lists a file as an empty folder.
      - name: folder
        request:
          url: /${ $steps.item }
          query: {$select: 'id,file'}
          confirm: *hasId
      - if: ${ $steps.folder.file != null }
        fail: {message: '`${ .path }` is not a folder'}
      - name: listed
        request:
          url: ${ $page // "/\($steps.item)/children?$select=id,name,file,folder,remoteItem,size,lastModifiedDateTime,webUrl" }
          confirm: *isList
          pages: *pages
    output:
      entries: |-
        ${ $steps.listed.items | map({
          id,
          path: ($steps.path + [.name] | join("/")),
          name,
          type: (if .folder or .remoteItem.folder then "folder" elif .file or .remoteItem.file then "file" else "other" end),
          size,
          modified: .lastModifiedDateTime,
          url: .webUrl }) }
      count: ${ $steps.listed.items | length }
      more: ${ $steps.listed.more }

  drive.download:
    description: Copies a file to the robot. Returns `path`, `size` and `sha256`.
    input:
      type: object
      additionalProperties: false
      required: [from, to]
      properties:
        site: *site
        library: *library
        from: {type: string, pattern: '[^/]$', description: The path of the file.}
        to: {type: string, format: path, description: Its path on the robot. A path that ends with a slash receives it under its name.}
        omitIfNull: &omitDrive
          type: array
          items: {type: string, enum: [site, library]}
          description: *omission
    steps:
      - {name: path, set: '${ .from | split("/") - [""] }'}
      - *findAccount
      - *findSite
      - *listLibraries
      - *requireLibrary
      - *checkPath
      - *locateItem
      - name: file
        request:
          url: /${ $steps.item }
          query: {$select: 'id,size'}
          confirm: *hasId
      - name: saved
        request:
          url: /${ $steps.item }/content
          accept: [200]
          saveTo: ${ if .to | endswith("/") then .to + ($steps.path | last) else .to end }
          # SharePoint lists another size for some documents.
          confirm: |-
            ${ $response.size == $steps.file.size or $response.headers["content-disposition"]
              or ($response.headers["content-type"] | . != null and (test("^text/|json") | not)) }
    output: ${ $steps.saved }

  drive.upload:
    description: Copies a file of at most 250 MB from the robot. Returns `id`, `path`, `size` and `url`.
    input:
      type: object
      additionalProperties: false
      required: [from, to]
      properties:
        site: *site
        library: *library
        from: {type: string, format: path, description: The file on the robot.}
        to: {type: string, minLength: 1, description: Its new path. A path that ends with a slash receives it under its name.}
        overwrite: {type: boolean, default: false, description: Whether to replace an existing file.}
        omitIfNull: *omitDrive
    steps:
      - name: file
        file: {path: '${ .from }'}
      - if: ${ $steps.file.size > 250000000 }
        fail: {message: 'the file has ${ $steps.file.size } bytes, and an upload to Microsoft 365 may have 250 MB'}
      - name: path
        set: ${ if .to | endswith("/") then .to + $steps.file.name else .to end | split("/") - [""] }
      - *findAccount
      - *findSite
      - *listLibraries
      - *requireLibrary
      - *checkPath
      - *locateItem
      - name: uploaded
        request:
          method: PUT
          url: /${ $steps.item }/content?@microsoft.graph.conflictBehavior=${ if .overwrite then "replace" else "fail" end }
          sendFile: ${ .from }
          confirm: ${ $response.content | .id and .name }
    output: '${ $steps.uploaded | {id, path: ($steps.path | join("/")), size, url: .webUrl} }'

  excel.read:
    description: Reads a table of a workbook. Returns `columns`, `rows`, `rowNumbers`, `count` and `total`.
    input:
      type: object
      additionalProperties: false
      required: [path, table]
      properties:
        site: *site
        library: *library
        path: &workbook {type: string, pattern: '[^/]$', description: The path of the xlsx file.}
        table: &table {type: string, minLength: 1, description: 'The name of the table, such as Table1.'}
        formatted: {type: boolean, default: false, description: 'Whether to return all values as the displayed text, such as 01234 or 5%.'}
        offset: {type: integer, minimum: 0, default: 0, description: How many rows to skip below the header.}
        limit: {type: integer, minimum: 1, description: 'The most rows to return. Default: all.'}
        omitIfNull: *omitDrive
    steps:
      - {name: path, set: '${ .path | split("/") - [""] }'}
      - *findAccount
      - *findSite
      - *listLibraries
      - *requireLibrary
      - *checkPath
      - *locateItem
      # Excel keeps the names of a table's columns filled and distinct.
      - &readHeader
        name: header
        request:
          url: ${ $page // "/\($steps.item)/workbook/tables/\(.table | @uri)/columns?$select=name" }
          confirm: *isList
          pages:
            items: ${ $response.content.value | map(.name) }
            next: ${ $response.content["@odata.nextLink"] }
      # A name keeps the spaces around it only if nothing else distinguishes it.
      - &nameColumns
        name: columns
        set: |-
          ${ $steps.header.items | map(gsub("^\\s+|\\s+$"; ""))
            | ([""] + (group_by(.) | map(select(length > 1) | first))) as $unclear
            | to_entries | map(if [.value] - $unclear == [] then $steps.header.items[.key] else .value end) }
      - name: range
        request:
          url: /${ $steps.item }/workbook/tables/${ .table | @uri }/dataBodyRange
          query: {$select: 'values,text,numberFormat,rowIndex'}
          confirm: ${ $response.content.rowIndex }
      - if: ${ ($steps.range.values[0] | length) != ($steps.columns | length) }
        fail: {message: 'the table is too large, or its columns have just changed; use `microsoft.drive.download` and `sheet.read`'}
      # The value of a date or time is a count of days, so the result has its displayed text.
      - name: isDateFormat
        set: |-
          ${ [$steps.range.numberFormat | unique[][]] | unique
            | map({(.): (gsub("\"[^\"]*\"|[\\\\_*].|\\[[^\\]hms][^\\]]*\\]"; "") | test("[dmyhs]"; "i"))}) | add }
    output: |-
      ${ .formatted as $formatted | $steps.range as $range
        | def cell($row; $column):
            $range
            | if $formatted or ($steps.isDateFormat[.numberFormat[$row][$column]] and (.values[$row][$column] | type == "number"))
              then .text else .values end
            | .[$row][$column] | if . == "" then null else . end;
          [$range.values | to_entries[] | select(any(.value[]; . != "")) | .key] as $all
        | $all[.offset:][:.limit] as $chosen
        | ($steps.columns | to_entries) as $columns
        | { columns: $steps.columns,
            rows: [$chosen[] as $row | [$columns[] | {(.value): cell($row; .key)}] | add],
            rowNumbers: [$chosen[] + $range.rowIndex + 1],
            count: ($chosen | length),
            total: ($all | length) } }

  excel.append:
    description: Adds rows to a table of a workbook. Returns `count`.
    input:
      type: object
      additionalProperties: false
      required: [path, table, rows]
      properties:
        site: *site
        library: *library
        path: *workbook
        table: *table
        rows:
          type: array
          description: 'Rows, as objects by header. Text stays text.'
          items:
            type: object
            minProperties: 1
            additionalProperties:
              type: [string, number, boolean, 'null', object]
              additionalProperties: false
              required: [formula]
              properties:
                formula: {type: string, pattern: '^=', description: A formula.}
        formulas:
          type: array
          items: {type: string}
          description: 'The columns in which `rows` may have a formula, such as {"formula": "=A1"}.'
        omitIfNull: *omitDrive
    steps:
      # Data from outside, such as the body of a webhook, can have the shape of a formula.
      - each: ${ ([.rows[] | to_entries[] | select(.value | type == "object") | .key] | unique) - (.formulas // []) }
        fail: {message: 'a row has a formula in the column `${ $item }`; if you intend that, list the column in `formulas`'}
      - {name: path, set: '${ .path | split("/") - [""] }'}
      - *findAccount
      - *findSite
      - *listLibraries
      - *requireLibrary
      - *checkPath
      - *locateItem
      - *readHeader
      - *nameColumns
      - name: unknown
        set: ${ (.rows | add // {} | keys) - $steps.columns }
      - if: ${ $steps.unknown != [] }
        fail: {message: 'the table lacks the columns ${ $steps.unknown }; it has ${ $steps.columns }'}
      - if: ${ .rows != [] }
        request:
          method: POST
          url: /${ $steps.item }/workbook/tables/${ .table | @uri }/rows/add
          json:
            # Excel reads a value as if it were typed, so text needs an apostrophe. With null, a calculated column keeps its formula.
            values: |-
              ${ def cell:
                   if type == "object" then .formula
                   elif (type == "string" and . != "") or (tostring | test("^-?[0-9]{16,}$")) then "'\(.)"
                   else . end;
                 .rows | map([.[$steps.columns[]] | cell]) }
          confirm: ${ $response.content.index }
    output:
      count: ${ .rows | length }
