//! The table of all operations, for callers that know only a name or a route.

use std::sync::LazyLock;

use crate::untyped::AnyOperation;

/// All operations, grouped by noun. The references and the OpenAPI document have this order.
pub fn all() -> &'static [AnyOperation] {
    static ALL: LazyLock<Vec<AnyOperation>> = LazyLock::new(collect);
    &ALL
}

fn collect() -> Vec<AnyOperation> {
    let groups = [
        crate::submission::all(),
        crate::jobs::all(),
        crate::jobs::requests::all(),
        crate::retries::all(),
        crate::retries::changes::all(),
        crate::workflows::all(),
        crate::queues::all(),
        crate::queues::batches::all(),
        crate::schedules::all(),
        crate::triggers::all(),
        crate::approvals::all(),
        crate::services::all(),
        crate::services::breakers::all(),
        crate::events::all(),
        crate::graphs::all(),
        crate::state::all(),
        crate::state::variables::all(),
        crate::workflows::folders::all(),
        crate::schemas::all(),
        crate::alerts::all(),
        crate::alerts::receivers::all(),
        crate::alerts::notifications::all(),
        crate::alerts::incidents::all(),
        crate::members::nodes::all(),
        crate::logs::all(),
        crate::maintenance::all(),
        crate::members::sites::all(),
        crate::jobs::outbox::all(),
        crate::members::tokens::all(),
        crate::accounts::keys::all(),
        crate::accounts::users::all(),
        crate::accounts::policies::all(),
        crate::accounts::grants::all(),
        crate::secrets::all(),
        crate::secrets::connections::all(),
        crate::queues::leases::all(),
        crate::backup::all(),
        crate::accounts::audit::all(),
        crate::diagnostics::all(),
        crate::members::status::all(),
        crate::checks::all(),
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
