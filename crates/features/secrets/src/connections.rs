//! The site's connections, on the leader. Each is a document `namespace/name` with plain settings and an encrypted part.
//!
//! Invariant: settings change only together with the secret. So nobody can point a stored credential at another host.

mod connectors;
mod keep_alive;
mod opening;
mod provider;
mod record;
pub(crate) mod service;
mod sign_in;
mod tokens;

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Clock, Error, ErrorKind, site_clock};
use fleet_effects::AllowedSecrets;
use fleet_effects::connections::{Auth, Gates, Settings};
use fleet_protocol::pb::v1;
use fleet_protocol::scope::Scope;
use fleet_site_access::cipher::Cipher;
use fleet_site_access::documents::{self, Changes, Stored};
use fleet_site_access::{Site, next_beat, not_found};
use fleet_store::StateReader;
use fleet_workflow::dsl::call::connection::{NAME_RULE, is_name};

pub use self::provider::TokenClient;
use self::record::{Confidential, Record, State};
use self::tokens::AccessTokens;
use crate::SecretKeeper;

/// Most connections of a site.
const CONNECTIONS_MAX: usize = 1_000;
/// Largest secret, bytes. With tokens of a provider, it fits into a document.
const SECRET_BYTES_MAX: usize = 16 * 1024;
const COUNT_EVERY: Duration = Duration::from_secs(10);

/// The site's connections, and the gRPC services for them. A cheap handle. A node has only one, because it holds the tokens.
#[derive(Clone)]
pub struct ConnectionKeeper {
    pub(crate) secrets: SecretKeeper,
    client: TokenClient,
    tokens: AccessTokens,
    gates: Gates,
}

impl ConnectionKeeper {
    /// The connections of the site of `secrets`.
    pub fn new(secrets: SecretKeeper, client: TokenClient) -> Self {
        Self { secrets, client, tokens: AccessTokens::default(), gates: Gates::default() }
    }

    /// The same connections and tokens, with `secrets` that know the settings of this node.
    #[must_use]
    pub fn with_secrets(self, secrets: SecretKeeper) -> Self {
        Self { secrets, ..self }
    }

    /// Keeps the gauges for the alert current, as long as the node runs.
    pub async fn count_refused(self) {
        loop {
            next_beat(COUNT_EVERY).await;
            let leads = self.site().group().serving_term().is_some();
            match if leads { self.site().reader().and_then(|state| all(&state)) } else { Ok(Vec::new()) } {
                Ok(all) => {
                    let refused = all.iter().filter(|connection| connection.problem.is_some());
                    metrics::gauge!("fleet_connections_refused").set(refused.count() as f64);
                    metrics::gauge!("fleet_connections_stored").set(all.len() as f64);
                }
                Err(error) => tracing::warn!(error = chain(&error), "cannot count the connections"),
            }
        }
    }

    fn site(&self) -> &Site {
        &self.secrets.site
    }

    fn cipher(&self, state: &StateReader) -> Result<Cipher, Error> {
        Cipher::of_site(&self.secrets.trust, state)
    }

    async fn put(&self, request: v1::PutConnectionRequest) -> Result<v1::ConnectionInfo, Error> {
        let mut stored = self.store(request).await?;
        if stored.robots.is_empty() {
            let mut asked = v1::SecretInfo { name: stored.name.clone(), ..v1::SecretInfo::default() };
            self.secrets.ask_robots(std::slice::from_mut(&mut asked)).await?;
            stored.robots = asked.robots.unwrap_or_default().names;
        }
        Ok(stored)
    }

