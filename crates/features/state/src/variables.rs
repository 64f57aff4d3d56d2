//! Variables: the plain settings of a namespace at one site. People and folders write them, and jobs only read them.
//!
//! Each is a document with the name `NAMESPACE/NAME`.

use fleet_core::{Clock, Error, site_clock};
use fleet_protocol::pages::limits::Room;
use fleet_protocol::pb::v1;
use fleet_protocol::variables::{NAMESPACE_VARIABLES_MAX, check_variable, check_variable_count};
use fleet_site_access::documents::{self, Changes, Document, Stored};
use fleet_site_access::{check_reserve, not_found};
use serde::{Deserialize, Serialize};

use crate::StateService;
use crate::names::invalid;

/// Most variables that one call reads by name.
const NAMES_MAX: usize = 100;
/// The documents that are read at a time.
const BATCH: usize = 200;
/// The bytes of a variable besides its value, at most.
const OVERHEAD_BYTES: usize = 192;

#[derive(Deserialize, Serialize)]
struct Variable {
    json: String,
    created_ms: u64,
}

impl Document for Variable {
    const KIND: &'static str = "variable";
}

impl StateService {
    pub(crate) async fn variables(&self, asked: v1::ListVariablesRequest) -> Result<v1::ListVariablesResponse, Error> {
        let state = self.site.current_reader().await?;
        let mut response = v1::ListVariablesResponse::default();

        if !asked.names.is_empty() {
            let [namespace] = asked.namespaces.as_slice() else {
                return Err(invalid("names need exactly one namespace"));
            };
            if asked.names.len() > NAMES_MAX {
                return Err(invalid(format!("one call reads at most {NAMES_MAX} variables")));
            }
            for name in &asked.names {
                check_variable(namespace, name, None)?;
                let key = format!("{namespace}/{name}");
                response.variables.push(message(&documents::get(&state, &key)?.ok_or_else(|| missing(&key))?));
            }
            return Ok(response);
        }

        let mut after = Some(asked.page).filter(|page| !page.is_empty());
        let mut room = Room::beside(0);
        loop {
            let batch = documents::list::<Variable>(&state, after.as_deref(), BATCH)?;
            let Some(last) = batch.last() else { return Ok(response) };
            after = Some(last.name.clone());

            let is_asked =
                |one: &v1::Variable| asked.namespaces.is_empty() || asked.namespaces.contains(&one.namespace);
            for variable in batch.iter().map(message).filter(is_asked) {
                if !room.takes(variable.value.len() + OVERHEAD_BYTES)
                    && let Some(last) = response.variables.last()
                {
                    response.next = format!("{}/{}", last.namespace, last.name);
                    return Ok(response);
                }
                response.variables.push(variable);
            }
        }
    }

    pub(crate) async fn store_variable(&self, asked: v1::PutVariableRequest) -> Result<v1::Variable, Error> {
        check_variable(&asked.namespace, &asked.name, asked.value.as_deref())?;
        let key = format!("{}/{}", asked.namespace, asked.name);
        let edit = self.site.edits().begin(&format!("variable/{key}"));
        let known = documents::get::<Variable>(&self.site.current_reader().await?, &key)?;
        let mut changes = Changes::default();

        let Some(json) = asked.value else {
            let known = known.ok_or_else(|| missing(&key))?;
            changes.delete(&known);
            changes.commit(&self.site).await?;
            return Ok(message(&known));
        };

        serde_json::from_str::<serde_json::Value>(&json)
            .map_err(|error| invalid(format!("the value is not JSON: {error}")))?;
        check_reserve(&self.site, self.reserve_bytes)?;
        if known.is_none() {
            check_variable_count(&asked.namespace, self.count_variables(&asked.namespace)? + 1)?;
        }

        let created_ms = known.as_ref().map_or_else(|| site_clock().now().0, |known| known.created_ms);
        changes.put(&key, known.as_ref(), &Variable { json, created_ms })?;
        changes.commit(&self.site).await?;
        edit.succeed();
        Ok(message(&documents::get(&self.site.reader()?, &key)?.ok_or_else(|| missing(&key))?))
    }

