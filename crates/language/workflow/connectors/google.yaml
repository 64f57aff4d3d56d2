name: google
title: Google
connection:
  auth: oauth
  hosts: https://sheets.googleapis.com https://www.googleapis.com https://gmail.googleapis.com
  # Without this query, Google issues no refresh token.
  authorizeUrl: https://accounts.google.com/o/oauth2/v2/auth?access_type=offline&prompt=consent
  tokenUrl: https://oauth2.googleapis.com/token
  scopes: >-
    https://www.googleapis.com/auth/spreadsheets
    https://www.googleapis.com/auth/drive
    https://www.googleapis.com/auth/gmail.modify

# Drive and Gmail report rate limits with the status 403.
error: |-
  ${ $response.content | objects | .error | objects | {
    message,
    status: (if any(.errors[]?; .reason | IN("rateLimitExceeded", "userRateLimitExceeded")) then 429 else .code end)
  } }

# `&name` marks an argument or a step, and `*name` repeats it in a later operation.
operations:
  sheets.read:
    description: Reads a sheet. Returns `sheet`, `columns`, `rows`, `rowNumbers`, `count` and `total`.
    input:
      type: object
      additionalProperties: false
      required: [spreadsheet]
      properties:
        spreadsheet: &spreadsheet {type: string, pattern: '^[A-Za-z0-9_-]+$', description: The id that follows /d/ in its address.}
        sheet: &sheet {type: string, description: 'The name of the sheet. Default: the first visible one.'}
        firstRow: &firstRow {type: integer, minimum: 1, default: 1, description: The row of the header.}
        formatted: {type: boolean, default: false, description: 'Whether to return all values as the displayed text, such as 01234 or 5%.'}
        offset: {type: integer, minimum: 0, default: 0, description: How many rows to skip below the header.}
        limit: {type: integer, minimum: 1, description: 'The most rows to return. Default: all.'}
        omitIfNull: &omitSheet
          type: array
          items: {type: string, enum: [sheet]}
          description: &omission The arguments for which `null` means not given. Otherwise a filter or target that is `null` is an error.
    steps:
      - &findSheet
        name: sheet
        request:
          url: https://sheets.googleapis.com/v4/spreadsheets/{spreadsheet}
          query: {fields: 'sheets(properties(sheetId,title,hidden))'}
          confirm: ${ $response.content.sheets[0].properties }
          output: |-
            ${ .sheet as $wanted | [$response.content.sheets[].properties]
              | {titles: map(.title)} + (
                  map(select(if $wanted then .title == $wanted else .hidden | not end)
                    | {title, id: (.sheetId // 0), range: ("'" + (.title | gsub("'"; "''")) + "'")})
                  | first) }
      - &requireSheet
        if: ${ $steps.sheet.title == null }
        fail: {message: 'there is no sheet `${ .sheet }`; the sheets are ${ $steps.sheet.titles }', status: 404}
      - &locateHeader
        name: headerRange
        set: ${ $steps.sheet.range }!${ .firstRow }:${ .firstRow }
      # The header and all rows below it. `sheets.append` needs them only if it has found no header.
      - &readGrid
        name: grid
        if: ${ $steps.header == null }
        request:
          url: https://sheets.googleapis.com/v4/spreadsheets/${ .spreadsheet }/values/${ $steps.sheet.range | @uri }
          query: &rendering
            valueRenderOption: ${ if .formatted then "FORMATTED_VALUE" else "UNFORMATTED_VALUE" end }
            dateTimeRenderOption: FORMATTED_STRING
          confirm: &hasRange ${ $response.content.range }
          output: ${ ($response.content.values // [])[.firstRow - 1:] }
      - &requireHeader
        if: ${ $steps.grid[0] == [] }
        fail: {message: 'row ${ .firstRow } is empty; set `firstRow` to the row of the header'}
      # A header such as 19% has the same name with and without `formatted`.
      - &readDisplayedHeader
        name: displayedHeader
        if: ${ ($steps.header // $steps.grid)[0] // [] | any(type != "string") }
        request:
          url: https://sheets.googleapis.com/v4/spreadsheets/${ .spreadsheet }/values/${ $steps.headerRange | @uri }
          query: {valueRenderOption: FORMATTED_VALUE}
          confirm: *hasRange
          output: ${ $response.content.values[0] }
      # A blank third name becomes column3, and a second `name` becomes name_2. An empty sheet gets the keys of the new rows.
      - &nameColumns
        name: columns
        set: |-
          ${ ($steps.header // $steps.grid) as $grid
            | ($steps.displayedHeader // $grid[0]) as $header
            | if $grid == [] then .rows // [] | add // {} | keys_unsorted else
                [range($grid | map(length) | max) | $header[.] | if . == null then "" else tostring | gsub("^\\s+|\\s+$"; "") end]
                | . as $written
                | reduce to_entries[] as {key: $index, value: $name} ([];
                    (if $name == "" then "column\($index + 1)" else $name end) as $base
                    | (. + ($written - [$name])) as $taken
                    | . + [first(($base, "\($base)_\(range(2; infinite))") | select([.] - $taken != []))])
              end }
    output: |-
      ${ .firstRow as $firstRow
        | ($steps.grid | to_entries[1:] | map(select(any(.value[]; . != "")))) as $all
        | $all[.offset:][:.limit] as $chosen
        | ($steps.columns | to_entries) as $columns
        | { sheet: $steps.sheet.title,
            columns: $steps.columns,
            rows: [$chosen[].value as $cells | [$columns[] | {(.value): ($cells[.key] | if . == "" then null else . end)}] | add],
            rowNumbers: [$chosen[].key + $firstRow],
            count: ($chosen | length),
            total: ($all | length) } }

  sheets.append:
    description: Adds rows below the last row. An empty sheet also gets a header. Returns `sheet` and `count`.
    input:
      type: object
      additionalProperties: false
      required: [spreadsheet, rows]
      properties:
        spreadsheet: *spreadsheet
        sheet: *sheet
        firstRow: *firstRow
        rows: &rows
          type: array
          description: 'Rows, as objects by header. Text stays text.'
          items:
            type: object
            minProperties: 1
            additionalProperties:
              type: [string, number, boolean, 'null', object]
              additionalProperties: false
              required: [formula]
              properties: {formula: {type: string, pattern: '^=', description: A formula.}}
        formulas: &formulas
          type: array
          items: {type: string}
          description: 'The columns in which `rows` may have a formula, such as {"formula": "=A1"}.'
        omitIfNull: *omitSheet
    steps:
      # Data from outside, such as the body of a webhook, can have the shape of a formula.
      - &refuseFormulas
        each: ${ ([.rows[] | to_entries[] | select(.value | type == "object") | .key] | unique) - (.formulas // []) }
        fail: {message: 'a row has a formula in the column `${ $item }`; if you intend that, list the column in `formulas`'}
      - *findSheet
      - *requireSheet
      - *locateHeader
      - name: header
        request:
          url: https://sheets.googleapis.com/v4/spreadsheets/${ .spreadsheet }/values/${ $steps.headerRange | @uri }
          query: *rendering
          confirm: *hasRange
          output: ${ $response.content.values }
      - *readGrid
      - *requireHeader
      - *readDisplayedHeader
      - *nameColumns
      - &requireColumns
        if: ${ (.rows | add // {} | keys) - $steps.columns != [] }
        fail: {message: 'the sheet lacks the columns ${ (.rows | add | keys) - $steps.columns }; it has ${ $steps.columns }'}
      - name: matched
        set: '${ .rows | map({row: ., at: []}) }'
      # Cells with a type keep text as text. A cell that already has its value is not written, so its formula or date stays.
      # `values.append` is not used, because it guesses where the table is, and shifts columns if it guesses wrong.
      - &planChanges
        name: changes
        set: |-
          ${ def cell:
               if . == null or . == "" then {} else type as $type | {userEnteredValue: (
                 if $type == "object" then {formulaValue: .formula}
                 elif $type == "boolean" then {boolValue: .}
                 elif $type == "number" and (tostring | test("^-?[0-9]{16,}$") | not) then {numberValue: .}
                 else {stringValue: tostring} end)} end;
             def cells: {rows: map({values: map(cell)}), fields: "userEnteredValue"};
             . as {$key, $firstRow}
             | def put($row; $column):
                 {sheetId: $steps.sheet.id, rowIndex: ($firstRow - 1 + $row), columnIndex: $column} as $start
                 | {updateCells: ([.] | cells + {start: $start})};
             [ (select($steps.grid == [] and .rows != []) | $steps.columns | put(0; 0)),
               ( $steps.matched[] | .row as $row | .at[] as $at
                 | $steps.columns | to_entries[] as {key: $column, value: $name}
                 | select($name != $key and ($row | has($name)) and ($row[$name] | cell) != ($steps.grid[$at][$column] | cell))
                 | select(($row[$name] // "") == "" or $row[$name] != $steps.displayed[$at][$column])
                 | [$row[$name]] | put($at; $column) ),
               ( [$steps.matched[] | select(.at == []) | [.row[$steps.columns[]]]] | select(. != [])
                 | {appendCells: (cells + {sheetId: $steps.sheet.id})} ) ] }
      # Google applies all changes of a request, or none.
      - &applyChanges
        if: ${ $steps.changes != [] }
        request:
          method: POST
          url: https://sheets.googleapis.com/v4/spreadsheets/{spreadsheet}:batchUpdate
          json: {requests: '${ $steps.changes }'}
          confirm: &isApplied ${ $response.content.spreadsheetId }
      # Google has neither locks nor conditional changes, so a change by somebody else can only be detected afterwards.
      # It matters to rows with a key, and to a call that has written the header.
      - &detectConflicts
        name: conflicts
        if: ${ $steps.changes != [] and $steps.grid != null }
        request:
          url: https://sheets.googleapis.com/v4/spreadsheets/${ .spreadsheet }/values/${ $steps.sheet.range | @uri }
          query: *rendering
          confirm: *hasRange
          output: |-
            ${ .key as $key | (($steps.columns | index([$key])) // 0) as $column
              | ($response.content.values // [])[.firstRow - 1:] as $grid
              | [$grid | to_entries[1:][] | {at: .key, key: (.value[$column] | values | tostring)}]
              | (group_by(.key) | map({(.[0].key): map(.at)}) | add) as $places
              | ($steps.grid[0] // []) as $header
              | (($grid[0] // [])[:$header | length] != $header) as $hasOtherColumns
              | [ $steps.matched[] | select(.key)
                  | select($hasOtherColumns or ($places[.key] | length != 1) or (.at != [] and .at != $places[.key]))
                  | .key ]
              | [ (select(. != []) | "the keys \(.[:10] | tojson) may be repeated, or their values may be in other cells"),
                  (select($steps.grid == [] and ($grid | length) > ($steps.matched | length) + 1)
                    | "the new header may not fit all rows")
                  | "the sheet changed during the call, so \(.); check its version history" ] }
      - &refuseConflicts
        each: ${ $steps.conflicts }
        fail: {status: 409, message: '${ $item }'}
    output: '${ {sheet: $steps.sheet.title, count: (.rows | length)} }'

  sheets.update:
    description: Changes the given cells of the rows with the same key. A missing row is an error. Returns `sheet` and `count`.
    input: &keyedRows
      type: object
      additionalProperties: false
      required: [spreadsheet, key, rows]
      properties:
        spreadsheet: *spreadsheet
        sheet: *sheet
        firstRow: *firstRow
        key: {type: string, minLength: 1, description: The column that identifies a row. Its values are compared as text.}
        rows: *rows
        formulas: *formulas
        omitIfNull: *omitSheet
    steps:
      - &requireKeys
        if: ${ .key as $key | any(.rows[][$key]; . == null or . == "" or type == "object") }
        fail: {message: 'each row needs a value for its key `${ .key }`'}
      - *refuseFormulas
      - *findSheet
      - *requireSheet
      - *locateHeader
      - *readGrid
      - *requireHeader
      - *readDisplayedHeader
      - *nameColumns
      - *requireColumns
      # Rows that were read with `formatted` must find their keys, and must not turn numbers into text.
      - &readDisplayed
        name: displayed
        request:
          url: https://sheets.googleapis.com/v4/spreadsheets/${ .spreadsheet }/values/${ $steps.sheet.range | @uri }
          query: {valueRenderOption: FORMATTED_VALUE}
          confirm: *hasRange
          output: ${ ($response.content.values // [])[.firstRow - 1:] }
      # `at` lists the rows of the grid that have the key. If they only display it, `key` becomes their value.
      - &matchRows
        name: matched
        set: |-
          ${ def text: if type == "number" then tostring | sub("\\.0+$"; "") else tostring end;
             if .rows == [] then [] else
               .key as $key | ($steps.columns | index([$key])) as $column
               | def places:
                   [to_entries[1:][] | {at: .key, key: (.value[$column] | values | tostring)}]
                   | group_by(.key) | map({(.[0].key): map(.at)}) | add;
                 ($steps.grid | places) as $places
               | ($steps.displayed | places) as $displayed
               | .rows | map({row: ., key: (.[$key] | text)}
                   | .at = (($places[.key] // []) + ($displayed[.row[$key] | strings] // []) | unique)
                   | if .at == [] then . else .key = ($steps.grid[.at[0]][$column] | tostring) end)
             end }
      - &findRepeatedKeys
        name: repeated
        set: ${ $steps.matched | group_by(.key) | map(select(length > 1 or (.[0].at | length > 1)) | .[0].key) }
      - &refuseRepeatedKeys
        if: ${ $steps.repeated != [] }
        fail: {message: 'the keys ${ $steps.repeated[:10] } occur more than once in the sheet or in `rows`', status: 409}
      - if: ${ any($steps.matched[]; .at == []) }
        fail:
          message: the sheet lacks the keys ${ [$steps.matched[] | select(.at == []) | .key][:10] }; `google.sheets.upsert` adds rows
          status: 404
      # The text "12" for a cell that displays 12.4 as 12 may be the old value or a new one. With all its digits, it is both.
      - &refuseRoundedTexts
        each: |-
          ${ def digits: sub("[eE][-+]?[0-9]+$"; "") | gsub("[^0-9]"; "") | gsub("^0+|0+$"; "");
             .key as $key
             | [ $steps.matched[] | .row as $row | .at[] as $at
                 | $steps.columns | to_entries[] as {key: $column, value: $name}
                 | ($row[$name] | strings | select($name != $key and . == $steps.displayed[$at][$column])) as $text
                 | $steps.grid[$at][$column] | numbers | select(tostring != $text and (tostring | digits) != ($text | digits))
                 | "a cell in `\($name)` displays \(.) as \($text | tojson), so that text may mean the old number or a new one" ] }
        fail: {message: '${ $item }; pass a number, or omit the column', status: 409}
      - *planChanges
      - if: ${ $steps.changes != [] }
        request:
          method: POST
          url: https://sheets.googleapis.com/v4/spreadsheets/{spreadsheet}:batchUpdate
          repeatable: true
          # The changes name rows by their positions, which may have moved by the time of a repetition.
          startsOver: true
          json: {requests: '${ $steps.changes }'}
          confirm: *isApplied
      - *detectConflicts
      - *refuseConflicts
    output: '${ {sheet: $steps.sheet.title, count: (.rows | length)} }'

  sheets.upsert:
    description: Updates the rows whose key exists, and appends the others. Returns `sheet`, `count`, `updated` and `appended`.
    input: *keyedRows
    steps:
      - *requireKeys
      - *refuseFormulas
      - *findSheet
      - *requireSheet
      - *locateHeader
      - *readGrid
      - *requireHeader
      - *readDisplayedHeader
      - *nameColumns
      - *requireColumns
      - *readDisplayed
      - *matchRows
      - *findRepeatedKeys
      - *refuseRepeatedKeys
      - *refuseRoundedTexts
      - *planChanges
      - *applyChanges
      - *detectConflicts
      - *refuseConflicts
    output: |-
      ${ { sheet: $steps.sheet.title,
           count: (.rows | length),
           updated: ($steps.matched | map(select(.at != [])) | length),
           appended: ($steps.matched | map(select(.at == [])) | length) } }

  drive.list:
    description: >-
      Lists a folder. Returns `count`, `more`, and `entries` with the fields of `drive.info`.
    input:
      type: object
      additionalProperties: false
      properties:
        folder: &folder {type: string, pattern: '^[A-Za-z0-9_-]+$', default: root, description: The id of a folder or shared drive.}
        name: {type: string, minLength: 1, description: Only entries with exactly this name.}
        limit: &entryLimit {type: integer, minimum: 1, description: 'The most entries to return. Default: all.'}
        omitIfNull: &omitPlace {type: array, items: {type: string, enum: [folder, name]}, description: *omission}
    steps:
      - {name: name, set: '${ .name }'}
      # A search alone may show an inaccessible folder as empty.
      - &findFolder
        name: folder
        request: &folderRequest
          url: https://www.googleapis.com/drive/v3/files/{folder}
          query: {supportsAllDrives: true, fields: 'id,mimeType,driveId,trashed'}
          confirm: &isFile ${ $response.content.mimeType }
      - &requireFolder
        if: ${ $steps.folder | . != null and (.mimeType != "application/vnd.google-apps.folder" or .trashed == true) }
        fail: {message: '`${ .folder }` is not a folder, or is in the trash'}
      - &listFolder
        name: listed
        request: &listing
          url: https://www.googleapis.com/drive/v3/files
          query:
            q: |-
              ${ def quoted: "'" + gsub("(?<sign>['\\\\])"; "\\\(.sign)") + "'";
                 ["\($steps.folder.id | quoted) in parents", "trashed = false", ($steps.name | values | "name = \(quoted)")]
                 | join(" and ") }
            corpora: ${ if $steps.folder.driveId then "drive" else "user" end }
            driveId: ${ $steps.folder.driveId }
            supportsAllDrives: true
            includeItemsFromAllDrives: true
            orderBy: name
            fields: &listFields
              nextPageToken,incompleteSearch,files(id,name,mimeType,size,createdTime,modifiedTime,webViewLink,webContentLink,parents,description,starred,trashed,shared)
            pageSize: 1000
            pageToken: ${ $page }
          confirm: &isFileList ${ $response.content.files | type == "array" }
          pages: &filePages
            items: |-
              ${ $response.content | if .incompleteSearch then error("Google returned an incomplete list") else .files end
                | map(select(.name == ($steps.name // .name))) }
            next: ${ $response.content.nextPageToken }
            limit: ${ .limit }
      - &describeFiles
        name: entries
        set: |-
          ${ $steps.listed.items // [$steps.file] | map({
               id, name,
               type: (if .mimeType == "application/vnd.google-apps.folder" then "folder" else "file" end),
               mediaType: .mimeType,
               size: (.size | if . then tonumber else null end),
               created: .createdTime,
               modified: .modifiedTime,
               url: .webViewLink,
               downloadUrl: .webContentLink,
               parents: (.parents // []),
               description,
               starred: (.starred == true),
               trashed: (.trashed == true),
               shared: (.shared == true) }) }
    output: &entries '${ {entries: $steps.entries, count: ($steps.entries | length), more: $steps.listed.more} }'

  drive.search:
    description: Finds files in all folders. Returns the same as `drive.list`.
    input:
      type: object
      additionalProperties: false
      required: [query]
      properties:
        query: {type: string, pattern: '\S', description: "A condition in Drive's query language, such as name contains 'invoice'."}
        trashed: {type: boolean, default: false, description: Whether to search the trash too.}
        sharedDrives: {type: boolean, default: true, description: Whether to search shared drives too.}
        limit: *entryLimit
    steps:
      - name: listed
        request:
          url: https://www.googleapis.com/drive/v3/files
          query:
            q: ${ "(\(.query))" + if .trashed then "" else " and trashed = false" end }
            corpora: ${ if .sharedDrives then "allDrives" else "user" end }
            supportsAllDrives: true
            includeItemsFromAllDrives: ${ .sharedDrives }
            # Google refuses to sort a search in the content.
            orderBy: ${ if .query | contains("fullText") then null else "name" end }
            fields: *listFields
            pageSize: 1000
            pageToken: ${ $page }
          confirm: *isFileList
          pages: *filePages
      - *describeFiles
    output: *entries

  drive.info:
    description: >-
      Describes a file or folder. Returns `id`, `name`, `type`, `mediaType`, `size`, `created`, `modified`, `url`, `downloadUrl`,
      `parents`, `description`, `starred`, `trashed` and `shared`.
    input: &oneFile
      type: object
      additionalProperties: false
      required: [file]
      properties:
        file: &file {type: string, pattern: '^[A-Za-z0-9_-]+$', description: The `id` of the file or folder.}
    steps:
      - &findFile
        name: file
        request:
          url: https://www.googleapis.com/drive/v3/files/{file}
          query: &fileQuery
            supportsAllDrives: true
            fields: &fileFields id,name,mimeType,size,createdTime,modifiedTime,webViewLink,webContentLink,parents,description,starred,trashed,shared
          confirm: *isFile
      - *describeFiles
    output: &entry ${ $steps.entries[0] }

  drive.makeFolder:
    description: Creates a folder, even if another has its name. Returns the same as `drive.info`.
    input:
      type: object
      additionalProperties: false
      required: [name]
      properties:
        name: {type: string, minLength: 1, description: Its name.}
        folder: *folder
        description: {type: string, description: The description that Drive shows.}
        omitIfNull: *omitPlace
    steps:
      - *findFolder
      - *requireFolder
      - name: file
        request:
          method: POST
          url: https://www.googleapis.com/drive/v3/files
          query: *fileQuery
          json: '${ {name, description, mimeType: "application/vnd.google-apps.folder", parents: [$steps.folder.id]} }'
          confirm: *isFile
      - *describeFiles
    output: *entry

  drive.copy:
    description: Copies a file, even if another has the new name. Returns the same as `drive.info`.
    input: &newPlace
      type: object
      additionalProperties: false
      required: [file]
      properties:
        file: *file
        folder: {type: string, pattern: '^[A-Za-z0-9_-]+$', description: 'The id of the new folder. Default: the present one.'}
        name: {type: string, minLength: 1, description: The new name.}
        omitIfNull: *omitPlace
    steps:
      - &findNewFolder {name: folder, if: '${ .folder != null }', request: *folderRequest}
      - *requireFolder
      - name: file
        request:
          method: POST
          url: https://www.googleapis.com/drive/v3/files/{file}/copy
          query: *fileQuery
          json: '${ {name, parents: (if $steps.folder then [$steps.folder.id] else null end)} }'
          confirm: *isFile
      - *describeFiles
    output: *entry

  drive.move:
    description: Moves or renames a file or folder. Returns the same as `drive.info`.
    input: *newPlace
    steps:
      - if: ${ .folder == null and .name == null }
        fail: {message: 'give `folder`, `name` or both'}
      - *findNewFolder
      - *requireFolder
      - name: parents
        if: ${ .folder != null }
        request:
          url: https://www.googleapis.com/drive/v3/files/{file}
          query: *fileQuery
          confirm: *isFile
          output: |-
            ${ ($response.content.parents // []) as $old | {added: ([$steps.folder.id] - $old), removed: ($old - [$steps.folder.id])}
              | map_values(if . == [] then null else join(",") end) }
      - name: file
        request:
          method: PATCH
          url: https://www.googleapis.com/drive/v3/files/{file}
          query:
            supportsAllDrives: true
            fields: *fileFields
            addParents: ${ $steps.parents.added }
            removeParents: ${ $steps.parents.removed }
          repeatable: true
          startsOver: true
          json: {name: '${ .name }'}
          confirm: *isFile
      - *describeFiles
    output: *entry

  drive.delete:
    description: Moves a file or folder to the trash. Returns its `id`.
    input:
      type: object
      additionalProperties: false
      required: [file]
      properties:
        file: *file
        permanent: {type: boolean, default: false, description: 'Whether to delete it for good, with all its content.'}
    steps:
      - *findFile
      - if: ${ .permanent | not }
        request:
          method: PATCH
          url: https://www.googleapis.com/drive/v3/files/{file}
          query: *fileQuery
          repeatable: true
          json: {trashed: true}
          confirm: ${ $response.content.trashed }
      - if: ${ .permanent }
        request:
          method: DELETE
          url: https://www.googleapis.com/drive/v3/files/{file}
          query: {supportsAllDrives: true}
          repeatable: true
          # It has just existed, so an earlier attempt has deleted it.
          accept: [404]
          confirm: &isDeleted ${ $response.status == 204 or $response.content.error.code == 404 }
    output: {id: '${ .file }'}

  drive.permissions:
    description: >-
      Lists who can use a file or folder. Returns `count`, and `permissions` with `id`, `type`, `role`, `address`, `domain`, `name`,
      `expires` and `deleted`.
    input: *oneFile
    steps:
      - name: granted
        request:
          url: https://www.googleapis.com/drive/v3/files/{file}/permissions
          query:
            supportsAllDrives: true
            fields: nextPageToken,permissions(id,type,role,emailAddress,domain,displayName,expirationTime,deleted)
            pageToken: ${ $page }
          confirm: ${ $response.content.permissions | type == "array" }
          pages: {items: '${ $response.content.permissions }', next: '${ $response.content.nextPageToken }'}
      - &describePermissions
        name: permissions
        set: |-
          ${ $steps.granted | .items // [.]
            | map({id, type, role, address: .emailAddress, domain, name: .displayName, expires: .expirationTime, deleted: (.deleted == true)}) }
    output: '${ {permissions: $steps.permissions, count: ($steps.permissions | length)} }'

  drive.share:
    description: Lets others use a file or folder. Returns the fields of a permission, and the file's `url`.
    input:
      type: object
      additionalProperties: false
      required: [file]
      properties:
        file: *file
        type: {type: string, enum: [user, group, domain, anyone], default: user, description: 'Who gets access. `anyone` is everybody who has the link.'}
        to: {type: string, minLength: 1, description: 'The address of the user or group, or the domain.'}
        role: {type: string, enum: [reader, commenter, writer], default: reader, description: What they may do.}
        notify: {type: boolean, default: true, description: Whether Google sends mail to a user or group.}
        text: {type: string, description: A message in that mail.}
    steps:
      - if: ${ (.type == "anyone") != (.to == null) }
        fail: {message: 'give `to` for a user, group or domain, and omit it for `anyone`'}
      - {name: hasAddress, set: '${ .type | IN("user", "group") }'}
      - *findFile
      - name: granted
        request:
          method: POST
          url: https://www.googleapis.com/drive/v3/files/{file}/permissions
          query:
            supportsAllDrives: true
            fields: id,type,role,emailAddress,domain,displayName,expirationTime,deleted
            sendNotificationEmail: ${ if $steps.hasAddress then .notify else null end }
            emailMessage: ${ if $steps.hasAddress and .notify then .text else null end }
          json: '${ {type, role, (if $steps.hasAddress then "emailAddress" else "domain" end): .to} }'
          confirm: ${ $response.content | .id and .role }
      - *describePermissions
    output: '${ $steps.permissions[0] + {url: $steps.file.webViewLink} }'

  drive.unshare:
    description: Removes a permission from a file or folder. Returns its `id`.
    input:
      type: object
      additionalProperties: false
      required: [file, permission]
      properties:
        file: *file
        permission: {type: string, pattern: '^[A-Za-z0-9_-]+$', description: The `id` of the permission.}
    steps:
      - request:
          url: https://www.googleapis.com/drive/v3/files/{file}/permissions/{permission}
          query: {supportsAllDrives: true}
          confirm: ${ $response.content.id }
      - request:
          method: DELETE
          url: https://www.googleapis.com/drive/v3/files/{file}/permissions/{permission}
          query: {supportsAllDrives: true}
          repeatable: true
          accept: [404]
          confirm: *isDeleted
    output: {id: '${ .permission }'}

  drive.download:
    description: Copies a file to the robot. Returns `path`, `size` and `sha256`.
    input:
      type: object
      additionalProperties: false
      required: [from, to]
      properties:
        from: {type: string, pattern: '^[A-Za-z0-9_-]+$', description: The `id` of the file.}
        to: {type: string, format: path, description: Its path on the robot. A path that ends with a slash receives it under its name.}
        format: {type: string, enum: [pdf, docx, xlsx, pptx, txt], description: 'The format for a file of Google Docs, Sheets or Slides.'}
    steps:
      - name: file
        request:
          url: https://www.googleapis.com/drive/v3/files/{from}
          query: {supportsAllDrives: true, fields: 'name,mimeType,size,trashed'}
          confirm: *isFile
      - if: ${ $steps.file.trashed == true }
        fail: {message: '`${ $steps.file.name }` is in the trash; restore it, or correct the id in `from`', status: 404}
      - if: ${ $steps.file.mimeType | test("google-apps.(folder|shortcut)$") }
        fail: {message: '`${ $steps.file.name }` is a folder or a shortcut; give the id of a file'}
      - if: ${ ($steps.file.mimeType | startswith("application/vnd.google-apps.")) != (.format != null) }
        fail: {message: "the file has the type ${ $steps.file.mimeType }; set `format` for Google's own types, and only for them"}
      # A name in Drive may contain slashes.
      - name: path
        set: |-
          ${ ([$steps.file.name, .format | values] | join(".") | gsub("[/\\\\:*?\"<>|[:cntrl:]]|^\\.+$"; "_")) as $name
            | if .to | endswith("/") then .to + $name else .to end }
      - name: copied
        if: ${ .format == null }
        request:
          url: https://www.googleapis.com/drive/v3/files/{from}
          query: {supportsAllDrives: true, alt: media}
          accept: [200]
          saveTo: ${ $steps.path }
          confirm: ${ $response.size == ($steps.file.size | tonumber) }
      - name: exportType
        if: ${ .format != null }
        set: |-
          ${ { pdf: "application/pdf",
               docx: "application/vnd.openxmlformats-officedocument.wordprocessingml.document",
               xlsx: "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
               pptx: "application/vnd.openxmlformats-officedocument.presentationml.presentation",
               txt: "text/plain" }[.format] }
      - name: exported
        if: ${ .format != null }
        request:
          url: https://www.googleapis.com/drive/v3/files/{from}/export
          query: {mimeType: '${ $steps.exportType }'}
          accept: [200]
          saveTo: ${ $steps.path }
          # Google does not promise to name the requested type.
          confirm: ${ $response.headers["content-type"] | . != null and (test("html|json") | not) }
    output: ${ $steps.copied // $steps.exported }

  drive.upload:
    description: Copies a file to a folder. Returns `id`, `name`, `size` and `url`.
    input:
      type: object
      additionalProperties: false
      required: [from]
      properties:
        from: {type: string, format: path, description: The file on the robot.}
        folder: *folder
        name: {type: string, minLength: 1, description: 'Its name in Drive. Default: that of the file.'}
        overwrite: {type: boolean, default: false, description: Whether to replace the content of a file with this name.}
        omitIfNull: *omitPlace
    steps:
      - name: file
        file: {path: '${ .from }'}
      - {name: name, set: '${ .name // $steps.file.name }'}
      - *findFolder
      - *requireFolder
      # Drive itself would add a second file with the same name.
      - *listFolder
      - if: ${ $steps.listed.items | length > 1 or any(.mimeType | startswith("application/vnd.google-apps.")) }
        fail: {message: '`${ $steps.name }` names several files, a folder or a Google document; choose another `name`', status: 409}
      - if: ${ $steps.listed.items != [] and (.overwrite | not) }
        fail: {message: '`${ $steps.name }` exists; set `overwrite: true` to replace it', status: 409}
      # These two requests only return the address for the content.
      - name: creation
        if: ${ $steps.listed.items == [] }
        request:
          method: POST
          url: https://www.googleapis.com/upload/drive/v3/files
          query: &session {uploadType: resumable, supportsAllDrives: true, fields: 'id,name,size,webViewLink'}
          repeatable: true
          json: {name: '${ $steps.name }', parents: ['${ $steps.folder.id }']}
          confirm: &hasSession ${ $response.headers.location }
          output: ${ $response.headers.location }
      - name: replacement
        if: ${ $steps.listed.items != [] }
        request:
          method: PATCH
          url: https://www.googleapis.com/upload/drive/v3/files/${ $steps.listed.items[0].id | @uri }
          query: *session
          repeatable: true
          json: {}
          confirm: *hasSession
          output: ${ $response.headers.location }
      - name: uploaded
        request:
          method: PUT
          url: ${ $steps.creation // $steps.replacement }
          sendFile: ${ .from }
          confirm: ${ $response.content | .id and .size }
      # Drive cannot reserve a name, so a parallel upload can only be detected afterwards.
      - name: relisted
        if: ${ $steps.listed.items == [] }
        request: *listing
      - if: ${ any(($steps.relisted.items // [])[]; .id != $steps.uploaded.id) }
        fail: {message: 'the folder changed during the call, and has several files named `${ $steps.name }`; remove or rename all but one'}
    output: '${ $steps.uploaded | {id, name, size: (.size | tonumber), url: .webViewLink} }'

  gmail.search:
    description: >-
      Finds messages, the newest first. Returns `count`, `more`, and `messages` with `id`, `messageId`, `from`, `fromName`, `to`, `cc`,
      `replyTo`, `subject`, `receivedAt`, `unread`, `flagged`, `threadId`, `snippet`, `labels`, and the `headers` `from`, `to`, `cc` and `date`.
    input:
      type: object
      additionalProperties: false
      properties:
        folder: {type: string, minLength: 1, default: inbox, description: 'A label, or `anywhere`, which includes spam and trash.'}
        unread: {type: boolean, description: 'Only unread messages, or with false only read ones.'}
        from: {type: string, pattern: '[^\s"]', description: Only messages from this sender.}
        subject: {type: string, pattern: '[^\s"]', description: Only messages whose subject contains these whole words.}
        since: {type: string, pattern: '^\d{4}-\d\d-\d\d$', description: 'Only messages from this day (UTC) or later, such as 2025-03-31.'}
        query: {type: string, minLength: 1, description: "Further conditions as in Gmail's search box, such as has:attachment."}
        limit: {type: integer, minimum: 1, maximum: 500, description: 'The most messages to return, up to 500. Without it, more than 500 are an error.'}
        omitIfNull: {type: array, items: {type: string, enum: [folder, unread, from, subject, since, query]}, description: *omission}
    steps:
      # A search for a misspelled label would find nothing.
      - name: labels
        request:
          url: https://gmail.googleapis.com/gmail/v1/users/me/labels
          confirm: &isLabelList ${ $response.content.labels | type == "array" }
          output: '${ $response.content.labels | map({(.id | ascii_downcase): .id}) + map({(.name | ascii_downcase): .id}) | {anywhere: null} + add }'
      - if: ${ .folder | ascii_downcase | in($steps.labels) | not }
        fail: {message: 'there is no label `${ .folder }`; the labels are ${ $steps.labels | keys }', status: 404}
      - name: found
        request:
          url: https://gmail.googleapis.com/gmail/v1/users/me/messages
          query:
            labelIds: ${ $steps.labels[.folder | ascii_downcase] }
            includeSpamTrash: ${ .folder | ascii_downcase | IN("anywhere", "spam", "trash") }
            # A phrase cannot contain quotes, and Gmail ignores punctuation. It would read a date as Pacific time.
            q: |-
              ${ def phrase: "\"" + gsub("[\"“”„\\\\\\s]+"; " ") + "\"";
                 [ (.unread | values | if . then "is:unread" else "is:read" end),
                   (.from | values | "from:" + phrase),
                   (.subject | values | "subject:" + phrase),
                   (.since | values | "after:\(. + "T00:00:00Z" | fromdate)"),
                   (.query | values | "(\(.))") ] | join(" ") }
            maxResults: ${ .limit // 500 }
            pageToken: ${ $page }
          confirm: &isMessageList ${ $response.content | .messages or .resultSizeEstimate or . == {} }
          pages:
            items: ${ $response.content.messages // [] }
            next: ${ $response.content.nextPageToken }
            limit: ${ .limit // 500 }
      - if: ${ .limit == null and $steps.found.more }
        fail: {message: 'more than 500 messages match; add a condition such as `since`, or set `limit` to get only the newest'}
      - name: fetched
        each: ${ $steps.found.items }
        request:
          url: https://gmail.googleapis.com/gmail/v1/users/me/messages/${ $item.id | @uri }
          query: {format: metadata, metadataHeaders: [Message-ID, From, To, Cc, Reply-To, Subject, Date]}
          # A message may have been deleted since the search.
          accept: [404]
          confirm: ${ $response.content | .internalDate or .error.code == 404 }
      - &summarize
        name: messages
        set: |-
          ${ def header($name): [.payload.headers[]? | select(.name | ascii_downcase == $name) | .value];
             def addresses:
               join(",") | gsub("\"(?:[^\"\\\\]|\\\\.)*\"|\\([^()]*\\)"; "")
               | [split(",")[] | [scan("[^\\s<>:;]+@[^\\s<>:;]+")] | last | values];
             def name: capture("^\\s*\"?(?<name>.*?)\"?\\s*<[^<>]*>\\s*$").name | select(. != "") | gsub("\\\\(?<sign>.)"; .sign);
             [$steps.fetched] | flatten | map(select(.error == null) | {
               id,
               messageId: (header("message-id") | map(gsub("[<>\\s]"; "")) | first),
               from: (header("from") | addresses | last),
               fromName: (header("from") | map(name) | last),
               to: (header("to") | addresses),
               cc: (header("cc") | addresses),
               replyTo: (header("reply-to") | addresses),
               subject: (header("subject")[0] // ""),
               receivedAt: (.internalDate | tonumber / 1000 | floor | todate),
               unread: any(.labelIds[]?; . == "UNREAD"),
               flagged: any(.labelIds[]?; . == "STARRED"),
               threadId,
               snippet: (.snippet // ""),
               labels: (.labelIds // []),
               headers: ([("from", "to", "cc", "date") as $name | {($name): (header($name) | join(", "))}] | add) }) }
    output: '${ {messages: $steps.messages, count: ($steps.messages | length), more: $steps.found.more} }'

  gmail.read:
    description: >-
      Reads a message and leaves it unread. Returns the fields of a search, `text`, and `attachments` with `id`, `name`,
      `mediaType`, `size` and `path`.
    input:
      type: object
      additionalProperties: false
      required: [id]
      properties:
        id: &messageId {type: string, pattern: '^[A-Za-z0-9_-]+$', description: The `id` from a search.}
        html: {type: boolean, default: false, description: Whether to return `html` as well.}
        saveTo: {type: string, format: path, minLength: 1, description: 'The folder for attachments, which are saved as ID/NUMBER-NAME.'}
    steps:
      - name: fetched
        request:
          url: https://gmail.googleapis.com/gmail/v1/users/me/messages/{id}
          confirm: ${ $response.content | .internalDate and .payload }
      - *summarize
      # The parts of one `section` are versions of the same content.
      - name: parts
        set: |-
          ${ def isContainer: .parts != null and .body.attachmentId == null;
             def isSequence: isContainer and (.mimeType | ascii_downcase) != "multipart/alternative";
             [ [$steps.fetched.payload | recurse(select(isSequence) | .parts[]) | select(isSequence | not)]
               | to_entries[] | .key as $section
               | .value | recurse(select(isContainer) | .parts[]) | select(isContainer | not)
               | {name: (.filename // ""), mediaType: (.mimeType | ascii_downcase), section: $section} + .body
               | .isBody = (.name == "" and (.mediaType | IN("text/plain", "text/html"))) ] }
      # Gmail delivers attachments and long bodies separately.
      - name: separate
        each: ${ .saveTo as $folder | $steps.parts | map(select(.isBody or $folder != null) | .attachmentId | values) }
        request:
          url: https://gmail.googleapis.com/gmail/v1/users/me/messages/${ .id }/attachments/${ $item | @uri }
          confirm: ${ $response.content | .size == 0 or (.size and .data) }
          output: '${ {($item): ($response.content.data // "")} }'
      # Gmail converts bodies to UTF-8, whatever charset their headers name. Other bytes do not survive a round trip.
      - name: decoded
        set: |-
          ${ $steps.parts | map(select(.isBody)
            | (if .attachmentId then ($steps.separate | add)[.attachmentId] else .data // "" end
              | split("-") | join("+") | split("_") | join("/")) as $base64
            | ($base64 | @base64d) as $text
            | {section, mediaType, content: ($text | split("\r\n") | join("\n")), isIntact: ($text | @base64 | startswith($base64))}) }
      - if: ${ any($steps.decoded[]; .isIntact | not) }
        fail: {message: 'the text of the message is not valid UTF-8; read it in Gmail, or with `email.read`'}
      # A section that has only HTML gets the text of that. The names are those of the characters 160 to 255.
      - name: bodies
        set: |-
          ${ (("nbsp iexcl cent pound curren yen brvbar sect uml copy ordf laquo not shy reg macr deg plusmn sup2 sup3 acute "
                 + "micro para middot cedil sup1 ordm raquo frac14 frac12 frac34 iquest Agrave Aacute Acirc Atilde Auml Aring "
                 + "AElig Ccedil Egrave Eacute Ecirc Euml Igrave Iacute Icirc Iuml ETH Ntilde Ograve Oacute Ocirc Otilde Ouml "
                 + "times Oslash Ugrave Uacute Ucirc Uuml Yacute THORN szlig agrave aacute acirc atilde auml aring aelig ccedil "
                 + "egrave eacute ecirc euml igrave iacute icirc iuml eth ntilde ograve oacute ocirc otilde ouml divide oslash "
                 + "ugrave uacute ucirc uuml yacute thorn yuml ") | split(" ")[:-1] | to_entries | map({(.value): (.key + 160)}) | add + {
                 amp: 38, lt: 60, gt: 62, quot: 34, apos: 39, zwnj: 8204, ndash: 8211, mdash: 8212, lsquo: 8216, rsquo: 8217, sbquo: 8218,
                 ldquo: 8220, rdquo: 8221, bdquo: 8222, bull: 8226, hellip: 8230, euro: 8364, trade: 8482, minus: 8722 }) as $codes
            | def code:
                $codes[.] // (select(startswith("#") and test("^#([0-9]+|[xX][0-9a-fA-F]+)$")) | ascii_downcase
                  | (if .[1:2] == "x" then 16 else 10 end) as $base
                  | reduce (explode[1:] - [120])[] as $digit (0; . * $base + ($digit - 48) % 39))
                | select(. > 0 and . < 55296 or . > 57343 and . < 1114112);
              def afterAmpersand: split(";") as $parts
                | ([$parts[:-1][0] | values | code] | select(. != []) | implode + ($parts[1:] | join(";"))) // "&" + .;
              def afterTag: until(length < 3 or (.[0] | split("\"") | length % 2 == 1); [.[0] + .[1]] + .[2:]) | .[1:] | join(">");
              def afterBracket:
                split(">") as $parts | ($parts[0] // "" | split(" ")[0] // "" | ltrimstr("/") | rtrimstr("/") | ascii_downcase) as $name
                | if ($parts | length) < 2 or ($name[:1] | (. < "a" or . > "z") and . != "!" and . != "?") then "<" + . else
                    ({br: "\n", p: "\n", div: "\n", tr: "\n", li: "\n", hr: "\n", h1: "\n", h2: "\n", h3: "\n", h4: "\n", h5: "\n", h6: "\n",
                      table: "\n", blockquote: "\n", pre: "\n", dt: "\n", dd: "\n", td: " ", th: " "}[$name] // "") + ($parts | afterTag) end;
              def plain:
                gsub("<!--[\\s\\S]*?-->|<style[\\s\\S]*?</style\\s*>|<script[\\s\\S]*?</script\\s*>|<title[\\s\\S]*?</title\\s*>"; ""; "i")
                | split("\n") | join(" ") | split("\t") | join(" ") | split("<") | .[:1] + (.[1:] | map(afterBracket)) | join("")
                | split("\n") | map(split(" ") - [""] | select(. != []) | join(" ") + "\n") | join("")
                | split("&") | .[:1] + (.[1:] | map(afterAmpersand)) | join("");
              def body($type): map(select(.mediaType == $type) | .content) | join("\n");
              def lacksText: (body("text/html") | test("\\S")) and (body("text/plain") | test("\\S") | not);
              $steps.decoded | {
                text: (group_by(.section) | map(if lacksText then body("text/html") | plain else body("text/plain") end) - [""] | join("\n")),
                html: body("text/html"),
                lacksText: (group_by(.section) | any(lacksText)) } }
      - name: saved
        if: ${ .saveTo != null }
        each: ${ $steps.parts | map(select(.isBody | not)) | to_entries }
        write:
          path: |-
            ${ ($item.value.name | gsub("[/\\\\:*?\"<>|[:cntrl:]]"; "_") | until(utf8bytelength <= 200; .[1:])) as $name
              | "\(.saveTo | rtrimstr("/"))/\(.id)/\($item.key + 1)-\($name)" }
          base64: ${ $item.value | if .attachmentId then ($steps.separate | add)[.attachmentId] else .data // "" end }
    output: |-
      ${ $steps.messages[0] + {
          text: $steps.bodies.text,
          attachments: ($steps.parts | map(select(.isBody | not) | {id: .attachmentId, name, mediaType, size})
            | to_entries | map(.value + {path: $steps.saved[.key].path}))
        } + if .html or $steps.bodies.lacksText then {html: $steps.bodies.html} else {} end }

  gmail.download:
    description: Copies one attachment to the robot. Returns `path` and `size`.
    input:
      type: object
      additionalProperties: false
      required: [id, attachment, to]
      properties:
        id: *messageId
        attachment: {type: string, pattern: '^[A-Za-z0-9_-]+$', description: The `id` of the attachment.}
        to: {type: string, format: path, minLength: 1, description: Its path on the robot.}
    steps:
      - name: content
        request:
          url: https://gmail.googleapis.com/gmail/v1/users/me/messages/{id}/attachments/{attachment}
          confirm: ${ $response.content | .size == 0 or (.size and .data) }
      - name: saved
        write: {path: '${ .to }', base64: '${ $steps.content.data // "" }'}
    output: '${ {path: $steps.saved.path, size: $steps.content.size} }'

  gmail.labels:
    description: Lists the labels. Returns `count`, and `labels` with `id`, `name` and `type`.
    input: {type: object, additionalProperties: false, properties: {}}
    steps:
      - &listLabels
        name: labels
        request:
          url: https://gmail.googleapis.com/gmail/v1/users/me/labels
          confirm: *isLabelList
          output: ${ $response.content.labels | map({id, name, type}) }
    output: '${ {labels: $steps.labels, count: ($steps.labels | length)} }'

  gmail.label:
    description: >-
      Adds and removes labels. Remove `UNREAD` to mark a message as read, and `INBOX` to archive it. Returns `count`, and `messages`
      with `id` and `labels`.
    input:
      type: object
      additionalProperties: false
      required: [id]
      properties:
        id: {type: [string, array], pattern: '^[A-Za-z0-9_-]+$', items: *messageId, description: 'The `id` from a search, or a list of them.'}
        add: {type: array, items: {type: string}, default: [], description: The names or ids of the labels to add.}
        remove: {type: array, items: {type: string}, default: [], description: The names or ids of the labels to remove.}
        omitIfNull: {type: array, items: {type: string, enum: [add, remove]}, description: *omission}
    steps:
      - if: ${ .add + .remove == [] }
        fail: {message: 'give a label in `add` or `remove`'}
      - *listLabels
      - name: ids
        set: '${ $steps.labels | map({(.name | ascii_downcase): .id}) + map({(.id | ascii_downcase): .id}) | add }'
      - each: ${ .add + .remove | map(select($steps.ids[ascii_downcase] == null)) }
        fail: {message: 'there is no label `${ $item }`; the labels are ${ $steps.labels | map(.name) }', status: 404}
      - name: messages
        each: ${ [.id] | flatten }
        request:
          method: POST
          url: https://gmail.googleapis.com/gmail/v1/users/me/messages/${ $item }/modify
          repeatable: true
          json: '${ {addLabelIds: .add, removeLabelIds: .remove} | map_values(map($steps.ids[ascii_downcase])) }'
          confirm: &isMessage ${ $response.content | .id and .threadId }
          output: '${ $response.content | {id, labels: (.labelIds // [])} }'
    output: '${ {messages: $steps.messages, count: ($steps.messages | length)} }'

  gmail.delete:
    description: Moves a message to the trash. Returns its `id`.
    input:
      type: object
      additionalProperties: false
      required: [id]
      properties:
        id: *messageId
    steps:
      - request:
          method: POST
          url: https://gmail.googleapis.com/gmail/v1/users/me/messages/{id}/trash
          repeatable: true
          # Google refuses a POST that does not state its length.
          json: {}
          confirm: *isMessage
    output: {id: '${ .id }'}

  gmail.send:
    description: Sends a message. Returns `id`, `threadId` and `recipients`.
    input:
      type: object
      additionalProperties: false
      properties:
        to: {type: [string, array], items: {type: string}, description: 'The recipients, as a list or separated by commas.'}
        cc: {type: [string, array], items: {type: string}, description: The recipients of copies.}
        bcc: {type: [string, array], items: {type: string}, description: The recipients that the others do not see.}
        replyTo: {type: [string, array], items: {type: string}, description: The address for replies.}
        inReplyTo: {type: string, pattern: '^[!-~]{1,900}$', description: The `messageId` of the message that this one answers.}
        subject: {type: string, description: The subject.}
        text: {type: string, description: The content as plain text.}
        html: {type: string, description: The content as HTML.}
        attachments: {type: [string, array], items: {type: string}, format: path, description: 'Files to attach, at most 18 MB in all.'}
    steps:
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
      - {name: sizes, each: '${ [.attachments | .. | strings] }', file: {path: '${ $item }'}}
      - if: ${ [$steps.sizes[].size] | add > 18000000 }
        fail: {message: the attachments exceed 18 MB; send a link from `google.drive.upload` instead}
      - {name: files, each: '${ [.attachments | .. | strings] }', file: {path: '${ $item }', content: true}}
      # Other text than short, plain ASCII becomes encoded words (RFC 2047).
      - name: headers
        set: |-
          ${ def isPlain: test("^[!-~]([ -~]{0,66}[!-~])?$") and (contains("=?") | not);
             def words:
               reduce scan(".") as $sign ([];
                 if . != [] and (last + $sign | utf8bytelength) <= 39 then .[-1] += $sign else . + [$sign] end)
               | map("=?UTF-8?B?\(@base64)?=") | join("\r\n ");
             def mailbox: if .name == "" then .address else "\(.name | if isPlain then tojson else words end)\r\n <\(.address)>" end;
             [ ( $steps.mailboxes | {To: .to, Cc: .cc, Bcc: .bcc, "Reply-To": .replyTo} | to_entries[] | select(.value != [])
                 | "\(.key): \(.value | map(mailbox) | join(",\r\n "))" ),
               (.subject | values | "Subject: \(if isPlain then . else words end)"),
               (.inReplyTo | values | gsub("[<>]"; "") | "In-Reply-To: <\(.)>", "References: <\(.)>"),
               "MIME-Version: 1.0" ] }
      # The recipients' programs find the conversation by the headers, but Gmail also needs its id. Only a reader can look that up.
      - name: thread
        if: ${ .inReplyTo != null and ($connection.scopes | . == null or test("gmail\\.(readonly|modify)|mail\\.google\\.com")) }
        request:
          url: https://gmail.googleapis.com/gmail/v1/users/me/messages
          query: {q: 'rfc822msgid:${ .inReplyTo | gsub("[<>]"; "") }', includeSpamTrash: true, maxResults: 1}
          confirm: *isMessageList
          output: ${ $response.content.messages[0].threadId }
      - name: sent
        request:
          method: POST
          url: https://gmail.googleapis.com/upload/gmail/v1/users/me/messages/send
          query: {uploadType: '${ if $steps.thread then "multipart" else "media" end }'}
          headers: {Content-Type: '${ if $steps.thread then "multipart/related; boundary=\"=_related\"" else "message/rfc822" end }'}
          # Each part is a list of lines. Base64 cannot contain a boundary. Long text is cut in stages, because each cut reads all of it.
          text: |-
            ${ def pieces($size): range(0; length; $size) as $start | .[$start:$start + $size];
               def wrapped: pieces(760000) | [pieces(30400) | pieces(1520) | pieces(76)] | join("\r\n");
               def encoded: "Content-Transfer-Encoding: base64", "", wrapped, "";
               def body($type):
                 ["Content-Type: \($type); charset=UTF-8", (split("\n") | map(rtrimstr("\r")) | join("\r\n") | @base64 | encoded)];
               def attachment: [
                 "Content-Type: \(.mediaType | sub("^message/.*"; "application/octet-stream"))",
                 "Content-Disposition: attachment;",
                 (.name | if test("^[A-Za-z0-9 ._-]+$") then " filename=\(tojson)" else " filename*=UTF-8''\(@uri)" end),
                 (.base64 | encoded) ];
               def multipart($kind):
                 if length == 1 then first
                 else ["Content-Type: multipart/\($kind); boundary=\"=_\($kind)\"", "", (.[] | "--=_\($kind)", .[]), "--=_\($kind)--"] end;
               [(select(.text != null or .html == null) | .text // "" | body("text/plain")), (.html | values | body("text/html"))]
               | [multipart("alternative"), ($steps.files[] | attachment)]
               | $steps.headers + multipart("mixed")
               | if $steps.thread then
                   [["Content-Type: application/json", "", ({threadId: $steps.thread} | tojson)], ["Content-Type: message/rfc822", ""] + .]
                   | multipart("related")[2:]
                 else . end
               | join("\r\n") }
          confirm: ${ $response.content | .id and .threadId }
    output: '${ {id: $steps.sent.id, threadId: $steps.sent.threadId, recipients: $steps.recipients} }'
