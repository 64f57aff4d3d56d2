//! The table of RPC methods: who may call each, whether other nodes and other sites may, whether it changes something,
//! and how a client repeats it.
//!
//! `build/main.rs` generates [`Method`] from `proto/`. So a new RPC does not compile until [`Method::rules`] has a row for it.

include!(concat!(env!("OUT_DIR"), "/methods.rs"));

/// The rules for one method.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// The action as `object.verb`, for roles and the audit log.
    pub action: &'static str,
    /// Further actions that permit the method, because their operations must look up nodes, sites or their own progress with it.
    pub also_for: &'static [&'static str],
    /// What it does.
    pub access: Access,
    /// Whether a node may call the method: for itself, or for a client whose call it forwards.
    pub by_nodes: bool,
    /// Whether a client may call the method at another site.
    pub remote: Remote,
    /// Whether a forwarded call must include the API key of its caller, because the word of a node is not enough.
    pub is_proven: bool,
    /// Whether a call changes the fleet's data for its caller.
    pub is_mutating: bool,
    /// Whether a client may repeat a call whose result is unknown. Otherwise it repeats only calls that were refused.
    pub is_repeatable: bool,
    /// Whether other nodes may return the address of the leader instead of forwarding a call.
    pub is_at_leader: bool,
    /// Whether a command waits for a node that restarts: it brings new work, or is part of the maintenance of a node.
    pub is_patient: bool,
    /// Whether programs call it so often that the audit log counts its calls instead of listing them.
    pub is_frequent: bool,
    /// What a caller who is limited to namespaces or queues may do with it.
    pub scoping: Scoping,
}

/// What a caller who is limited to namespaces or queues may do with a method.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scoping {
    /// Nothing: it affects the whole site.
    Refused,
    /// Everything: it has no data of a namespace or queue.
    Shared,
    /// Call it for objects in the scope. Its feature registers the check with the handler.
    ByObject,
}

/// What a method does, for the rules of roles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// The request itself proves what its caller may do.
    Anyone,
    /// It reads.
    Read,
    /// It runs workflows, or controls jobs and nodes.
    Change,
    /// It decides who belongs to the fleet and what they may do.
    Admin,
    /// Another node calls it, for itself.
    Node,
}

/// Whether a client may call a method at another site, over the link between the sites.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remote {
    /// Yes.
    Allowed,
    /// No: the link does not carry it.
    Unsupported,
    /// No: the method decides who belongs to the site, and a node stolen at another site could call it.
    DecidesMembership,
}

impl Method {
    /// The action of a call with `message` in the audit log. The end of a drain has the method and the right of the drain.
    pub fn action_of(self, message: &[u8]) -> &'static str {
        let drain = || <crate::pb::v1::DrainNodeRequest as prost::Message>::decode(message);
        if self == Self::FleetDrainNode && drain().is_ok_and(|request| !request.drain) {
            "node.resume"
        } else {
            self.rules().action
        }
    }

    /// The method with this `path`, `/package.Service/Method`.
    pub fn of_path(path: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|method| method.path() == path)
    }

    /// The method's own name, without its service.
    pub fn name(self) -> &'static str {
        self.path().rsplit('/').next().unwrap_or_default()
    }

    /// The rules for the method.
    pub const fn rules(self) -> Rules {
        RULES[self as usize].1
    }
}

/// The actions whose operations must find the sites first.
const AT_ALL_SITES: [&str; 7] = [
    "folder.apply",
    "folder.preview",
    "log.list",
    "maintenance.disable",
    "maintenance.enable",
    "maintenance.status",
    "node.list",
];

