//! The trigger nodes for Gmail and Telegram. A polling trigger of Fleet starts a job for each message or update.
//!
//! The node ends the job if CasareRPA's filters would not have started it.

use serde_json::json;

use super::connection;
use super::gmail::ATTACHMENTS;
use super::mail_trigger::skip_unless;
use super::tool::comma_separated;
use super::trigger::{DATA, shown};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[("GmailTriggerNode", gmail), ("TelegramTriggerNode", telegram)];

/// A filter for the ports of an update of Telegram.
const UPDATE_PORTS: &str = r#"{raw_update: .} + (.message // .edited_message // .channel_post // .edited_channel_post
  | . as $message | (.text // "") as $text | {message_id, chat_id: .chat.id, user_id: .from.id,
    username: (.from.username // ""), first_name: (.from.first_name // ""), text: $text,
    is_command: ($text | startswith("/")), command: "", command_args: "",
    message_type: (first("text photo document video audio voice video_note sticker location contact poll"
      | split(" ")[] | select($message[.])) // "unknown")}
  + (($text | capture("(?s)^/(?<command>[^@\\s]+)\\S*\\s*(?<command_args>.*)")) // {}))"#;

/// Names the command that creates the trigger. `source` describes the workflow that it polls.
fn explain(node: &Node<'_>, key: &str, default_seconds: &str, source: &str) {
    let seconds = shown(node, "polling_interval", default_seconds);
    node.warn(format!(
        "a trigger node does not start jobs; use `fleetctl trigger create NAME --poll SOURCE --item-key {key} \
         --check-every {seconds}s --workflow FILE`, where SOURCE returns {source}"
    ));
}

fn gmail(node: &Node<'_>) -> Outcome {
    node.lacks_port("raw_message")?;
    node.accept("include_attachments max_results");
    let label = shown(node, "label_ids", "INBOX");
    let query = shown(node, "query", "is:unread");
    explain(
        node,
        ".id",
        "60",
        &format!("the `messages` of `google.gmail.search` in `{label}` with the query `{query}`"),
    );

    let missing = r#".id // error("the input of the job names no message; start the job with a polling trigger")"#;
    let on_message =
        |operation| connection::call(node, operation).map(|tool| tool.set("id", Expr::jq(DATA).pipe(missing)));
    let sender = node.text("from_filter", "");
    let subject = node.text("subject_contains", "").pipe("lower_text");
    let conditions =
        [format!(r#"(.headers.from | test({sender}; "i"))"#), format!("(.subject | lower_text | contains({subject}))")];
    let mut tasks = vec![
        json!({"read": on_message("google.gmail.read")?.set("html", true).task()}),
        skip_unless(&conditions.join(" and ")),
    ];
    if node.is_set("mark_as_read", true)? {
        let mut mark = on_message("google.gmail.label")?.set("remove", json!(["UNREAD"])).task();
        mark["output"] = json!({"as": "${ $input }"});
        tasks.push(json!({"mark": mark}));
    }

    Ok(Step::task(json!({"do": tasks})).essential().ports(&[
        ("message_id", ".id"),
        ("thread_id", ".threadId"),
        ("subject", ".subject"),
        ("from_email", ".from"),
        ("from_name", r#".fromName // """#),
        ("to_email", ".headers.to"),
        ("date", ".headers.date"),
        ("snippet", ".snippet"),
        ("body_text", ".text"),
        ("body_html", ".html"),
        ("labels", ".labels"),
        ("has_attachments", ".attachments != []"),
        ("attachments", ATTACHMENTS),
    ]))
}

fn telegram(node: &Node<'_>) -> Outcome {
    connection::name(node, "telegram")?;
    node.accept("mode webhook_url");
    explain(node, ".update_id", "2", "the result of `telegram.updates` with the `cursor` of its input");

    let listed = |name, default| comma_separated(node.text(name, default)).pipe(r#"map(tostring | ltrimstr("/"))"#);
    let filters = [("filter_chat_ids", ".chat_id"), ("filter_user_ids", ".user_id"), ("filter_commands", ".command")];
    let mut conditions = Vec::from(filters.map(|(name, port)| {
        format!("(({port} | tostring) as $value | {} | . == [] or any(. == $value))", listed(name, ""))
    }));
    conditions.push(format!("(.is_command or ({} | not))", node.flag("commands_only", false)));
    let kinds = listed("allowed_updates", "message");
    conditions.push(format!("(.message_id != null and (.raw_update | keys | . - {kinds} != .))"));

    let missing = r#"if .update_id then . else error("the input of the job is no update; start the job with a polling trigger") end"#;
    let read = json!({"read": {"set": Expr::jq(format!("{DATA} | {missing} | {UPDATE_PORTS}")).field()}});
    let step = Step::task(json!({"do": [read, skip_unless(&conditions.join(" and "))]})).output(".").essential();
    Ok(step.members(
        "message_id chat_id user_id username first_name text is_command command command_args message_type raw_update",
    ))
}
