//! Checks a change, proposes it, and responds with its receipt.

use fleet_core::{Digest, Error, ErrorKind, JobId};
use fleet_model::command::Action;
use fleet_model::state::command::{StateCommand, StateEdit};
use fleet_model::state::tables::STATE_RECEIPTS;
use fleet_protocol::pb::v1;
use fleet_site_access::{check_reserve, read_failed};
use fleet_store::StateRead;
use serde_json::{Value, json};

use crate::StateService;
use crate::names::{check_key, check_namespace, invalid};

const VALUE_BYTES_MAX: usize = 32 * 1024;
const LIFETIME_DAYS_MAX: u64 = 3_650;

impl StateService {
    pub(crate) async fn change(&self, asked: v1::ChangeStateRequest) -> Result<v1::ChangeStateResponse, Error> {
        let command = command_of(asked)?;
        let request = command.request;
        let receipt = || self.site.reader()?.get(&STATE_RECEIPTS, &request).map_err(read_failed);
        if command.edit != StateEdit::Delete && receipt()?.is_none() {
            check_reserve(&self.site, self.reserve_bytes)?;
        }

        self.site.propose(Action::State(Box::new(command))).await?;

        let receipt =
            receipt()?.ok_or_else(|| Error::new(ErrorKind::Internal, "the receipt of the change is missing"))?;
        Ok(v1::ChangeStateResponse {
            changed: receipt.is_changed,
            version: receipt.version,
            sum: receipt.sum.unwrap_or_default(),
        })
    }
}

fn command_of(asked: v1::ChangeStateRequest) -> Result<StateCommand, Error> {
    let v1::ChangeStateRequest { namespace, key, operation, value, if_version, expires_in_ms, request_id, job_id } =
        asked;
    check_namespace(&namespace)?;
    check_key(&key)?;
    if request_id.is_empty() {
        return Err(invalid("a change needs the id of its request"));
    }
    if expires_in_ms.is_some_and(|lifetime_ms| !(1..=LIFETIME_DAYS_MAX * 86_400_000).contains(&lifetime_ms)) {
        return Err(invalid(format!("a value expires after 1 millisecond to {LIFETIME_DAYS_MAX} days")));
    }
    if value.len() > VALUE_BYTES_MAX {
        return Err(invalid(format!("the value has {} bytes, but at most {VALUE_BYTES_MAX} are allowed", value.len())));
    }

    let edit = match (operation.as_str(), serde_json::from_str::<Value>(&value)) {
        ("set", Ok(_)) => StateEdit::Set(value.trim().to_owned()),
        ("set", Err(error)) => return Err(invalid(format!("the value is not JSON: {error}"))),
        ("add", Ok(Value::Number(amount))) => StateEdit::Add(amount.to_string()),
        ("add", _) => return Err(invalid("the amount is not a number")),
        ("delete", _) => StateEdit::Delete,
        _ => return Err(invalid("the operation must be `set`, `add` or `delete`")),
    };
    let request = Digest::of(json!([namespace, key, operation, request_id]).to_string().as_bytes());
    Ok(StateCommand { request, job: JobId::from_slice(&job_id), namespace, key, if_version, expires_in_ms, edit })
}

#[cfg(test)]
mod tests {
    use fleet_site_fixtures::{assert_refused, site};

    use super::*;

    fn change(operation: &str, value: &str) -> v1::ChangeStateRequest {
        v1::ChangeStateRequest {
            namespace: "shop".to_owned(),
            key: "count".to_owned(),
            operation: operation.to_owned(),
            value: value.to_owned(),
            request_id: "first".to_owned(),
            ..Default::default()
        }
    }

    fn edited(edit: impl FnOnce(&mut v1::ChangeStateRequest)) -> v1::ChangeStateRequest {
        let mut request = change("set", "1");
        edit(&mut request);
        request
    }

    #[test]
    fn invalid_change_is_refused_with_the_reason() {
        for (request, part) in [
            (edited(|request| request.namespace.clear()), "a namespace has 1 to 63"),
            (edited(|request| request.namespace = "a/b".to_owned()), "a namespace has 1 to 63"),
            (edited(|request| request.namespace = "a".repeat(64)), "a namespace has 1 to 63"),
            (edited(|request| request.key.clear()), "a key has 1 to 512 bytes"),
            (edited(|request| request.key = "ü".repeat(257)), "a key has 1 to 512 bytes"),
            (edited(|request| request.key.push('\n')), "no control characters"),
            (edited(|request| request.request_id.clear()), "needs the id of its request"),
            (edited(|request| request.expires_in_ms = Some(0)), "1 millisecond to 3650 days"),
            (edited(|request| request.expires_in_ms = Some(3_650 * 86_400_000 + 1)), "1 millisecond to 3650 days"),
            (change("set", &json!("x".repeat(32_767)).to_string()), "32769 bytes, but at most 32768"),
            (change("set", "{"), "the value is not JSON"),
            (change("add", r#""1""#), "the amount is not a number"),
            (change("get", "1"), "the operation must be"),
        ] {
            assert_refused(command_of(request), ErrorKind::InvalidInput, part);
        }
    }

    #[test]
    fn change_at_the_limits_is_accepted() {
        let value = json!("x".repeat(32_766)).to_string();
        let request = v1::ChangeStateRequest {
            namespace: "a".repeat(63),
            key: "ü".repeat(256),
            expires_in_ms: Some(3_650 * 86_400_000),
            ..change("set", &value)
        };
        assert!(command_of(request).unwrap().edit == StateEdit::Set(value));
    }

    #[tokio::test]
    async fn request_id_counts_once_for_each_key() {
        let service = StateService { site: site().await, reserve_bytes: 0 };
        for (request_id, key, sum) in [("one", "a", "2"), ("two", "a", "4"), ("one", "a", "2"), ("two", "b", "2")] {
            let request =
                v1::ChangeStateRequest { request_id: request_id.to_owned(), key: key.to_owned(), ..change("add", "2") };
            assert_eq!(service.change(request).await.unwrap().sum, sum, "{request_id} for {key}");
        }
    }
}
