//! Connections: a server and a credential with a name. The robot asks for one right before each call, and keeps nothing.
//!
//! Invariant: the credential goes only to the connection's own hosts, whatever address the task or a connector names.

mod gate;
mod http;
mod operation;
mod refusal;
mod settings;
mod tools;
mod variables;
mod xml;

use std::fmt;
use std::time::Duration;

use fleet_core::{Clock, Digest, Error, ErrorKind, JobId, SystemClock};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::effect::call::McpTransport;
use fleet_workflow::machine::event::ErrorObject;
use futures_util::future::BoxFuture;

pub(crate) use self::gate::Passage;
pub use self::gate::{Admission, GateStep, Gates, Limits, Ticket};
pub(crate) use self::operation::OperationCall;
pub use self::settings::{Auth, Settings, types};
pub use self::variables::ConnectionVariables;
use crate::secrets::{Mask, unserved};

/// A source of connections.
pub trait ConnectionSource: fmt::Debug + Send + Sync {
    /// The connection `name` in the namespace of `job`. `refused` is the digest of an access token that a server has refused.
    fn open<'a>(
        &'a self,
        job: JobId,
        name: &'a str,
        refused: Option<Digest>,
    ) -> BoxFuture<'a, Result<Connection, Error>>;

    /// Notes whether the server refuses the secret of `connection`. It takes a few seconds at most.
    fn report<'a>(
        &'a self,
        job: JobId,
        connection: &'a Connection,
        is_refused: bool,
    ) -> BoxFuture<'a, Result<(), Error>>;

    /// Takes a `step` of the call with this `ticket` at the gate of the connection `name`.
    fn pass_gate<'a>(
        &'a self,
        job: JobId,
        name: &'a str,
        ticket: Ticket,
        step: GateStep,
    ) -> BoxFuture<'a, Result<Admission, Error>>;
}

/// How long a throttled `response` asks to wait before the next request. `None` if it is not throttled, or does not say.
pub fn asked_pause(response: &reqwest::Response) -> Option<Duration> {
    let asked_ms = crate::http::response::retry_after_ms(response.headers(), SystemClock.now().0);
    asked_ms.filter(|_| matches!(response.status().as_u16(), 429 | 503)).map(Duration::from_millis)
}

/// A connection that is ready for a call.
pub struct Connection {
    /// Its name in the namespace.
    pub name: String,
    /// Its type.
    pub kind: String,
    /// Its settings.
    pub settings: Settings,
    /// Its secret, or an access token if it has such tokens.
    pub credential: String,
    /// The file of its connector, unless that is built in.
    pub connector: Option<String>,
    /// Whether its source has noted a refusal.
    pub is_refused: bool,
    /// Whether a call must ask its gate before it sends.
    pub has_gate: bool,
}

impl fmt::Debug for Connection {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Connection").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Connection {
    /// `effect` with the server and the credential.
    pub(crate) fn apply(&self, effect: &Effect) -> Result<Effect, ErrorObject> {
        let mut effect = effect.clone();
        match &mut effect {
            Effect::Http(request) => self.authorize(request)?,
            Effect::Tool(request) => self.log_in(request)?,
            Effect::Mcp(request) => match &mut request.transport {
                McpTransport::Http { endpoint, headers } => self.authorize_server(endpoint, headers)?,
                McpTransport::Stdio { .. } => return Err(self.unfit("a server over `stdio` takes no connection")),
            },
            _ => return Err(self.unfit("this call takes no connection")),
        }
        Ok(effect)
    }

    /// The error of a task that cannot use the connection in this way.
    fn unfit(&self, why: impl fmt::Display) -> ErrorObject {
        ErrorObject::standard(
            "configuration",
            400,
            "connection not usable",
            format!("connection `{}`: {why}", self.name),
        )
    }

    fn require_type(&self, kind: &str) -> Result<(), ErrorObject> {
        match self.kind == kind {
            true => Ok(()),
            false => Err(self.unfit(format!("it has the type `{}`, but the task needs `{kind}`", self.kind))),
        }
    }
}

/// The connection of one effect.
pub(crate) struct Opened<'a> {
    source: &'a dyn ConnectionSource,
    job: JobId,
    pub(crate) connection: Connection,
    /// Has the secrets of the effect, and every credential that it has used.
    pub(crate) mask: &'a mut Mask,
    /// Whether the latest renewal has returned the refused token.
    has_refused_token: bool,
}

