//! One check of a mailbox: calls the tool `email.poll`, and reports each message with the cursor that follows it.
//!
//! A message that cannot be reported now is reported later, because the folder itself is the queue.

use std::time::Duration;

use fleet_contracts::cloud::{Attributes, MailData};
use fleet_core::error::chain;
use fleet_core::{Clock, Digest, Error, SystemClock};
use fleet_effects::{EffectContext, Effects, Lease};
use fleet_model::accounts::access;
use fleet_model::triggers::record::{MailWatch, Trigger};
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_workflow::machine::INTERPRETER_VERSION;
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::effect::tool::{FileRules, ToolRequest};
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde::Deserialize;
use serde_json::json;
use tokio::sync::watch;

use super::turns;
use crate::watchers::WatchingNode;
use crate::{own_schedule, report_about};

/// Most messages of one call.
const MESSAGES_PER_CALL: usize = 50;
/// The tool server stays between checks, because it keeps the access token. It restarts after this time.
const SERVER_LIFETIME_MS: u64 = 7 * 24 * 60 * 60 * 1_000;
/// The status of the tool's error for a refused login.
const REFUSED: u16 = 403;

pub(super) struct Check {
    pub(super) node: WatchingNode,
    pub(super) effects: Effects,
    pub(super) name: String,
    pub(super) trigger: Trigger,
    pub(super) mail: MailWatch,
}

/// How a check has ended. It decides when the next one is due.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    /// No message waits, or the check has failed for another reason than the login.
    Usual,
    /// Further messages wait only for the cooldown.
    More,
    /// The login was refused.
    Refused,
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

/// Reads the outcome of a call, which is `None` if it was interrupted. With an error in `called`, no login was tried.
fn read_result(called: Result<Option<Outcome>, ErrorObject>) -> Result<Polled, Problem> {
    match called {
        Ok(Some(Outcome::Ok(result))) => serde_json::from_value(result)
            .map_err(|error| format!("the result of `email.poll` is invalid: {error}").into()),
        Ok(Some(Outcome::Err(error))) => {
            Err(Problem { is_refused_login: error.status == REFUSED, text: error.detail.unwrap_or_default() })
        }
        Ok(None) => Err("the check was interrupted".to_owned().into()),
        Err(error) => Err(error.detail.unwrap_or_default().into()),
    }
}

impl Check {
    /// Reports the new messages if this node `is_watcher`, and records the error or its end.
    pub(super) async fn run(self, is_watcher: bool) -> Ending {
        let result = if is_watcher { self.report_new().await } else { Err(self.without_robot().into()) };
        let text = result.as_ref().err().map(|problem| format!("{}: {}", self.node.name, problem.text));
        let report = v1::FireTriggerRequest { error: Some(text.unwrap_or_default()), ..self.about() };
        if let Err(error) = self.node.hooks.report(&report).await {
            tracing::debug!(trigger = self.name, error = %chain(&error), "the result of a mail check was not recorded");
        }
        result.unwrap_or_else(|problem| if problem.is_refused_login { Ending::Refused } else { Ending::Usual })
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
        let (reader, name, namespace) = (self.node.site.reader()?, &self.name, &self.mail.namespace);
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

    async fn report_new(&self) -> Result<Ending, Problem> {
        let (hooks, mut cursor) = (&self.node.hooks, self.mail.cursor.clone());
        let step = |from: &str, to: &str| {
            Some(v1::CursorStep { from: Digest::of(from.as_bytes()).0.to_vec(), to: to.to_owned() })
        };
        loop {
            self.check_rights()?;
            let polled = self.poll(&cursor).await?;
            for message in polled.messages {
                let event = self.event(&cursor, &message);
                let report = v1::FireTriggerRequest { event, cursor: step(&cursor, &message.cursor), ..self.about() };
                // Without a place, another check was faster.
                if hooks.report(&report).await?.place == 0 {
                    return Ok(Ending::Usual);
                }
                cursor = message.cursor;
            }
            if polled.cursor != cursor {
                hooks.report(&v1::FireTriggerRequest { cursor: step(&cursor, &polled.cursor), ..self.about() }).await?;
            }
            if !polled.more {
                return Ok(Ending::Usual);
            }
            if self.trigger.cooldown_ms > 0 {
                return Ok(Ending::More);
            }
            cursor = polled.cursor;
        }
    }

    async fn poll(&self, cursor: &str) -> Result<Polled, Problem> {
        let since = self.trigger.created_at.saturating_sub(Duration::from_millis(self.mail.look_back_ms)).to_string();
        // The cooldown allows one event at a time.
        let limit = if self.trigger.cooldown_ms > 0 { 1 } else { MESSAGES_PER_CALL };
        let request = ToolRequest {
            server: "email".to_owned(),
            transport: None,
            tool: "poll".to_owned(),
            arguments: json!({"folder": self.mail.folder, "cursor": cursor, "since": since, "limit": limit}).into(),
            session: None,
            idle_ms: SERVER_LIFETIME_MS,
            total_ms: SERVER_LIFETIME_MS,
            is_stateless: true,
            files: FileRules::default(),
        };
        let context = EffectContext {
            job: self.trigger.caller(),
            node_name: self.node.name.as_str().into(),
            interpreter: INTERPRETER_VERSION,
            path: EffectPath(format!("/triggers/{}", self.name)),
            earlier_runs: 0,
            inherited: None,
            grace: fleet_effects::Grace::NEVER,
            deadline: None,
            cancelled: watch::channel(false).1,
            // The call changes nothing, so it needs no lease.
            lease: Lease::unlimited(),
            workplace: None,
        };
        let called = self.effects.call_for_trigger(context, request, &self.mail.secret).await;
        read_result(called.map(|report| report.outcome.ok()))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_secret_is_no_refused_login() {
        let error = || ErrorObject::standard("authorization", REFUSED, "refused", "why");
        let is_refused = |called| read_result(called).err().map(|problem| problem.is_refused_login);
        assert_eq!([Err(error()), Ok(Some(Outcome::Err(error())))].map(is_refused), [Some(false), Some(true)]);
    }
}
