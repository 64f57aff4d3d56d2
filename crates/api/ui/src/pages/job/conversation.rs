//! The conversation of a task with a language model, and the tokens of a job. A model's text is never read as markup. Pure.

use maud::{Html, html};
use serde_json::Value;

use crate::fields::{Fields, plain};
use crate::parts::{self, text};

/// The latest messages that are shown.
const MESSAGES_MAX: usize = 100;
/// Characters of one message that are shown.
const CHARACTERS_MAX: usize = 4_000;
/// The result of each operation has one of these members.
const REPLY_KEYS: [&str; 3] = ["text", "data", "label"];

/// The author and the content of a message.
type Row = (&'static str, Html);

/// The conversation in the `request` and the `result` of a run. Nothing unless it has called a model or is an agent.
pub(super) fn conversation(request: &Value, result: &Value) -> Html {
    let is_agent = result["messages"].is_array() && result["steps"].is_u64() && result.get("usage").is_some();
    let mut rows = if request.text("server") == "llm" {
        exchange(&request["arguments"], result)
    } else if is_agent {
        messages(result.items("messages"))
    } else {
        return html! {};
    };

    rows.push(("Tokens", tokens([result])));
    html! { div.conversation { h3 { "Conversation" } (parts::facts(rows)) } }
}

/// The tokens of the replies among the `results` of a job's effects, and what is `uncounted`.
pub(super) fn total_tokens<'a>(results: impl Iterator<Item = &'a Value>, uncounted: &[&str]) -> Html {
    let total = tokens(results.filter(|result| is_reply(result)));
    html! { (total) @if !uncounted.is_empty() && !parts::is_empty(&total) { p.quiet { "Not counted: " (uncounted.join(", ")) "." } } }
}

/// The journal does not name the operation of a result, so its members decide.
fn is_reply(result: &Value) -> bool {
    let has_usage = result.get("usage").is_some_and(|usage| usage.is_null() || usage["input"].is_u64());
    has_usage && result["model"].is_string() && REPLY_KEYS.iter().any(|key| result.get(key).is_some())
}

fn tokens<'a>(results: impl IntoIterator<Item = &'a Value>) -> Html {
    let usages = results.into_iter().filter_map(|result| result.get("usage"));
    let (reported, missing): (Vec<&Value>, Vec<&Value>) = usages.partition(|usage| usage.is_object());
    let sum = |key: &str| text::number(reported.iter().map(|usage| usage.number(key)).fold(0, u64::saturating_add));

    html! {
        @if !reported.is_empty() { (sum("input")) " input, " (sum("output")) " output" }
        @if !missing.is_empty() { p.quiet { "Not reported for " (text::count(missing.len(), "call")) "." } }
    }
}

/// What one call has sent, and the reply to it.
fn exchange(arguments: &Value, result: &Value) -> Vec<Row> {
    let images = html! { @for image in arguments.items("images") { p { (text::name(&plain(image))) } } };
    let reply = html! {
        @for key in REPLY_KEYS { (passage(&result[key])) }
        @for call in result.items("toolCalls") { (tool_call(call)) }
    };

    let mut rows = vec![("System", passage(&arguments["system"])), ("User", passage(&arguments["prompt"]))];
    rows.extend(messages(arguments.items("messages")));
    rows.extend([("Images", images), ("Assistant", reply), ("Model", text::name(result.text("model")))]);
    rows
}

/// Messages in the format of OpenAI.
fn messages(all: &[Value]) -> Vec<Row> {
    let hidden = all.len().saturating_sub(MESSAGES_MAX);
    let mut rows = vec![("Not shown", html! { @if hidden > 0 { (text::count(hidden, "earlier message")) } })];
    rows.extend(all[hidden..].iter().map(message));
    rows
}