impl<'a> Opened<'a> {
    pub(crate) async fn new(
        source: &'a dyn ConnectionSource,
        job: JobId,
        name: &str,
        mask: &'a mut Mask,
    ) -> Result<Self, ErrorObject> {
        let connection = read(source, job, name, None, mask).await?;
        Ok(Self { source, job, connection, mask, has_refused_token: false })
    }

    /// Whether a server has refused an access token with `error`. It has then done nothing, and a new token may work.
    pub(crate) fn needs_renewal(&self, error: &ErrorObject) -> bool {
        let refusal = if self.connection.kind == "email" { 403 } else { 401 };
        let is_listed = error.response.is_some() && self.connection.settings.renews_on(error.status);
        (error.status == refusal || is_listed) && self.connection.settings.auth().has_tokens()
    }

    pub(crate) async fn renew(&mut self) -> Result<(), ErrorObject> {
        let refused = Digest::of(self.connection.credential.as_bytes());
        self.connection = read(self.source, self.job, &self.connection.name, Some(refused), self.mask).await?;
        self.has_refused_token = Digest::of(self.connection.credential.as_bytes()) == refused;
        Ok(())
    }

    /// Adds to a refusal that the call got no new token, if so.
    pub(crate) fn explain(&self, error: &mut ErrorObject) {
        if self.has_refused_token && self.needs_renewal(error) {
            let reason =
                "; no new token was available: a refused one is replaced at most every 30 s, so try again later";
            error.detail.get_or_insert_default().push_str(reason);
        }
    }
}

async fn read(
    source: &dyn ConnectionSource,
    job: JobId,
    name: &str,
    refused: Option<Digest>,
    mask: &mut Mask,
) -> Result<Connection, ErrorObject> {
    let failed = |error: Error| match (error.kind, unserved("connection", name, &error)) {
        (ErrorKind::InvalidInput, ErrorObject { detail, .. }) => {
            ErrorObject::standard("configuration", 400, "connection not usable", detail.unwrap_or_default())
        }
        (_, error) => error,
    };
    let connection = source.open(job, name, refused).await.map_err(failed)?;
    mask.extend(&connection.mask());
    Ok(connection)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Has the token `first`, and after any refusal `second`.
    #[derive(Debug)]
    struct RenewsOnce;

    impl ConnectionSource for RenewsOnce {
        fn pass_gate<'a>(
            &'a self,
            _: JobId,
            _: &'a str,
            _: Ticket,
            _: GateStep,
        ) -> BoxFuture<'a, Result<Admission, Error>> {
            Box::pin(std::future::ready(Ok(Admission::Granted)))
        }

        fn open<'a>(
            &'a self,
            _: JobId,
            name: &'a str,
            refused: Option<Digest>,
        ) -> BoxFuture<'a, Result<Connection, Error>> {
            Box::pin(std::future::ready(Ok(Connection {
                name: name.to_owned(),
                kind: "http".to_owned(),
                settings: Settings([("auth".to_owned(), "oauth".to_owned())].into()),
                credential: refused.map_or("first", |_| "second").to_owned(),
                connector: None,
                is_refused: false,
                has_gate: false,
            })))
        }

        fn report<'a>(&'a self, _: JobId, _: &'a Connection, _: bool) -> BoxFuture<'a, Result<(), Error>> {
            Box::pin(std::future::ready(Ok(())))
        }
    }

    #[tokio::test]
    async fn listed_status_of_a_server_renews_the_token() {
        let mut mask = Mask::default();
        let mut opened = Opened::new(&RenewsOnce, JobId::generate(), "crm", &mut mask).await.unwrap();
        let own = |status: u16| ErrorObject::standard("communication", status, "refused", "no");
        let of_server = |status: u16| ErrorObject { response: Some(Box::default()), ..own(status) };
        assert!(!opened.needs_renewal(&of_server(403)));

        opened.connection.settings.0.insert("renewOn".to_owned(), "403 419".to_owned());
        for (status, expected) in [(401, true), (403, true), (419, true), (404, false)] {
            assert_eq!(opened.needs_renewal(&of_server(status)), expected, "{status}");
        }
        assert!(!opened.needs_renewal(&own(403)));
    }

    #[tokio::test]
    async fn refusal_says_that_there_was_no_new_token() {
        let mut mask = Mask::default();
        let mut opened = Opened::new(&RenewsOnce, JobId::generate(), "crm", &mut mask).await.unwrap();
        for (status, is_explained) in [(401, false), (401, true), (404, false)] {
            opened.renew().await.unwrap();
            let mut error = ErrorObject::standard("communication", status, "refused", "no");
            opened.explain(&mut error);
            assert_eq!(error.detail.unwrap().contains("no new token"), is_explained, "{status}");
        }
    }
}
