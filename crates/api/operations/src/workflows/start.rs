//! Gives a deployed workflow the trigger or queue that its file declares.
//!
//! It calls the ordinary operations, so the caller's rights and the audit log apply. Each step is safe to repeat. It never takes
//! over the trigger or queue of another workflow, never deletes a queue, and never makes a trigger forget what it has seen.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use serde::Deserialize;
use serde_json::{Value, json};

use super::earlier::{Earlier, EarlierTrigger, Release};
use super::guards::{Protection, has_other_source, needs_replacement};
use super::views::{DeployedWorkflow, StartChange};
use crate::calls::Calls;
use crate::queues::views::Queue;
use crate::queues::{self, Rules};
use crate::schedules;
use crate::submission::Source;
use crate::triggers::views::Trigger;
use crate::triggers::{self, Beginning, Settings};
use crate::workflow_names::without_version;

/// The rule of a new queue. A server refuses a wrong row again, so retries would only delay its correction.
pub const NO_RETRY_STATUSES: [u32; 3] = [400, 404, 422];
/// The words with which a deployment refuses [`Step::Replace`].
pub const NEEDS_REPLACEMENT: &str = "cannot change its kind, `source`, `list`, `key` or `includeExisting`";
/// The name under which a replacement is checked. Under its own name, it would count as a change of the present trigger.
const PREVIEW_NAME: &str = "fleet.preview-of-a-replacement";

/// The start in a workflow file.
#[derive(Clone, Debug, Deserialize)]
pub struct Start {
    /// `webhook`, `form`, `mail`, `folder`, `poll` or `queue`.
    pub kind: String,
    pub name: String,
    /// The site that the workflow names.
    pub site: Option<String>,
    tags: Vec<String>,
    settings: Value,
    /// The workflow that returns the list of a poll.
    pub(crate) source: Option<Value>,
}

/// What a deployment must do for a start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Create,
    Update,
    /// An update after which the callers of a webhook must identify themselves in another way.
    ChangeAuth,
    /// The present trigger cannot get these settings, so a person must delete it first.
    Replace,
}

/// The word of a start for the kind of `trigger`.
pub fn kind_of(trigger: &Trigger) -> &'static str {
    match trigger {
        Trigger { webhook: Some(_), .. } => "webhook",
        Trigger { files: Some(_), .. } => "folder",
        Trigger { mailbox: Some(_), .. } => "mail",
        Trigger { polling: Some(_), .. } => "poll",
        _ => "form",
    }
}

/// The words for the object that a start of this `kind` creates.
pub fn noun(kind: &str) -> &str {
    match kind {
        "mail" => "mail trigger",
        "folder" => "file trigger",
        "poll" => "polling trigger",
        other => other,
    }
}