fn message(message: &Value) -> Row {
    let author = match message.text("role") {
        "system" | "developer" => "System",
        "user" => "User",
        "assistant" => "Assistant",
        "tool" => "Tool result",
        _ => "Other",
    };
    let content = html! {
        @if !message["content"].is_array() { (passage(&message["content"])) }
        @for part in message.items("content") {
            @if part["text"].is_string() { (passage(&part["text"])) }
            @else { p.quiet { "Attachment: " (text::name(part.text("type"))) } }
        }
        @for call in message.items("tool_calls") { (tool_call(&call["function"])) }
    };
    (author, content)
}

fn tool_call(call: &Value) -> Html {
    html! { p { "Calls " code { (text::name(call.text("name"))) } } (passage(&call["arguments"])) }
}

fn passage(value: &Value) -> Html {
    let content = text::short(&plain(value), CHARACTERS_MAX);
    html! { @if !content.is_empty() { p.passage dir="auto" { (content) } } }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The text of `markup`, with a bar in place of tags.
    fn visible(markup: &Html) -> String {
        markup
            .clone()
            .into_string()
            .split(['<', '>'])
            .step_by(2)
            .filter(|text| !text.is_empty())
            .collect::<Vec<_>>()
            .join("|")
    }

    #[test]
    fn call_shows_prompt_reply_and_tokens() {
        let request = json!({ "server": "llm", "arguments": { "system": "Sort", "prompt": "Pay" } });
        let result = json!({ "label": "bill", "model": "small", "usage": { "input": 1200, "output": 3 } });
        assert_eq!(
            visible(&conversation(&request, &result)),
            "Conversation|System|Sort|User|Pay|Assistant|bill|Model|small|Tokens|1,200 input, 3 output"
        );
        assert_eq!(visible(&conversation(&request, &Value::Null)), "Conversation|System|Sort|User|Pay");
        assert_eq!(conversation(&json!({ "server": "pdf" }), &json!({ "text": "Pay" })).into_string(), "");
    }

    #[test]
    fn all_text_of_a_conversation_is_escaped() {
        let call = json!({ "name": "<x>", "arguments": { "key": "<x>" } });
        let messages = json!([
            { "role": "<x>", "content": [{ "text": "<x>" }, { "type": "<x>" }] },
            { "role": "assistant", "content": "<x>", "tool_calls": [{ "function": call }] },
        ]);
        let request = json!({ "server": "llm", "arguments": { "messages": messages, "images": ["<x>"] } });
        let page = conversation(&request, &json!({ "text": "<x>", "toolCalls": [call], "model": "<x>" })).into_string();
        assert_eq!((page.matches("<x>").count(), page.matches("&lt;x&gt;").count()), (0, 10));
    }

    #[test]
    fn long_conversation_of_an_agent_is_bounded() {
        let message = json!({ "role": "tool", "content": "ä".repeat(CHARACTERS_MAX + 1) });
        let result = json!({ "messages": vec![message; MESSAGES_MAX + 2], "steps": 9, "usage": null });
        let shown = visible(&conversation(&Value::Null, &result));
        assert!(shown.starts_with("Conversation|Not shown|2 earlier messages|Tool result|ä"));
        assert_eq!(shown.matches("ä…").count(), MESSAGES_MAX);
    }

    #[test]
    fn total_of_tokens_names_what_it_lacks() {
        let results = [
            json!({ "model": "a car", "usage": { "input": 500, "output": 500 } }),
            json!({ "text": null, "model": "small", "usage": { "input": 10, "output": 1 } }),
            json!({ "data": {}, "model": "small", "usage": { "input": 20, "output": 2 } }),
            json!({ "label": "bill", "model": "small", "usage": null }),
        ];
        assert_eq!(total_tokens(results[..1].iter(), &["child jobs"]).into_string(), "");
        assert_eq!(visible(&total_tokens(results[..3].iter(), &[])), "30 input, 3 output");
        assert_eq!(
            visible(&total_tokens(results.iter(), &["failed calls", "child jobs"])),
            "30 input, 3 output|Not reported for 1 call.|Not counted: failed calls, child jobs."
        );
    }
}
