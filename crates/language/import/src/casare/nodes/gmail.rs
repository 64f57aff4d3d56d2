//! Nodes for Gmail: calls of the connector `google`.

use serde_json::{Value, json};

use super::connection;
use super::tool::{NO_ERROR, TIMEOUT_SECONDS, Tool, comma_separated, positive, refuse, several};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[
    ("GmailSendEmailNode", |node| Ok(message(node)?.step(&SENT_PORTS))),
    ("GmailSendWithAttachmentNode", send_files),
    ("GmailReplyToEmailNode", reply),
    ("GmailSearchEmailsNode", search),
    ("GmailListEmailsNode", list),
    ("GmailGetEmailNode", read),
    ("GmailGetAttachmentNode", download),
    ("GmailGetLabelsNode", labels),
    ("GmailMarkAsReadNode", |node| label(node, [("remove", json!(["UNREAD"]).into())])),
    ("GmailMarkAsUnreadNode", |node| label(node, [("add", json!(["UNREAD"]).into())])),
    ("GmailArchiveEmailNode", |node| label(node, [("remove", json!(["INBOX"]).into())])),
    ("GmailAddLabelNode", |node| label(node, [("add", several(node.required("label_ids")?))])),
    ("GmailRemoveLabelNode", |node| label(node, [("remove", several(node.required("label_ids")?))])),
    ("GmailModifyLabelsNode", |node| label(node, changes(node))),
    ("GmailStarEmailNode", star),
    ("GmailBatchModifyNode", label_several),
    ("GmailMoveToTrashNode GmailTrashEmailNode", |node| Ok(on_message(node, "google.gmail.delete")?.step(&[NO_ERROR]))),
];

const SENT_PORTS: [(&str, &str); 3] = [("message_id", ".id"), ("thread_id", ".threadId"), NO_ERROR];

/// The attachments of a message, with the names that their members have in CasareRPA.
pub(super) const ATTACHMENTS: &str =
    ".attachments | map({attachment_id: .id, filename: .name, mime_type: .mediaType, size})";

/// The same for the messages of a search.
const FOUND: &str = ".messages
  | map({id, thread_id: .threadId, subject, from: .headers.from, date: .headers.date, snippet, label_ids: .labels})";

/// Excludes spam and trash from a query that does not ask for them.
const WITHOUT_SPAM: &str = r#"if test("(^|[ ({])(in|is|label):(spam|trash|anywhere)"; "i") then .
  else . + " -in:spam -in:trash" | trim end"#;

fn on_message<'a>(node: &'a Node<'a>, operation: &'static str) -> Result<Tool<'a>, String> {
    connection::call(node, operation)?.need("id", "message_id")
}

/// The call that sends the node's body to `to`.
fn sending<'a>(node: &'a Node<'a>, to: Expr, subject: Expr) -> Result<Tool<'a>, String> {
    let kind = match node.choice("body_type", "plain")?.as_str() {
        "plain" => "text",
        "html" => "html",
        _ => return Err("`body_type` must be plain or html".to_owned()),
    };

    let tool = connection::call(node, "google.gmail.send")?.set("to", to);
    let tool = tool.maybe("cc", node.given("cc")).maybe("bcc", node.given("bcc"));
    Ok(tool.set("subject", subject).set(kind, node.filled("body")?.raw()))
}

fn message<'a>(node: &'a Node<'a>) -> Result<Tool<'a>, String> {
    sending(node, node.required("to")?, node.filled("subject")?)
}

fn send_files(node: &Node<'_>) -> Outcome {
    let paths =
        Expr::jq(format!("{} + {}", comma_separated(node.any("attachments", "")), node.list("attachment_list")));
    let count = paths.pipe("length");
    Ok(message(node)?.set("attachments", paths).step(&SENT_PORTS).port("attachment_count", count))
}

fn reply(node: &Node<'_>) -> Outcome {
    // The message determines its thread.
    node.accept("thread_id");
    let to = Expr::jq("if .replyTo == [] then .from else .replyTo end");
    let subject = Expr::jq(r#".subject | if test("^re:"; "i") then . else "Re: " + . end"#);
    let send = sending(node, to, subject)?.set("inReplyTo", Expr::jq(".messageId"));

    let tasks = json!([{"fetch": on_message(node, "google.gmail.read")?.task()}, {"request": send.task()}]);
    Ok(Step::task(json!({"do": tasks, "timeout": node.timeout("timeout", TIMEOUT_SECONDS)})).ports(&SENT_PORTS))
}

/// The search in the node's only label, or else in `default`.
fn searching<'a>(node: &'a Node<'a>, default: &str) -> Result<(Tool<'a>, String), String> {
    refuse(node, "page_token", "raise `max_results`, up to 500")?;
    node.lacks_port("next_page_token")?;
    let label = match node.raw("label_ids").filter(|_| node.connected("label_ids").is_none()) {
        Some(Value::Array(labels)) => {
            labels.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(",").to_lowercase()
        }
        _ => node.choice("label_ids", default)?,
    };
    if label.contains([',', '[', '{']) {
        return Err("`label_ids` must be one name, such as INBOX; add others to a search as label:NAME".to_owned());
    }

    let label = if label.is_empty() { default.to_owned() } else { label };
    Ok((connection::call(node, "google.gmail.search")?.set("folder", label.as_str()), label))
}

