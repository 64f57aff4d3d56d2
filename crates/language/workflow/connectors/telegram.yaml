name: telegram
title: Telegram
connection:
  auth: path
  url: https://api.telegram.org/bot{secret}
  test: /getMe

error: |-
  ${ $response.content | objects | select(.ok == false) | {
    message: ([.description, (.parameters.migrate_to_chat_id | values | "the chat now has the id \(.)")] | join("; ")),
    status: .error_code,
    retryAfter: .parameters.retry_after
  } }

operations:
  send:
    description: Sends a message. Returns its `id`, and the id of its `chat`.
    input:
      type: object
      additionalProperties: false
      required: [chat, text]
      properties:
        chat: &chat {type: [string, integer], description: 'The id of a chat, or the @name of a public channel.'}
        text: &text {type: string, minLength: 1, maxLength: 4096, description: 'The message, at most 4,096 characters.'}
        markup: &markup {type: boolean, default: false, description: Whether Telegram interprets HTML tags in the text.}
        inReplyTo: &inReplyTo {type: integer, description: The `id` of the message that this one answers.}
        silent: &silent {type: boolean, description: Whether the message arrives without a sound.}
    steps:
      - name: sent
        request:
          method: POST
          url: /sendMessage
          json:
            chat_id: ${ .chat }
            text: ${ .text }
            parse_mode: &parseMode ${ if .markup then "HTML" else null end }
            reply_parameters: '${ .inReplyTo | values | {message_id: .} }'
            disable_notification: ${ .silent }
            link_preview_options: {is_disabled: true}
          confirm: &isSent ${ $response.content | .ok and .result.message_id }
    output: &message
      id: ${ $steps.sent.result.message_id }
      chat: ${ $steps.sent.result.chat.id }

  sendFile:
    description: Sends a file of at most 50 MB. Returns the message's `id` and `chat`.
    input:
      type: object
      additionalProperties: false
      required: [chat, path]
      properties:
        chat: *chat
        path: {type: string, format: path, description: The file on the robot.}
        name: {type: string, minLength: 1, description: 'The name to show. Default: that of the file.'}
        text: &caption {type: string, maxLength: 1024, description: 'A caption, at most 1,024 characters.'}
        markup: *markup
        inReplyTo: *inReplyTo
        silent: *silent
    steps:
      - name: file
        file: {path: '${ .path }'}
      - if: ${ $steps.file.size | . == 0 or . > 50 * 1024 * 1024 }
        fail: {message: 'the file has ${ $steps.file.size } bytes, and Telegram accepts 1 byte to 50 MB'}
      - name: sent
        request:
          method: POST
          url: /sendDocument
          sendFile: ${ .path }
          fileField: document
          fileName: ${ .name // $steps.file.name }
          form:
            chat_id: ${ .chat }
            caption: ${ .text }
            parse_mode: *parseMode
            reply_parameters: '${ .inReplyTo | values | {message_id: .} | tojson }'
            disable_notification: ${ .silent }
            disable_content_type_detection: true
          confirm: *isSent
    output: *message

  sendPhoto:
    description: Sends a picture of at most 10 MB. Returns the message's `id` and `chat`.
    input:
      type: object
      additionalProperties: false
      required: [chat]
      properties:
        chat: *chat
        path: {type: string, format: path, description: The picture on the robot.}
        url: {type: string, pattern: '^https?://', description: 'Instead of `path`, an address from which Telegram gets it.'}
        text: *caption
        markup: *markup
        silent: *silent
    steps:
      - if: ${ (.path == null) == (.url == null) }
        fail: {message: give either `path` or `url`}
      - name: uploaded
        if: ${ .path != null }
        request:
          method: POST
          url: /sendPhoto
          sendFile: ${ .path }
          fileField: photo
          form: &photo {chat_id: '${ .chat }', photo: '${ .url }', caption: '${ .text }', parse_mode: *parseMode, disable_notification: '${ .silent }'}
          confirm: *isSent
      - name: linked
        if: ${ .url != null }
        request: {method: POST, url: /sendPhoto, json: *photo, confirm: *isSent}
      - {name: sent, set: '${ $steps.uploaded // $steps.linked }'}
    output: *message

  sendLocation:
    description: Sends a point on the map. Returns the message's `id` and `chat`.
    input:
      type: object
      additionalProperties: false
      required: [chat, latitude, longitude]
      properties:
        chat: *chat
        latitude: {type: number, minimum: -90, maximum: 90, description: The degrees north of the equator.}
        longitude: {type: number, minimum: -180, maximum: 180, description: The degrees east of Greenwich.}
        silent: *silent
    steps:
      - name: sent
        request:
          method: POST
          url: /sendLocation
          json: '${ {chat_id: .chat, latitude, longitude, disable_notification: .silent} }'
          confirm: *isSent
    output: *message

  edit:
    description: Replaces the text of a message that the bot has sent. Returns its `id`.
    input:
      type: object
      additionalProperties: false
      required: [chat, id, text]
      properties:
        chat: *chat
        id: &id {type: integer, description: The `id` of the message.}
        text: *text
        markup: *markup
    steps:
      - name: edited
        request:
          method: POST
          url: /editMessageText
          repeatable: true
          json: {chat_id: '${ .chat }', message_id: '${ .id }', text: '${ .text }', parse_mode: *parseMode, link_preview_options: {is_disabled: true}}
          # Telegram refuses a text that the message already has.
          accept: [400]
          confirm: ${ $response.content.ok | type == "boolean" }
      - if: ${ $steps.edited | .ok or (.description | contains("message is not modified")) | not }
        fail: {message: '${ $steps.edited.description }'}
    output: {id: '${ .id }'}

  delete:
    description: Deletes a message that is at most 48 hours old. Returns its `id`.
    input:
      type: object
      additionalProperties: false
      required: [chat, id]
      properties:
        chat: *chat
        id: *id
    steps:
      - request:
          method: POST
          url: /deleteMessage
          json: {chat_id: '${ .chat }', message_id: '${ .id }'}
          confirm: &isDone ${ $response.content | .ok and .result == true }
    output: {id: '${ .id }'}

  answer:
    description: Answers the press of a button below a message. Returns its `id`.
    input:
      type: object
      additionalProperties: false
      required: [id]
      properties:
        id: {type: string, minLength: 1, description: The `id` of the `callback_query` in an update.}
        text: {type: string, maxLength: 200, description: 'A notice, at most 200 characters.'}
        alert: {type: boolean, description: Whether the notice stays until the user closes it.}
    steps:
      - request:
          method: POST
          url: /answerCallbackQuery
          json: '${ {callback_query_id: .id, text, show_alert: .alert} }'
          confirm: *isDone
    output: {id: '${ .id }'}

  updates:
    description: Returns what the bot has received as `items`, in Telegram's format, and the `cursor` for the next call.
    input:
      type: object
      additionalProperties: false
      properties:
        cursor: {type: integer, description: The `cursor` of the last call. Telegram then forgets the earlier updates.}
        limit: {type: integer, minimum: 1, maximum: 100, default: 100, description: The most updates to return.}
        waitSeconds: {type: integer, minimum: 0, maximum: 50, default: 0, description: How long to wait for the first update.}
    steps:
      - name: items
        request:
          method: POST
          url: /getUpdates
          repeatable: true
          json: '${ {offset: .cursor, limit, timeout: .waitSeconds} }'
          confirm: ${ $response.content | .ok and (.result | type == "array") }
          output: ${ $response.content.result }
    output: '${ {items: $steps.items, cursor: (($steps.items[-1].update_id | values | . + 1) // .cursor)} }'
