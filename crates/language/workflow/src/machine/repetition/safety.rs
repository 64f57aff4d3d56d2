//! What a second run of an effect would do.

use serde::{Deserialize, Serialize};

use crate::connector;
use crate::dsl::call::connection::{CONNECTED_SERVERS, CONNECTION};
use crate::dsl::call::graph::GRAPH;
use crate::dsl::call::playbook::FUNCTIONS_SERVER;
use crate::dsl::call::state::VARIABLES;
use crate::dsl::tools::STANDARD_SERVERS;
use crate::machine::command::OnLost;
use crate::machine::effect::Effect;
use crate::machine::effect::tool::ToolRequest;
use crate::machine::message::MessageStep;

/// What a second run of an effect would do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Safety {
    /// Nothing. It only reads, prepares a page, or derives a file from others.
    Read,
    /// No harm, but its answer may differ: it asks a model or a person, or waits for an event.
    Question,
    /// Nothing if the request is equal: its receiver checks the key, or it replaces what the first run has written.
    Keyed,
    /// It would act again.
    Unchecked,
}

impl Safety {
    /// That of `effect`, whose author has `chosen` what a lost run does.
    pub(super) fn of(effect: &Effect, chosen: Option<OnLost>) -> Self {
        match (Self::by_default(effect), chosen) {
            (_, Some(OnLost::Fail)) => Self::Unchecked,
            (Self::Unchecked, Some(OnLost::Retry)) => Self::Keyed,
            (safety, _) => safety,
        }
    }

    /// Whether others may notice a run.
    pub const fn is_change(self) -> bool {
        matches!(self, Self::Keyed | Self::Unchecked)
    }

    pub(super) fn by_default(effect: &Effect) -> Self {
        let read_or = |is_read: bool, otherwise: Self| if is_read { Self::Read } else { otherwise };
        match effect.without_secrets() {
            Effect::Http(request) => {
                read_or(matches!(request.method.as_str(), "GET" | "HEAD" | "OPTIONS"), Self::Keyed)
            }
            Effect::A2a(request) => {
                read_or(request.method.ends_with("/get") || request.method.ends_with("/list"), Self::Keyed)
            }
            Effect::Mcp(request) => read_or(request.method != "tools/call", Self::Unchecked),
            Effect::Message(request) => read_or(!matches!(request.step, MessageStep::Send { .. }), Self::Keyed),
            Effect::Tool(request) if is_connector(effect) => of_connector(request),
            Effect::Tool(request) => of_tool(request),
            Effect::Resource(_) | Effect::Log(_) => Self::Read,
            Effect::Approval(_) => Self::Question,
            Effect::Grpc(_) | Effect::Emit(_) | Effect::Code(_) => Self::Keyed,
            Effect::Process(_) | Effect::Workflow(_) | Effect::Secret(_) => Self::Unchecked,
        }
    }
}

/// Whether `effect` is an operation of a connector.
pub(super) fn is_connector(effect: &Effect) -> bool {
    let Effect::Secret(sealed) = effect else { return false };
    let Effect::Tool(request) = &sealed.effect else { return false };
    sealed.connection.is_some() && !CONNECTED_SERVERS.contains(&request.server.as_str())
}

/// Only the site knows the operations of other connectors than the built-in ones.
fn of_connector(request: &ToolRequest) -> Safety {
    let operation = connector::built_in(&request.server).and_then(|connector| connector.operation(&request.tool));
    match (request.server.as_str(), operation) {
        (CONNECTION, _) => Safety::Read,
        (connector::MODELS, _) => Safety::Question,
        (_, Some(operation)) if operation.only_reads() => Safety::Read,
        (_, Some(operation)) if operation.is_repeatable() => Safety::Keyed,
        _ => Safety::Unchecked,
    }
}

fn of_tool(request: &ToolRequest) -> Safety {
    if request.server == FUNCTIONS_SERVER {
        return if is_reading_function(request) { Safety::Read } else { Safety::Keyed };
    }
    if request.transport.is_some() || !STANDARD_SERVERS.contains(&request.server.as_str()) {
        return Safety::Unchecked;
    }

    let arguments = request.arguments.public();
    let has = |name: &str| arguments.get(name).is_some_and(|value| !value.is_null() && value != false);
    match (request.server.as_str(), request.tool.as_str()) {
        ("browser", "click" | "press" | "drag" | "evaluate") => Safety::Unchecked,
        ("browser", "type" | "typeCode") if has("press") => Safety::Unchecked,
        ("desktop", "type" | "press" | "click" | "drag" | "clickControl") => Safety::Unchecked,
        ("email", "send") | ("files", "append") => Safety::Unchecked,
        ("files", "writeCsv") | ("sheet", "write") if has("append") => Safety::Unchecked,
        ("sql", "execute" | "commit") => Safety::Unchecked,
        ("sql", "query") if !only_selects(arguments["sql"].as_str().unwrap_or_default()) => Safety::Unchecked,

        ("email", "mark" | "move" | "delete") | ("sheet", "write" | "insertRows" | "deleteRows") | ("xml", "set") => {
            Safety::Keyed
        }
        ("files", "write" | "writeCsv" | "copy" | "move" | "delete") => Safety::Keyed,
        ("ftp" | "sftp", "upload" | "move" | "delete") => Safety::Keyed,
        _ => Safety::Read,
    }
}

/// The built-in functions of playbooks are named after their commands, such as `node-list`.
fn is_reading_function(request: &ToolRequest) -> bool {
    match request.tool.as_str() {
        GRAPH => !matches!(
            request.arguments.public()["operation"].as_str(),
            Some("create" | "commit" | "tag" | "delete-tag")
        ),
        VARIABLES => true,
        name => matches!(name.rsplit(['.', '-']).next(), Some("get" | "list" | "status")),
    }
}

/// A statement that changes data returns rows only with `RETURNING`, or as the call of a procedure.
fn only_selects(sql: &str) -> bool {
    let outside_texts = sql.split('\'').step_by(2);
    let mut words =
        outside_texts.flat_map(|part| part.split(|character: char| !character.is_alphanumeric() && character != '_'));
    !words.any(|word| ["returning", "call", "insert", "delete"].iter().any(|change| word.eq_ignore_ascii_case(change)))
}

#[cfg(test)]
mod tests {
    use super::only_selects;

    #[test]
    fn query_that_returns_changed_rows_is_no_read() {
        assert!(only_selects("SELECT call_id, deleted FROM orders WHERE kind = 'call' FOR UPDATE"));
        assert!(!only_selects("update orders set paid = true returning id"));
        assert!(!only_selects("CALL pay(7)"));
    }
}