/// The rules of each method, in the order of the protocol. A row without a flag denies what the flag would allow. A method that
/// changes something is `idempotent` if a second call with the same request does no harm, and else `mutating`.
#[rustfmt::skip]
const RULES: [(Method, Rules); Method::ALL.len()] = [
    (Method::CatalogDeploy, change("workflow.deploy").idempotent().scoped()),
    (Method::CatalogListWorkflows, read("workflow.list").scoped()),
    (Method::CatalogGetWorkflow, read("workflow.get").scoped()),
    (Method::CatalogDeleteWorkflow, change("workflow.delete").idempotent().scoped()),
    (Method::CatalogCheckFiles, read("workflow.check").shared()),
    (Method::FleetSubmit, change("job.submit").by_nodes().idempotent().frequent().scoped().patient()),
    (Method::FleetGetJob, read("job.get").by_nodes().remote().scoped()),
    (Method::FleetListJobs, read("job.list").by_nodes().remote().scoped()),
    (Method::FleetWatchJob, read("job.watch").by_nodes().scoped()),
    (Method::FleetGetJournal, read("job.journal").by_nodes().remote().scoped()),
    (Method::FleetGetLiveLogs, read("job.logs").by_nodes().remote().scoped()),
    (Method::FleetListJobFiles, read("job.files").by_nodes().remote().scoped()),
    (Method::FleetGetJobFile, read("job.files").by_nodes().remote().scoped()),
    (Method::FleetControlJob, change("job.control").by_nodes().remote().idempotent().scoped()),
    (Method::FleetDeleteJob, change("job.delete").by_nodes().remote().idempotent().scoped()),
    (Method::FleetSendToJob, change("job.send").by_nodes().remote().idempotent().frequent().scoped()),
    (Method::FleetRetryJob, change("job.retry").by_nodes().remote().idempotent().scoped()),
    (Method::FleetListNodes, read("node.list").by_nodes().remote().shared().also_for(&["fleet.diagnose", "fleet.doctor", "node.status"])),
    (Method::FleetDrainNode, change("node.drain").by_nodes().remote().idempotent()),
    (Method::FleetRemoveNode, admin("node.remove").by_nodes().decides_membership().mutating()),
    (Method::FleetListSites, read("site.list").shared().also_for(&AT_ALL_SITES)),
    // The leader must see the operator's own certificate, so no node forwards the call.
    (Method::FleetRemoveSite, admin("site.remove").decides_membership().idempotent().at_leader()),
    (Method::FleetRecoverSite, admin("site.recover").decides_membership().mutating()),
    (Method::FleetCreateToken, admin("token.create").by_nodes().decides_membership().mutating()),
    (Method::FleetListTokens, admin("token.list").by_nodes().decides_membership()),
    (Method::FleetRevokeToken, admin("token.revoke").by_nodes().decides_membership().idempotent()),
    // The leader verifies the caller itself. A repeat creates a second key, but nobody has the text of the first.
    (Method::FleetCreateKey, admin("key.create").by_nodes().proven().decides_membership().idempotent()),
    (Method::FleetListKeys, admin("key.list").by_nodes().proven().decides_membership()),
    (Method::FleetRevokeKey, admin("key.revoke").by_nodes().proven().decides_membership().idempotent()),
    (Method::FleetRotateKey, admin("key.rotate").by_nodes().proven().decides_membership().mutating()),
    (Method::FleetPutRole, admin("role.set").by_nodes().proven().decides_membership().idempotent()),
    (Method::FleetListRoles, read("role.list").by_nodes().shared()),
    (Method::FleetDeleteRole, admin("role.delete").by_nodes().proven().decides_membership().idempotent()),
    (Method::FleetPutUser, admin("user.set").by_nodes().proven().decides_membership().mutating()),
    (Method::FleetListUsers, admin("user.list").by_nodes().proven().decides_membership()),
    (Method::FleetLogIn, anyone("user.login").by_nodes().idempotent()),
    (Method::FleetLogOut, anyone("user.logout").by_nodes().proven().idempotent()),
    // Like a sign-in, the request has its own proof.
    (Method::FleetChangePassword, anyone("user.password").by_nodes().mutating()),
    (Method::FleetGetProvider, anyone("user.login").by_nodes()),
    (Method::FleetGetCaller, anyone("user.whoami")),
    (Method::FleetPutPolicy, admin("policy.set").by_nodes().proven().decides_membership().idempotent()),
    (Method::FleetListPolicies, read("policy.list").by_nodes()),
    (Method::FleetDeletePolicy, admin("policy.delete").by_nodes().proven().decides_membership().idempotent()),
    (Method::FleetPutGrant, change("grant.add").by_nodes().remote().proven().idempotent()),
    (Method::FleetListGrants, read("grant.list").by_nodes().remote()),
    (Method::FleetDeleteGrant, change("grant.delete").by_nodes().remote().proven().mutating()),
    (Method::FleetListAudit, admin("audit.list").by_nodes().proven().decides_membership()),
    (Method::FleetVerifyAudit, admin("audit.verify").by_nodes().decides_membership()),
    (Method::FleetGetStatus, read("fleet.status").by_nodes().remote().shared()),
    (Method::FleetRunDoctor, read("fleet.doctor").by_nodes().shared()),
    (Method::FleetPublishEvent, change("event.publish").by_nodes().idempotent().frequent().patient()),
    (Method::FleetPublishEvents, change("event.publish").by_nodes().idempotent().frequent()),
    (Method::FleetListEvents, read("event.list").by_nodes().remote()),
    (Method::FleetSubscribe, change("subscription.set").by_nodes().idempotent()),
    (Method::FleetListSubscriptions, read("subscription.list").by_nodes()),
    (Method::FleetPutQueue, change("queue.set").by_nodes().remote().idempotent().scoped()),
    (Method::FleetListQueues, read("queue.list").by_nodes().remote().scoped()),
    (Method::FleetControlQueue, change("queue.control").by_nodes().remote().idempotent().scoped()),
    (Method::FleetAddJobs, change("queue.add").by_nodes().remote().idempotent().frequent().scoped().patient()),
    (Method::FleetGetItemSchema, change("queue.add").by_nodes().remote().scoped().patient()),
    (Method::FleetCorrectRows, change("job.correct").by_nodes().remote().idempotent().scoped().patient()),
    (Method::FleetListBatches, read("job.list").by_nodes().remote().scoped()),
    (Method::FleetListRows, read("job.list").by_nodes().remote().scoped()),
    (Method::FleetChangeJobs, change("job.change").by_nodes().remote().idempotent().scoped()),
    // An action of its own, because a role that may only retry must not choose the input of a job.
    (Method::FleetCorrectJobs, change("job.correct").by_nodes().remote().idempotent().scoped()),
    (Method::FleetPreviewRetries, change("job.retry").by_nodes().remote().scoped()),
    (Method::FleetPutSchedule, change("schedule.set").by_nodes().remote().idempotent().scoped()),
    (Method::FleetListSchedules, read("schedule.list").by_nodes().remote().scoped()),
    (Method::FleetControlSchedule, change("schedule.control").by_nodes().remote().idempotent().scoped()),
    (Method::FleetListTicks, read("schedule.list").by_nodes().remote().scoped()),
    (Method::FleetPutTrigger, change("trigger.set").by_nodes().remote().idempotent()),
    (Method::FleetListTriggers, read("trigger.list").by_nodes().remote()),
    (Method::FleetControlTrigger, change("trigger.control").by_nodes().remote().idempotent()),
    (Method::FleetFireTrigger, change("trigger.fire").by_nodes().idempotent().frequent()),
    (Method::FleetPreviewObject, read("folder.preview").by_nodes().remote().scoped()),
    (Method::FleetPreviewObjectWithSecret, change("trigger.set").by_nodes().remote()),
    (Method::FleetListOwnerships, read("folder.preview").by_nodes().remote().scoped()),
    (Method::FleetPutOwnership, change("folder.apply").by_nodes().remote().idempotent().scoped()),
    (Method::FleetListApprovals, read("approval.list").by_nodes().remote().scoped()),
    // The site that has the approval verifies the caller itself: a stolen node must not decide.
    (Method::FleetDecideApproval, change("approval.decide").by_nodes().remote().proven().idempotent().scoped()),
    (Method::FleetClaimJob, change("lease.claim").by_nodes().mutating().frequent().scoped()),
    (Method::FleetControlLease, change("lease.control").by_nodes().idempotent().frequent().scoped()),
    (Method::AdmissionJoin, anyone("node.join").by_nodes().mutating()),
    (Method::OutboxList, read("outbox.list").by_nodes()),
    (Method::OutboxAbandon, change("outbox.abandon").by_nodes().idempotent()),
    (Method::OutboxRecall, change("outbox.recall").by_nodes().idempotent()),

    // Alerts
    (Method::AlertsListAlerts, read("alert.list").by_nodes().remote()),
    (Method::AlertsListAlertRules, read("alert.list").by_nodes().remote()),
    (Method::AlertsGetAlertSamples, read("alert.list").by_nodes()),
    (Method::AlertsSilenceAlerts, change("alert.silence").by_nodes().remote().idempotent()),
    (Method::AlertsUnsilenceAlerts, change("alert.silence").by_nodes().remote().idempotent()),
    (Method::AlertsTestAlertReceivers, change("alert.test").by_nodes().remote().mutating()),
    (Method::AlertsNotify, change("alert.notify").by_nodes().remote().idempotent()),
    (Method::AlertsAnnounce, change("announcement.set").by_nodes().remote().idempotent()),
    (Method::AlertsGetAnnouncement, read("announcement.get").by_nodes().remote().shared()),
    (Method::AlertsOpenIncident, change("incident.open").by_nodes().remote().idempotent()),
    (Method::AlertsListIncidents, read("incident.list").by_nodes().remote()),
    (Method::AlertsChangeIncident, change("incident.change").by_nodes().remote().idempotent()),
    // The leader sends requests to any address of a receiver, whatever `robot.allow.http` says.
    (Method::AlertsPutReceiver, admin("receiver.set").by_nodes().proven().decides_membership().mutating()),
    (Method::AlertsDeleteReceiver, admin("receiver.delete").by_nodes().proven().decides_membership().mutating()),
    (Method::AlertsPutFailureRule, change("notification.set").by_nodes().remote().idempotent()),
    (Method::AlertsListFailureRules, read("notification.list").by_nodes().remote()),
    (Method::AlertsDeleteFailureRule, change("notification.delete").by_nodes().remote().mutating()),

    // Backup
    (Method::BackupCreateBackup, admin("backup.create").by_nodes().decides_membership().idempotent()),
    // The archive has the key of the site's authority, so the leader verifies the caller itself.
    (Method::BackupExportBackup, admin("backup.export").by_nodes().proven().decides_membership().idempotent()),
    (Method::BackupGetBackupPart, admin("backup.export").by_nodes().proven().decides_membership()),
    (Method::BackupEndBackupExport, admin("backup.export").by_nodes().proven().decides_membership().idempotent()),
    (Method::BackupPutBackupPart, admin("backup.verify").by_nodes().decides_membership().idempotent().frequent()),
    (Method::BackupVerifyBackup, admin("backup.verify").by_nodes().decides_membership().idempotent()),
    (Method::BackupImportBackup, admin("backup.restore").by_nodes().proven().decides_membership().idempotent()),
    (Method::BackupGetBackupTask, read("backup.list").by_nodes().also_for(&["backup.create", "backup.verify"])),
    (Method::BackupListBackups, read("backup.list").by_nodes().remote()),
    (Method::BackupListBackupFiles, admin("backup.export").by_nodes().decides_membership()),
    (Method::BackupReleaseRestore, admin("backup.release").by_nodes().decides_membership().mutating()),
    // Whoever chooses the place and the passphrase can read the key of the site's authority.
    (Method::BackupPutBackupPlan, admin("backup.plan").by_nodes().proven().decides_membership().idempotent()),
    (Method::BackupDeleteBackupPlan, admin("backup.plan").by_nodes().proven().decides_membership().mutating()),

    // Diagnostics
    (Method::DiagnosticsGetConfig, read("config.get").by_nodes().remote()),
    (Method::DiagnosticsGetConfigDiff, read("config.get").by_nodes().remote()),
    (Method::DiagnosticsReloadConfig, change("config.reload").by_nodes().remote().idempotent()),
    (Method::DiagnosticsGetNodeDiagnostics, read("fleet.diagnose").by_nodes().remote()),

    // Logs
    (Method::LogsListNodeLogs, read("log.list").by_nodes().remote()),
    (Method::LogsArchiveLogs, change("log.archive").by_nodes().remote().idempotent()),

    // Maintenance
    (Method::MaintenanceGetPause, read("maintenance.status").remote().shared().patient()),
    (Method::MaintenanceStartPause, change("maintenance.enable").by_nodes().remote().idempotent().patient()),
    (Method::MaintenanceEndPause, change("maintenance.disable").by_nodes().remote().idempotent().patient()),
    (Method::MaintenanceGetNodeProcess, read("node.status").by_nodes().remote().shared().patient().also_for(&["node.restart", "node.stop"])),
    (Method::MaintenanceGetNodeLoad, read("node.status").by_nodes().remote().shared().patient()),
    (Method::MaintenanceGetNodeChecks, read("node.status").by_nodes().remote().shared().patient()),
    (Method::MaintenanceRestartNode, change("node.restart").by_nodes().remote().idempotent().patient()),
    (Method::MaintenanceStopNode, change("node.stop").by_nodes().remote().idempotent().patient()),
    (Method::MaintenanceIsolateNode, change("node.isolate").by_nodes().remote().idempotent().patient()),
    (Method::MaintenanceGetCommandVersions, read("node.list").remote().shared().patient()),
    (Method::MaintenanceGetSiteTiming, read("maintenance.status").remote().shared().patient()),
    (Method::MaintenanceConfirmTime, change("time.confirm").by_nodes().remote().idempotent().patient()),
    (Method::MaintenanceSetPatience, change("site.patience").by_nodes().remote().idempotent().patient()),

    // Monitor
    (Method::MonitorGetHealth, read("fleet.health").by_nodes().remote().shared()),
    (Method::MonitorGetReport, read("report.get").by_nodes().remote().scoped()),
    (Method::MonitorGetSecurityReport, admin("report.security").by_nodes().proven().decides_membership()),
    (Method::MonitorGetPerformance, read("report.performance").by_nodes().remote()),
    (Method::MonitorListStreams, read("event.list").by_nodes().remote()),
    // It has the outputs of all jobs.
    (Method::MonitorListRunEvents, read("job.journal").by_nodes().remote()),

    // Secrets
    (Method::SecretsSetSecret, change("secret.set").by_nodes().remote().proven().idempotent()),
    (Method::SecretsRotateSecret, change("secret.rotate").by_nodes().remote().proven().idempotent()),
    (Method::SecretsListSecrets, read("secret.list").by_nodes().remote()),
    (Method::SecretsDeleteSecret, change("secret.delete").by_nodes().remote().proven().mutating()),

    // Connections
    (Method::ConnectionsPutConnection, change("connection.set").by_nodes().remote().proven().idempotent().scoped()),
    (Method::ConnectionsListConnections, read("connection.list").by_nodes().remote().scoped()),
    (Method::ConnectionsDeleteConnection, change("connection.delete").by_nodes().remote().proven().mutating().scoped()),
    (Method::ConnectionsBeginSignIn, change("connection.login").by_nodes().remote().proven().idempotent().scoped()),
    (Method::ConnectionsFinishSignIn, change("connection.login").by_nodes().remote().proven().mutating().scoped()),
    (Method::ConnectionsDeployConnector, change("connector.deploy").by_nodes().remote().proven().idempotent().scoped()),
    (Method::ConnectionsListConnectors, read("connector.list").by_nodes().remote().scoped()),
    (Method::ConnectionsDeleteConnector, change("connector.delete").by_nodes().remote().proven().mutating().scoped()),

    // Services
    (Method::ServicesDeployServices, change("service.deploy").by_nodes().remote().idempotent().scoped()),
    (Method::ServicesListServices, read("service.list").by_nodes().remote().scoped()),
    (Method::ServicesControlService, change("service.control").by_nodes().remote().idempotent().scoped()),
    (Method::ServicesSetScaling, change("service.autoscale").by_nodes().remote().idempotent().scoped()),
    (Method::ServicesGetServiceLogs, read("service.logs").by_nodes().remote().scoped()),
    // A file often has passwords, so not everybody who reads may have it.
    (Method::ServicesGetServiceFile, change("service.file").by_nodes().remote().scoped()),
    (Method::ServicesSetBreaker, change("breaker.set").by_nodes().remote().idempotent().scoped()),
    (Method::ServicesListBreakers, read("breaker.list").by_nodes().remote().scoped()),
    // Graphs
    (Method::GraphsCommitGraph, change("graph.commit").by_nodes().remote().idempotent().scoped().patient()),
    (Method::GraphsSetGraphTag, change("graph.tag").by_nodes().remote().idempotent().scoped()),
    (Method::GraphsDeleteGraphTag, change("graph.untag").by_nodes().remote().mutating().scoped()),
    (Method::GraphsDeleteGraph, change("graph.delete").by_nodes().remote().mutating().scoped()),
    (Method::GraphsListGraphs, read("graph.get").by_nodes().remote().scoped()),
    (Method::GraphsListGraphCommits, read("graph.get").by_nodes().remote().scoped()),
    (Method::GraphsListGraphTags, read("graph.get").by_nodes().remote().scoped()),
    (Method::GraphsListGraphEvents, read("graph.get").by_nodes().remote().scoped()),
    (Method::GraphsGetGraphItems, read("graph.get").by_nodes().remote().scoped()),
    // State between jobs
    (Method::StateListState, read("state.get").by_nodes().remote().scoped()),
    (Method::StateChangeState, change("state.change").by_nodes().remote().idempotent().frequent().scoped()),
    (Method::StateListVariables, read("variable.list").by_nodes().remote().scoped()),
    (Method::StatePutVariable, change("variable.set").by_nodes().remote().idempotent().scoped()),
    // Contracts
    (Method::SchemasPublishContract, change("contract.publish").by_nodes().remote().idempotent()),
    (Method::SchemasListContracts, read("contract.list").by_nodes().remote().shared()),
    (Method::SchemasDeleteContract, change("contract.delete").by_nodes().remote().mutating()),
    // Between nodes
    (Method::PeerGroup, node("peer.group")),
    (Method::PeerHeartbeats, node("peer.heartbeats")),
    (Method::PeerWork, node("peer.work")),
    (Method::PeerRenewCertificate, node("certificate.renew").mutating()),
    (Method::PeerRenewCertificateFor, node("certificate.renew").mutating()),
    (Method::PeerGetKeyring, node("keyring.get")),
    (Method::PeerReadOutput, node("output.read")),
    (Method::PeerKeepOutput, node("output.keep")),
    (Method::PeerKeepAudit, node("audit.keep")),
    (Method::PeerKeepFile, node("file.keep")),
    (Method::PeerFindFiles, node("file.read")),
    (Method::PeerReadFile, node("file.read")),
    (Method::CatalogSyncAsk, node("catalog.sync")),
    (Method::SitesLink, node("link.open")),
    (Method::SitesRelay, node("link.relay")),
    (Method::SitesDeliver, node("link.deliver")),
    (Method::SitesGetKnownSites, node("link.list")),
    (Method::SecretValuesOpenSecret, node("secret.open")),
    (Method::SecretValuesOpenConnection, node("secret.open")),
    (Method::ReplicasReportReplicas, node("replica.report")),
    (Method::ReplicasOpenReplicaSecrets, node("secret.open")),
    (Method::ReplicasAskAboutReplicas, node("replica.ask")),
];

