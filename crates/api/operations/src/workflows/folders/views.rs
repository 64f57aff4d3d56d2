//! The plan of a folder, and how much of it was carried out.

use std::fmt;

use fleet_core::{Error, ErrorKind};
use schemars::{JsonSchema, Schema};
use serde::Serialize;
use serde_json::Value;

/// Longer values are cut in the text of a plan.
const SHOWN_CHARACTERS_MAX: usize = 200;

/// With `enum`, a generated client would refuse a value that a later release adds.
fn allow_later_values(schema: &mut Schema) {
    let values = schema.remove("enum").unwrap_or_default();
    schema.insert("x-extensible-enum".to_owned(), values.clone());
    schema.insert("examples".to_owned(), values);
}

/// The kinds of objects, in the order of their creation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize)]
#[serde(rename_all = "lowercase")]
#[schemars(inline, transform = allow_later_values)]
pub enum ObjectKind {
    Variable,
    Queue,
    Workflow,
    Trigger,
    Schedule,
}

impl ObjectKind {
    pub const ALL: [Self; 5] = [Self::Variable, Self::Queue, Self::Workflow, Self::Trigger, Self::Schedule];

    pub fn as_str(self) -> &'static str {
        ["variable", "queue", "workflow", "trigger", "schedule"][self as usize]
    }

    pub(crate) fn named(self, name: impl Into<String>) -> ObjectId {
        ObjectId { kind: self, name: name.into() }
    }
}

/// An object that a folder can declare.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize)]
pub struct ObjectId {
    /// The kind of the object.
    pub kind: ObjectKind,
    /// Its name: `namespace/name` for a variable, and `namespace/name:version` for a workflow.
    pub name: String,
}

impl ObjectId {
    /// Kind and name as a site stores them, such as `queue/orders`.
    pub fn key(&self) -> String {
        format!("{}/{}", self.kind.as_str(), self.name)
    }

    pub fn from_key(key: &str) -> Option<Self> {
        let (kind, name) = key.split_once('/')?;
        ObjectKind::ALL.into_iter().find(|known| known.as_str() == kind).map(|kind| kind.named(name))
    }
}

impl fmt::Display for ObjectId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.kind.as_str(), self.name)
    }
}

/// What happens to an object. `keep` is for one that stays although the folder does not declare it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize)]
#[serde(rename_all = "lowercase")]
#[schemars(inline, transform = allow_later_values)]
pub enum ObjectAction {
    Create,
    Update,
    Delete,
    Unchanged,
    Keep,
    Refuse,
}

impl ObjectAction {
    pub fn as_str(self) -> &'static str {
        ["create", "update", "delete", "unchanged", "keep", "refuse"][self as usize]
    }

    pub fn is_change(self) -> bool {
        matches!(self, Self::Create | Self::Update | Self::Delete)
    }
}

/// A setting that differs. Both values are `null` for a secret or a definition.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize)]
pub struct FieldChange {
    /// Name of the setting.
    pub field: String,
    /// Its present value; `null` if it is not set.
    pub from: Value,
    /// Its new value; `null` if it is removed.
    pub to: Value,
}

impl fmt::Display for FieldChange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = |value: &Value| {
            let text = if value.is_null() { "not set".to_owned() } else { value.to_string() };
            let end = if text.chars().count() > SHOWN_CHARACTERS_MAX { "…" } else { "" };
            text.chars().take(SHOWN_CHARACTERS_MAX).chain(end.chars()).collect::<String>()
        };
        if self.from == self.to {
            return write!(formatter, "{}: its content differs", self.field);
        }
        write!(formatter, "{}: {} -> {}", self.field, shown(&self.from), shown(&self.to))
    }
}

/// One line of a plan.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct ObjectChange {
    /// The site of the object; `null` for a workflow, unless this site has not received it.
    pub site: Option<String>,
    #[serde(flatten)]
    pub object: ObjectId,
    /// What happens to it.
    pub action: ObjectAction,
    /// The settings that an update changes.
    pub fields: Vec<FieldChange>,
    /// The reason for a refusal, or a remark.
    pub note: Option<String>,
    /// Whether the change was made.
    pub done: bool,
}

impl ObjectChange {
    /// Whether a person who reads the plan needs this line.
    pub fn is_notable(&self) -> bool {
        self.action != ObjectAction::Unchanged || self.note.is_some()
    }

    /// The object with its site.
    pub fn place(&self) -> String {
        self.site.as_ref().map_or_else(|| self.object.to_string(), |site| format!("{} at site {site}", self.object))
    }
}

/// How far a site has come. `planned` means that nothing was changed there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize)]
#[serde(rename_all = "lowercase")]
#[schemars(inline, transform = allow_later_values)]
pub enum SiteProgress {
    Planned,
    Applied,
    Failed,
    Unreachable,
}

/// A selected site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct FolderSite {
    /// Name of the site.
    pub name: String,
    /// How far it has come.
    pub state: SiteProgress,
    /// Why it has failed or was not reached.
    pub error: Option<String>,
}

/// The plan of a folder, with its result.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FolderReport {
    /// Name of the folder.
    pub folder: String,
    /// The sites, in the order in which they are changed.
    pub sites: Vec<FolderSite>,
    /// All objects that the folder declares or has created, in the order in which they are changed.
    pub changes: Vec<ObjectChange>,
    /// The names of the given secrets that belong to no trigger in the plan.
    pub unused_secrets: Vec<String>,
    /// Reasons why the plan may be incomplete, or a change may be lost.
    pub warnings: Vec<String>,
    /// Identifies the plan.
    pub fingerprint: String,
}

impl FolderReport {
    pub fn count(&self, action: ObjectAction) -> usize {
        self.changes.iter().filter(|change| change.action == action).count()
    }

    pub fn summary(&self) -> String {
        let [create, update, delete, unchanged] =
            [ObjectAction::Create, ObjectAction::Update, ObjectAction::Delete, ObjectAction::Unchanged]
                .map(|action| self.count(action));
        format!("{create} to create, {update} to update, {delete} to delete, {unchanged} unchanged")
    }

    pub(crate) fn sites_in(&self, state: SiteProgress) -> String {
        let sites = self.sites.iter().filter(|site| site.state == state);
        sites.map(|site| site.name.as_str()).collect::<Vec<_>>().join(", ")
    }

    /// Fails if the plan refuses an object.
    pub fn check_accepted(&self) -> Result<(), Error> {
        let Some(first) = self.changes.iter().find(|change| change.action == ObjectAction::Refuse) else {
            return Ok(());
        };
        let others = self.count(ObjectAction::Refuse) - 1;
        let more = if others > 0 { format!(" and {others} more") } else { String::new() };
        let reason = first.note.as_deref().unwrap_or_default();
        Err(Error::new(
            ErrorKind::InvalidInput,
            format!("nothing was changed, because the plan refuses {}{more}: {reason}", first.place()),
        ))
    }

    /// Fails if a site was not reached.
    pub fn check_reached(&self) -> Result<(), Error> {
        let unreached = self.sites_in(SiteProgress::Unreachable);
        if unreached.is_empty() {
            return Ok(());
        }
        let applied = self.sites_in(SiteProgress::Applied);
        let others = if applied.is_empty() { applied } else { format!("; applied at: {applied}") };
        Err(Error::new(ErrorKind::Unavailable, format!("these sites were not reached: {unreached}{others}"))
            .with_next_step("Apply the folder again when they are connected."))
    }
}
