//! `notify` of an approval: messages that tell the approvers about it.
//!
//! Each message becomes ordinary tasks, which run while the approval is open. So it is journaled, it continues after a restart, and
//! its connection passes the same checks as in any other call. A message may arrive twice. One that cannot be sent becomes a
//! warning of the job, because the approval can still be decided.
//!
//! Journals depend on these tasks. After a release, a change needs a new interpreter version.

use serde_json::{Map, Value, json};

use super::{ADDRESS_FUNCTION, CHANNELS, UNSENT_FUNCTION};
use crate::dsl::call::connection::{CONNECTION, read_name};
use crate::dsl::call::playbook::FUNCTIONS_SERVER;
use crate::dsl::feature::Feature;
use crate::dsl::fields::Fields;
use crate::dsl::reader::{Place, Reader};
use crate::dsl::task::{Task, TaskKind, read_named};
use crate::dsl::value::{any, list, template, word};
use crate::source;

const MESSAGES_MAX: usize = 8;

/// The link only opens a page.
const TEXT: &str = r#"${ .text + "\n\n" + if .url then "Grant or deny: \(.url)/approvals/\(.approval)"
    else "Decide in the inbox of Fleet, or run: fleetctl approval get \(.approval)" end }"#;
const MAY_PASS: &str = "${ $error.status >= 500 or $error.status == 408 or $error.status == 429 }";

/// A message to the approvers of one level.
pub(super) struct Message {
    /// The author's `to` and `from`, which may have expressions.
    pub(super) addresses: Map<String, Value>,
    /// Sends it. Its input has the addresses, `subject`, `text`, the id of the `approval`, and the `delay` until its level begins.
    pub(super) task: Task,
}

/// Reads one message or a list. `is_delayed` is true for a level of `escalate`.
pub(super) fn read(place: &Place<'_>, is_delayed: bool, reader: &mut Reader) -> Option<Vec<Message>> {
    reader.requires_interpreter(Feature::ApprovalDetails);
    if reader.is_step {
        reader.problem(place, "code cannot use `notify`; send the message in a step of its own");
    }
    let Some(items) = place.items() else { return read_message(place, is_delayed, reader).map(|one| vec![one]) };
    if items.len() > MESSAGES_MAX {
        reader.problem(place, format!("`notify` has at most {MESSAGES_MAX} messages"));
        return None;
    }
    list(place, reader, |place, reader| read_message(place, is_delayed, reader))
}

fn read_message(place: &Place<'_>, is_delayed: bool, reader: &mut Reader) -> Option<Message> {
    let what = "a message of `notify`";
    let mut fields = Fields::open(place, what, reader)?;
    let via = fields.required("via", reader, |place, reader| word(place, reader, &CHANNELS.map(|name| (name, name))));
    let connection = fields.required(CONNECTION, reader, read_name);
    let to = fields.optional("to", reader, any);
    let from = fields.optional("from", reader, template);
    fields.finish(what, reader);

    let via = via?;
    let mistake = match via {
        "teams" if to.is_some() => Some("the connection selects the channel of Teams; remove `to`".to_owned()),
        _ if via != "teams" && to.is_none() => Some("`to` is missing: the address, channel or chat".to_owned()),
        _ if via != "email" && from.is_some() => Some("only `via: email` has `from`".to_owned()),
        // A server that the workflow itself defines must not receive the credential.
        _ if reader.own_servers.contains(via) => {
            Some(format!("`notify` needs the name `{via}`; rename that tool server"))
        }
        _ => None,
    };
    if let Some(mistake) = mistake {
        reader.problem(place, mistake);
        return None;
    }

    let send = send_task(via, &connection.filter(|_| !reader.has_problems())?, from.is_some());
    let Some(mut task) = read_generated(&format!("notify-{via}"), &delivery_task(via, &send, is_delayed)) else {
        reader.problem(place, "the message is not valid");
        return None;
    };
    move_below(&mut task, &place.pointer());

    let addresses = [("to", to), ("from", from.map(Value::from))];
    let addresses = addresses.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))).collect();
    Some(Message { addresses, task })
}

fn send_task(via: &str, connection: &str, has_sender: bool) -> Value {
    let mail = json!({ "to": "${ .to }", "subject": "${ .subject }" });
    let (operation, mut with) = match via {
        "slack" => ("send", json!({ "channel": "${ .to }" })),
        "telegram" => ("send", json!({ "chat": "${ .to }" })),
        "teams" => ("send", json!({})),
        "google" => ("gmail.send", mail),
        "microsoft" => ("mail.send", mail),
        _ => ("send", mail),
    };
    with[CONNECTION] = connection.into();
    with["text"] = TEXT.into();
    if has_sender {
        with["from"] = "${ .from }".into();
    }
    json!({ "call": format!("{via}.{operation}"), "with": with, "metadata": { "fleet": { "onLost": "retry" } } })
}

/// The task that repeats `send` for about four and a half hours.
fn delivery_task(via: &str, send: &Value, is_delayed: bool) -> Value {
    let link =
        json!({ "call": format!("{FUNCTIONS_SERVER}{ADDRESS_FUNCTION}"), "output": { "as": "${ $input + {url} }" } });
    let reason = format!("${{ \"the message via {via} was not sent: \" + ($error.detail // $error.title) }}");
    let warn = json!({ "call": format!("{FUNCTIONS_SERVER}{UNSENT_FUNCTION}"), "with": { "reason": reason } });
    let retry = json!({
        "when": MAY_PASS,
        "delay": { "seconds": 2 },
        "backoff": { "exponential": {} },
        "limit": { "attempt": { "count": 13 } },
    });
    let attempts = json!({
        "try": [{ "notify-link": link }, { "notify-send": send }],
        "catch": { "retry": retry, "do": [{ "notify-result": warn }] },
    });
    if is_delayed {
        return json!({ "do": [{ "notify-wait": { "wait": "${ .delay }" } }, { "notify-attempts": attempts }] });
    }
    attempts
}

fn read_generated(name: &str, definition: &Value) -> Option<Task> {
    let tree = source::parse_definition(definition.to_string().as_bytes()).ok()?;
    let mut reader = Reader::new();
    reader.is_playbook = true;
    read_named(name, &Place::root(&tree.root), &mut reader).filter(|_| !reader.has_problems())
}

/// Puts `pointer` before the pointers of a generated `task` and of those inside it.
fn move_below(task: &mut Task, pointer: &str) {
    task.pointer.insert_str(0, pointer);
    let lists = match &mut task.kind {
        TaskKind::Do(block) => vec![&mut block.tasks],
        TaskKind::Try(attempts) => vec![&mut attempts.tasks, &mut attempts.catch.tasks],
        _ => Vec::new(),
    };
    for (_, inner) in lists.into_iter().flatten() {
        move_below(inner, pointer);
    }
}