    async fn store(&self, request: v1::PutConnectionRequest) -> Result<v1::ConnectionInfo, Error> {
        let v1::PutConnectionRequest { name, r#type: kind, settings, secret, replace, within } = request;
        let namespace = check_name(&name, within)?;
        let state = self.site().current_reader().await?;

        let connector = connectors::newest(&state, &format!("{namespace}/{kind}"))?;
        let settings = Settings::complete(&kind, connector.as_ref(), settings.into_iter().collect())?;
        check_secret(&settings, &secret)?;

        let cipher = self.cipher(&state)?;
        let known = documents::get::<Record>(&state, &name)?;
        match &known {
            Some(known) if !replace => {
                if known.kind == kind && known.settings == settings && known.open(&name, &cipher)?.secret == secret {
                    return self.info(&name, known);
                }
                return Err(Error::new(ErrorKind::Conflict, format!("the connection `{name}` exists"))
                    .with_next_step("Use `--replace` to replace it."));
            }
            None if documents::count::<Record>(&state)? >= CONNECTIONS_MAX => {
                let message = format!("the site already has {CONNECTIONS_MAX} connections");
                return Err(Error::new(ErrorKind::FailedPrecondition, message)
                    .with_next_step("Delete unused ones with `fleetctl connection delete`."));
            }
            _ => drop(state),
        }

        let record = Record {
            state: if settings.auth() == Auth::OAuth { State::NeedsSignIn } else { State::Ready },
            kind,
            settings,
            created_ms: site_clock().now().0,
            grant: random_text(),
            problem: None,
            open_refreshes: 0,
            encrypted: Confidential { secret, refresh_token: None, sign_in: None }.seal(&name, &cipher)?,
        };
        let mut changes = Changes::default();
        changes.put(&name, known.as_ref(), &record)?;
        changes.commit(self.site()).await?;
        self.info(&name, &record)
    }

    async fn list(&self, request: v1::ConnectionRequest) -> Result<v1::ListConnectionsResponse, Error> {
        let state = self.site().current_reader().await?;
        let found = if request.name.is_empty() {
            let scope = scope(request.within);
            all(&state)?.into_iter().filter(|connection| scope.has_namespace(&connection.name)).collect()
        } else {
            check_name(&request.name, request.within)?;
            vec![existing(&state, &request.name)?]
        };

        let robots = self.secrets.robots()?;
        Ok(v1::ListConnectionsResponse {
            connections: found.iter().map(|one| info(self.site(), &one.name, one, &robots)).collect(),
        })
    }

    async fn delete(&self, request: v1::ConnectionRequest) -> Result<v1::ConnectionInfo, Error> {
        check_name(&request.name, request.within)?;
        let known = existing(&self.site().current_reader().await?, &request.name)?;
        let mut changes = Changes::default();
        changes.delete(&known);
        changes.commit(self.site()).await?;
        self.tokens.forget(&request.name);
        self.info(&request.name, &known)
    }

    /// The current connection `name`, with its decrypted part.
    async fn read(&self, name: &str) -> Result<(Stored<Record>, Confidential), Error> {
        let state = self.site().current_reader().await?;
        let known = existing(&state, name)?;
        let confidential = known.open(name, &self.cipher(&state)?)?;
        Ok((known, confidential))
    }

    /// Applies `change` to the current connection `name`. If another change comes first, the error asks for another attempt.
    async fn update(
        &self,
        name: &str,
        change: impl FnOnce(&mut Record, &mut Confidential) -> Result<(), Error>,
    ) -> Result<Record, Error> {
        let (known, mut confidential) = self.read(name).await?;
        let mut record = known.value.clone();
        change(&mut record, &mut confidential)?;
        record.encrypted = confidential.seal(name, &self.cipher(&self.site().reader()?)?)?;

        let mut changes = Changes::default();
        changes.put(name, Some(&known), &record)?;
        match changes.commit(self.site()).await {
            Err(error) if error.kind == ErrorKind::Conflict || error.kind.is_retryable() => {
                Err(Error::new(ErrorKind::Unavailable, "change a connection").with_source(error))
            }
            result => result.map(|()| record),
        }
    }

    fn info(&self, name: &str, record: &Record) -> Result<v1::ConnectionInfo, Error> {
        Ok(info(self.site(), name, record, &self.secrets.robots()?))
    }
}

fn info(site: &Site, name: &str, record: &Record, robots: &BTreeMap<String, AllowedSecrets>) -> v1::ConnectionInfo {
    let (namespace, name) = name.split_once('/').unwrap_or_default();
    v1::ConnectionInfo {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        r#type: record.kind.clone(),
        settings: record.settings.0.clone().into_iter().collect(),
        state: record.state.as_str().to_owned(),
        problem: record.problem.clone().unwrap_or_default(),
        robots: robots.iter().filter(|(_, allowed)| allowed.has(name)).map(|(node, _)| node.clone()).collect(),
        created_ms: record.created_ms,
        site: site.name().to_owned(),
    }
}

fn all(state: &StateReader) -> Result<Vec<Stored<Record>>, Error> {
    documents::list(state, None, documents::count::<Record>(state)?)
}

fn existing(state: &StateReader, name: &str) -> Result<Stored<Record>, Error> {
    let next_step = || format!("Create it with `fleetctl connection create {name}`.");
    documents::get(state, name)?.ok_or_else(|| not_found("connection", name).with_next_step(next_step()))
}

fn scope(within: Vec<String>) -> Scope {
    Scope { namespaces: within, ..Scope::default() }
}

/// The namespace of `name`, if that is valid and `within` the caller's reach.
fn check_name(name: &str, within: Vec<String>) -> Result<&str, Error> {
    let parts = name.split_once('/').filter(|(namespace, name)| is_name(namespace) && is_name(name));
    let wrong =
        || Error::new(ErrorKind::InvalidInput, format!("the name must be NAMESPACE/NAME, each with {NAME_RULE}"));
    let (namespace, _) = parts.ok_or_else(wrong)?;

    let scope = scope(within);
    if scope.has_namespace(namespace) {
        Ok(namespace)
    } else {
        Err(scope.refusal(format_args!("namespace `{namespace}`")))
    }
}

fn check_secret(settings: &Settings, secret: &str) -> Result<(), Error> {
    if secret.len() > SECRET_BYTES_MAX {
        return Err(Error::new(ErrorKind::InvalidInput, format!("the secret has more than {SECRET_BYTES_MAX} bytes")));
    }
    settings.check_secret(secret)?;
    if settings.auth() == Auth::ServiceAccount { provider::assertion(settings, secret).map(drop) } else { Ok(()) }
}

/// A text with 244 random bits.
fn random_text() -> String {
    [(); 2].map(|()| uuid::Uuid::new_v4().simple().to_string()).concat()
}
