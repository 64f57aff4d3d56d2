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