/// The result of reading an object that may not exist.
pub fn if_present<Object>(result: Result<Object, Error>) -> Result<Option<Object>, Error> {
    match result {
        Err(error) if error.kind == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Whether `present` names any version of `workflow`.
pub fn is_version_of(present: Option<&str>, workflow: &str) -> bool {
    present.map(without_version) == Some(without_version(workflow))
}

fn unreadable(source: serde_json::Error) -> Error {
    Error::new(ErrorKind::Unsupported, "this program cannot read the start of the workflow").with_source(source)
}

impl Start {
    /// Reads the JSON that the parser of workflows has written. An empty text means no start.
    pub fn read(declaration: &str) -> Result<Option<Self>, Error> {
        (!declaration.is_empty()).then(|| serde_json::from_str(declaration).map_err(unreadable)).transpose()
    }

    pub fn is_queue(&self) -> bool {
        self.kind == "queue"
    }

    /// Whether each site that has its trigger would start a job for the same item.
    pub(crate) fn polls_at_any_site(&self) -> bool {
        self.site.is_none() && matches!(self.kind.as_str(), "mail" | "poll")
    }

    /// Whether a job starts without any secret or key.
    pub fn is_open(&self) -> bool {
        self.kind == "form" || self.auth() == "anybody"
    }

    fn auth(&self) -> &str {
        self.settings["auth"].as_str().unwrap_or_default()
    }

    /// The step for the `present` trigger with its name. It is refused if that trigger does not run `workflow`, or would
    /// lose a protection.
    pub async fn trigger_step(&self, calls: &Calls, workflow: &str, present: Option<&Trigger>) -> Result<Step, Error> {
        let Some(present) = present else { return Ok(Step::Create) };
        self.check_owner(workflow, present.workflow.as_deref())?;

        let has_other_items = present.polling.as_ref().is_some_and(|polling| {
            self.settings["itemKey"] != polling.item_key || self.settings["includeExisting"] != polling.include_existing
        });
        if kind_of(present) != self.kind || has_other_items {
            return Ok(Step::Replace);
        }
        if let (Some(polling), Some(source)) = (&present.polling, &self.source)
            && Box::pin(has_other_source(calls, workflow, &polling.poll, source)).await?
        {
            return Ok(Step::Replace);
        }
        if let Some(webhook) = &present.webhook {
            let settings = self.trigger_settings()?;
            let wanted = Protection::of(settings.auth.as_deref(), settings.public == Some(true));
            Protection::of(webhook.auth.as_deref(), webhook.public).check_kept_by(wanted, &self.name)?;
        }

        let auth = present.webhook.as_ref().and_then(|webhook| match webhook.auth.as_deref()? {
            "none" if webhook.public => Some("anybody"),
            "none" => Some("apiKey"),
            auth => webhook.sender.as_deref().or(Some(auth)),
        });
        Ok(if auth.is_some_and(|auth| auth != self.auth()) { Step::ChangeAuth } else { Step::Update })
    }

    /// The same for a queue.
    pub fn queue_step(&self, workflow: &str, present: Option<&Queue>) -> Result<Step, Error> {
        let Some(present) = present else { return Ok(Step::Create) };
        self.check_owner(workflow, present.rules.workflow.as_deref()).map(|()| Step::Update)
    }

    /// Has the site check a new trigger for the workflow `file`, without storing it.
    pub async fn check_replacement(&self, calls: &Calls, file: Vec<u8>) -> Result<(), Error> {
        let settings = self.trigger_settings()?;
        let source = Some(settings.kind().to_owned());
        let trigger = Some(v1::TriggerSettings { source, ..v1::TriggerSettings::from(settings) });
        let request =
            v1::PreviewObjectRequest { name: PREVIEW_NAME.to_owned(), workflow: file, trigger, ..Default::default() };
        self.at_its_site(calls)?.fleet(FleetClient::preview_object, request).await.map(drop)
    }

    fn check_owner(&self, workflow: &str, owner: Option<&str>) -> Result<(), Error> {
        if is_version_of(owner, workflow) {
            return Ok(());
        }
        let object = if self.is_queue() { "queue" } else { "trigger" };
        let message = format!("{object} `{}` already exists, and runs {}", self.name, owner.unwrap_or("no workflow"));
        Err(Error::new(ErrorKind::Conflict, message).with_next_step("Give the start another name."))
    }

    /// Every setting that a file can have, so that a removed one returns to its default.
    pub(crate) fn trigger_settings(&self) -> Result<Settings, Error> {
        let mut settings = Settings::deserialize(&self.settings).map_err(unreadable)?;
        match self.kind.as_str() {
            "webhook" => {
                let auth = self.auth();
                let is_sender = Settings::SENDERS.contains(&auth);
                let own_auth = if matches!(auth, "apiKey" | "anybody") { "none" } else { auth };
                settings.auth = (!is_sender).then(|| own_auth.to_owned());
                settings.sender = Some(if is_sender { auth } else { "none" }.to_owned());
                settings.public = Some(auth != "apiKey");
                settings.input = Some(Settings::BODY.to_owned());
            }
            "mail" => {
                settings.folder.get_or_insert_with(|| Settings::FOLDER.to_owned());
                settings.check_every_ms.get_or_insert(Settings::CHECK_EVERY_MS);
                settings.tags = Some(self.tags.clone());
            }
            "folder" => settings.tags = Some(self.tags.clone()),
            "poll" => {
                settings.check_every_ms.get_or_insert(Settings::POLL_EVERY_MS);
                settings.poll_file = self.source.as_ref().map(|source| source.to_string().into_bytes());
            }
            _ => {}
        }
        Ok(settings)
    }

    fn at_its_site(&self, calls: &Calls) -> Result<Calls, Error> {
        self.site.as_deref().into_iter().try_fold(calls.clone(), Calls::at_site)
    }

    pub async fn present_queue(&self, calls: &Calls) -> Result<Option<Queue>, Error> {
        let calls = self.at_its_site(calls)?.with_shared_counts();
        if_present(queues::GET.call(calls, queues::Which { queue: self.name.clone() }).await)
    }

    /// Replaces its trigger by a new one for the deployed `workflow`. A disabled trigger and a paused schedule stay so.
    pub async fn replace_trigger(&self, calls: &Calls, workflow: &str) -> Result<StartChange, Error> {
        let own = self.at_its_site(calls)?;
        let beginning = beginning_after(&own, &self.name).await?;
        triggers::DELETE.call(own, triggers::Deletion::of(self.name.clone())).await?;
        self.put_trigger(calls, workflow, &Earlier::default(), beginning).await
    }

    pub async fn present_trigger(&self, calls: &Calls) -> Result<Option<Trigger>, Error> {
        let found = triggers::GET.call(self.at_its_site(calls)?, triggers::Which { trigger: self.name.clone() }).await;
        if_present(found).map_err(|error| match error.kind {
            ErrorKind::PermissionDenied => error.with_next_step(format!(
                "Ask an administrator to deploy this file, which sets trigger `{}`.",
                self.name
            )),
            _ => error,
        })
    }

    fn change(&self, change: &str) -> StartChange {
        StartChange {
            kind: self.kind.clone(),
            name: self.name.clone(),
            change: change.to_owned(),
            ..Default::default()
        }
    }

    async fn put_trigger(
        &self,
        calls: &Calls,
        workflow: &str,
        earlier: &Earlier,
        beginning: Beginning,
    ) -> Result<StartChange, Error> {
        let name = self.name.clone();
        let present = self.present_trigger(calls).await?;
        let step = self.trigger_step(calls, workflow, present.as_ref()).await?;
        match step {
            Step::Replace => return Err(needs_replacement(&name)),
            Step::Create => earlier.check_creation()?,
            Step::Update | Step::ChangeAuth => {}
        }

        let mut settings = self.trigger_settings()?;
        let secret = Settings::random_secret(self.auth()).filter(|_| step != Step::Update);
        // Such a sender shows its secret only when it knows the address. Until then, a secret that nobody has refuses all calls.
        let needs_secret = step != Step::Update && secret.is_none() && Settings::SENDERS.contains(&self.auth());
        let placeholder = || Settings::random_secret("hmac").map(|random| format!("whsec_{random}"));
        settings.secret = if needs_secret { placeholder() } else { secret.clone() };

        // Another site may not have the new version yet.
        let file = Source::deployed(workflow.to_owned()).required(calls).await?;
        let source = Source { bytes: Some(file), ..Source::default() };
        let calls = self.at_its_site(calls)?;
        let trigger = match step {
            Step::Create => triggers::create_with(&calls, triggers::New { name, source, settings }, beginning).await?,
            _ => triggers::SET.call(calls, triggers::Change { trigger: name, source, settings }).await?,
        };

        let change = match present {
            None => "created",
            Some(before) if configuration(&before) == configuration(&trigger) => "unchanged",
            Some(_) => "changed",
        };
        let address = address(&trigger);
        Ok(StartChange { address, secret, needs_secret, disabled: !trigger.enabled, ..self.change(change) })
    }

    async fn put_queue(&self, calls: &Calls, workflow: &str) -> Result<StartChange, Error> {
        let calls = self.at_its_site(calls)?;
        let name = self.name.clone();
        let present = self.present_queue(&calls).await?;
        self.queue_step(workflow, present.as_ref())?;

        let rules = Rules { workflow: Some(without_version(workflow).to_owned()), ..Rules::default() };
        let change = match present {
            None => {
                let rules = Rules { no_retry_statuses: Some(NO_RETRY_STATUSES.to_vec()), ..rules };
                queues::CREATE.call(calls, queues::New { name, rules }).await.map(|_| "created")?
            }
            Some(queue) if queue.rules.workflow == rules.workflow => "unchanged",
            Some(_) => {
                queues::SET.call(calls, queues::Change { queue: name, rules, clear: Vec::new() }).await?;
                "changed"
            }
        };
        Ok(self.change(change))
    }
}

/// How the trigger that replaces `name` begins: it is stopped in the same way.
async fn beginning_after(calls: &Calls, name: &str) -> Result<Beginning, Error> {
    let trigger = triggers::GET.call(calls.clone(), triggers::Which { trigger: name.to_owned() }).await;
    let is_disabled = if_present(trigger)?.is_some_and(|trigger| !trigger.enabled);

    let schedule = schedules::GET.call(calls.clone(), schedules::Which { schedule: name.to_owned() }).await;
    let is_schedule_paused = if_present(schedule)?.is_some_and(|schedule| schedule.of_trigger && schedule.paused);
    Ok(Beginning { schedule: None, is_disabled, is_schedule_paused })
}

/// The public address of a webhook or form, or else its path.
pub fn address(trigger: &Trigger) -> Option<String> {
    let of_webhook = trigger.webhook.as_ref().map(|webhook| webhook.url.as_ref().unwrap_or(&webhook.path));
    of_webhook.or_else(|| trigger.form.as_ref().map(|form| form.url.as_ref().unwrap_or(&form.path))).cloned()
}

/// The parts of `trigger` that a start sets.
fn configuration(trigger: &Trigger) -> Value {
    let polling = trigger.polling.as_ref().map(|polling| (&polling.poll, polling.check_every_ms));
    json!([trigger.workflow, trigger.webhook, trigger.files, trigger.mailbox, polling])
}

/// Applies the start in `message`, and then deletes the triggers of earlier starts that are no longer wanted.
pub(super) async fn apply(
    calls: &Calls,
    deployed: &mut DeployedWorkflow,
    message: &v1::DeployedWorkflow,
) -> Result<(), Error> {
    let wanted = Start::read(&message.declared_start)?;
    let history = message.history.clone().unwrap_or_default();
    let release =
        Release { workflow: &message.workflow, is_new: message.is_new, start: wanted.as_ref(), history: &history };
    let earlier = Box::pin(release.earlier(calls)).await?;
    deployed.warnings.extend_from_slice(&earlier.warnings);

    // The new trigger must not run beside one that cannot be deleted.
    earlier.dropped.iter().try_for_each(EarlierTrigger::check_none_waits)?;

    match &wanted {
        Some(queue) if queue.is_queue() => deployed.start.push(queue.put_queue(calls, &message.workflow).await?),
        Some(trigger) => {
            let beginning = match earlier.dropped.first() {
                Some(dropped) => beginning_after(&dropped.calls, &dropped.name).await?,
                None => Beginning::default(),
            };
            deployed.start.push(trigger.put_trigger(calls, &message.workflow, &earlier, beginning).await?);
            deployed.pinned_schedules.retain(|name| *name != trigger.name);
        }
        None => {}
    }

    for EarlierTrigger { name, kind, calls, .. } in earlier.dropped {
        if_present(triggers::DELETE.call(calls, triggers::Deletion::of(name.clone())).await)?;
        deployed.pinned_schedules.retain(|pinned| *pinned != name);
        deployed.start.push(StartChange {
            kind: kind.to_owned(),
            name,
            change: "removed".to_owned(),
            ..Default::default()
        });
    }
    Ok(())
}
