//! Nodes for Telegram: calls of the connector `telegram`.

use serde_json::Value;

use super::connection;
use super::tool::{NO_ERROR, Tool, optional_text, positive, refuse};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[
    ("TelegramSendMessageNode", send),
    ("TelegramSendDocumentNode", send_file),
    ("TelegramSendPhotoNode", send_photo),
    ("TelegramSendLocationNode", send_location),
    ("TelegramEditMessageNode", |node| on_message(node, with_markup(node, "telegram.edit")?.need("text", "text")?)),
    ("TelegramDeleteMessageNode", |node| on_message(node, in_chat(node, "telegram.delete")?)),
    ("TelegramAnswerCallbackNode", answer),
    ("TelegramGetUpdatesNode", updates),
];

const PORTS: [(&str, &str); 3] = [("message_id", ".id"), ("chat_id", ".chat"), NO_ERROR];

fn in_chat<'a>(node: &'a Node<'a>, operation: &'static str) -> Result<Tool<'a>, String> {
    connection::call(node, operation)?.need("chat", "chat_id")
}

fn with_markup<'a>(node: &'a Node<'a>, operation: &'static str) -> Result<Tool<'a>, String> {
    let tool = in_chat(node, operation)?;
    match node.choice("parse_mode", "")?.as_str() {
        "" => Ok(tool),
        "html" => Ok(tool.set("markup", true)),
        _ => Err("`parse_mode` must be empty or HTML; rewrite Markdown with tags such as <b>".to_owned()),
    }
}

/// The step of a call that sends a new message.
fn sending(node: &Node<'_>, tool: Tool<'_>) -> Step {
    let is_silent = node.flag("disable_notification", false);
    tool.maybe("silent", Some(is_silent).filter(|is_silent| *is_silent != false.into())).step(&PORTS)
}

fn send(node: &Node<'_>) -> Outcome {
    let text = node.required("text")?.text();
    let tool = with_markup(node, "telegram.send")?.set("text", text.clone());
    Ok(sending(node, tool.maybe("inReplyTo", positive(node, "reply_to_message_id"))).port("text", text))
}

fn send_file(node: &Node<'_>) -> Outcome {
    let path = node.required("document")?.text();
    if path.constant().and_then(Value::as_str).is_some_and(|path| path.contains("://")) {
        return Err("`document` must be a file on the robot; get it with `HttpDownloadFile` first".to_owned());
    }

    let tool = with_markup(node, "telegram.sendFile")?.set("path", path.clone());
    let tool = tool.pass("name", "filename", optional_text).pass("text", "caption", optional_text);
    Ok(sending(node, tool).port("document_path", path))
}

fn send_photo(node: &Node<'_>) -> Outcome {
    let photo = node.filled("photo")?;
    let tool = with_markup(node, "telegram.sendPhoto")?.pass("text", "caption", optional_text);
    let tool = match photo.constant().and_then(Value::as_str) {
        Some(text) => tool.set(if text.contains("://") { "url" } else { "path" }, text),
        None => tool
            .set("url", photo.pipe(r#"if contains("://") then . else null end"#))
            .set("path", photo.pipe(r#"if contains("://") then null end"#)),
    };
    Ok(sending(node, tool).port("photo_path", photo))
}

fn send_location(node: &Node<'_>) -> Outcome {
    let [latitude, longitude] = ["latitude", "longitude"].map(|name| node.number(name, 0));
    let tool = in_chat(node, "telegram.sendLocation")?.set("latitude", latitude.clone());
    Ok(sending(node, tool.set("longitude", longitude.clone())).port("latitude", latitude).port("longitude", longitude))
}

fn on_message(node: &Node<'_>, tool: Tool<'_>) -> Outcome {
    let step = tool.set("id", node.required("message_id")?.integer()).step(&[("message_id", ".id"), NO_ERROR]);
    Ok(step.port("chat_id", node.required("chat_id")?.text().pipe("tonumber? // .")))
}

fn answer(node: &Node<'_>) -> Outcome {
    refuse(node, "url", "send the address in a message")?;
    let tool = connection::call(node, "telegram.answer")?.need("id", "callback_query_id")?;
    Ok(tool.pass("text", "text", optional_text).pass("alert", "show_alert", Expr::flag).step(&[NO_ERROR]))
}

/// This node's `timeout` is the time for which Telegram waits for an update. As in CasareRPA, 0 means the default.
fn updates(node: &Node<'_>) -> Outcome {
    let bounded = |name, default: u8, most: u8| {
        positive(node, name).map_or(default.into(), |value| value.pipe(format!("[. // {default}, {most}] | min")))
    };
    let tool = connection::call(node, "telegram.updates")?.pass("cursor", "offset", Expr::integer);
    let tool = tool.set("limit", bounded("limit", 100, 100)).set("waitSeconds", bounded("timeout", 30, 50));
    Ok(Step::task(tool.task()).ports(&[
        ("updates_json", ".items | tojson"),
        ("count", ".items | length"),
        ("last_update_id", ".items[-1].update_id // 0"),
        NO_ERROR,
    ]))
}