    /// The number of variables in `namespace`, up to its limit.
    fn count_variables(&self, namespace: &str) -> Result<usize, Error> {
        let prefix = format!("{namespace}/");
        let following = documents::list::<Variable>(&self.site.reader()?, Some(&prefix), NAMESPACE_VARIABLES_MAX)?;
        Ok(following.iter().take_while(|one| one.name.starts_with(&prefix)).count())
    }
}

fn missing(key: &str) -> Error {
    not_found("variable", key).with_next_step("Run `fleetctl variable list` for the variables of this site.")
}

fn message(stored: &Stored<Variable>) -> v1::Variable {
    let (namespace, name) = stored.name.split_once('/').unwrap_or_default();
    v1::Variable {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        value: stored.json.clone(),
        created_ms: stored.created_ms,
        changed_ms: stored.changed_at.0,
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::ErrorKind;
    use fleet_site_fixtures::{assert_refused, site};

    use super::*;

    async fn service() -> StateService {
        StateService { site: site().await, reserve_bytes: 0 }
    }

    async fn put(service: &StateService, key: &str, value: Option<&str>) -> Result<v1::Variable, Error> {
        let parts: Vec<String> = key.split('/').map(str::to_owned).collect();
        let value = value.map(str::to_owned);
        service
            .store_variable(v1::PutVariableRequest { namespace: parts[0].clone(), name: parts[1].clone(), value })
            .await
    }

    async fn values(service: &StateService, namespaces: &[&str], names: &[&str]) -> Result<Vec<String>, Error> {
        let owned = |words: &[&str]| words.iter().map(ToString::to_string).collect();
        let request =
            v1::ListVariablesRequest { namespaces: owned(namespaces), names: owned(names), page: String::new() };
        Ok(service.variables(request).await?.variables.into_iter().map(|one| one.value).collect())
    }

    #[tokio::test]
    async fn variables_are_read_by_namespace_or_by_name() {
        let service = service().await;
        for (key, value) in [("hr/a", "1"), ("shop/a", "2"), ("shop/b", "0"), ("shop/b", "3"), ("shop/c", "4")] {
            put(&service, key, Some(value)).await.unwrap();
        }
        assert_eq!(put(&service, "shop/c", None).await.unwrap().value, "4", "a deletion returns the last value");

        assert_eq!(values(&service, &[], &[]).await.unwrap(), ["1", "2", "3"]);
        assert_eq!(values(&service, &["shop"], &[]).await.unwrap(), ["2", "3"]);
        assert_eq!(values(&service, &["shop"], &["b", "a"]).await.unwrap(), ["3", "2"]);
    }

    #[tokio::test]
    async fn wrong_request_for_variables_is_refused() {
        let service = service().await;
        assert_refused(put(&service, "shop/a", Some("{")).await, ErrorKind::InvalidInput, "the value is not JSON");
        assert_refused(put(&service, "shop/a", Some("null")).await, ErrorKind::InvalidInput, "needs a value");
        assert_refused(put(&service, "shop/a", None).await, ErrorKind::NotFound, "variable `shop/a`");
        assert_refused(values(&service, &["shop"], &["a"]).await, ErrorKind::NotFound, "variable `shop/a`");
        assert_refused(values(&service, &[], &["a"]).await, ErrorKind::InvalidInput, "exactly one namespace");
        assert_refused(values(&service, &["shop"], &["a"; 101]).await, ErrorKind::InvalidInput, "at most 100");
    }

    #[tokio::test]
    async fn full_namespace_takes_no_new_variable() {
        let service = service().await;
        let mut changes = Changes::default();
        for number in 0..499 {
            changes.put(&format!("full/v{number}"), None, &Variable { json: "1".to_owned(), created_ms: 1 }).unwrap();
            if number % 10 == 8 {
                std::mem::take(&mut changes).commit(&service.site).await.unwrap();
            }
        }
        put(&service, "full/last", Some("1")).await.unwrap();

        assert_refused(put(&service, "full/more", Some("1")).await, ErrorKind::InvalidInput, "at most 500 variables");
        assert_eq!(
            put(&service, "full/v0", Some("2")).await.unwrap().created_ms,
            1,
            "a change keeps the creation time"
        );
        put(&service, "ful/more", Some("1")).await.unwrap();
        assert_eq!(values(&service, &["full"], &[]).await.unwrap().len(), 500);
    }
}
