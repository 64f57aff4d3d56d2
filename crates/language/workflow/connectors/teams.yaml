name: teams
title: Microsoft Teams
connection:
  # The secret is the URL of a Workflows webhook.
  auth: address

# Webhooks of the older kind report errors as text, with the status 200.
error: |-
  ${ $response.content
    | (objects | .error.message?)
      // (strings | select(test("delivery failed|HTTP error"))
        | {message: ., status: ((capture("HTTP error (?<status>[45][0-9][0-9])").status | tonumber) // 400)}) }

operations:
  send:
    description: Passes a message to a Workflows webhook, which posts it later. Returns `accepted`.
    input:
      type: object
      additionalProperties: false
      required: [text]
      properties:
        text: {type: string, pattern: '\S', maxLength: 28000, description: The message.}
        title: {type: string, minLength: 1, description: A plain heading.}
        markup: {type: boolean, default: false, description: Whether Teams interprets Markdown in the text.}
    steps:
      # A TextBlock interprets Markdown, and a TextRun does not. Both would replace {{DATE(...)}}, so a run ends after a brace.
      - name: body
        set: |-
          ${ def runs: {type: "TextRun", text: scan("[^{]*[{]|[^{]+")};
             def line: {type: "RichTextBlock", spacing: "None", inlines: [if . == "" then "\u00a0" else . end | runs]};
             [ (.title | values | line | .inlines[] += {weight: "Bolder", size: "Medium"}),
               if .markup then {type: "TextBlock", text, wrap: true} else .text | split("\n")[] | rtrimstr("\r") | line end ] }
      # The webhook would accept a larger card, and then fail to post it.
      - if: ${ $steps.body | tojson | utf8bytelength > 27000 }
        fail: {message: 'Teams accepts at most 28 KB, and each line takes about 90 bytes more than its text; shorten the message'}
      - request:
          method: POST
          url: ''
          json:
            type: message
            attachments:
              - contentType: application/vnd.microsoft.card.adaptive
                content: {type: AdaptiveCard, version: '1.4', body: '${ $steps.body }'}
          # A webhook of the older kind responds with 1, and has at times described its success in JSON.
          confirm: |-
            ${ $response | .status == 202 or (.headers | keys | any(startswith("x-ms-")))
              or (.content | tostring | . == "1" or test("isSuccessStatusCode.:true")) }
    output: {accepted: true}
