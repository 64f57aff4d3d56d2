//! How a robot gets a connection: it asks the leader before each call, and waits through an election.

use std::fmt;
use std::time::Duration;

use fleet_core::{Digest, Error, ErrorKind, JobId, NodeId};
use fleet_effects::connections::{Admission, Connection, ConnectionSource, GateStep, Limits, Settings, Ticket, types};
use fleet_protocol::client::until_led;
use fleet_protocol::pb::peer::gate_request::Step;
use fleet_protocol::pb::peer::secret_values_client::SecretValuesClient;
use fleet_protocol::pb::peer::{GateRequest, OpenConnectionRequest, OpenConnectionResponse};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;

use super::record::{Confidential, Record, State};
use super::tokens::FAILURE_LASTS;
use super::{ConnectionKeeper, check_name, connectors, existing};
use crate::keeper::held;
use crate::stored::{LEADER_WAIT_MAX, at_leader};

/// The longest time for which a call waits for a provider of tokens that has asked for a pause.
const THROTTLED_WAIT_MAX: Duration = Duration::from_secs(300);

impl ConnectionKeeper {
    /// The leader's side: the connection in the namespace of `job`, if `robot` holds the job.
    pub(crate) async fn open_for(
        &self,
        robot: NodeId,
        job: JobId,
        request: &OpenConnectionRequest,
    ) -> Result<OpenConnectionResponse, Error> {
        let state = self.site().current_reader().await?;
        let not_held = || Error::new(ErrorKind::PermissionDenied, "this robot does not hold the job");
        let namespace = held(&state, job)?.filter(|held| held.holder == robot).ok_or_else(not_held)?.user.namespace;
        let name = format!("{namespace}/{}", request.name);
        check_name(&name, Vec::new())?;

        let record = existing(&state, &name)?.value;
        // A connection that was replaced begins a new line.
        let line = format!("{name} {}", record.grant);
        let limits = Limits::of(&record.settings);
        if let Some(gate) = &request.gate {
            drop(state);
            return Ok(self.pass(&line, limits, gate).await);
        }

        let secret = record.open(&name, &self.cipher(&state)?)?.secret;
        let connector = connectors::file_for(&state, &format!("{namespace}/{}", record.kind), job)?;
        if connector.is_none() && !types().any(|known| known == record.kind) {
            return Err(connectors::missing(&record.kind));
        }
        drop(state);

        let was_refused = record.state == State::Refused;
        let credential = if record.settings.auth().has_tokens() {
            self.access_token(&name, &record.grant, Digest::from_slice(&request.refused)).await?
        } else {
            // A late report about a replaced secret has no effect.
            let change = if was_refused { &request.accepted } else { &request.refused };
            if Digest::from_slice(change).is_some_and(|reported| reported == Digest::of(secret.as_bytes())) {
                self.store_verdict(&name, &record.grant, !was_refused).await?;
            }
            secret
        };

        let settings = record.settings.0.into_iter().collect();
        let has_gate = self.gates.is_closed(&line, limits);
        Ok(OpenConnectionResponse {
            r#type: record.kind,
            settings,
            credential,
            connector,
            is_refused: was_refused,
            has_gate,
            wait_ms: None,
        })
    }

    async fn pass(&self, line: &str, limits: Limits, gate: &GateRequest) -> OpenConnectionResponse {
        let step = match gate.step() {
            Step::Enter => GateStep::Enter,
            Step::Stay => GateStep::Stay,
            Step::Throttled => GateStep::Throttled(Duration::from_millis(gate.pause_ms)),
            Step::Leave => GateStep::Leave,
        };
        let wait_ms =
            match self.gates.pass(line, limits, Ticket { since_ms: gate.since_ms, number: gate.number }, step).await {
                Admission::Granted => None,
                Admission::Wait(pause) => Some(pause.as_millis() as u64),
            };
        OpenConnectionResponse { wait_ms, ..OpenConnectionResponse::default() }
    }

