//! Runs the functions `state.*`. A job reaches only the keys and variables of its own namespace.

use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, site_clock};
use fleet_gateway::functions::FunctionCall;
use fleet_operations::Calls;
use fleet_operations::output::document;
use fleet_operations::state::{Which, find};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::state_client::StateClient;
use fleet_protocol::roles::Rights;
use fleet_protocol::scope::Scope;
use fleet_site_access::not_found;
use fleet_trust::principal::{ActingJob, Principal};
use fleet_workflow::dsl::call::state::{STATE, StateFunction, VARIABLES};
use serde_json::{Value, json};

use crate::StateService;

const ACTIONS: [&str; 3] = ["state.get", "state.change", "variable.list"];
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Runs the function of `call`. The idempotency key of its step identifies a change.
pub(crate) async fn run(_: &StateService, call: FunctionCall) -> Result<Value, Error> {
    let function = StateFunction::named(&call.name).ok_or_else(|| not_found("function", &call.name))?;
    let (_, spec) = until_answered(|| call.rows()).await?;

    let namespace = spec.workflow.namespace.clone();
    let scope = Scope { namespaces: vec![namespace.clone()], ..Scope::default() };
    let rights = Rights { role: STATE.to_owned(), actions: ACTIONS.map(str::to_owned).into(), scope };
    let principal = Principal::Workflow { name: spec.workflow.to_string() };
    let calls = call.calls_of(ActingJob { job: call.job, rights, principal });
    let FunctionCall { job, key: request_id, arguments, .. } = call;
    if function.call == VARIABLES {
        return variables(&calls, namespace, &arguments["names"]).await;
    }

    let change = change_of(function, &arguments)?;
    if change.operation == "get" {
        return get(&calls, &Which { namespace, key: change.key }, &arguments["default"]).await;
    }

    let change = v1::ChangeStateRequest { namespace, request_id, job_id: job.as_bytes().to_vec(), ..change };
    let asked_at = site_clock().now();
    let response = until_answered(|| calls.fleet_once(StateClient::change_state, change.clone())).await?;
    let result = match change.operation.as_str() {
        "add" => json!({ "value": document(response.sum.as_bytes()), "version": response.version }),
        _ => json!({ "changed": response.changed, "version": response.version }),
    };
    if !depends_on_expiry(&change, &response) {
        return Ok(result);
    }

    let which = Which { namespace: change.namespace, key: change.key };
    let entry = until_answered(|| find(&calls, &which)).await?;
    Ok(with_warning(result, entry.and_then(|entry| entry.overdue_warning(asked_at))))
}

pub(crate) fn wording(name: &str, error: &Error) -> (String, String) {
    (error.kind.as_str().to_owned(), format!("{name}: {error}"))
}

/// Whether an existing key has blocked `change`, or may have continued a sum that is meant to begin again.
fn depends_on_expiry(change: &v1::ChangeStateRequest, response: &v1::ChangeStateResponse) -> bool {
    let is_blocked = change.if_version == Some(0) && !response.changed && response.version > 0;
    is_blocked || (change.operation == "add" && change.expires_in_ms.is_some())
}

/// The object `result`, which gives its task the `warning`.
fn with_warning(mut result: Value, warning: Option<String>) -> Value {
    if let Some(text) = warning {
        result["warningDetails"] = json!([{ "kind": "unconfirmed", "text": text }]);
    }
    result
}

async fn variables(calls: &Calls, namespace: String, names: &Value) -> Result<Value, Error> {
    let names = serde_json::from_value::<Vec<String>>(names.clone()).ok().filter(|names| !names.is_empty());
    let names =
        names.ok_or_else(|| Error::new(ErrorKind::InvalidInput, "`names` must be a list with at least one name"))?;

    let request = v1::ListVariablesRequest { namespaces: vec![namespace], names, page: String::new() };
    let found = until_answered(|| calls.fleet_once(StateClient::list_variables, request.clone())).await?;
    Ok(Value::Object(found.variables.into_iter().map(|one| (one.name, document(one.value.as_bytes()))).collect()))
}

async fn get(calls: &Calls, which: &Which, default: &Value) -> Result<Value, Error> {
    let asked_at = site_clock().now();
    Ok(match until_answered(|| find(calls, which)).await? {
        Some(entry) => {
            with_warning(json!({ "value": entry.value, "version": entry.version }), entry.overdue_warning(asked_at))
        }
        None => json!({ "value": default, "version": 0 }),
    })
}

