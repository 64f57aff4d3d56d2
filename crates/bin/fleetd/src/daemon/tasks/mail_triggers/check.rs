//! One check of a mailbox: calls the tool `email.poll`, and reports each message with the cursor that follows it.
//!
//! A message that cannot be reported now is reported later, because the folder itself is the queue.

use std::time::Duration;

use fleet_contracts::cloud::{Attributes, MailData};
use fleet_core::error::chain;
use fleet_core::{Clock, Digest, Error, SystemClock};
use fleet_effects::{EffectContext, Effects, Lease};
use fleet_grpc_server::{own_schedule, report_about};
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::record::{MailWatch, Trigger};
use fleet_store::state::access;
use fleet_workflow::machine::INTERPRETER_VERSION;
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::effect::tool::{FileRules, ToolRequest};
use fleet_workflow::machine::event::Outcome;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::watch;

use super::turns;
use crate::daemon::start::parts::Parts;

/// Most messages of one call.
const MESSAGES_PER_CALL: usize = 50;
/// The tool server stays between checks, because it keeps the access token. It restarts after this time.
const SERVER_LIFETIME_MS: u64 = 7 * 24 * 60 * 60 * 1_000;
/// The status of the tool's error for a refused login.
const REFUSED: u16 = 403;

pub(super) struct Check {
    pub(super) parts: Parts,
    pub(super) effects: Effects,
    pub(super) name: String,
    pub(super) trigger: Trigger,
    pub(super) mail: MailWatch,
}

/// The result of `email.poll`.
#[derive(Deserialize)]
struct Polled {
    messages: Vec<Message>,
    cursor: String,
    more: bool,
}

#[derive(Deserialize)]
struct Message {
    cursor: String,
    #[serde(flatten)]
    data: MailData,
}

/// Why a check has failed.
struct Problem {
    text: String,
    is_refused_login: bool,
}

impl From<String> for Problem {
    fn from(text: String) -> Self {
        Self { text, is_refused_login: false }
    }
}

impl From<Error> for Problem {
    fn from(error: Error) -> Self {
        chain(&error).into()
    }
}

impl Check {
    /// Reports the new messages if this node `is_watcher`, and records the error or its end. Returns whether the login was
    /// refused.
    pub(super) async fn run(self, is_watcher: bool) -> bool {
        let problem = if is_watcher { self.report_new().await.err() } else { Some(self.without_robot().into()) };
        let text = problem.as_ref().map(|problem| format!("{}: {}", self.parts.identity.name, problem.text));
        let report = v1::FireTriggerRequest { error: Some(text.unwrap_or_default()), ..self.about() };
        if let Err(error) = self.parts.events().hooks().report(&report).await {
            tracing::debug!(trigger = self.name, error = %chain(&error), "the result of a mail check was not recorded");
        }
        problem.is_some_and(|problem| problem.is_refused_login)
    }

    fn about(&self) -> v1::FireTriggerRequest {
        report_about(&self.name, &self.trigger)
    }

    fn without_robot(&self) -> String {
        let MailWatch { secret, tags, .. } = &self.mail;
        let tags = if tags.is_empty() { String::new() } else { format!(", and the tags {}", tags.join(", ")) };
        format!(
            "no running robot may check the mailbox; it needs `email` in `robot.allow.tools`, `{secret}` in \
             `robot.allow.secrets`{tags}"
        )
    }

    /// Refuses to use the secret for another namespace, or against a policy.
    fn check_rights(&self) -> Result<(), Problem> {
        let (reader, name, namespace) = (self.parts.site.reader()?, &self.name, &self.mail.namespace);
        let schedule = own_schedule(&reader, name, &self.trigger)?;
        if schedule.is_none_or(|schedule| schedule.plan.spec.workflow.namespace != *namespace) {
            let step = format!("run `fleetctl trigger set {name} --workflow WORKFLOW`");
            return Err(format!("its schedule was deleted, or has left the namespace `{namespace}`; {step}").into());
        }
        match turns::denial(&access::policies(&reader).map_err(read_failed)?, &self.mail) {
            Some((of, capability)) => {
                Err(format!("the policy for `{of}` denies `{capability}`; see `fleetctl policy list`").into())
            }
            None => Ok(()),
        }
    }

    async fn report_new(&self) -> Result<(), Problem> {
        let (hooks, mut cursor) = (self.parts.events().hooks(), self.mail.cursor.clone());
        let step = |from: &str, to: &str| {
            Some(v1::CursorStep { from: Digest::of(from.as_bytes()).0.to_vec(), to: to.to_owned() })
        };
        loop {
            self.check_rights()?;
            let polled = self.poll(&cursor).await?;
            for message in polled.messages {
                let event = self.event(&cursor, &message);
                let report = v1::FireTriggerRequest { event, cursor: step(&cursor, &message.cursor), ..self.about() };
                // Without a place, another check was faster. The cooldown allows one event at a time.
                if hooks.report(&report).await?.place == 0 || self.trigger.cooldown_ms > 0 {
                    return Ok(());
                }
                cursor = message.cursor;
            }
            if polled.cursor != cursor {
                hooks.report(&v1::FireTriggerRequest { cursor: step(&cursor, &polled.cursor), ..self.about() }).await?;
            }
            if !polled.more {
                return Ok(());
            }
            cursor = polled.cursor;
        }
    }

    async fn poll(&self, cursor: &str) -> Result<Polled, Problem> {
        let since = self.trigger.created_at.saturating_sub(Duration::from_millis(self.mail.look_back_ms)).to_string();
        let request = ToolRequest {
            server: "email".to_owned(),
            transport: None,
            tool: "poll".to_owned(),
            arguments:
                json!({"folder": self.mail.folder, "cursor": cursor, "since": since, "limit": MESSAGES_PER_CALL}).into(),
            session: None,
            idle_ms: SERVER_LIFETIME_MS,
            total_ms: SERVER_LIFETIME_MS,
            is_stateless: true,
            files: FileRules::default(),
        };
        let context = EffectContext {
            job: self.trigger.caller(),
            node_name: self.parts.identity.name.as_str().into(),
            interpreter: INTERPRETER_VERSION,
            path: EffectPath(format!("/triggers/{}", self.name)),
            earlier_runs: 0,
            inherited: None,
            deadline: None,
            cancelled: watch::channel(false).1,
            // The call changes nothing, so it needs no lease.
            lease: Lease::unlimited(),
        };
        match self.effects.call_for_trigger(context, request, &self.mail.secret).await.outcome {
            Ok(Outcome::Ok(result)) => serde_json::from_value(result)
                .map_err(|error| format!("the result of `email.poll` is invalid: {error}").into()),
            Ok(Outcome::Err(error)) => {
                Err(Problem { is_refused_login: error.status == REFUSED, text: error.detail.unwrap_or_default() })
            }
            Err(_) => Err("the check was interrupted".to_owned().into()),
        }
    }

    /// The event for the `message` that follows `cursor`, JSON. Its id stands for this step, so a repeated report has the
    /// same one.
    fn event(&self, cursor: &str, message: &Message) -> Vec<u8> {
        let attributes = Attributes {
            id: Digest::of(format!("{cursor}\n{}", message.cursor).as_bytes()).to_string(),
            source: format!("/triggers/{}", self.name),
            type_name: self.trigger.event_type.clone(),
            time: SystemClock.now().to_string(),
            subject: None,
        };
        json!(attributes.with(&message.data)).to_string().into_bytes()
    }
}
