//! The fields with which an approval sends a message to its approvers. A list of several messages is edited as text.

use fleet_workflow::dsl::call::approval::CHANNELS;
use fleet_workflow::source::{Content, Node};

use super::{Control, Field, shown};
use crate::fragment::string;
use crate::layout::Layout;
use crate::{Edit, Edited, Error, apply};

pub(super) const NOTIFY: &str = "/with/notify";
pub(super) const VIA: &str = "/with/notify/via";

/// The fields, if `task` is an approval with at most one message.
pub(super) fn fields(layout: &Layout<'_>, task: &Node) -> Option<Vec<Field>> {
    let notify = task.at(NOTIFY);
    let via = shown(layout, notify, "via", &Control::Text);
    let has_one_recipient =
        |notify: &Node| notify.get("to").is_none_or(|to| !matches!(to.content, Content::Array(_) | Content::Object(_)));
    let fits = notify.is_none_or(|notify| CHANNELS.contains(&via.as_str()) && has_one_recipient(notify));
    if task.get("call")?.to_value() != "approval" || !fits {
        return None;
    }

    let field = |key: &str, control: Control, is_required: bool| {
        let value = shown(layout, notify, key, &control);
        Field { is_required, ..Field::of_task(task, &format!("{NOTIFY}/{key}"), control, value) }
    };
    let mut fields = vec![field("via", Control::Choice(CHANNELS.into()), false)];
    if notify.is_some() {
        fields.push(field("connection", Control::Connection(vec![via.clone()]), true));
        fields.extend((via != "teams").then(|| field("to", Control::Text, true)));
        fields.extend((via == "email").then(|| field("from", Control::Text, false)));
    }
    Some(fields)
}

/// Selects another channel, or none. The connection and the recipient of the old one would not fit it.
pub(super) fn set_channel(text: &str, task: &str, via: &str) -> Result<Edited, Error> {
    let field = format!("{task}{NOTIFY}");
    match via {
        "" => apply(text, &Edit::Remove(field)),
        _ => apply(text, &Edit::Set { field, yaml: format!("via: {0}\nconnection: {0}", string(via)) }),
    }
}
