//! The descriptions of the views' fields, from the comments in `proto/`.
//!
//! A view names its message with [`described_by`]. A field with another name than in the message, or from another
//! message, names its source with [`comment_of`]. A doc comment takes precedence over both.

use std::any::type_name;

use fleet_protocol::comments;
use schemars::Schema;
use serde_json::Value;

/// Parts of comments that are true only for the message: a view has times and ids as text, and lists as
/// arrays.
const ONLY_IN_MESSAGES: [&str; 8] = [
    ", milliseconds since 1970",
    "; Unix time in milliseconds",
    ", 16 bytes",
    ", 32 bytes",
    ", separated by commas",
    " Ignored in requests.",
    " An older node omits it.",
    " `Debug` does not print it.",
];

/// How comments say that a field is not set, and the words for a view that has `null` instead.
const NOT_SET: [(&str, &str); 5] =
    [("empty", "`null`"), ("Empty", "`null`"), ("absent", "`null`"), ("Absent", "`null`"), ("; 0 ", "; `null` ")];

/// Gives each member of `view` without a description the comment of the corresponding field of `Message`.
pub(crate) fn described_by<Message>(view: &mut Schema) {
    let members = view.get_mut("properties").and_then(Value::as_object_mut);
    for (name, member) in members.into_iter().flatten() {
        let comment = field_names(name).iter().find_map(|field| comment::<Message>(field));
        if let (Some(comment), Ok(member)) = (comment, <&mut Schema>::try_from(member)) {
            describe(member, comment);
        }
    }
}

/// Gives one member the comment of `field` in `Message`.
pub(crate) fn comment_of<Message>(field: &'static str) -> impl FnMut(&mut Schema) {
    move |member| {
        if let Some(comment) = comment::<Message>(field) {
            describe(member, comment);
        }
    }
}

fn comment<Message>(field: &str) -> Option<&'static str> {
    comments::of_field(type_name::<Message>().rsplit("::").next()?, field)
}

/// The names that the field of a member may have. The time `createdAt` is `created_ms`, and `since` is `since_ms`.
fn field_names(member: &str) -> [String; 2] {
    let mut name = String::new();
    for letter in member.chars() {
        if letter.is_ascii_uppercase() {
            name.push('_');
        }
        name.push(letter.to_ascii_lowercase());
    }

    let time = format!("{}_ms", name.trim_end_matches("_at"));
    [name, time]
}

fn describe(member: &mut Schema, comment: &str) {
    if member.get("description").is_some() {
        return;
    }

    let mut description = ONLY_IN_MESSAGES.iter().fold(comment.to_owned(), |text, part| text.replace(part, ""));
    if allows_null(member.as_value()) {
        description = NOT_SET.iter().fold(description, |text, (in_message, in_view)| text.replace(in_message, in_view));
    }
    member.insert("description".to_owned(), description.into());
}

fn allows_null(schema: &Value) -> bool {
    match (&schema["type"], &schema["anyOf"]) {
        (Value::String(name), _) => name == "null",
        (Value::Array(names), _) => names.iter().any(|name| name == "null"),
        (_, Value::Array(choices)) => choices.iter().any(allows_null),
        // Without a type and a reference, it allows every value.
        _ => schema.get("$ref").is_none(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use crate::approvals::views::Approval;
    use crate::jobs::views::{Job, Task};
    use crate::schema;
    use crate::secrets::views::Secret;

    fn description(view: &Value, member: &str) -> String {
        view["properties"][member]["description"].as_str().unwrap().to_owned()
    }

    #[test]
    fn comments_are_adapted_to_json() {
        let job = schema::<Job>();
        assert_eq!(description(&job, "retryOf"), "The job that this one retries; `null` if none.");
        assert_eq!(description(&job, "endedAt"), "When the job ended; `null` if it has not ended.");
        let task_output = description(&schema::<Task>(), "output");
        assert_eq!(task_output, "Transformed output as JSON; `null` if the task has not completed.");
        assert_eq!(description(&schema::<Secret>(), "createdAt"), "Time of its creation.");
        assert_eq!(description(&schema::<Approval>(), "level"), "The current level: 0 for the first approvers.");
    }

    #[test]
    fn doc_comment_takes_precedence() {
        assert!(description(&schema::<Job>(), "scheduledAt").ends_with("Absent for other jobs."));
    }
}
