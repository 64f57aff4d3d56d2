//! The operations that an assistant may use.

use std::collections::BTreeSet;
use std::sync::Arc;

use fleet_core::text::cut;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::methods::{Access, Rules};
use fleet_protocol::roles;
use serde_json::{Map, Value, json};

use super::message::Refusal;
use fleet_operations::AnyOperation;
use fleet_operations::Calls;
use fleet_operations::input::check_names;

/// Longest result, bytes. Models have limited memory.
const RESULT_BYTES_MAX: usize = 64 * 1024;

/// The tools of one assistant.
#[derive(Clone)]
pub(super) struct Tools {
    calls: Calls,
    /// Further actions that its user allows.
    allowed: Arc<BTreeSet<String>>,
}

impl Tools {
    /// The tools for the caller of `calls`, with those for the actions in `allow`.
    ///
    /// # Errors
    /// As [`super::Assistant::new`].
    pub(super) fn new(calls: Calls, allow: &[String]) -> Result<Self, Error> {
        let mut allowed = BTreeSet::new();
        for pattern in allow {
            let is_offered = |action: &String| {
                let mut rules = fleet_operations::all().iter().map(|operation| operation.method.rules());
                rules.any(|rules| rules.action == action && is_possible(rules))
            };
            let actions: Vec<String> = roles::matching(pattern).into_iter().filter(is_offered).collect();
            if actions.is_empty() {
                let message = format!("allow: assistants can do no action `{pattern}`");
                return Err(Error::new(ErrorKind::InvalidInput, message).with_next_step(
                    "Use an action such as `job.submit`, or `job.*`. `fleetctl role list` shows all.",
                ));
            }
            allowed.extend(actions);
        }
        let tools = Self { calls, allowed: Arc::new(allowed) };
        let mut refusal = None;
        for operation in
            fleet_operations::all().iter().filter(|operation| operation.method.rules().access == Access::Read)
        {
            match tools.calls.check(operation.method) {
                Ok(()) => return Ok(tools),
                Err(error) => refusal = refusal.or(Some(error)),
            }
        }
        refusal.map_or(Ok(tools), Err)
    }

    /// Whether the user allows `operation`.
    fn allows(&self, operation: &AnyOperation) -> bool {
        let rules = operation.method.rules();
        rules.access == Access::Read || is_possible(rules) && self.allowed.contains(rules.action)
    }

    /// The tools that the caller may use.
    pub(super) fn list(&self) -> Vec<Value> {
        let usable = |operation: &&AnyOperation| self.allows(operation) && self.calls.check(operation.method).is_ok();
        fleet_operations::all().iter().filter(usable).map(described).collect()
    }

    /// The result of the tool that `params` names. An error of the operation is a result too, so that the model sees it.
    pub(super) async fn call(&self, params: &Value) -> Result<Value, Refusal> {
        let name = params["name"].as_str().unwrap_or_default();
        let Some(operation) = fleet_operations::all().iter().find(|operation| operation.id() == name) else {
            return Err(Refusal::wrong_parameters(format!("there is no tool `{name}`")));
        };
        if !self.allows(operation) {
            let action = operation.method.rules().action;
            let message = format!("the user of this assistant does not allow it `{action}`, which `{name}` needs");
            return Err(Refusal::wrong_parameters(message));
        }
        let arguments = match &params["arguments"] {
            Value::Null => Map::new(),
            Value::Object(arguments) => arguments.clone(),
            _ => return Err(Refusal::wrong_parameters("`arguments` must be an object")),
        };
        let output = match check_names(&operation.input, &arguments) {
            Ok(()) => operation.run(self.calls.clone(), arguments).await,
            Err(error) => Err(error),
        };
        let (text, is_error) = match output {
            Ok(output) => (short(output), false),
            Err(error) => {
                let next_step = error.next_step.as_ref().map(|step| format!("\n{step}")).unwrap_or_default();
                (format!("{error}{next_step}"), true)
            }
        };
        Ok(json!({ "content": [{ "type": "text", "text": text }], "isError": is_error }))
    }
}

/// Whether an assistant may ever do what a method with these `rules` does.
fn is_possible(rules: Rules) -> bool {
    matches!(rules.access, Access::Read | Access::Change) && !rules.is_proven
}

fn described(operation: &AnyOperation) -> Value {
    let reads = operation.method.rules().access == Access::Read;
    json!({
        "name": operation.id(),
        "description": operation.summary,
        "inputSchema": operation.input,
        "annotations": { "readOnlyHint": reads, "openWorldHint": false },
    })
}

/// `output`, shortened if it is too long.
fn short(output: String) -> String {
    let start = cut(&output, RESULT_BYTES_MAX);
    match output.len() - start.len() {
        0 => output,
        more => format!("{start}\n… {more} more bytes. Ask for fewer entries, or for one of them."),
    }
}

#[cfg(test)]
mod tests {
    use fleet_protocol::methods::Method;

    use super::*;

    /// The names of the tools for a caller who may do everything.
    fn names(allow: &[&str]) -> Result<Vec<String>, Error> {
        let transport = tower::service_fn(|_| async { Ok(tonic::Status::internal("not called").into_http()) });
        let calls = Calls::new(fleet_operations::Transport::new(transport), |_: Method| Ok(()));
        let allow: Vec<String> = allow.iter().map(|&action| action.to_owned()).collect();
        let tools = Tools::new(calls, &allow)?.list();
        Ok(tools.iter().filter_map(|tool| Some(tool["name"].as_str()?.to_owned())).collect())
    }

    #[test]
    fn assistant_only_reads_unless_its_user_allows_more() {
        let reading = names(&[]).expect("no action is wrong");
        let has = |names: &[String], name: &str| names.iter().any(|one| one == name);
        assert!(has(&reading, "job_list") && has(&reading, "validate") && has(&reading, "job_wait"), "{reading:?}");
        for name in ["submit", "job_cancel", "approval_grant", "key_create", "key_list", "login", "node_remove"] {
            assert!(!has(&reading, name), "{name}");
        }
        let more = names(&["job.submit", "job.submit", "job.control"]).expect("both exist");
        assert!(has(&more, "submit") && has(&more, "job_cancel") && !has(&more, "job_change"), "{more:?}");
        for never in ["approval.decide", "key.create", "node.remove", "user.*", "cook"] {
            assert_eq!(names(&[never]).expect_err(never).kind, ErrorKind::InvalidInput);
        }
    }

    #[test]
    fn long_result_is_cut_between_characters() {
        let text = short("ä".repeat(RESULT_BYTES_MAX));
        assert!(text.ends_with("more bytes. Ask for fewer entries, or for one of them."), "{}", text.len());
        assert_eq!(short("short".to_owned()), "short");
    }
}
