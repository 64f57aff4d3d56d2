//! Connects `fleet-backup` to the node.

use fleet_backup::{Context, Folder, Service};
use fleet_core::Error;
use fleet_protocol::pb::v1::backup_server::BackupServer;

use super::{Around, Operations, Parts};

/// The directory for temporary archives and stores, in the data directory.
const SCRATCH: &str = "backup-tasks";

pub(super) fn start(around: &Around, parts: &Parts, operations: &mut Operations) -> Result<(), Error> {
    let (settings, process) = (around.process.settings.subscribe(), around.process.clone());
    let configuration = process.configuration.clone();
    let (rules, logs) = (configuration.clone(), process.logs.setup());
    let (service, running) = Service::start(Context {
        site: parts.site.clone(),
        trust: parts.trust.clone(),
        identity: parts.identity.clone(),
        files: parts.files.clone(),
        data_dir: around.directory.path().to_owned(),
        scratch: around.directory.path().join(SCRATCH),
        reserve_bytes: parts.reserve_bytes,
        configured: Box::new(move || settings.borrow().backup.clone()),
        configuration: Box::new(move |is_encrypted| configuration.to_yaml(is_encrypted)),
        node_files: Box::new(move |folder| match folder {
            Folder::Rules => Ok(rules.rule_files()),
            Folder::Logs => fleet_logs::files::of_node(&logs.borrow().clone()),
        }),
        http_client: Box::new(move || process.http_client()),
    });
    operations.services.add_service(BackupServer::new(service));
    operations.tasks.spawn(running);
    Ok(())
}
