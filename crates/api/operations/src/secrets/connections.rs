//! Connections, their sign-in, and deployed connectors.

mod testing;
pub mod views;

use std::collections::BTreeMap;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::connections_client::ConnectionsClient;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use self::testing::test;
use self::views::{Connection, ConnectionTest, Connections, Connector, Connectors, SignInPage};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// List the connections, without their secrets
    LIST: Nothing => Connections = "connection list", ConnectionsListConnections, Get "/connections", list;
    /// Show a connection and its settings
    GET: Which => Connection = "connection get", ConnectionsListConnections, Get "/connections/{namespace}/{name}", get;
    /// Store a server and its credential for the jobs of a namespace
    CREATE: NewConnection => Connection = "connection create", ConnectionsPutConnection, Put "/connections/{namespace}/{name}", create;
    /// Run a job that logs in at the server of a connection and changes nothing
    TEST: Which => ConnectionTest = "connection test", FleetSubmit, Post "/connections/{namespace}/{name}/test", test, also_calling(&[Method::ConnectionsListConnections, Method::FleetGetJob, Method::CatalogDeploy]);
    /// Delete a connection
    DELETE: Which => Connection = "connection delete", ConnectionsDeleteConnection, Delete "/connections/{namespace}/{name}", delete;
    /// Get the provider's page at which a person signs in
    SIGN_IN: SignIn => SignInPage = "connection sign-in", ConnectionsBeginSignIn, Post "/connections/{namespace}/{name}/sign-in", sign_in;
    /// Finish a sign-in with the parameters with which the browser has returned
    AUTHORIZE: Code => Connection = "connection authorize", ConnectionsFinishSignIn, Post "/connections/{namespace}/{name}/authorize", authorize;
    /// List the deployed connectors
    CONNECTORS: Nothing => Connectors = "connector list", ConnectionsListConnectors, Get "/connectors", connectors;
    /// Show the file of a deployed connector
    CONNECTOR: Which => Connector = "connector get", ConnectionsListConnectors, Get "/connectors/{namespace}/{name}", connector;
    /// Deploy a connector; jobs that were accepted before keep their version
    DEPLOY: ConnectorFile => Connector = "connector deploy", ConnectionsDeployConnector, Post "/connectors", deploy;
    /// Delete a connector that no connection uses
    WITHDRAW: Which => Connector = "connector delete", ConnectionsDeleteConnector, Delete "/connectors/{namespace}/{name}", withdraw;
}

/// Selects a connection or a connector.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// The namespace whose jobs use it.
    pub namespace: String,
    /// The name that tasks use.
    pub name: String,
}

impl Which {
    /// `namespace/name`.
    pub fn full_name(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }

    fn request(&self) -> v1::ConnectionRequest {
        v1::ConnectionRequest { name: self.full_name(), within: Vec::new() }
    }
}

async fn list(calls: Calls, _: Nothing) -> Result<Connections, Error> {
    let found = calls.fleet(ConnectionsClient::list_connections, v1::ConnectionRequest::default()).await?;
    Ok(Connections { connections: found.connections.into_iter().map(Connection::from).collect() })
}

async fn get(calls: Calls, which: Which) -> Result<Connection, Error> {
    let mut found = calls.fleet(ConnectionsClient::list_connections, which.request()).await?;
    found
        .connections
        .pop()
        .map(Connection::from)
        .ok_or_else(|| Error::new(ErrorKind::NotFound, "the connection does not exist"))
}

#[derive(Clone, Deserialize, JsonSchema)]
pub struct NewConnection {
    #[serde(flatten)]
    pub which: Which,
    /// `http`, `email`, `sql`, `sftp`, `ftp`, or the name of a connector, such as `slack`.
    pub r#type: String,
    /// The settings that differ from the defaults of the type, such as `url` and `auth`.
    #[serde(default)]
    pub settings: BTreeMap<String, String>,
    /// The password, token or key, or the client secret for OAuth. Nobody can read it afterwards.
    #[serde(default)]
    #[schemars(extend("type" = ["string", "null"], "writeOnly" = true))]
    pub secret: Value,
    /// Replace a connection of this name. That ends its sign-in.
    #[serde(default)]
    pub replace: bool,
}

async fn create(calls: Calls, new: NewConnection) -> Result<Connection, Error> {
    // The parser would repeat a value of the wrong type in its error.
    let secret = match new.secret {
        Value::Null => String::new(),
        Value::String(text) => text,
        _ => return Err(Error::new(ErrorKind::InvalidInput, "secret: it must be a string")),
    };
    let request = v1::PutConnectionRequest {
        name: new.which.full_name(),
        r#type: new.r#type,
        settings: new.settings.into_iter().collect(),
        secret,
        replace: new.replace,
        within: Vec::new(),
    };
    calls.fleet(ConnectionsClient::put_connection, request).await.map(Connection::from)
}

async fn delete(calls: Calls, which: Which) -> Result<Connection, Error> {
    calls.fleet_once(ConnectionsClient::delete_connection, which.request()).await.map(Connection::from)
}

#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SignIn {
    #[serde(flatten)]
    pub which: Which,
    /// The address to which the provider sends the browser back. It must be registered there.
    pub redirect_uri: String,
}

async fn sign_in(calls: Calls, SignIn { which, redirect_uri }: SignIn) -> Result<SignInPage, Error> {
    let request = v1::BeginSignInRequest { name: which.full_name(), redirect_uri, within: Vec::new() };
    let v1::SignInPage { url, state } = calls.fleet(ConnectionsClient::begin_sign_in, request).await?;
    Ok(SignInPage { url, expected_state: state })
}

#[derive(Clone, Deserialize, JsonSchema)]
pub struct Code {
    #[serde(flatten)]
    pub which: Which,
    /// The parameter `state` with which the browser has returned.
    pub state: String,
    /// The parameter `code`.
    pub code: String,
}

async fn authorize(calls: Calls, Code { which, state, code }: Code) -> Result<Connection, Error> {
    let request = v1::FinishSignInRequest { name: which.full_name(), state, code, within: Vec::new() };
    calls.fleet_once(ConnectionsClient::finish_sign_in, request).await.map(Connection::from)
}

async fn connectors(calls: Calls, _: Nothing) -> Result<Connectors, Error> {
    let found = calls.fleet(ConnectionsClient::list_connectors, v1::ConnectionRequest::default()).await?;
    Ok(Connectors { connectors: found.connectors.into_iter().map(Connector::from).collect() })
}

async fn connector(calls: Calls, which: Which) -> Result<Connector, Error> {
    let mut found = calls.fleet(ConnectionsClient::list_connectors, which.request()).await?;
    found
        .connectors
        .pop()
        .map(Connector::from)
        .ok_or_else(|| Error::new(ErrorKind::NotFound, "the connector does not exist"))
}

#[derive(Clone, Debug, Deserialize, JsonSchema)]
pub struct ConnectorFile {
    /// The namespace whose connections may have it as their type.
    pub namespace: String,
    /// The text of its file, YAML or JSON.
    pub file: String,
}

async fn deploy(calls: Calls, ConnectorFile { namespace, file }: ConnectorFile) -> Result<Connector, Error> {
    let request = v1::DeployConnectorRequest { namespace, file, within: Vec::new() };
    calls.fleet(ConnectionsClient::deploy_connector, request).await.map(Connector::from)
}

async fn withdraw(calls: Calls, which: Which) -> Result<Connector, Error> {
    calls.fleet_once(ConnectionsClient::delete_connector, which.request()).await.map(Connector::from)
}