fn limit(node: &Node<'_>) -> Expr {
    positive(node, "max_results").map_or(10.into(), |limit| limit.pipe("[. // 10, 500] | min"))
}

fn search(node: &Node<'_>) -> Outcome {
    let (tool, label) = searching(node, "anywhere")?;
    let tool = match label == "anywhere" && !node.is_set("include_spam_trash", false)? {
        true => tool.set("query", node.text("query", "").pipe(WITHOUT_SPAM)),
        false => tool.pass_selector("query", "query"),
    };
    Ok(tool.set("limit", limit(node)).step(&[
        ("messages", FOUND),
        ("message_count", ".count"),
        ("message_ids", ".messages | map(.id)"),
        NO_ERROR,
    ]))
}

fn list(node: &Node<'_>) -> Outcome {
    let tool = searching(node, "inbox")?.0.set("limit", limit(node));
    Ok(tool.step(&[("messages", ".messages | map({id, threadId})"), ("count", ".count"), NO_ERROR]))
}

fn read(node: &Node<'_>) -> Outcome {
    node.lacks_port("raw_message")?;
    Ok(on_message(node, "google.gmail.read")?.set("html", true).step(&[
        ("message_id", ".id"),
        ("thread_id", ".threadId"),
        ("subject", ".subject"),
        ("from_address", ".headers.from"),
        ("to_addresses", r#".headers.to | split(",") | map(trim)"#),
        ("cc_addresses", r#".headers.cc | split(",") | map(trim)"#),
        ("date", ".headers.date"),
        ("snippet", ".snippet"),
        ("label_ids", ".labels"),
        ("body_plain", ".text"),
        ("body_html", ".html"),
        ("has_attachments", ".attachments != []"),
        ("attachment_count", ".attachments | length"),
        ("attachments", ATTACHMENTS),
        NO_ERROR,
    ]))
}

/// Without `save_path`, the file gets the last part of `filename`, which a sender may have chosen.
fn download(node: &Node<'_>) -> Outcome {
    node.lacks_port("attachment_data")?;
    let name = node.text("filename", "").pipe(r#"if . == "" then "attachment" end"#);
    let path = node.text("save_path", "").pipe(format!(r#"if . == "" then {name} | sub("(?s).*[/\\\\:]"; "") end"#));
    let tool = on_message(node, "google.gmail.download")?.need("attachment", "attachment_id")?.set("to", path);
    Ok(tool.step(&[("save_path", ".path"), ("size", ".size"), ("saved", "true"), NO_ERROR]).port("filename", name))
}

fn labels(node: &Node<'_>) -> Outcome {
    node.lacks("messagesTotal messagesUnread messageListVisibility labelListVisibility")?;
    Ok(connection::call(node, "google.gmail.labels")?.step(&[("labels", ".labels"), ("count", ".count"), NO_ERROR]))
}

fn changes(node: &Node<'_>) -> [(&'static str, Expr); 2] {
    [("add", "add_labels"), ("remove", "remove_labels")]
        .map(|(argument, name)| (argument, several(node.given(name).unwrap_or(json!([]).into()))))
}

fn with_changes(tool: Tool<'_>, changes: impl IntoIterator<Item = (&'static str, Expr)>) -> Tool<'_> {
    changes.into_iter().fold(tool, |tool, (argument, labels)| tool.set(argument, labels))
}

fn label(node: &Node<'_>, changes: impl IntoIterator<Item = (&'static str, Expr)>) -> Outcome {
    let tool = with_changes(on_message(node, "google.gmail.label")?, changes);
    Ok(tool.step(&[("labels", ".messages[0].labels"), NO_ERROR]))
}

fn star(node: &Node<'_>) -> Outcome {
    let is_starred = node.flag("star", true);
    let starred_if = |condition: &str| is_starred.pipe(format!(r#"[select({condition}) | "STARRED"]"#));
    label(node, [("add", starred_if(".")), ("remove", starred_if("not"))])
}

fn label_several(node: &Node<'_>) -> Outcome {
    let tool = connection::call(node, "google.gmail.label")?.set("id", several(node.required("message_ids")?));
    Ok(with_changes(tool, changes(node)).step(&[("modified_count", ".count"), NO_ERROR]))
}
