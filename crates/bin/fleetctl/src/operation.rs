//! Runs operations of the HTTP API in this process, for commands that need several calls. So both behave the same.

use fleet_core::{Error, ErrorKind};
use fleet_operations::AnyOperation;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::progress;
use crate::session::Session;

/// Runs the operation `name`, with a progress line if it takes long. Members of `input` that are `null` are omitted.
pub(crate) async fn run<Output: DeserializeOwned>(
    session: &Session,
    name: &str,
    input: Value,
) -> Result<Output, Error> {
    let members = input.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
    let input: Map<String, Value> = members.map(|(key, value)| (key.clone(), value.clone())).collect();
    let output = progress::during(name, AnyOperation::named(name)?.call(session.calls(), input)).await?;
    serde_json::from_value(output)
        .map_err(|source| Error::new(ErrorKind::Internal, format!("read the result of `{name}`")).with_source(source))
}
