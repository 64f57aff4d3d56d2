//! The trigger node for mail. The event of Fleet's trigger only names a message, so the node reads it with its own account.
//!
//! Fleet's trigger starts a job for every message. The node ends the job if CasareRPA's filters would not have started it.
//! A message that is read may have been unread when it arrived, as in a retried job. So `unread_only` fails the node instead.

use serde_json::{Value, json};

use super::email::EMAILS;
use super::tool::Tool;
use super::trigger::{DATA, shown};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::reference;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[("EmailTriggerNode", receive)];

/// The sender as the header `From` has it.
const FROM: &str = r#"if (.fromName // "") == "" then .from // "" else "\(.fromName) <\(.from)>" end"#;

const ALREADY_READ: &str =
    "the message is already read; to process it, mark it as unread and retry the job, or set `unread_only` to false";

/// A call for the message of the event.
fn on_message<'a>(node: &'a Node<'a>, tool: &'static str) -> Result<Tool<'a>, String> {
    let scheme = if node.is_set("use_ssl", true)? { "imaps://" } else { "imap://" };
    let server =
        reference::concatenate([scheme.into(), node.required("server")?, ":".into(), node.integer("port", 993)]);
    let event = Expr::jq(DATA);
    let uid =
        event.pipe(r#".uid // error("the input of the job names no message; start the job with a mail trigger")"#);
    let folder = event.pipe(format!(".folder // {}", node.text("folder", "INBOX")));
    let tool = Tool::new(node, tool).set("server", server).login(node).set("folder", folder);
    Ok(tool.set("uid", uid).set("uidValidity", event.pipe(".uidValidity // empty")))
}

/// A jq condition for a message that passes the node's filters.
fn is_wanted(node: &Node<'_>) -> String {
    let mut conditions = Vec::new();
    for (name, text) in [("filter_subject", r#".subject // """#), ("filter_from", FROM)] {
        conditions.extend(node.given(name).map(|pattern| format!(r#"({text} | test({}; "i"))"#, pattern.text())));
    }
    conditions.push(format!(r#"(.unread or ({} | not) or error("{ALREADY_READ}"))"#, node.flag("unread_only", true)));
    conditions.join(" and ")
}

/// The task that ends the job unless its input meets the jq condition `wanted`.
pub(super) fn skip_unless(wanted: &str) -> Value {
    json!({"skip": {
        "if": Expr::jq(format!("{wanted} | not")).field(),
        "call": "log",
        "with": {"message": "the message does not pass the filters of the trigger node", "level": "info"},
        "then": "end",
    }})
}

fn receive(node: &Node<'_>) -> Outcome {
    if node.choice("provider", "imap")? != "imap" {
        return Err("`provider` must be imap; set `server` to the IMAP server of the provider".to_owned());
    }
    let (folder, seconds) = (shown(node, "folder", "INBOX"), shown(node, "poll_interval_seconds", "60"));
    node.warn(format!(
        "a trigger node does not start jobs; use `fleetctl trigger create NAME --mail SECRET --folder '{folder}' \
         --check-every {seconds}s --workflow FILE`"
    ));
    let read = || on_message(node, "email.read").map(|tool| tool.set("html", true));
    let wanted = format!(r#".messages[0] // error("the message is no longer in its folder") | {}"#, is_wanted(node));
    // A first task named `fetch` would allow retries. One after the mark would find the message already read.
    let mut tasks: Vec<Value> = vec![json!({"read": read()?.task()}), skip_unless(&wanted)];
    if node.is_set("download_attachments", false)? {
        let folder = node.given("attachment_dir").map_or("Downloads".into(), Expr::text);
        tasks.push(json!({"save": read()?.set("saveTo", folder).task()}));
    }
    if node.is_set("mark_as_read", true)? {
        let mut mark = on_message(node, "email.mark")?.set("as", "read").task();
        mark["output"] = json!({"as": "${ $input }"});
        tasks.push(json!({"mark": mark}));
    }
    let ports = format!(
        r#"({EMAILS})[0] as $email | .messages[0] | {{email: $email, subject, sender: .from, body: .text,
  html_body: $email.body_html, attachments: [.attachments[].path | values], received_at: (({DATA}).receivedAt // .date)}}"#
    );
    // Without its message, the other nodes would work on empty values.
    let step = Step::task(json!({"do": tasks})).output(ports).essential();
    Ok(step.members("email subject sender body html_body attachments received_at"))
}
