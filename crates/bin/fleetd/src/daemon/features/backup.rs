//! Connects `fleet-backup` to the node.

use fleet_backup::{Context, Folder};
use fleet_gateway::Gateway;

use super::{Parts, RunInputs};

/// The directory for temporary archives and stores, in the data directory.
const SCRATCH: &str = "backup-tasks";

pub(super) fn install(gateway: &mut Gateway, inputs: &RunInputs, parts: &Parts) {
    let settings = inputs.process.settings.subscribe();
    let process = inputs.process.clone();
    let configuration = process.configuration.clone();
    let rules = configuration.clone();
    let logs = process.logs.setup();

    let context = Context {
        site: parts.site.clone(),
        trust: parts.trust.clone(),
        identity: parts.identity.clone(),
        files: parts.files.clone(),
        data_dir: inputs.directory.path().to_owned(),
        scratch: inputs.directory.path().join(SCRATCH),
        reserve_bytes: parts.reserve_bytes,
        configured: Box::new(move || settings.borrow().backup.clone()),
        configuration: Box::new(move |is_encrypted| configuration.to_yaml(is_encrypted)),
        node_files: Box::new(move |folder| match folder {
            Folder::Rules => Ok(rules.rule_files()),
            Folder::Logs => fleet_logs::files::of_node(&logs.borrow().clone()),
        }),
        http_client: Box::new(move || process.http_client()),
    };
    fleet_backup::install(gateway, context);
}
