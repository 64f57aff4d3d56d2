//! Makes sites match a folder of files, and exports such a folder.
//!
//! ```text
//! folder ── declarations ── previews ──┐
//!                                      ├── comparison ── plan ── execution
//! site ──── objects and ownerships ────┘
//! ```
//!
//! A declaration is the input of the operation that creates the object. The site completes it with its defaults, so a removed
//! setting and a change by hand are both plain differences. Changes use the ordinary operations, with the caller's rights.

mod arrival;
mod catalog;
mod comparison;
mod declarations;
mod execution;
mod export;
mod fields;
mod overlap;
mod plan;
mod previews;
mod reading;
mod removal;
mod rewrites;
mod starts;
mod users;
pub mod views;
mod writing;

use std::collections::BTreeMap;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::methods::Method;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use self::export::{ExportedFolder, Selection};
pub use self::fields::Fields;
pub use self::plan::Plan;
pub use self::previews::secret_variable;
use self::views::FolderReport;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// Make sites match a folder of workflows, queues, schedules, triggers and variables
    APPLY: Application => FolderReport = "apply", FleetPutOwnership, Post "/folder/apply", apply, also_calling(&[Method::FleetPreviewObject, Method::CatalogListWorkflows]);
    /// Show what applying a folder would change or refuse
    PREVIEW: Application => FolderReport = "apply preview", FleetPreviewObject, Post "/folder/preview", preview, also_calling(&[Method::CatalogListWorkflows]), without_command;
    /// Return the workflows, queues, schedules, triggers and variables of a site as a folder, without secrets
    EXPORT: Selection => ExportedFolder = "export", FleetListOwnerships, Get "/folder", export::export, also_calling(&[Method::CatalogListWorkflows, Method::CatalogGetWorkflow]);
}

/// The content of a folder. An omitted setting has its default.
#[derive(Clone, Default, Deserialize, JsonSchema, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Folder {
    /// The name under which sites remember the objects that the folder has created.
    pub name: String,
    /// Workflow files as text, by their paths.
    #[serde(default)]
    pub workflows: BTreeMap<String, String>,
    /// The parameters of `queue create`, by name.
    #[serde(default)]
    pub queues: BTreeMap<String, Fields>,
    /// The parameters of `schedule create`, by name.
    #[serde(default)]
    pub schedules: BTreeMap<String, Fields>,
    /// The parameters of `trigger create` without `secret`, by name.
    #[serde(default)]
    pub triggers: BTreeMap<String, Fields>,
    /// The values of variables, by namespace and name.
    #[serde(default)]
    pub variables: BTreeMap<String, Fields>,
    /// Objects that workflow files declare but the folder does not, such as `trigger/shop.order`.
    #[serde(default)]
    pub skip: Vec<String>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Application {
    /// The content of the folder, as `export` returns it. Each object needs the actions that read it, and to apply it, those that
    /// change it.
    pub folder: Folder,
    /// Names or patterns of sites, such as `plant-*`, instead of `site`.
    #[serde(default)]
    pub sites: Vec<String>,
    /// Delete the objects that this folder has created and no longer declares.
    #[serde(default)]
    pub prune: bool,
    /// The same, even if none of them remains.
    #[serde(default)]
    pub prune_all: bool,
    /// Also change objects that another folder has created. No folder deletes them afterwards.
    #[serde(default)]
    pub take_over: bool,
    /// The secrets of webhooks, by the name of the trigger. Without one, an existing webhook keeps its secret.
    #[serde(default)]
    pub secrets: BTreeMap<String, String>,
    /// From a preview of the same input. Applying changes nothing if the plan now differs.
    pub fingerprint: Option<String>,
}

async fn apply(calls: Calls, application: Application) -> Result<FolderReport, Error> {
    let mut plan = Plan::prepare(&calls, &application).await?;
    if let Some(shown) = &application.fingerprint {
        plan.check_shown(shown)?;
    }
    plan.execute().await?;
    Ok(plan.report())
}

async fn preview(calls: Calls, application: Application) -> Result<FolderReport, Error> {
    Ok(Plan::prepare(&calls, &application).await?.report())
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

/// `error` with its `place` in front of the message.
fn located(mut error: Error, place: &str) -> Error {
    error.message = format!("{place}: {}", error.message);
    error
}
