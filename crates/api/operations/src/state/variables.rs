//! Variables: the plain settings that the jobs of a namespace read.

pub mod views;

use clap::Args;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::state_client::StateClient;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use self::views::{Variable, Variables};
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// List variables with their values
    LIST: Selection => Variables = "variable list", StateListVariables, Get "/variables", list;
    /// Show the value of a variable
    GET: Which => Variable = "variable get", StateListVariables, Get "/variables/{namespace}/{name}", get;
    /// Create or change a variable; it is not encrypted
    SET: NewValue => Variable = "variable set", StatePutVariable, Put "/variables/{namespace}/{name}", set;
    /// Delete a variable; jobs that read it afterwards fail
    DELETE: Which => Variable = "variable delete", StatePutVariable, Delete "/variables/{namespace}/{name}", delete;
}

#[derive(Args, Debug, Default, Deserialize, JsonSchema)]
pub struct Selection {
    /// Only this namespace.
    pub namespace: Option<String>,
}

async fn list(calls: Calls, selection: Selection) -> Result<Variables, Error> {
    let mut request =
        v1::ListVariablesRequest { namespaces: Vec::from_iter(selection.namespace), ..Default::default() };
    let mut variables = Vec::new();
    loop {
        let page = calls.fleet(StateClient::list_variables, request.clone()).await?;
        variables.extend(page.variables.iter().map(Variable::from));
        if page.next.is_empty() {
            return Ok(Variables { variables });
        }
        request.page = page.next;
    }
}

#[derive(Deserialize, JsonSchema)]
pub struct Which {
    /// The namespace whose jobs read the variable.
    pub namespace: String,
    /// Name of the variable: 1 to 63 letters, digits, `-` and `_`.
    pub name: String,
}

async fn get(calls: Calls, Which { namespace, name }: Which) -> Result<Variable, Error> {
    let request = v1::ListVariablesRequest { namespaces: vec![namespace], names: vec![name], page: String::new() };
    let found = calls.fleet(StateClient::list_variables, request).await?.variables;
    found.first().map(Variable::from).ok_or_else(|| Error::new(ErrorKind::Internal, "the response has no variable"))
}

#[derive(Deserialize, JsonSchema)]
pub struct NewValue {
    #[serde(flatten)]
    pub which: Which,
    /// A text or any other JSON value, at most 8 KiB.
    pub value: Value,
}

async fn set(calls: Calls, new: NewValue) -> Result<Variable, Error> {
    put(&calls, new.which, Some(new.value.to_string())).await
}

async fn delete(calls: Calls, which: Which) -> Result<Variable, Error> {
    put(&calls, which, None).await
}

async fn put(calls: &Calls, Which { namespace, name }: Which, value: Option<String>) -> Result<Variable, Error> {
    let request = v1::PutVariableRequest { namespace, name, value };
    Ok(Variable::from(&calls.fleet(StateClient::put_variable, request).await?))
}
