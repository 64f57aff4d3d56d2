//! Nodes for Gmail: calls of the connector `google`.

use super::connection;
use super::tool::{NO_ERROR, Tool, comma_separated, positive, refuse};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome};

pub(super) const TYPES: &[NodeType] = &[
    ("GmailSendEmailNode", |node| Ok(message(node)?.step(&SENT_PORTS))),
    ("GmailSendWithAttachmentNode", send_files),
    ("GmailSearchEmailsNode", search),
    ("GmailGetEmailNode", read),
];

const SENT_PORTS: [(&str, &str); 2] = [("message_id", ".id"), NO_ERROR];

/// The sender of a message, as in its header.
const SENDER: &str = r#"if .fromName then "\(.fromName) <\(.from)>" else .from // "" end"#;

/// The arrival of a message, in the format of a header.
const DATE: &str = r#".receivedAt | fromdate | strftime("%a, %d %b %Y %H:%M:%S +0000")"#;

/// Excludes spam and trash from a query that does not ask for them.
const WITHOUT_SPAM: &str = r#"if test("(^|[ ({])(in|is|label):(spam|trash|anywhere)"; "i") then .
  else . + " -in:spam -in:trash" | trim end"#;

fn message<'a>(node: &'a Node<'a>) -> Result<Tool<'a>, String> {
    let kind = match node.choice("body_type", "plain")?.as_str() {
        "plain" => "text",
        "html" => "html",
        _ => return Err("`body_type` must be plain or html".to_owned()),
    };

    let tool = connection::call(node, "google.gmail.send")?.set("to", node.required("to")?);
    let tool = tool.maybe("cc", node.given("cc")).maybe("bcc", node.given("bcc"));
    Ok(tool.set("subject", node.filled("subject")?).set(kind, node.filled("body")?.raw()))
}

fn send_files(node: &Node<'_>) -> Outcome {
    node.warn("a missing attachment fails the node");
    let paths =
        Expr::jq(format!("{} + {}", comma_separated(node.any("attachments", "")), node.list("attachment_list")));
    let count = paths.pipe("length");
    Ok(message(node)?.set("attachments", paths).step(&SENT_PORTS).port("attachment_count", count))
}

fn search(node: &Node<'_>) -> Outcome {
    refuse(node, "page_token", "raise `max_results`, up to 500")?;
    let label = node.choice("label_ids", "anywhere")?;
    if label.contains(',') || label.starts_with("label_") {
        return Err("`label_ids` must be one name, such as INBOX; add others to `query` as label:NAME".to_owned());
    }

    let excludes_spam = label == "anywhere" && !node.is_set("include_spam_trash", false)?;
    let limit = positive(node, "max_results").map_or(10.into(), |limit| limit.pipe("[. // 10, 500] | min"));
    let tool = connection::call(node, "google.gmail.search")?.set("folder", label);
    let tool = match excludes_spam {
        true => tool.set("query", node.text("query", "").pipe(WITHOUT_SPAM)),
        false => tool.pass_selector("query", "query"),
    };

    node.warn("`messages` lack `thread_id`, `snippet` and `label_ids`, and their `date` is the arrival in UTC");
    let messages = format!(".messages | map({{id, subject, from: ({SENDER}), date: ({DATE})}})");
    Ok(tool.set("limit", limit).step(&[
        ("messages", messages.as_str()),
        ("message_count", ".count"),
        ("message_ids", ".messages | map(.id)"),
        NO_ERROR,
    ]))
}

fn read(node: &Node<'_>) -> Outcome {
    node.warn("recipients lack their names, `attachments` lack `attachment_id`, and `date` is the arrival in UTC");
    Ok(connection::call(node, "google.gmail.read")?.need("id", "message_id")?.set("html", true).step(&[
        ("message_id", ".id"),
        ("subject", ".subject"),
        ("from_address", SENDER),
        ("to_addresses", ".to"),
        ("cc_addresses", ".cc"),
        ("date", DATE),
        ("body_plain", ".text"),
        ("body_html", ".html"),
        ("has_attachments", ".attachments != []"),
        ("attachment_count", ".attachments | length"),
        ("attachments", ".attachments | map({filename: .name, mime_type: .mediaType, size})"),
        NO_ERROR,
    ]))
}
