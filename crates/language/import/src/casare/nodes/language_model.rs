//! Nodes for language models: calls of the connector `llm`. Their instructions to the model are Fleet's own.

use serde_json::{Value, json};

use super::connection;
use super::tool::{NO_ERROR, Tool, comma_separated, optional_text, positive, refuse};
use crate::casare::node::Node;
use crate::casare::reference::concatenate;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[
    ("LLMCompletionNode", |node| ask(node, "prompt")),
    ("LLMChatNode", chat),
    ("LLMExtractDataNode", extract),
    ("LLMClassifyNode", classify),
    ("LLMSummarizeNode", summarize),
    ("LLMTranslateNode", translate),
];

/// The call with the parameter `prompt`, and the default `temperature` of the node's type.
fn call<'a>(
    node: &'a Node<'a>,
    operation: &'static str,
    prompt: &str,
    temperature: impl Into<Value>,
) -> Result<Tool<'a>, String> {
    node.warn("replies can differ, because Fleet has its own instructions and defaults; compare some results");

    let tool = connection::call(node, operation)?.need("prompt", prompt)?.pass("model", "model", optional_text);
    Ok(tool.set("temperature", node.number("temperature", temperature)))
}

fn step(tool: Tool<'_>, ports: &[(&str, &str)]) -> Step {
    tool.step(ports).ports(&[("tokens_used", "(.usage.input + .usage.output) // 0"), NO_ERROR])
}

fn ask(node: &Node<'_>, prompt: &str) -> Outcome {
    let limit = positive(node, "max_tokens").map_or(1000.into(), |limit| limit.pipe(". // 1000"));
    let tool = call(node, "llm.ask", prompt, 0.7)?.pass("system", "system_prompt", optional_text);
    Ok(step(tool.set("maxTokens", limit), &[("response", ".text"), ("model_used", ".model")]))
}

fn chat(node: &Node<'_>) -> Outcome {
    refuse(node, "conversation_id", "put the earlier messages into `message`, or use `llm.chat`")?;
    ask(node, "message")
}

fn extract(node: &Node<'_>) -> Outcome {
    let schema = node.json("schema").ok_or("`schema` is missing")?.dict();
    if schema.constant().is_some_and(|schema| schema["type"] != "object") {
        return Err(r#"`schema` must be a JSON Schema, such as {"type": "object", "properties": {...}}"#.to_owned());
    }

    let tool = call(node, "llm.extract", "text", 0)?.set("schema", schema);
    Ok(step(tool, &[("extracted_data", ".data"), ("raw_response", ".data | tojson")]))
}

fn classify(node: &Node<'_>) -> Outcome {
    if node.is_set("multi_label", false)? {
        return Err("`multi_label` is not supported; use `LLMExtractData` with a list in its schema".to_owned());
    }

    let labels = comma_separated(node.json("categories").ok_or("`categories` is missing")?);
    let tool = call(node, "llm.classify", "text", 0)?.set("labels", labels);
    Ok(step(tool, &[("classification", r#".["label"]"#), ("classifications", r#"[.["label"]]"#)]))
}

fn summarize(node: &Node<'_>) -> Outcome {
    let form = match node.choice("style", "paragraph")?.as_str() {
        "paragraph" => "one paragraph",
        "bullet_points" => "lines that begin with a hyphen",
        "key_points" => "a numbered list of its main points",
        _ => return Err("`style` must be paragraph, bullet_points or key_points".to_owned()),
    };
    let start = format!("Summarize the user's message as {form}, in fewer than ");
    let system = concatenate([start.into(), node.integer("max_length", 200), " words.".into()]);

    let tool = call(node, "llm.ask", "text", 0.5)?.set("system", system);
    let ports = [("summary", ".text | trim"), ("summary_length", ".text | trim | length")];
    Ok(step(tool, &ports).port("original_length", node.text("text", "").pipe("length")))
}

fn translate(node: &Node<'_>) -> Outcome {
    let source = node.text("source_language", "").pipe(r#"if . != "" then " from " + . end"#);
    let target = node.filled("target_language")?;
    let system = concatenate(["Translate the user's message".into(), source, " into ".into(), target, ".".into()]);
    let properties = json!({"sourceLanguage": {"type": "string"}, "translation": {"type": "string"}});
    let schema = json!({"type": "object", "properties": properties, "required": ["sourceLanguage", "translation"]});

    let tool = call(node, "llm.extract", "text", 0.3)?.set("system", system).set("schema", schema);
    Ok(step(tool, &[("translated_text", ".data.translation"), ("detected_language", ".data.sourceLanguage")]))
}