// A missing or misplaced row does not compile.
const _: () = {
    let mut row = 0;
    while row < RULES.len() {
        assert!(RULES[row].0 as usize == row);
        row += 1;
    }
};

const fn row(action: &'static str, access: Access) -> Rules {
    Rules {
        action,
        also_for: &[],
        access,
        by_nodes: false,
        remote: Remote::Unsupported,
        is_proven: false,
        is_mutating: false,
        is_repeatable: true,
        is_at_leader: false,
        is_patient: false,
        is_frequent: false,
        scoping: Scoping::Refused,
    }
}

const fn anyone(action: &'static str) -> Rules {
    row(action, Access::Anyone).shared()
}

const fn read(action: &'static str) -> Rules {
    row(action, Access::Read)
}

const fn change(action: &'static str) -> Rules {
    row(action, Access::Change)
}

const fn admin(action: &'static str) -> Rules {
    row(action, Access::Admin)
}

const fn node(action: &'static str) -> Rules {
    row(action, Access::Node).by_nodes()
}

impl Rules {
    const fn also_for(self, actions: &'static [&'static str]) -> Self {
        Self { also_for: actions, ..self }
    }

    const fn by_nodes(self) -> Self {
        Self { by_nodes: true, ..self }
    }

    const fn remote(self) -> Self {
        Self { remote: Remote::Allowed, ..self }
    }

    const fn decides_membership(self) -> Self {
        Self { remote: Remote::DecidesMembership, ..self }
    }

    /// A node cannot forward the certificate of an operator, who must therefore call the leader.
    const fn proven(self) -> Self {
        Self { is_proven: true, ..self.at_leader() }
    }

    const fn at_leader(self) -> Self {
        Self { is_at_leader: true, ..self }
    }

    const fn mutating(self) -> Self {
        Self { is_mutating: true, is_repeatable: false, ..self }
    }

    const fn idempotent(self) -> Self {
        Self { is_mutating: true, ..self }
    }

    const fn patient(self) -> Self {
        Self { is_patient: true, ..self }
    }

    const fn shared(self) -> Self {
        Self { scoping: Scoping::Shared, ..self }
    }

    const fn scoped(self) -> Self {
        Self { scoping: Scoping::ByObject, ..self }
    }

    const fn frequent(self) -> Self {
        Self { is_frequent: true, ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_and_names_are_those_of_the_protocol() {
        assert_eq!(Method::FleetSubmit.path(), "/fleet.v1.Fleet/Submit");
        assert_eq!(Method::CatalogSyncAsk.path(), "/fleet.peer.v1.CatalogSync/Ask");
        for method in Method::ALL {
            assert_eq!(Method::of_path(method.path()), Some(*method));
            assert!(method.path().ends_with(&format!("/{}", method.name())), "{method:?}");
        }
        assert_eq!(Method::of_path("/fleet.v1.Fleet/RenewCertificate"), None);
        assert_eq!(Method::of_path(""), None);
    }

    #[test]
    fn only_lookups_are_permitted_by_other_actions() {
        let shared: Vec<Method> =
            Method::ALL.iter().copied().filter(|method| !method.rules().also_for.is_empty()).collect();
        assert_eq!(
            shared.iter().map(|method| method.name()).collect::<Vec<_>>(),
            ["ListNodes", "ListSites", "GetBackupTask", "GetNodeProcess"]
        );

        for action in shared.iter().flat_map(|method| method.rules().also_for) {
            assert!(Method::ALL.iter().any(|method| method.rules().action == *action), "{action}");
        }
    }

    #[test]
    fn roles_fit_what_methods_do() {
        for method in Method::ALL {
            let rules = method.rules();
            let is_word = |word: &str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase());
            let words = rules.action.split_once('.');
            assert!(words.is_some_and(|(object, verb)| is_word(object) && is_word(verb)), "{}", rules.action);
            let is_for_nodes = method.path().starts_with("/fleet.peer.v1.");
            assert_eq!(rules.access == Access::Node, is_for_nodes, "{method:?}");
            if is_for_nodes {
                assert!(rules.by_nodes && rules.remote == Remote::Unsupported, "{method:?}");
                continue;
            }
            let is_read = ["Get", "List", "Watch", "Check", "Preview", "RunDoctor", "VerifyAudit"]
                .iter()
                .any(|verb| method.name().starts_with(verb));
            assert_eq!(rules.is_mutating, !is_read, "{method:?}");
            assert!(!rules.is_mutating || rules.access != Access::Read, "{method:?} changes something");
            assert_eq!(rules.access == Access::Admin, rules.remote == Remote::DecidesMembership, "{method:?}");
        }
    }
}
