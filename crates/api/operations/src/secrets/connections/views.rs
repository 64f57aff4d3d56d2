//! Connections and deployed connectors. No view has a secret or a token.

use std::collections::BTreeMap;

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::described_by;
use crate::output::states::states;
use crate::output::time;

/// A connection without its secret.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::ConnectionInfo>)]
pub struct Connection {
    pub namespace: String,
    pub name: String,
    pub site: String,
    pub r#type: String,
    pub settings: BTreeMap<String, String>,
    pub state: ConnectionState,
    /// Whether it has neither a `test` path nor a provider of tokens, so that it can stay `ready` with a revoked secret.
    pub unmonitored: bool,
    pub problem: Option<String>,
    pub robots: Vec<String>,
    pub created_at: Option<String>,
}

impl Connection {
    /// `namespace/name`.
    pub fn full_name(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }

    /// Its state for people.
    #[must_use]
    pub fn state_text(&self) -> String {
        match self.state {
            ConnectionState::Ready if self.unmonitored => "ready (secret not monitored)".to_owned(),
            _ => self.state.to_string(),
        }
    }

    /// Whether a person signs in for it.
    pub fn has_sign_in(&self) -> bool {
        self.settings.get("auth").is_some_and(|auth| auth == "oauth")
    }

    /// The servers that receive its credential.
    pub fn servers(&self) -> String {
        let named = ["url", "hosts", "server", "smtp", "imap"].iter().filter_map(|name| self.settings.get(*name));
        named.cloned().collect::<Vec<_>>().join(" ")
    }

    /// Why jobs cannot use it, with the next step.
    pub fn obstacle(&self) -> Option<String> {
        let name = self.full_name();
        let reason = self.problem.as_deref().unwrap_or("nobody has signed in yet");
        match self.state {
            ConnectionState::NeedsSignIn => {
                Some(format!("{reason}; sign in with `fleetctl connection sign-in {name}`, or in the web UI"))
            }
            ConnectionState::Refused => Some(format!("{reason}; replace it with a valid secret")),
            _ if self.robots.is_empty() => Some(format!(
                "no robot may use it, so its jobs stay queued; add `{}` to `robot.allow.secrets` in a node's fleetd.yaml, and \
                 run `fleetctl config reload`",
                self.name
            )),
            _ => None,
        }
    }
}

impl From<v1::ConnectionInfo> for Connection {
    fn from(info: v1::ConnectionInfo) -> Self {
        let has_secret = info.settings.get("auth").is_some_and(|auth| auth != "none");
        let is_monitored = info.settings.contains_key("test") || info.settings.contains_key("tokenUrl");
        Self {
            namespace: info.namespace,
            name: info.name,
            site: info.site,
            r#type: info.r#type,
            settings: info.settings.into_iter().collect(),
            state: info.state.as_str().into(),
            unmonitored: has_secret && !is_monitored,
            problem: Some(info.problem).filter(|problem| !problem.is_empty()),
            robots: info.robots,
            created_at: time(info.created_ms),
        }
    }
}

/// Connections without their secrets.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListConnectionsResponse>)]
pub struct Connections {
    pub connections: Vec<Connection>,
}

/// A test that a connection has passed.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ConnectionTest {
    /// `login` if the server has accepted it; `token` if only the provider was asked for a new token; `address` if the secret is
    /// not verified.
    pub checked: &'static str,
    /// The job that has tested it.
    pub job_id: String,
    /// The node on which it ran.
    pub node: Option<String>,
}

impl ConnectionTest {
    /// What the test says about the secret, for people.
    #[must_use]
    pub fn finding(&self) -> &'static str {
        match self.checked {
            "token" => "The provider issues tokens. Its service was not called.",
            "address" => {
                "The server responds, but the secret is not verified: a request without it was not refused. \
                 To verify it, set `test` to a path that needs a login."
            }
            _ => "The credential is accepted.",
        }
    }
}

/// The start of a sign-in.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::SignInPage>)]
pub struct SignInPage {
    pub url: String,
    /// The value of the parameter `state` with which the browser returns.
    pub expected_state: String,
}

/// A deployed connector.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::ConnectorInfo>)]
pub struct Connector {
    pub namespace: String,
    pub name: String,
    pub version: u32,
    pub operations: Vec<String>,
    pub deployed_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
}

impl From<v1::ConnectorInfo> for Connector {
    fn from(info: v1::ConnectorInfo) -> Self {
        Self {
            namespace: info.namespace,
            name: info.name,
            version: info.version,
            operations: info.operations,
            deployed_at: time(info.deployed_ms),
            file: Some(info.file).filter(|file| !file.is_empty()),
        }
    }
}

/// Deployed connectors.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListConnectorsResponse>)]
pub struct Connectors {
    pub connectors: Vec<Connector>,
}

states! {
    /// Whether a connection needs a person.
    ConnectionState {
        Ready = "ready",
        NeedsSignIn = "needs_sign_in",
        Refused = "refused",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_says_if_a_revoked_secret_would_stay_unnoticed() {
        let shown = |state: &str, settings: &[(&str, &str)]| {
            let settings = settings.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())).collect();
            Connection::from(v1::ConnectionInfo { state: state.to_owned(), settings, ..Default::default() })
                .state_text()
        };

        assert_eq!(shown("ready", &[("auth", "bearer")]), "ready (secret not monitored)");
        assert_eq!(shown("refused", &[("auth", "bearer")]), "refused");
        assert_eq!(shown("ready", &[("auth", "bearer"), ("test", "/me")]), "ready");
        assert_eq!(shown("ready", &[("auth", "oauth"), ("tokenUrl", "https://id.example")]), "ready");
        assert_eq!(shown("ready", &[("auth", "none")]), "ready");
    }
}
