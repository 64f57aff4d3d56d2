//! The tasks of an agent. Pure. Their data is the arguments, the `messages` so far, the counts, and the model's last `reply`.
//!
//! The model learns of an unknown tool, wrong arguments and a denied approval, because nothing has run then. Any error of a
//! tool fails the agent: its effect may have happened, and a model must not decide to repeat it. With `reportErrors`, the
//! model also learns of those errors that leave no such doubt.
//!
//! Journals depend on these tasks. After a release, a change needs a new interpreter version.

use serde_json::{Value, json};

use super::{Agent, EXTRA, SINGLE_CALL, Tool, defaults};
use crate::machine::event::ErrorObject;

const START: &str = r#"${ {maxSteps: 10, maxTokens: 100000} + with_entries(select(.value != null)) + {
    messages: [(.system // empty | {role: "system", content: .}), {role: "user", content: .prompt}],
    steps: 0, counted: 0, usage: {input: 0, output: 0}} }"#;

/// Adds a reply. If the server reports no tokens, the limit counts one for every three bytes.
const ADD_REPLY: &str = r#". as $reply | (.toolCalls // []) as $calls | .usage as $used | $input
    | .reply = {text: $reply.text, calls: $calls} | .steps += 1
    | .messages += [{role: "assistant", content: $reply.text} + $reply.extra + if $calls == [] then {} else {tool_calls: [$calls[]
        | {id, type: "function", function: {name, arguments: (.arguments | objects // {} | tojson)}} + .extra]} end]
    | .counted += (if $used then $used.input + $used.output else (.messages | tojson | utf8bytelength) / 3 end)
    | .usage |= (if . and $used then {input: (.input + $used.input), output: (.output + $used.output)} else null end)"#;

const ADD_RESULT: &str = r#"(strings // tojson) as $result | $input
    | .messages += [{role: "tool", tool_call_id: $call.id, content: $result}]"#;

/// Why a tool has not run. It quotes broken arguments, because the conversation has `{}` for them, which every server accepts.
const REFUSAL: &str = r#"${ "The tool has not run: " + (if ($call.arguments | type) == "string"
    then "the arguments are not a valid JSON object: " + ($call.arguments | .[:500])
    else ($error.detail // "denied") | sub("^the output does not fit"; "the arguments do not fit") end) }"#;

/// Whether the model may learn of an error. It is a refusal, and not a timeout (408), a cancellation (499) or the author's mistake.
const IS_CERTAIN: &str = r#"$error.status >= 400 and $error.status < 499 and $error.status != 408
    and ($error.type | test("/(lost|expression|configuration)$") | not)"#;

const FAILURE: &str = r#"${ "The tool has failed with the status \($error.status): "
    + (($error.detail // $error.title // "no reason") | .[:2000]) }"#;

/// The limit that ends the agent before further tools run, or `null`.
const EXCEEDED: &str = r#"${ if .steps >= .maxSteps then "the model has not finished in \(.steps) steps; raise `maxSteps`"
    elif .counted >= .maxTokens then "the model has not finished in \(.counted | floor) tokens; raise `maxTokens`"
    elif (.reply.calls | length) > 32 then "the model has asked for more than 32 tools at once"
    else null end }"#;

/// The function for the `agent` with this task `name`. `schemas` has the parameters of each tool, and `calls` is from [`calls`].
pub(super) fn function(name: &str, agent: &Agent, schemas: &[Value], calls: &str) -> Value {
    let task = |role: &str, body: Value| json!({ format!("{name}-{role}"): body });
    let tools = || agent.tools.iter().zip(schemas);

    let offered = tools().map(|(tool, parameters)| {
        let function = json!({ "name": tool.function, "description": tool.description, "parameters": parameters });
        json!({ "type": "function", "function": function })
    });
    let mut request = json!({
        "connection": agent.connection,
        "messages": "${ .messages }",
        "tools": offered.collect::<Value>(),
        "model": "${ .model }",
        "temperature": "${ .temperature }",
    });
    // With this argument, the job needs the robot's files.
    if agent.has_images {
        request["images"] = json!("${ .images }");
    }
    // Without it, the request stays as the journals of earlier jobs have it.
    if agent.has_extra_body {
        request[EXTRA] = json!("${ .extraBody }");
    }
    let model = task("model", json!({ "call": "llm.chat", "with": request }));

    let names: Value = agent.tools.iter().map(|tool| tool.function.as_str()).collect();
    let unknown = json!({ "error": "There is no such tool." });
    let selected = format!("${{ if any({names} | .[]; . == $call.name) then $call.arguments else {unknown} end }}");
    let mut branches = vec![task("select", json!({ "set": selected }))];
    branches.extend(tools().map(|(tool, schema)| branch(name, tool, schema)));
    let call = task("call", json!({ "do": branches, "output": { "as": ADD_RESULT } }));

    let finished = json!({ "when": ".reply.calls == []", "then": format!("{name}-result") });
    let runtime = format!("{}runtime", ErrorObject::TYPE_BASE);
    let limit = json!({ "type": runtime, "status": 500, "title": "agent not finished", "detail": EXCEEDED });
    let each_call = json!({ "each": "call", "in": calls });
    json!({
        "input": { "schema": { "document": arguments() } },
        "do": [
            task("start", json!({ "set": START })),
            task("step", json!({ "do": [model], "output": { "as": ADD_REPLY } })),
            task("decide", json!({ "switch": [{ "finished": finished }] })),
            task("limit", json!({ "if": EXCEEDED, "raise": { "error": limit } })),
            task("tools", json!({ "for": each_call, "do": [call], "then": format!("{name}-step") })),
            task("result", json!({ "set": "${ {text: .reply.text, messages, steps, usage} }" })),
        ],
    })
}

/// The expression for the calls of a reply. They get their defaults here, so an approver sees what the tool will get.
/// A schema whose defaults cannot be filled in is changed to require those values.
pub(super) fn calls(tools: &[Tool], schemas: &mut [Value]) -> Result<String, String> {
    let mut filters = vec![".reply.calls[] + {input}".to_owned()];
    for (Tool { function, .. }, schema) in tools.iter().zip(schemas) {
        let filter = defaults::fill_or_require(schema).map_err(|why| {
            format!("the tool `{function}` cannot get its defaults, because {why}; remove them, and use `//` in the function")
        })?;
        filters.extend(
            filter.map(|filter| format!("if .name == {} then .arguments |= ({filter}) else . end", json!(function))),
        );
    }
    Ok(format!("[{}]", filters.join(" | ")))
}

/// The schema of the arguments that the loop itself reads.
fn arguments() -> Value {
    json!({ "properties": {
        "prompt": { "type": "string", "minLength": 1 },
        "system": { "type": ["string", "null"] },
        "maxSteps": { "type": ["integer", "null"], "minimum": 1, "maximum": 1000 },
        "maxTokens": { "type": ["integer", "null"], "minimum": 1 },
    } })
}

/// The task that runs `tool` if `$call` names it.
fn branch(name: &str, tool: &Tool, schema: &Value) -> Value {
    let function = &tool.function;
    let task = |role: &str, body: Value| json!({ format!("{name}-{role}-{function}"): body });

    let arguments = json!({ "set": "${ $call.arguments }", "output": { "schema": { "document": schema } } });
    let mut checks = vec![task("arguments", arguments)];
    if let Some(mut question) = tool.approval.clone() {
        question.entry("title").or_insert_with(|| json!(format!("May the agent call {function}?")));
        question.insert("description".to_owned(), json!(format!("{function} ${{ $call.arguments | tojson }}")));
        // With the model's arguments as `.`, the model could choose its approver.
        checks
            .push(task("approve", json!({ "input": { "from": "$call.input" }, "call": "approval", "with": question })));
    }
    checks.push(task("allow", json!({ "set": { "isAllowed": true } })));

    let refusal = task("refuse", json!({ "set": { "error": REFUSAL } }));
    let catch = json!({ "when": "$error.type | test(\"/(validation|authorization)$\")", "do": [refusal] });
    let run = if tool.reports_errors {
        let report = task("report", json!({ "set": { "error": FAILURE } }));
        let attempt = json!({
            "if": ".isAllowed",
            "input": { "from": "$call.arguments" },
            "try": [task("run", json!({ "call": function }))],
            "catch": { "when": IS_CERTAIN, "do": [report] },
            "metadata": { "fleet": { "catchLost": false } },
        });
        task("try", attempt)
    } else {
        task("run", json!({ "if": ".isAllowed", "input": { "from": "$call.arguments" }, "call": function }))
    };
    let steps = [task("check", json!({ "try": checks, "catch": catch })), run];
    let mut call = json!({ "if": format!("$call.name == {}", json!(function)), "do": steps });
    if !tool.is_repeatable {
        call["metadata"] = json!({ SINGLE_CALL: true });
    }
    task("use", call)
}