/// Repeats `attempt` while its outcome is unknown; the deadline of the step ends this. After an error, a `try` would
/// repeat the task with another idempotency key, and could change the value again.
async fn until_answered<Answer, Attempt>(attempt: impl Fn() -> Attempt) -> Result<Answer, Error>
where
    Attempt: Future<Output = Result<Answer, Error>>,
{
    loop {
        match attempt().await {
            Err(error)
                if matches!(
                    error.kind,
                    ErrorKind::Unavailable | ErrorKind::NotLeader | ErrorKind::DeadlineExceeded
                ) => {}
            answered => return answered,
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

/// The part of the request that follows from the `arguments`. A `null` does not mean the default, because an expression for a
/// missing member must not remove a condition.
fn change_of(function: &StateFunction, arguments: &Value) -> Result<v1::ChangeStateRequest, Error> {
    let invalid = |message: &str| Error::new(ErrorKind::InvalidInput, message);
    let arguments = arguments.as_object().ok_or_else(|| invalid("`with` must be an object"))?;
    if let Some(problem) = function.problem(arguments) {
        return Err(invalid(&problem));
    }

    let key = match arguments.get("key") {
        Some(Value::String(key)) => key.clone(),
        Some(Value::Number(key)) if key.is_i64() || key.is_u64() => key.to_string(),
        _ => return Err(invalid("`key` must be a text or a whole number")),
    };
    let version = |given: &Value| given.as_u64().ok_or_else(|| invalid("`ifVersion` must be a version, or 0"));
    let lifetime_ms = |given: &Value| {
        let lifetime = given.as_str().and_then(|text| fleet_core::duration::parse(text).ok());
        let lifetime_ms = lifetime.and_then(|lifetime| u64::try_from(lifetime.as_millis()).ok());
        lifetime_ms.ok_or_else(|| invalid("`expiresIn` must be a duration, such as `7d`"))
    };
    Ok(v1::ChangeStateRequest {
        key,
        operation: function.call.trim_start_matches("state.").to_owned(),
        value: arguments.get("value").or(arguments.get("amount")).map_or_else(|| "1".to_owned(), Value::to_string),
        if_version: arguments.get("ifVersion").map(version).transpose()?,
        expires_in_ms: arguments.get("expiresIn").map(lifetime_ms).transpose()?,
        ..v1::ChangeStateRequest::default()
    })
}

#[cfg(test)]
mod tests {
    use fleet_site_fixtures::assert_refused;

    use super::*;

    #[test]
    fn blocked_guards_and_expiring_sums_check_the_expiry() {
        for (operation, if_version, expires_in_ms, changed, expected) in [
            ("set", Some(0), Some(1), false, true),
            ("set", Some(0), Some(1), true, false),
            ("set", Some(3), None, false, false),
            ("add", None, Some(1), true, true),
            ("add", None, None, true, false),
        ] {
            let operation = operation.to_owned();
            let request = v1::ChangeStateRequest { operation, if_version, expires_in_ms, ..Default::default() };
            let response = v1::ChangeStateResponse { changed, version: 7, ..Default::default() };
            assert_eq!(depends_on_expiry(&request, &response), expected, "{request:?}");
        }
    }

    fn change(name: &str, arguments: &Value) -> Result<v1::ChangeStateRequest, Error> {
        change_of(StateFunction::named(name).unwrap(), arguments)
    }

    #[test]
    fn arguments_become_the_request() {
        let set =
            change("state.set", &json!({ "key": "a", "value": null, "ifVersion": 0, "expiresIn": "2s" })).unwrap();
        assert_eq!([set.operation, set.key, set.value], ["set", "a", "null"]);
        assert_eq!([set.if_version, set.expires_in_ms], [Some(0), Some(2_000)]);

        let add = change("state.add", &json!({ "key": -7 })).unwrap();
        assert_eq!([add.operation, add.key, add.value], ["add", "-7", "1"]);
        assert_eq!(change("state.add", &json!({ "key": "a", "amount": "1" })).unwrap().value, r#""1""#);
    }

    #[test]
    fn null_argument_does_not_mean_the_default() {
        for (arguments, part) in [
            (Value::Null, "`with` must be an object"),
            (json!({ "key": null, "value": 1 }), "`key` must be"),
            (json!({ "key": "a", "value": 1, "ifVersion": null }), "`ifVersion` must be"),
            (json!({ "key": "a", "value": 1, "expiresIn": null }), "`expiresIn` must be"),
        ] {
            assert_refused(change("state.set", &arguments), ErrorKind::InvalidInput, part);
        }
    }
}
