//! Has a site check a declaration, and complete it with its defaults.

use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::variables::check_variable;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::catalog::Catalog;
use super::declarations::{Declared, Origin};
use super::fields::{self, Fields};
use super::invalid;
use super::reading::which_variable;
use super::views::{ObjectId, ObjectKind};
use crate::calls::Calls;
use crate::input::check_names;
use crate::submission::Source;
use crate::triggers::views::Trigger;
use crate::{parse, queues, schedules, schema, triggers};

/// An object as it should be.
#[derive(Clone, Default)]
pub(super) struct Desired {
    /// All settings, as the site would show them.
    pub(super) fields: Fields,
    /// The settings that differ although they look the same.
    pub(super) hidden_changes: Vec<String>,
    pub(super) origin: Origin,
    /// Whether it must be paused or disabled. For a workflow, that concerns its schedule.
    pub(super) is_stopped: bool,
    /// The workflow file; empty if none.
    pub(super) file: Vec<u8>,
    /// Whether it is a workflow with a `schedule`.
    pub(super) has_schedule: bool,
    pub(super) poll_file: Option<Vec<u8>>,
    pub(super) secret: Option<String>,
    /// For a trigger: the settings that the folder lists for its schedule.
    pub(super) schedule: Option<Fields>,
    /// Why the object cannot be created or changed. It may stay as it is.
    pub(super) obstacle: Option<String>,
    pub(super) note: Option<String>,
}

/// The environment variable from which `fleetctl` takes the secret of a webhook.
pub fn secret_variable(trigger: &str) -> String {
    format!("FLEET_WEBHOOK_SECRET_{}", trigger.to_ascii_uppercase().replace(['-', '.'], "_"))
}

/// The text of an `error` that concerns one object. Any other error is returned.
pub(super) fn refusal(error: Error) -> Result<String, Error> {
    if !matches!(error.kind, ErrorKind::InvalidInput | ErrorKind::NotFound | ErrorKind::PermissionDenied) {
        return Err(error);
    }
    Ok(reason(&error))
}

/// `error` as the note of a step.
pub(super) fn reason(error: &Error) -> String {
    error.next_step.as_ref().map_or_else(|| chain(error), |next_step| format!("{}. {next_step}", chain(error)))
}

/// `fields` as the input that creates the object `name`.
fn typed<New: DeserializeOwned + JsonSchema>(name: &str, mut fields: Fields) -> Result<New, Error> {
    check_names(&schema::<New>(), &fields)?;
    if fields.insert("name".to_owned(), name.into()).is_some() {
        return Err(invalid("its key is its name, so remove `name`"));
    }
    parse(fields.into())
}

pub(super) struct Previewer<'a> {
    pub(super) calls: &'a Calls,
    pub(super) catalog: &'a Catalog,
}

impl Previewer<'_> {
    pub(super) async fn desired(
        &self,
        id: &ObjectId,
        declared: &Declared,
        secret: Option<String>,
    ) -> Result<Desired, Error> {
        let mut fields = declared.fields.clone();
        let word = fields::stop_word(id.kind);
        let is_stopped = fields::stops(id.kind, &fields);
        if fields.shift_remove(word).is_some() && !is_stopped {
            return Err(invalid(format!("`{word}` can only be true, because a folder never ends a pause; remove it")));
        }

        let desired = match id.kind {
            ObjectKind::Queue => self.queue(typed(&id.name, fields)?).await?,
            ObjectKind::Schedule => Box::pin(self.schedule(typed(&id.name, fields)?, declared.origin)).await?,
            ObjectKind::Trigger => Box::pin(self.trigger(&id.name, fields, secret)).await?,
            ObjectKind::Variable | ObjectKind::Workflow => {
                let which = which_variable(&id.name);
                check_variable(&which.namespace, &which.name, Some(&json!(fields.get("value")).to_string()))?;
                Desired { fields, ..Desired::default() }
            }
        };
        Ok(Desired { origin: declared.origin, is_stopped, ..desired })
    }

    async fn preview(&self, request: v1::PreviewObjectRequest) -> Result<v1::ObjectPreview, Error> {
        // A file has the names of parameters, also if `fleetctl` reads it.
        let calls = self.calls.clone().without_flags();
        match request.trigger.as_ref().is_some_and(|settings| settings.secret.is_some()) {
            true => Box::pin(calls.fleet(FleetClient::preview_object_with_secret, request)).await,
            false => Box::pin(calls.fleet(FleetClient::preview_object, request)).await,
        }
    }

    async fn queue(&self, queues::New { name, rules }: queues::New) -> Result<Desired, Error> {
        let unknown = rules.workflow.as_ref().filter(|workflow| !self.catalog.has(workflow));
        let obstacle = unknown.map(|workflow| format!("workflow {workflow} is neither in the folder nor deployed"));

        let preview =
            self.preview(v1::PreviewObjectRequest { name, queue: Some(rules.into()), ..Default::default() }).await?;
        let rules = queues::Rules::from(preview.queue.unwrap_or_default());
        Ok(Desired { fields: fields::of(json!(rules)), obstacle, ..Desired::default() })
    }

    async fn schedule(&self, new: schedules::New, origin: Origin) -> Result<Desired, Error> {
        let file = self.catalog.file(new.source).await?;
        if file.is_empty() {
            return Err(invalid("it needs a `workflow`"));
        }
        let schedule = Some(new.settings.into());
        let request =
            v1::PreviewObjectRequest { name: new.name, workflow: file.clone(), schedule, ..Default::default() };
        let preview = self.preview(request).await?;

        let is_of_trigger = origin == Origin::Trigger;
        let fields =
            fields::of_schedule(Some(&preview.workflow), &preview.schedule.unwrap_or_default().into(), is_of_trigger);
        let desired = Desired { fields, ..Desired::default() };
        Ok(if is_of_trigger { desired } else { Desired { file, hidden_changes: preview.hidden_changes, ..desired } })
    }

    async fn trigger(&self, name: &str, mut fields: Fields, secret: Option<String>) -> Result<Desired, Error> {
        if fields.contains_key("secret") {
            return Err(invalid(format!(
                "a folder must not contain its `secret`; put it into {}",
                secret_variable(name)
            )));
        }
        let poll = fields.shift_remove("poll").unwrap_or(Value::Null);
        let poll_file = Some(self.catalog.file(Source { workflow: poll, ..Source::default() }).await?)
            .filter(|file| !file.is_empty());
        let triggers::New { name, source, settings } = typed(name, fields)?;
        let file = self.catalog.file(source).await?;

        let settings = triggers::Settings { poll_file: poll_file.clone(), secret: secret.clone(), ..settings };
        let kind = settings.kind().to_owned();
        let trigger = Some(v1::TriggerSettings { source: Some(kind), ..settings.into() });
        let preview = self
            .preview(v1::PreviewObjectRequest { name, workflow: file.clone(), trigger, ..Default::default() })
            .await?;

        let trigger = v1::Trigger { settings: preview.trigger, workflow: preview.workflow, ..Default::default() };
        let fields = fields::of_trigger(&Trigger::from(&trigger));
        Ok(Desired { fields, hidden_changes: preview.hidden_changes, file, poll_file, secret, ..Desired::default() })
    }
}
