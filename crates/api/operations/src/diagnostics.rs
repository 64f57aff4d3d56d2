//! The configuration of nodes, checklists and support bundles.

use fleet_core::Error;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::diagnostics_client::DiagnosticsClient;
use fleet_protocol::views::{Checklist, Config, ConfigDiff, ReloadedConfig, SupportBundle};
use schemars::JsonSchema;
use serde::Deserialize;

use super::Nothing;
use crate::calls::Calls;
use crate::diagnostics;
use crate::input::Text;
use crate::operation::Operation;
use crate::operation::Verb::{Get, Post};

#[rustfmt::skip]
pub(super) fn operations() -> Vec<Operation> {
    vec![
        Operation::new("config show", Method::DiagnosticsGetConfig, (Get, "/config"), "Show the settings of a node and their origins, without secrets", show),
        Operation::new("config diff", Method::DiagnosticsGetConfigDiff, (Get, "/config/diff"), "Compare the settings of nodes with each other and with their files", diff),
        Operation::new("config reload", Method::DiagnosticsReloadConfig, (Post, "/config/reload"), "Apply changed configuration files without a restart", reload),
        Operation::new("checklist", Method::FleetRunDoctor, (Get, "/checklists/{name}"), "Go through a checklist for a deployment", checklist),
        Operation::new("support-bundle", Method::DiagnosticsGetNodeDiagnostics, (Get, "/support-bundle"), "Collect the state of a site, without secrets and job data", bundle),
    ]
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Shown {
    /// Name or id of the node. The default is the called node.
    #[serde(default)]
    node: Text,
}

async fn show(calls: Calls, shown: Shown) -> Result<Config, Error> {
    Ok(Config::from(&calls.fleet(DiagnosticsClient::get_config, v1::GetConfigRequest { node: shown.node.0 }).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Compared {
    /// Names or ids of the nodes. The default is all nodes of the site.
    #[serde(default)]
    node: Vec<String>,
}

async fn diff(calls: Calls, compared: Compared) -> Result<ConfigDiff, Error> {
    let request = v1::GetConfigDiffRequest { nodes: compared.node };
    Ok(ConfigDiff::from(&calls.fleet(DiagnosticsClient::get_config_diff, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Reloaded {
    /// Name or id of the node. The default is all nodes of the site.
    #[serde(default)]
    node: Text,
}

async fn reload(calls: Calls, reloaded: Reloaded) -> Result<ReloadedConfig, Error> {
    let request = v1::ReloadConfigRequest { node: reloaded.node.0 };
    Ok(ReloadedConfig::from(&calls.fleet(DiagnosticsClient::reload_config, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Named {
    /// One of `pre-deploy`, `deploy`, `post-deploy` and `production`.
    name: String,
}

async fn checklist(calls: Calls, named: Named) -> Result<Checklist, Error> {
    Ok(Checklist::new(&named.name, &diagnostics::checklist(calls, &named.name).await?))
}

async fn bundle(calls: Calls, _: Nothing) -> Result<SupportBundle, Error> {
    diagnostics::support_bundle(calls, None).await
}