    /// Only a call that wants to enter waits through an election.
    async fn tell_gate(&self, job: JobId, name: &str, ticket: Ticket, step: GateStep) -> Result<Admission, Error> {
        let (own_step, pause, wait_max) = match step {
            GateStep::Enter => (Step::Enter, Duration::ZERO, LEADER_WAIT_MAX),
            GateStep::Stay => (Step::Stay, Duration::ZERO, Duration::ZERO),
            GateStep::Throttled(pause) => (Step::Throttled, pause, Duration::ZERO),
            GateStep::Leave => (Step::Leave, Duration::ZERO, Duration::ZERO),
        };
        let Ticket { since_ms, number } = ticket;
        let gate = GateRequest { step: own_step.into(), since_ms, number, pause_ms: pause.as_millis() as u64 };
        let request = OpenConnectionRequest { gate: Some(gate), ..request_for(job, name, None, None) };

        let response = until_led(wait_max, || self.ask_once(job, &request)).await?;
        Ok(response.wait_ms.map_or(Admission::Granted, |wait_ms| Admission::Wait(Duration::from_millis(wait_ms))))
    }

    /// Jobs still get a refused secret, so the connection recovers by itself if the server was wrong.
    async fn store_verdict(&self, name: &str, grant: &str, is_refused: bool) -> Result<(), Error> {
        let store = |record: &mut Record, _: &mut Confidential| {
            if record.grant == grant {
                record.state = if is_refused { State::Refused } else { State::Ready };
                record.problem = is_refused.then(|| "the server refuses its secret (401)".to_owned());
            }
            Ok(())
        };
        self.update(name, store).await.map(drop)
    }

    async fn ask_once(&self, job: JobId, request: &OpenConnectionRequest) -> Result<OpenConnectionResponse, Error> {
        let here = Box::pin(self.open_for(self.site().group().node(), job, request));
        at_leader(self.site(), request.clone(), here, SecretValuesClient::open_connection).await
    }

    async fn ask_leader(&self, job: JobId, name: &str, refused: Option<Digest>) -> Result<Connection, Error> {
        let request = request_for(job, name, refused, None);
        let mut wait_max = THROTTLED_WAIT_MAX;
        let opened = loop {
            let error = match until_led(LEADER_WAIT_MAX, || self.ask_once(job, &request)).await {
                Ok(opened) => break opened,
                Err(error) => error,
            };
            // Only a provider of tokens asks for so long a pause.
            let pause = error.retry_after.filter(|pause| (FAILURE_LASTS..wait_max).contains(pause)).ok_or(error)?;
            wait_max -= pause;
            tokio::time::sleep(pause).await;
        };

        Ok(Connection {
            name: name.to_owned(),
            kind: opened.r#type,
            settings: Settings(opened.settings.into_iter().collect()),
            credential: opened.credential,
            connector: opened.connector,
            is_refused: opened.is_refused,
            has_gate: opened.has_gate,
        })
    }
}

fn request_for(job: JobId, name: &str, refused: Option<Digest>, accepted: Option<Digest>) -> OpenConnectionRequest {
    let bytes = |digest: Option<Digest>| digest.map(|digest| digest.0.to_vec()).unwrap_or_default();
    OpenConnectionRequest {
        name: name.to_owned(),
        job: job.as_bytes().to_vec(),
        refused: bytes(refused),
        accepted: bytes(accepted),
        gate: None,
    }
}

impl ConnectionSource for ConnectionKeeper {
    fn open<'a>(
        &'a self,
        job: JobId,
        name: &'a str,
        refused: Option<Digest>,
    ) -> BoxFuture<'a, Result<Connection, Error>> {
        self.ask_leader(job, name, refused).boxed()
    }

    fn pass_gate<'a>(
        &'a self,
        job: JobId,
        name: &'a str,
        ticket: Ticket,
        step: GateStep,
    ) -> BoxFuture<'a, Result<Admission, Error>> {
        self.tell_gate(job, name, ticket, step).boxed()
    }

    fn report<'a>(
        &'a self,
        job: JobId,
        connection: &'a Connection,
        is_refused: bool,
    ) -> BoxFuture<'a, Result<(), Error>> {
        let digest = Digest::of(connection.credential.as_bytes());
        let request = request_for(job, &connection.name, is_refused.then_some(digest), (!is_refused).then_some(digest));
        async move { self.ask_once(job, &request).await.map(drop) }.boxed()
    }
}

impl fmt::Debug for ConnectionKeeper {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("ConnectionKeeper").field(&self.site().name()).finish()
    }
}
