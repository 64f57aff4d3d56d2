//! All operations of the HTTP API. Each does what a command of `fleetctl` does, and returns the same JSON object.

mod alerts;
mod approvals;
mod audit;
mod backups;
mod changes;
mod diagnostics;
mod events;
mod filter;
mod incidents;
mod jobs;
mod keys;
mod leases;
mod maintenance;
mod monitor;
mod node_logs;
mod nodes;
mod policies;
mod queues;
mod retries;
mod schedules;
mod secrets;
mod sites;
mod status;
mod tokens;
mod triggers;
mod users;
mod workflows;

use std::sync::LazyLock;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::operation::Operation;

/// All operations, grouped by object.
pub(crate) fn all() -> &'static [Operation] {
    static ALL: LazyLock<Vec<Operation>> = LazyLock::new(collect);
    &ALL
}

fn collect() -> Vec<Operation> {
    let groups = [
        jobs::operations(),
        retries::operations(),
        changes::operations(),
        workflows::operations(),
        queues::operations(),
        schedules::operations(),
        triggers::operations(),
        approvals::operations(),
        events::operations(),
        alerts::operations(),
        incidents::operations(),
        nodes::operations(),
        node_logs::operations(),
        maintenance::operations(),
        sites::operations(),
        tokens::operations(),
        keys::operations(),
        users::operations(),
        policies::operations(),
        secrets::operations(),
        leases::operations(),
        backups::operations(),
        audit::operations(),
        diagnostics::operations(),
        status::operations(),
        monitor::operations(),
    ];
    groups.into_iter().flatten().collect()
}

/// The input of an operation without parameters.
#[derive(Debug, Deserialize, JsonSchema)]
struct Nothing {}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use fleet_protocol::methods::{Access, Method};
    use serde_json::Value;

    use super::*;
    use crate::openapi::{document, is_required, parameters};

    /// Methods without an operation.
    const WITHOUT: &[(Method, &str)] = &[
        (Method::FleetGetProvider, "the page `/auth/oidc` calls it"),
        (Method::FleetGetLogs, "`GetLiveLogs` returns more"),
        (Method::FleetGetJobFile, "its route returns bytes instead of JSON"),
        (Method::FleetCorrectJobs, "`job retry` and `job change` call it for a correction"),
        (Method::FleetPublishEvents, "`/events` outside the API takes batches"),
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
    fn every_method_for_clients_has_an_operation() {
        let operations = all();
        let covered = |method: Method| operations.iter().any(|operation| operation.method == method);
        for method in Method::ALL.iter().copied().filter(|method| method.rules().access != Access::Node) {
            let reason = WITHOUT.iter().find(|(without, _)| *without == method).map(|(_, reason)| *reason);
            assert_eq!(covered(method), reason.is_none(), "{method:?}: {reason:?}");
        }
    }

    #[test]
    fn names_and_parameters_are_complete() {
        let operations = all();
        let ids: BTreeSet<String> = operations.iter().map(Operation::id).collect();
        assert_eq!(ids.len(), operations.len(), "ids are unique");
        for operation in operations {
            for part in operation.path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}')) {
                assert!(is_required(operation, part), "{}: {part}", operation.name);
            }
            for (name, schema, _) in parameters(operation) {
                assert!(schema["description"].is_string(), "{}: {name} has no description: {schema}", operation.name);
            }
        }
    }

    #[test]
    fn document_has_all_schemas_that_it_names() {
        let document = document(all());
        let text = document.to_string();
        let names = text.split("\"#/components/schemas/").skip(1).filter_map(|rest| rest.split('"').next());
        let schemas: BTreeSet<&str> = names.collect();
        assert!(schemas.contains("Job") && schemas.contains("Problem"), "{schemas:?}");
        for name in schemas {
            assert!(document["components"]["schemas"][name].is_object(), "{name} is missing");
        }
        let required = &document["components"]["schemas"]["Job"]["required"];
        assert!(required.as_array().is_some_and(|keys| keys.contains(&Value::from("reason"))), "{required}");
    }
}
