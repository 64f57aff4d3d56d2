//! Nodes for email: calls of the tool server `email`.

use serde_json::Value;

use super::command::words;
use super::tool::{Tool, several};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::reference;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[
    ("SendEmailNode", send),
    ("ReadEmailsNode", read),
    ("GetEmailContentNode", |node| Ok(Step::object(node.required("email")?.dict().program()).members(MEMBERS))),
    ("FilterEmailsNode", filter),
    ("SaveAttachmentNode", save_attachments),
    ("MarkEmailNode", |node| Ok(message(node, "email.mark")?.set("as", node.text("mark_as", "read")).step(&[]))),
    ("MoveEmailNode", |node| Ok(message(node, "email.move")?.need("to", "target_folder")?.step(&[]))),
    ("DeleteEmailNode", delete),
    ("EmailSuperNode", by_action),
];

/// The messages of a result, with the members that they have in CasareRPA.
pub(super) const EMAILS: &str = r#".messages | map({uid: (.uid | tostring), message_id: .messageId, subject, from, date,
  to: (.to | join(", ")), cc: (.cc | join(", ")), body_text: .text, body_html: (.html // ""),
  has_attachments: (.attachments != []), attachments: (.attachments | map({filename: .name, size}))})"#;

/// The members of each of those messages.
const MEMBERS: &str = "uid message_id subject from date to cc body_text body_html has_attachments attachments";

/// The address of the server for `smtp` or `imap`.
fn server(node: &Node<'_>, protocol: &str, is_wrapped: bool, port: i64) -> Result<Expr, String> {
    let scheme = format!("{protocol}{}://", if is_wrapped { "s" } else { "" });
    let (host, port) = (node.required(&format!("{protocol}_server"))?, node.integer(&format!("{protocol}_port"), port));
    Ok(reference::concatenate([scheme.into(), host, ":".into(), port]))
}

fn send(node: &Node<'_>) -> Outcome {
    let is_wrapped = node.is_set("use_ssl", false)?;
    let tool = Tool::new(node, "email.send")
        .set("server", server(node, "smtp", is_wrapped, if is_wrapped { 465 } else { 587 })?);
    let tool = tool.login(node).maybe("tls", node.given("use_tls").filter(|_| !is_wrapped).map(Expr::flag));
    let from = node.given("from_email from");
    let name = node.applied_if(from.is_some(), || node.given("sender_name"));
    let from = from.map(|from| match name {
        Some(name) => reference::concatenate([name.text().pipe("tojson"), " <".into(), from, ">".into()]),
        None => from,
    });
    let tool = tool.unless_null("from", from).set("to", node.required("to_email to")?).maybe("cc", node.given("cc"));
    let tool = tool.maybe("bcc", node.given("bcc")).maybe("replyTo", node.given("reply_to"));
    let tool =
        tool.set("subject", node.text("subject", "")).maybe("attachments", node.given("attachments").map(several));
    let kind = if node.is_set("is_html", false)? { "html" } else { "text" };
    Ok(tool.set(kind, node.text("body", "").raw()).step(&[("message_id", ".messageId")]))
}

fn mailbox<'a>(node: &'a Node<'a>, tool: &'static str) -> Result<Tool<'a>, String> {
    let is_wrapped = node.is_set("use_ssl", true)?;
    let tool =
        Tool::new(node, tool).set("server", server(node, "imap", is_wrapped, if is_wrapped { 993 } else { 143 })?);
    Ok(tool.login(node).pass("folder", "folder source_folder", Expr::text))
}

fn message<'a>(node: &'a Node<'a>, tool: &'static str) -> Result<Tool<'a>, String> {
    Ok(mailbox(node, tool)?.set("uid", node.required("email_uid uid")?.integer()))
}

fn read(node: &Node<'_>) -> Outcome {
    if node.is_set("mark_as_read", false)? {
        return Err("`mark_as_read` is not supported; add a MarkEmailNode after the message is processed".to_owned());
    }
    let mut tool = mailbox(node, "email.read")?.set("limit", node.integer("limit", 10)).set("html", true);
    tool = tool.set("oldestFirst", !node.is_set("newest_first", true)?);
    let criteria = node.raw("search_criteria").and_then(Value::as_str).unwrap_or_default();
    let mut words = words(&reference::split(criteria, node.scope)).into_iter().chain(node.connected("search_criteria"));
    while let Some(word) = words.next() {
        let key = word.constant().and_then(Value::as_str).unwrap_or_default().to_lowercase();
        let mut value = || words.next().map(Expr::text).ok_or_else(|| format!("`{key}` needs a value"));
        tool =
            match key.as_str() {
                "all" => tool,
                "seen" | "unseen" => tool.set("unread", key == "unseen"),
                "flagged" | "unflagged" => tool.set("flagged", key == "flagged"),
                "from" | "subject" => tool.set(&key, value()?),
                "since" => tool.set("since", value()?.pipe(r#"parse_date("%d-%b-%Y") | strftime("%Y-%m-%d")"#)),
                _ => return Err(
                    "`search_criteria` may have only ALL, SEEN, UNSEEN, FLAGGED, UNFLAGGED, FROM, SUBJECT and SINCE"
                        .to_owned(),
                ),
            };
    }
    Ok(tool.step(&[("emails", EMAILS), ("count", ".count")]))
}

fn filter(node: &Node<'_>) -> Outcome {
    let has = |member: &str| {
        format!(
            "(.{member} | as_text | lower_text | contains({} | lower_text))",
            node.text(&format!("{member}_contains"), "")
        )
    };
    let attached = format!("(.has_attachments or ({} | not))", node.flag("has_attachments", false));
    let kept = format!("map(select({} and {} and {attached}))", has("subject"), has("from"));
    let program = format!("{} | {kept} | {{filtered: ., count: length}}", node.required("emails")?.list());
    Ok(Step::object(program).members("filtered count"))
}

fn save_attachments(node: &Node<'_>) -> Outcome {
    let tool = message(node, "email.read")?.set("saveTo", node.text("save_path", "."));
    Ok(tool.step(&[
        ("saved_files", "[.messages[].attachments[].path]"),
        ("count", "[.messages[].attachments[]] | length"),
    ]))
}

/// Without `permanent`, the message must stay recoverable.
fn delete(node: &Node<'_>) -> Outcome {
    match node.is_set("permanent", false)? {
        true => Ok(message(node, "email.delete")?.step(&[])),
        false => Ok(message(node, "email.move")?.set("to", "Trash").step(&[])),
    }
}

/// An action such as `Send Email` or `Send` is the node whose name begins with it.
fn by_action(node: &Node<'_>) -> Outcome {
    let action = node.required("action").and_then(|_| node.choice("action", ""))?.replace([' ', '_'], "");
    let found = TYPES.iter().find(|(name, _)| *name != "EmailSuperNode" && name.to_lowercase().starts_with(&action));
    found.ok_or_else(|| format!("the action `{action}` is not supported"))?.1(node)
}
