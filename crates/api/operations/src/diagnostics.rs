//! The configuration of nodes, checklists and support bundles.

pub mod support;
pub mod views;

use fleet_core::Error;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::diagnostics_client::DiagnosticsClient;
use schemars::JsonSchema;
use serde::Deserialize;

use self::views::{Checklist, Config, ConfigDiff, ReloadedConfig, SupportBundle};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;
use crate::input::Text;

operations! {
    /// Show the settings of a node and their origins, without secrets
    SHOW: Shown => Config = "config show", DiagnosticsGetConfig, Get "/config", show;
    /// Compare the settings of nodes with each other and with their files
    DIFF: Compared => ConfigDiff = "config diff", DiagnosticsGetConfigDiff, Get "/config/diff", diff;
    /// Apply changed configuration files without a restart
    RELOAD: Reloaded => ReloadedConfig = "config reload", DiagnosticsReloadConfig, Post "/config/reload", reload;
    /// Go through a checklist for a deployment
    CHECKLIST: Named => Checklist = "checklist", FleetRunDoctor, Get "/checklists/{name}", checklist, also_calling(&[Method::FleetGetStatus]);
    /// Collect the state of a site, without secrets and job data
    SUPPORT_BUNDLE: Nothing => SupportBundle = "support-bundle", DiagnosticsGetNodeDiagnostics, Get "/support-bundle", |calls, _| support::support_bundle(calls);
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Shown {
    /// Name or id of the node. The default is the called node.
    #[serde(default)]
    pub node: Text,
}

async fn show(calls: Calls, shown: Shown) -> Result<Config, Error> {
    Ok(Config::from(&calls.fleet(DiagnosticsClient::get_config, v1::GetConfigRequest { node: shown.node.0 }).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Compared {
    /// Names or ids of the nodes. The default is all nodes of the site.
    #[serde(default)]
    pub node: Vec<String>,
}

async fn diff(calls: Calls, compared: Compared) -> Result<ConfigDiff, Error> {
    let request = v1::GetConfigDiffRequest { nodes: compared.node };
    Ok(ConfigDiff::from(&calls.fleet(DiagnosticsClient::get_config_diff, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Reloaded {
    /// Name or id of the node. The default is all nodes of the site.
    #[serde(default)]
    pub node: Text,
}

async fn reload(calls: Calls, reloaded: Reloaded) -> Result<ReloadedConfig, Error> {
    let request = v1::ReloadConfigRequest { node: reloaded.node.0 };
    Ok(ReloadedConfig::from(&calls.fleet(DiagnosticsClient::reload_config, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Named {
    /// One of `pre-deploy`, `deploy`, `post-deploy` and `production`.
    pub name: String,
}

async fn checklist(calls: Calls, named: Named) -> Result<Checklist, Error> {
    Ok(Checklist::new(&named.name, &support::checklist(calls, &named.name).await?))
}
