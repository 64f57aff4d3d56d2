# The chat completions API of OpenAI, which most other providers and local servers also have. Ollama has it too, but there it
# shortens a long prompt without saying so. Only its own API can refuse such a prompt, so that one is used for Ollama.
name: llm
title: Language model
connection:
  auth: bearer
  # No default, so that no data leaves a site by accident.
  url: ''
  model: ''
  # `ollama` or `openai`. Default: Ollama's API if the server is Ollama.
  api: ''
  # A JSON object with further members of each request.
  extraBody: ''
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
        extraBody: &extraBody
          type: object
          description: Further members of the request, such as `reasoning_effort`. They override those of the connection.
    steps:
      - &readSettings
        name: settings
        set: |-
          ${ {
            extraBody: ($connection.extraBody // "{}" | try fromjson catch null),
            ollamaUrl: ($connection.url // "" | sub("(/v1)?/*(\\?.*)?$"; "") + "/api"),
            expectsOllama: ($connection.api == "ollama"
              or ($connection.api == null and ($connection.url // "" | test("^[^/]*//[^/]*:11434(/|$)"))))
          } }
      - &checkSettings
        each: |-
          ${ [ if (.model // $connection.model // "") == "" then "no model is selected; set `model` in the task or in its connection"
            elif $connection.api | IN(null, "ollama", "openai") | not then "the setting `api` of the connection must be ollama or openai"
            elif $steps.settings.extraBody | type != "object" then "the setting `extraBody` of the connection must be a JSON object"
            else $steps.settings.extraBody + .extraBody | keys[] | select(IN("model", "messages", "tools", "stream", "truncate", "shift"))
              | "`extraBody` cannot have `\(.)`, which Fleet sets itself; remove it"
            end ] }
        fail: {type: configuration, message: '${ $item }'}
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
            | ({
                model: (.model // $connection.model),
                messages: ($messages | if $images == [] then .
                  else .[$first].content |= ((arrays // [{type: "text", text: .}]) + $images) end),
                tools: (if .tools == [] then null else .tools end),
                response_format: (if $steps.format then {type: "json_schema", json_schema: $steps.format.reply} else null end),
                stream: false
              } + $steps.settings.extraBody + ({temperature, max_tokens: .maxTokens} | with_entries(select(.value != null))))
              * (.extraBody // {}) }
      # It runs before the request if the connection suggests Ollama, and after it if the reply is from Ollama.
      - &findOllama
        name: ollama
        if: |-
          ${ $steps.ollama == null and $connection.api != "openai"
            and ($steps.settings.expectsOllama or $steps.response.isFromOllama) }
        request:
          url: ${ $steps.settings.ollamaUrl }/version
          accept: [400, 401, 403, 404, 405]
          output: '${ {version: (($response.content | objects | .version | strings) // null)} }'
      - &send
        name: response
        if: |-
          ${ $steps.ollama.version == null and $connection.api != "ollama"
            and ($steps.response == null or $steps.response.corrections != $steps.corrections) }
        request:
          method: POST
          url: /chat/completions
          json: ${ $steps.body + $steps.corrections }
          repeatable: true
          accept: [400, 422]
          output: |-
            ${ $response | {status, content, corrections: $steps.corrections,
              isFromOllama: any(.content | objects; .system_fingerprint == "fp_ollama")} }
      # A refusal that names one of these members leads to another request. A request needs at most two corrections.
      # - OpenAI's newer models refuse `max_tokens`, but other servers silently ignore its successor.
      # - DeepSeek takes no schema, Anthropic only a strict one, and Gemini not every keyword. Fleet checks the reply itself.
      # - Some models of OpenAI take tools only without reasoning.
      - &correct
        name: corrections
        if: ${ $steps.response.status | IN(400, 422) }
        set: |-
          ${ ($steps.settings.extraBody + .extraBody) as $chosen
            | ($steps.response.content | tojson) as $refusal
            | $steps.body + $steps.corrections
            | $steps.corrections + (
                if .max_tokens and ($refusal | contains("max_tokens") and contains("unsupported_parameter")) then
                  {max_tokens: null, max_completion_tokens: .max_tokens}
                elif .response_format and $chosen.response_format == null and ($refusal | test("response_?format|schema"; "i")) then
                  {response_format: null}
                elif .tools and .reasoning_effort == null and ($refusal | contains("reasoning_effort")) then
                  {reasoning_effort: "none"}
                else null end) }
      - *send
      - *correct
      - *send
      - *findOllama
      # A build from the source has the version 0.0.0.
      - &checkOllama
        if: ${ $steps.ollama != null }
        each: |-
          ${ [ $steps.ollama.version
            | if . == null then
                select($connection.api == "ollama" or $steps.response.isFromOllama)
                | "Ollama's own API is not at \($steps.settings.ollamaUrl), and its other API cuts long prompts silently; "
                  + "set `url` to Ollama itself, or accept that risk with `api=openai` in the connection"
              elif [scan("[0-9]+") | tonumber][:3] | . > [0, 0, 0] and . < [0, 12, 6] then
                "Ollama \(.) cuts long prompts silently; update it to 0.12.6 or later"
              else
                $steps.body.messages[].content | arrays | .[]
                | select(.type != "text" and (.image_url.url // "" | .[:200] | test("^data:[^,]*;base64,"; "i") | not))
                | "Ollama takes only text, and images as files or data URLs; download the image first"
              end ] }
        fail: {type: configuration, message: '${ $item }'}
      # It translates the request and the reply, so that the further steps know only OpenAI's format.
      - &askOllama
        name: response
        if: ${ $steps.ollama.version != null }
        request:
          method: POST
          url: ${ $steps.settings.ollamaUrl }/chat
          json: |-
            ${ def given: with_entries(select(.value != null));
               def message($earlier):
                 (.content | arrays // [{type: "text", text: (. // "")}]) as $parts
                 | .tool_call_id as $id
                 | { role: (if .role == "developer" then "system" else .role end),
                     content: ($parts | map(.text | strings) | join("\n")),
                     images: ($parts | map(.image_url.url | strings | split(",")[1]) | if . == [] then null else . end),
                     thinking: .reasoning_content,
                     tool_calls: (.tool_calls
                       | if . then map({function: (.function | {name, arguments: (.arguments | fromjson)})}) else . end),
                     tool_name: (if $id then [$earlier[].tool_calls[]? | select(.id == $id) | .function.name] | last else null end) }
                 | given;
               $steps.body
               | .messages as $all
               | {temperature, seed, top_p, top_k, frequency_penalty, presence_penalty} as $sampling
               | del(.[$sampling | keys[]], .stop, .max_tokens, .max_completion_tokens, .response_format, .reasoning_effort) + {
                   messages: [range($all | length) as $position | $all[$position] | message($all[:$position])],
                   format: (.format // .response_format.json_schema.schema
                     // (if .response_format.type == "json_object" then "json" else null end)),
                   think: (if .reasoning_effort == "none" then false else .reasoning_effort // .think end),
                   options: (.options + ($sampling + {
                     stop: (.stop | if type == "string" then [.] else . end),
                     num_predict: (.max_tokens // .max_completion_tokens) } | given)),
                   truncate: false,
                   shift: false } }
          repeatable: true
          accept: [400]
          output: |-
            ${ $response | {status, content: (.content | if type == "object" and .message then {
                model,
                choices: [{finish_reason: .done_reason, message: (.message | {content, tool_calls, reasoning_content: .thinking})}],
                usage: {prompt_tokens: .prompt_eval_count, completion_tokens: .eval_count}
              } else . end)} }
      - &requireAccepted
        if: ${ $steps.response.status == 400 }
        each: &refusal |-
          ${ [$steps.response.content | if type == "array" then .[0] else . end | ((objects | .error) // .) | (objects // {message: .})
            | (.message // . | tostring | .[:1000]) as $message
            | if .code == "content_filter" then "the server's content filter blocked the prompt: \($message)"
              elif $steps.ollama.version != null and ($message | contains("context")) then
                "Ollama refused the request: \($message); `options.num_ctx` in `extraBody` sets the size of its context"
              else "the server refused the request: \($message)"
              end] }
        fail: {type: communication, message: '${ $item }'}
      - &requireProcessed
        if: ${ $steps.response.status == 422 }
        each: *refusal
        fail: {type: communication, status: 422, message: '${ $item }'}
      # The content may be a list of parts, and may begin with the model's reasoning. Some chat templates open its tag themselves,
      # so the reply only closes it. Any other tag may be a quotation, so the reasoning has no certain end, except in pure JSON.
      - &readReply
        name: reply
        set: |-
          ${ def isPrompted($tag):
               any($steps.body.messages[] | select(.role != "assistant") | .content | strings, (arrays | .[].text | strings);
                 contains($tag));
             def withoutReasoning($opening; $closing):
               split($closing) as $parts
               | ($parts[0] // "" | sub("^\\s+"; "") | startswith($opening)) as $isOpened
               | if ($parts | length) < 2 then (if $isOpened then "" else . end)
                 elif ($parts | length) == 2 and ($isOpened or ((contains($opening) or isPrompted($closing)) | not)) then
                   $parts[1] | sub("^\\s+"; "")
                 else {unclearTag: $closing}
                 end;
             def answer:
               if $steps.format != null and (try (fromjson | type == "object") catch false) then .
               elif test("^\\s*<\\|channel") then {unclearTag: "<|channel"}
               else reduce (["<think>", "</think>"], ["<thought>", "</thought>"], ["[THINK]", "[/THINK]"]) as $tags (.;
                 if type == "string" then withoutReasoning($tags[0]; $tags[1]) else . end)
               end;
             (($steps.response.content | objects) // {}) as $completion
            | (($completion.choices | arrays | .[0] | objects) // null) as $choice
            | ($choice.message.content
              | if type == "array" then map(select(.type == "text") | .text) | join("") else strings // "" end | answer) as $answer
            | {
                exists: ($choice != null),
                text: (($answer | strings | select(test("\\S"))) // null),
                unclearTag: (($answer | objects | .unclearTag) // null),
                calls: ($choice.message.tool_calls // []),
                extra: ($choice.message | {reasoning_content, reasoning_details} | with_entries(select(.value != null))),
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
      # A word has at least one token, so the count proves a large loss. Some gateways count cached tokens separately.
      - &requireWholePrompt
        if: ${ $steps.ollama.version == null and ($steps.reply.usage.input // 0) > 0 }
        each: |-
          ${ ([$steps.body.messages[].content | strings, (arrays | .[].text | strings) | split(" ") - [""] | length] | add // 0) as $words
            | [ $steps.response.content.usage
                | select([.prompt_tokens, .prompt_tokens_details.cached_tokens, .cache_read_input_tokens, .cache_creation_input_tokens]
                  | map(numbers) | add < $words)
                | "the server read only \(.prompt_tokens) tokens of a prompt with \($words) words; "
                  + "raise its context size, or shorten the prompt" ] }
        fail:
          message: ${ $item }
      # JSON and tool calls show by their syntax whether they are complete.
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
              elif .unclearTag != null then
                "the model's reply has `\(.unclearTag)` where its reasoning cannot be told from its answer; "
                + "remove such tags from the prompt, or turn on the server's parser of reasoning"
              elif .text == null then "the model's reply is empty"
              elif $steps.body.tools != null and ((.reason | startswith("tool_call"))
                or (.text | test("(^|\n)\\s*(<tool_call>|<function=|\\[TOOL_CALLS\\]|<\\|python_tag\\|>)"))) then
                "the server could not read the model's tool call; check its chat template and its parser of tool calls"
              elif .reason == "" and $steps.format == null then
                "the server did not say whether the reply is complete; try again, or use `llm.extract`, whose JSON shows that"
              else empty
              end] }
        fail:
          message: ${ $item }
    output: '${ $steps.reply | {text, model, usage} }'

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
        extraBody: *extraBody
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
      - *readSettings
      - *checkSettings
      - *readImages
      - *requireImages
      - *composeBody
      - *findOllama
      - *send
      - *correct
      - *send
      - *correct
      - *send
      - *findOllama
      - *checkOllama
      - *askOllama
      - *requireAccepted
      - *requireProcessed
      - *readReply
      - *requireCompletion
      - *requireWholePrompt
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
    output: '${ {data: $steps.values[0]} + ($steps.reply | {model, usage}) }'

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
        extraBody: *extraBody
    steps:
      - name: format
        set: |-
          ${ {
            instruction: "Classify the user's message. Reply only with a JSON object whose \"label\" is one of \(.labels | tojson).",
            reply: {name: "classification", strict: true, schema: {
              type: "object", properties: {"label": {type: "string", enum: .labels}}, required: ["label"], additionalProperties: false
            }}
          } }
      - *readSettings
      - *checkSettings
      - *readImages
      - *requireImages
      - *composeBody
      - *findOllama
      - *send
      - *correct
      - *send
      - *correct
      - *send
      - *findOllama
      - *checkOllama
      - *askOllama
      - *requireAccepted
      - *requireProcessed
      - *readReply
      - *requireCompletion
      - *requireWholePrompt
      - *requireWholeReply
      - *parseReply
      - *requireJson
      - check: {value: '${ $steps.values[0] }', schema: '${ $steps.format.reply.schema }', what: the model's reply}
    output: '${ $steps.values[0] + ($steps.reply | {model, usage}) }'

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
        extraBody: *extraBody
    steps:
      - if: ${ (.images // []) != [] and all(.messages[]; .role != "user") }
        fail:
          message: '`images` needs a message with the role `user`'
      - *readSettings
      - *checkSettings
      - *readImages
      - *requireImages
      - *composeBody
      - *findOllama
      - *send
      - *correct
      - *send
      - *correct
      - *send
      - *findOllama
      - *checkOllama
      - *askOllama
      - *requireAccepted
      - *requireProcessed
      - *readReply
      - *requireCompletion
      - *requireWholePrompt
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
    # DeepSeek, Gemini and OpenRouter refuse the next request unless its message or call repeats the members of `extra`.
    output: '${ $steps.reply | {text, toolCalls: $steps.calls, model, usage} + (if .extra == {} then {} else {extra} end) }'
