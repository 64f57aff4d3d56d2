# The chat completions API of OpenAI, which most other providers and local servers also have.
name: llm
title: Language model
connection:
  auth: bearer
  # No default, so that no data leaves a site by accident.
  url: ''
  model: ''
  test: /models

# Gateways report errors with the status 200. OpenAI reports a used-up budget with 429, although waiting does not help.
error: |-
  ${ $response.status as $status
    | ($response.content | if type == "array" then .[0] else . end) as $body
    | (($body | objects | .error // select(.object == "error")) // null) as $error
    | (($error | objects) // {message: $error}) as $fields
    | ($fields.message // $error | tostring | .[:1000]) as $message
    | if $error == null then null
      elif $fields.code == "insufficient_quota" then {message: $message, status: 402}
      elif $status >= 300 then $message
      else {message: $message, status: (($fields.code | numbers | select(. >= 400 and . < 600)) // 502)}
      end }

operations:
  ask:
    description: Asks a language model. Returns `text`, `model` and `usage`.
    input:
      type: object
      additionalProperties: false
      required: [prompt]
      properties:
        prompt: &prompt
          type: string
          minLength: 1
          description: The question, or the text to work on.
        system: &system
          type: string
          description: Instructions for the model.
        images: &images
          format: path
          type: array
          items: {type: string, minLength: 1}
          description: Images for the first message of the user. Each is a path on the robot, or an http, https or data URL.
        model: &model
          type: string
          minLength: 1
          description: The model. The default is the setting `model` of the connection.
        temperature: &temperature
          type: number
          minimum: 0
          maximum: 2
          description: How much replies vary. The default is that of the server.
        maxTokens: &maxTokens
          type: integer
          minimum: 1
          description: The most tokens of the reply, including its reasoning. A longer reply is an error.
    steps:
      - &requireModel
        if: ${ (.model // $connection.model // "") == "" }
        fail:
          type: configuration
          message: no model is selected; set `model` in the task or in its connection
      - &readImages
        name: files
        each: ${ .images // [] | map(select(.[:8] | test("^(https?://|data:)"; "i") | not)) }
        file: {path: '${ $item }', content: true}
      - &requireImages
        each: ${ $steps.files | map(select(.mediaType | startswith("image/") | not) | .name) }
        fail:
          message: the file ${ $item } is not an image; convert it to PNG or JPEG, or put its text into the prompt
      # Local servers enforce a schema without showing it to the model, so the instructions repeat it.
      # Many chat templates accept only one system message, and OpenAI refuses an empty list of tools.
      - &composeBody
        name: body
        set: |-
          ${ ([.system, $steps.format.instruction] | map(strings | select(. != "")) | join("\n\n")) as $system
            | (.messages // [{role: "system", content: ($system | select(. != ""))}, {role: "user", content: .prompt}]) as $messages
            | (reduce (.images // [])[] as $image ({urls: [], files: $steps.files};
                if $image[:8] | test("^(https?://|data:)"; "i") then {urls: (.urls + [$image]), files}
                else {urls: (.urls + ["data:\(.files[0].mediaType);base64,\(.files[0].base64)"]), files: .files[1:]}
                end)
              | .urls | map({type: "image_url", image_url: {url: .}})) as $images
            | ($messages | map(.role) | index("user")) as $first
            | {
                model: (.model // $connection.model),
                messages: ($messages | if $images == [] then .
                  else .[$first].content |= ((arrays // [{type: "text", text: .}]) + $images) end),
                tools: (if .tools == [] then null else .tools end),
                response_format: (if $steps.format then {type: "json_schema", json_schema: $steps.format.reply} else null end),
                temperature,
                stream: false
              } }
      # Ollama ignores `max_completion_tokens` silently, and OpenAI's newer models refuse `max_tokens`. So that goes first.
      - &send
        name: response
        request:
          method: POST
          url: /chat/completions
          json: '${ $steps.body + {max_tokens: .maxTokens} }'
          repeatable: true
          accept: [400]
          output: ${ $response }
      - &requireAccepted
        if: ${ $steps.response.status == 400 }
        each: |-
          ${ [$steps.response.content | ((objects | .error) // .) | (objects // {message: .})
            | select(.param != "max_tokens" or .code != "unsupported_parameter")
            | (if .code == "content_filter" then "the server's content filter blocked the prompt" else "the server refused the request" end)
              + ": \(.message // . | tostring | .[:1000])"] }
        fail: {type: communication, message: '${ $item }'}
      - &sendAgain
        name: secondResponse
        if: ${ $steps.response.status == 400 }
        request:
          method: POST
          url: /chat/completions
          json: '${ $steps.body + {max_completion_tokens: .maxTokens} }'
          repeatable: true
          output: ${ $response }
      # The content may be a list of parts, and may begin with the model's reasoning.
      - &readReply
        name: reply
        set: |-
          ${ ((($steps.secondResponse // $steps.response).content | objects) // {}) as $completion
            | (($completion.choices | arrays | .[0] | objects) // null) as $choice
            | ($choice.message.content
              | if type == "array" then map(select(.type == "text") | .text) | join("") else strings // "" end
              | if test("^\\s*<think>") then split("</think>")[1:] | join("</think>") | sub("^\\s+"; "") else . end) as $text
            | {
                exists: ($choice != null),
                isOllama: ($completion.system_fingerprint == "fp_ollama"),
                text: (if $text | test("\\S") then $text else null end),
                calls: ($choice.message.tool_calls // []),
                reasoning: $choice.message.reasoning_content,
                refusal: ($choice.message.refusal // ""),
                reason: ($choice.finish_reason // ""),
                model: (($completion.model | strings | select(. != "")) // $steps.body.model),
                usage: (($completion.usage | objects
                  | {input: (.prompt_tokens | numbers), output: (.completion_tokens | numbers)}
                  | select(.input + .output > 0)) // null)
              } }
      - &requireCompletion
        if: ${ $steps.reply.exists | not }
        fail:
          type: communication
          status: 502
          message: the server's response has no reply of a model; check the `url` of the connection, which usually ends in /v1
      - &requireWholeReply
        each: |-
          ${ [$steps.reply
            | if .reason | IN("length", "model_length", "max_tokens") then
                "the model's reply was cut off; raise `maxTokens` or the server's context size, or shorten the prompt"
              elif .reason == "content_filter" then "the server's content filter blocked the model's reply"
              elif .refusal != "" then "the model refused to reply: \(.refusal[:1000])"
              elif .reason | IN("", "stop", "tool_calls", "tool_call", "eos", "eos_token", "end_turn", "stop_sequence") | not then
                "the model's reply ended early, with the reason \(.reason | tojson)"
              elif .calls != [] and $steps.body.tools == null then "the model called a tool, although it was offered none"
              elif any(.calls[]; (.function.name // "") == "") then "the model called a tool without naming it"
              elif .calls != [] then empty
              elif .text == null then "the model's reply is empty"
              elif $steps.body.tools != null and ((.reason | startswith("tool_call"))
                or (.text | test("(^|\n)\\s*(<tool_call>|<function=|\\[TOOL_CALLS\\]|<\\|python_tag\\|>)"))) then
                "the server could not read the model's tool call; check its chat template and its parser of tool calls"
              else empty
              end] }
        fail:
          message: ${ $item }
      # Ollama shortens a long prompt without saying so. A word has at least one token, so the count reveals a large loss.
      # A cut message fills the context, whose size is a multiple of 1,024. Dropped messages leave no trace, so only a
      # conversation that fits the smallest usual context is certain.
      - &describeReply
        name: facts
        set: |-
          ${ ([$steps.body.messages[].content | strings, (arrays | .[].text | strings) | split(" ") - [""] | length] | add // 0) as $words
            | $steps.reply
            | [
                (select(.usage != null and .usage.input < $words) | {
                  kind: "incomplete",
                  text: "the server read only \(.usage.input) tokens of a prompt with \($words) words; raise its context size"
                }),
                (select(.isOllama and .usage != null and .usage.input >= $words)
                  | select((.usage.input + 1) % 1024 <= 1
                    or ($steps.body | (.messages | length) > 2 and ([.messages, .tools] | tojson | utf8bytelength) > 4096)) | {
                  kind: "unconfirmed",
                  text: "Ollama read \(.usage.input) tokens, and does not say whether it has shortened the prompt; check its context size"
                }),
                (select(.reason == "") | {kind: "unconfirmed", text: "the server did not say whether the reply is complete"})
              ] as $warnings
            | {model, usage} + (if $warnings == [] then {} else {warnings: ($warnings | map(.text)), warningDetails: $warnings} end) }
    output: '${ {text: $steps.reply.text} + $steps.facts }'

  extract:
    description: Extracts data that fits a JSON Schema from text or images. Returns `data`, `model` and `usage`.
    input:
      type: object
      additionalProperties: false
      required: [prompt, schema]
      properties:
        prompt: *prompt
        schema:
          type: object
          description: The JSON Schema of the data. Its `type` is `object`.
        system: *system
        images: *images
        model: *model
        temperature: *temperature
        maxTokens: *maxTokens
    steps:
      - if: ${ .schema.type != "object" }
        fail:
          message: '`schema` needs `type: object`; make a list or a single value one of its properties'
      # OpenAI's strict mode refuses most schemas, such as those with an optional property.
      - name: format
        set: |-
          ${ {
            instruction: "Extract data from the user's message. Reply only with JSON that fits this JSON Schema: \(.schema | tojson)",
            reply: {name: "data", schema}
          } }
      - *requireModel
      - *readImages
      - *requireImages
      - *composeBody
      - *send
      - *requireAccepted
      - *sendAgain
      - *readReply
      - *requireCompletion
      - *requireWholeReply
      # A server that ignores `response_format` often puts the JSON into a code block.
      - &parseReply
        name: values
        set: |-
          ${ $steps.reply.text | sub("^\\s*```(json)?"; ""; "i") | sub("```\\s*$"; "") | try [fromjson] catch [] }
      - &requireJson
        if: ${ $steps.values | length != 1 }
        fail:
          message: "the model's reply is not JSON: ${ $steps.reply.text[:200] }"
      - check: {value: '${ $steps.values[0] }', schema: '${ .schema }', what: the model's reply}
      - *describeReply
    output: '${ {data: $steps.values[0]} + $steps.facts }'

  classify:
    description: Selects one of several labels for text or images. Returns `label`, `model` and `usage`.
    input:
      type: object
      additionalProperties: false
      required: [prompt, labels]
      properties:
        prompt: *prompt
        labels:
          type: array
          items: {type: string, minLength: 1}
          minItems: 2
          uniqueItems: true
          description: The labels. The model must select one, so add one such as `other`. Explain them in `system`.
        system: *system
        images: *images
        model: *model
        temperature: *temperature
        maxTokens: *maxTokens
    steps:
      - name: format
        set: |-
          ${ {
            instruction: "Classify the user's message. Reply only with a JSON object whose \"label\" is one of \(.labels | tojson).",
            reply: {name: "classification", strict: true, schema: {
              type: "object", properties: {"label": {type: "string", enum: .labels}}, required: ["label"], additionalProperties: false
            }}
          } }
      - *requireModel
      - *readImages
      - *requireImages
      - *composeBody
      - *send
      - *requireAccepted
      - *sendAgain
      - *readReply
      - *requireCompletion
      - *requireWholeReply
      - *parseReply
      - *requireJson
      - check: {value: '${ $steps.values[0] }', schema: '${ $steps.format.reply.schema }', what: the model's reply}
      - *describeReply
    output: ${ $steps.values[0] + $steps.facts }

  chat:
    description: Continues a conversation, and runs no tools. Returns `text`, `toolCalls`, `model` and `usage`.
    input:
      type: object
      additionalProperties: false
      required: [messages]
      properties:
        messages:
          type: array
          items: {type: object, required: [role]}
          minItems: 1
          description: The conversation so far, in the format of OpenAI.
        tools:
          type: array
          items: {type: object}
          description: The tools that the model may ask for, in the format of OpenAI.
        images: *images
        model: *model
        temperature: *temperature
        maxTokens: *maxTokens
    steps:
      - if: ${ (.images // []) != [] and all(.messages[]; .role != "user") }
        fail:
          message: '`images` needs a message with the role `user`'
      - *requireModel
      - *readImages
      - *requireImages
      - *composeBody
      - *send
      - *requireAccepted
      - *sendAgain
      - *readReply
      - *requireCompletion
      - *requireWholeReply
      # Some servers omit or repeat ids. A new one has nine characters, as Mistral's templates require, and is the position of
      # the message that will answer the call. Arguments may be an object, and are often empty for a tool without parameters.
      - name: calls
        set: |-
          ${ (.messages | length) as $earlier
            | $steps.reply.calls
            | ((map(.id | strings | select(. != "")) | unique | length) == length) as $hasIds
            | [range(length) as $position | .[$position] | {
                id: (if $hasIds then .id else "call\(10001 + $earlier + $position)" end),
                name: .function.name,
                arguments: (.function.arguments
                  | if type == "object" then .
                    elif . == null or (tostring | test("\\S") | not) then {}
                    else tostring | ((try [fromjson] catch []) | select(length == 1) | .[0] | objects) // .
                    end)
              } + (if .extra_content then {extra: {extra_content}} else {} end)] }
      - *describeReply
    # DeepSeek and Gemini refuse the next request unless its message or call repeats the members of `extra`.
    output: |-
      ${ {text: $steps.reply.text, toolCalls: $steps.calls} + $steps.facts
        + ($steps.reply.reasoning | if . then {extra: {reasoning_content: .}} else {} end) }
