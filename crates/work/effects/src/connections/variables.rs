//! Connections without a fleet: `FLEET_CONNECTION_TEAM_CHAT` has `team-chat` as JSON, with `type`, `secret` and settings.

use std::collections::BTreeMap;
use std::ffi::OsString;

use fleet_core::{Digest, Error, ErrorKind, JobId};
use fleet_workflow::connector::Connector;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;

use super::{Admission, Connection, ConnectionSource, GateStep, Gates, Limits, Settings, Ticket};
use crate::{SecretProvider, SecretVariables};

/// The connections in environment variables.
#[derive(Debug)]
pub struct ConnectionVariables {
    variables: SecretVariables,
    connectors: Vec<(Connector, String)>,
    gates: Gates,
}

impl ConnectionVariables {
    /// The connections among these `variables`. `connectors` are further ones with their files, and may replace built-in ones.
    pub fn among(
        variables: impl IntoIterator<Item = (OsString, OsString)>,
        connectors: Vec<(Connector, String)>,
    ) -> Self {
        Self {
            variables: SecretVariables::with_prefix("FLEET_CONNECTION_", variables),
            connectors,
            gates: Gates::default(),
        }
    }

    fn read(&self, name: &str) -> Result<Connection, Error> {
        let variable = self.variables.variable(name);
        let wrong = |why: &str| {
            let example = r#"{"type": "http", "url": "https://api.example", "secret": "…"}"#;
            Error::new(ErrorKind::InvalidInput, format!("{variable} {why}"))
                .with_next_step(format!("Set it like {example}, or use a stored connection with `fleetctl submit`."))
        };
        let text =
            self.variables.read(name).map_err(|_| wrong("is not UTF-8 text"))?.ok_or_else(|| wrong("is not set"))?;
        // The parser's message could repeat the secret.
        let mut given: BTreeMap<String, String> =
            serde_json::from_str(&text).map_err(|_| wrong("is not a JSON object of texts"))?;

        let kind = given.remove("type").ok_or_else(|| wrong("has no `type`"))?;
        let credential = given.remove("secret").unwrap_or_default();
        let own = self.connectors.iter().find(|(connector, _)| connector.name == kind);
        let settings = Settings::complete(&kind, own.map(|(connector, _)| connector), given)?;
        settings.check_secret(&credential)?;
        if settings.auth().has_tokens() {
            return Err(wrong(r#"needs a site that keeps its tokens, or "auth": "bearer" and an access token"#));
        }
        Ok(Connection {
            has_gate: self.gates.is_closed(name, Limits::of(&settings)),
            name: name.to_owned(),
            kind,
            settings,
            credential,
            connector: own.map(|(_, file)| file.clone()),
            is_refused: false,
        })
    }
}

impl ConnectionSource for ConnectionVariables {
    fn open<'a>(&'a self, _: JobId, name: &'a str, _: Option<Digest>) -> BoxFuture<'a, Result<Connection, Error>> {
        std::future::ready(self.read(name)).boxed()
    }

    fn pass_gate<'a>(
        &'a self,
        _: JobId,
        name: &'a str,
        ticket: Ticket,
        step: GateStep,
    ) -> BoxFuture<'a, Result<Admission, Error>> {
        async move { Ok(self.gates.pass(name, Limits::of(&self.read(name)?.settings), ticket, step).await) }.boxed()
    }

    /// A variable has no state.
    fn report<'a>(&'a self, _: JobId, _: &'a Connection, _: bool) -> BoxFuture<'a, Result<(), Error>> {
        std::future::ready(Ok(())).boxed()
    }
}
