//! The table of all operations, for callers that know only a name or a route.

use std::sync::LazyLock;

use crate::untyped::AnyOperation;

/// All operations, grouped by noun.
pub fn all() -> &'static [AnyOperation] {
    static ALL: LazyLock<Vec<AnyOperation>> = LazyLock::new(collect);
    &ALL
}

fn collect() -> Vec<AnyOperation> {
    let groups = [
        crate::jobs::all(),
        crate::requests::all(),
        crate::retries::all(),
        crate::changes::all(),
        crate::workflows::all(),
        crate::queues::all(),
        crate::batches::all(),
        crate::schedules::all(),
        crate::triggers::all(),
        crate::approvals::all(),
        crate::services::all(),
        crate::breakers::all(),
        crate::events::all(),
        crate::graphs::all(),
        crate::state::all(),
        crate::variables::all(),
        crate::folders::all(),
        crate::contracts::all(),
        crate::alerts::all(),
        crate::receivers::all(),
        crate::notifications::all(),
        crate::incidents::all(),
        crate::nodes::all(),
        crate::node_logs::all(),
        crate::maintenance::all(),
        crate::sites::all(),
        crate::tokens::all(),
        crate::keys::all(),
        crate::users::all(),
        crate::policies::all(),
        crate::grants::all(),
        crate::secrets::all(),
        crate::connections::all(),
        crate::leases::all(),
        crate::backups::all(),
        crate::audit::all(),
        crate::diagnostics::all(),
        crate::status::all(),
        crate::monitor::all(),
    ];
    groups.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use fleet_protocol::methods::{Access, Method};

    use super::*;

    /// Methods without an operation.
    const WITHOUT: &[(Method, &str)] = &[
        (Method::FleetGetProvider, "the page `/auth/oidc` calls it"),
        (Method::FleetGetJobFile, "its route returns bytes instead of JSON"),
        (Method::FleetCorrectJobs, "`job retry` and `job change` call it for a correction"),
        (Method::FleetCorrectRows, "`queue add` calls it for downloaded rows"),
        (Method::FleetGetItemSchema, "`fleetctl` and the web UI call it to read a file for `queue add`"),
        (Method::FleetPublishEvents, "`/events` outside the API takes batches"),
        (Method::MonitorListRunEvents, "`streams read` calls it for `RITUAL_EVENTS`"),
        (Method::GraphsListGraphEvents, "`streams read` calls it for the streams of graphs"),
        (Method::FleetPreviewObjectWithSecret, "`apply` calls it for a webhook with a secret"),
        (Method::FleetFireTrigger, "nodes call it for webhooks"),
        (Method::AlertsGetAlertSamples, "the leader calls it for its rules"),
        (Method::BackupExportBackup, "`fleetctl` transfers the archive itself"),
        (Method::BackupGetBackupPart, "`fleetctl` transfers the archive itself"),
        (Method::BackupEndBackupExport, "`fleetctl` transfers the archive itself"),
        (Method::BackupPutBackupPart, "`fleetctl` transfers the archive itself"),
        (Method::BackupImportBackup, "only `fleetctl` imports, after a confirmation"),
        (Method::BackupGetBackupTask, "the other operations wait with it"),
        (Method::BackupListBackupFiles, "the leader calls it for a backup"),
        (Method::AdmissionJoin, "nodes call it to join"),
    ];

    #[test]
    fn every_rewritten_flag_is_a_parameter() {
        for (flag, name) in fleet_protocol::flags::PARAMETERS {
            assert!(all().iter().any(|operation| operation.input["properties"].get(*name).is_some()), "--{flag}");
        }
    }

    #[test]
    fn every_method_for_clients_has_an_operation() {
        let operations = all();
        let covered = |method: Method| operations.iter().any(|operation| operation.method == method);
        for method in Method::ALL.iter().copied().filter(|method| method.rules().access != Access::Node) {
            let reason = WITHOUT.iter().find(|(without, _)| *without == method).map(|(_, reason)| *reason);
            assert_eq!(covered(method), reason.is_none(), "{method:?}: {reason:?}");
        }
    }
}
