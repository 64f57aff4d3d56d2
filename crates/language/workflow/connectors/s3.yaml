name: s3
title: S3
connection:
  auth: aws
  url: https://s3.{region}.amazonaws.com
  region: us-east-1
  # The bucket that begins the host name in `url`. Default: the bucket is in the path, which some stores refuse.
  hostBucket: ''

# In XML, each name has a list of elements.
error: |-
  ${ $response.content | objects | select(.Code) | {
    message: ([.Code[0]["#text"], .Message[0]["#text"], (.Endpoint[0]["#text"] | values | "the bucket is at \(.)")] | join(": ")),
    status: (if .Code[0]["#text"] == "SlowDown" then 429 elif $response.status < 300 then 500 else $response.status end)
  } }

operations:
  list:
    description: Lists a folder. Returns `count`, `more`, and `entries` with `path`, `name`, `type`, `size`, `modified` and `etag`.
    input:
      type: object
      additionalProperties: false
      required: [bucket]
      properties:
        bucket: &bucket {type: string, pattern: '^[A-Za-z0-9][A-Za-z0-9._-]*$', description: The name of the bucket.}
        path: {type: string, description: 'The folder, such as reports/2025. Default: the top of the bucket.'}
        recursive: {type: boolean, default: false, description: Whether to list the content of subfolders in their place.}
        limit: {type: integer, minimum: 1, description: 'The most entries to return. Default: all.'}
        omitIfNull:
          type: array
          items: {type: string, enum: [path]}
          description: The arguments for which `null` means not given. Otherwise a filter or target that is `null` is an error.
    steps:
      - &checkBucket
        if: ${ $connection.hostBucket != null }
        each: |-
          ${ [ $connection.hostBucket as $own
            | if $connection.url // "" | sub("^[^/]*//"; "") | startswith($own + ".") | not then
                "the host name in the connection's `url` must begin with `\($own).`, because that is its `hostBucket`"
              elif .bucket != $own then "the connection is only for the bucket `\($own)`; create another one for `\(.bucket)`"
              else empty end ] }
        fail: {type: configuration, message: '${ $item }'}
      - name: prefix
        set: ${ .path // "" | rtrimstr("/") | if . == "" then . else . + "/" end }
      - name: listed
        request:
          url: ${ if $connection.hostBucket then "/" else "/\(.bucket)" end }
          query:
            list-type: 2
            # XML cannot hold every character of a key.
            encoding-type: url
            prefix: ${ $steps.prefix }
            delimiter: ${ if .recursive then null else "/" end }
            continuation-token: ${ $page }
          confirm: ${ $response.content.IsTruncated }
          pages:
            items: |-
              ${ $response.content | (.EncodingType[0]["#text"] == "url") as $encoded
                | [ (.Contents[]?, .CommonPrefixes[]?)
                    | ((.Key // .Prefix)[0]["#text"] | if $encoded then split("+") | join(" ") | @urid else . end) as $key
                    | select($key != $steps.prefix)
                    | { path: $key,
                        name: ($key | rtrimstr("/") | split("/") | last),
                        type: (if $key | endswith("/") then "folder" else "file" end),
                        size: (.Size[0]["#text"] | if . then tonumber else null end),
                        modified: .LastModified[0]["#text"],
                        etag: (.ETag[0]["#text"] | if . then ltrimstr("\"") | rtrimstr("\"") else null end) } ]
                | sort_by(.path) }
            next: |-
              ${ $response.content | select(.IsTruncated[0]["#text"] != "false")
                | (.NextContinuationToken[0]["#text"] | select(. != ""))
                  // error("the list is incomplete, and the server names no next page") }
            limit: ${ .limit }
    output: '${ $steps.listed | {entries: .items, count: (.items | length), more} }'

  download:
    description: Copies an object to the robot. Returns `path`, `size` and `sha256`.
    input:
      type: object
      additionalProperties: false
      required: [bucket, from, to]
      properties:
        bucket: *bucket
        from: {type: string, pattern: '[^/]$', description: The key of the object.}
        to: {type: string, format: path, description: Its path on the robot. A path that ends with a slash receives it under its name.}
    steps:
      - *checkBucket
      - name: saved
        request:
          url: /${ (if $connection.hostBucket then "" else .bucket + "/" end) + .from | split("/") | map(@uri) | join("/") }
          accept: [200]
          saveTo: ${ if .to | endswith("/") then .to + (.from | split("/") | last | gsub("[\\\\:*?\"<>|[:cntrl:]]"; "_")) else .to end }
          # A web server also gives its pages an ETag, but rarely a digest. Not every store sends a request id.
          confirm: &isObject |-
            ${ $response.headers | .["x-amz-request-id"]
              or (.etag and ((.etag | test("[0-9a-fA-F]{32}")) or (.["content-type"] // "" | test("html|json") | not))) }
    output: ${ $steps.saved }

  upload:
    description: Copies a file of at most 5 GiB to a bucket. Returns `path` and `size`.
    input:
      type: object
      additionalProperties: false
      required: [bucket, from, to]
      properties:
        bucket: *bucket
        from: {type: string, format: path, description: The file on the robot.}
        to: {type: string, pattern: '^[^/]', description: Its key. A key that ends with a slash receives it under its name.}
        overwrite: {type: boolean, default: false, description: Whether to replace an existing object.}
    steps:
      - *checkBucket
      - name: file
        file: {path: '${ .from }'}
      - if: ${ $steps.file.size > 5 * 1024 * 1024 * 1024 }
        fail: {message: 'the file has ${ $steps.file.size } bytes, and an upload to S3 may have 5 GiB'}
      - name: key
        set: ${ if .to | endswith("/") then .to + $steps.file.name else .to end }
      # Not every server obeys If-None-Match. An account that may only write gets the status 403 here.
      - name: exists
        if: ${ .overwrite | not }
        request:
          method: HEAD
          url: &object /${ (if $connection.hostBucket then "" else .bucket + "/" end) + $steps.key | split("/") | map(@uri) | join("/") }
          repeatable: true
          accept: [403, 404]
          confirm: ${ $response.status >= 400 or $response.headers.etag }
          output: ${ $response.status == 200 }
      - if: ${ $steps.exists == true }
        fail: {message: '`${ $steps.key }` exists; set `overwrite: true` to replace it', status: 409}
      - request:
          method: PUT
          url: *object
          repeatable: ${ .overwrite }
          headers: '${ if .overwrite then {} else {"If-None-Match": "*"} end }'
          sendFile: ${ .from }
          confirm: *isObject
    output:
      path: ${ $steps.key }
      size: ${ $steps.file.size }
