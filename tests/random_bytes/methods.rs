//! Every gRPC method, with random bytes as the message and with damaged valid messages.
//!
//! The valid messages name no node of the fleet: a damaged request that is still valid must not remove the node.

use fleet_core::{ErrorKind, JobId, NodeId};
use fleet_protocol::methods::{Access, Method};
use fleet_protocol::pb::peer;
use fleet_protocol::pb::v1;
use fleet_protocol::tls::{ALPN_CLIENT, ALPN_PEER, ClientTls, Trust};
use prost::Message;
use tonic::transport::Channel;

use crate::harness::cluster::Cluster;
use crate::harness::seed::Random;
use crate::harness::{raw, workflows};

/// Largest random message, bytes.
const NOISE_BYTES_MAX: usize = 2_048;
/// First byte of the payloads between nodes: the format.
const FORMAT: u8 = 1;

fn id() -> Vec<u8> {
    JobId::generate().as_bytes().to_vec()
}

fn submit() -> v1::SubmitRequest {
    v1::SubmitRequest {
        job_id: id(),
        workflow: workflows::set_only(),
        input: b"{\"a\": [1, 2.5, null]}".to_vec(),
        tags: vec!["some-tag".to_owned()],
        priority: Some(3),
        ..v1::SubmitRequest::default()
    }
}

fn silence() -> Vec<u8> {
    let matchers = vec!["node=~a.*".to_owned()];
    v1::SilenceAlertsRequest { silence_id: "noise".to_owned(), matchers, ..Default::default() }.encode_to_vec()
}

fn message() -> Vec<u8> {
    v1::NotifyRequest { request_id: "noise".to_owned(), text: "low".to_owned(), ..Default::default() }.encode_to_vec()
}

fn incident_step() -> Vec<u8> {
    v1::ChangeIncidentRequest { incident: "1".to_owned(), step: "ack".to_owned(), ..Default::default() }.encode_to_vec()
}

fn join() -> v1::JoinRequest {
    v1::JoinRequest {
        token: "fleet1.AAAA".to_owned(),
        node_id: NodeId::generate().as_bytes().to_vec(),
        name: "stranger".to_owned(),
        csr: vec![0x30, 0x82, 0x01, 0x00],
        address: "127.0.0.1:1".to_owned(),
        http_address: "127.0.0.1:2".to_owned(),
        slots: 1,
        version: "0.1.0".to_owned(),
        sealing_key: vec![7; 32],
        ..v1::JoinRequest::default()
    }
}

/// A valid message for `method`. A new RPC does not compile without one.
fn valid_message(method: Method, random: &mut Random) -> Vec<u8> {
    let text = str::to_owned;
    let (job, node, site) = (text("0192"), text("some-other-machine"), text("elsewhere"));
    let event = br#"{"specversion": "1.0", "id": "1", "source": "/noise", "type": "noise", "data": {"a": 1}}"#.to_vec();
    match method {
        Method::FleetSubmit => submit().encode_to_vec(),
        Method::MonitorGetHealth => v1::GetHealthRequest { all: true }.encode_to_vec(),
        Method::MonitorGetReport => {
            v1::GetReportRequest { kind: text("capacity"), ..Default::default() }.encode_to_vec()
        }
        Method::MonitorGetSecurityReport => Vec::new(),
        Method::MonitorGetPerformance => {
            let (workflow, within_ms, slower_than_ms) = (text("shop/order"), Some(7), Some(7));
            v1::GetPerformanceRequest { workflow, within_ms, slower_than_ms, limit: 7 }.encode_to_vec()
        }
        Method::MonitorListStreams => v1::ListStreamsRequest { name: text("noise") }.encode_to_vec(),
        Method::FleetGetJob => v1::GetJobRequest { job, ..Default::default() }.encode_to_vec(),
        Method::FleetListJobs => {
            let (states, page) = (vec![text("running")], text("0192f000-0000-7000-8000-000000000000"));
            v1::ListJobsRequest { states, limit: 7, page, ..Default::default() }.encode_to_vec()
        }
        Method::FleetWatchJob => v1::WatchJobRequest { job, tasks: true }.encode_to_vec(),
        Method::FleetGetJournal => {
            v1::GetJournalRequest { job, from: 3, offset: Some(1), outline: true, runs: None }.encode_to_vec()
        }
        Method::FleetGetLiveLogs => {
            let nodes = vec![v1::NodeLogPosition { node_id: id(), position: 7 }];
            v1::GetLiveLogsRequest { job, from: Some(v1::LogPosition { records: 1, nodes }) }.encode_to_vec()
        }
        Method::FleetListJobFiles => v1::ListJobFilesRequest { job, from: 1 }.encode_to_vec(),
        Method::FleetGetJobFile => v1::GetJobFileRequest { job, file: text("1.1"), offset: 7 }.encode_to_vec(),
        Method::FleetSendToJob => v1::SendToJobRequest {
            job,
            r#type: "add".to_owned(),
            data: b"1".to_vec(),
            idempotency_key: "key".to_owned(),
            wait_ms: 0,
        }
        .encode_to_vec(),
        Method::FleetDeleteJob => v1::DeleteJobRequest { job }.encode_to_vec(),
        Method::FleetControlJob => v1::ControlJobRequest { job, action: 1, ..Default::default() }.encode_to_vec(),
        Method::FleetRetryJob => v1::RetryJobRequest { job, new_job_id: id(), from: None }.encode_to_vec(),
        Method::FleetDrainNode => v1::DrainNodeRequest { node, drain: true, deadline_ms: Some(9) }.encode_to_vec(),
        Method::FleetRemoveNode => v1::RemoveNodeRequest { node }.encode_to_vec(),
        Method::FleetRemoveSite => v1::RemoveSiteRequest { site }.encode_to_vec(),
        Method::FleetRecoverSite => v1::RecoverSiteRequest { site, ..Default::default() }.encode_to_vec(),
        Method::FleetCreateToken => {
            v1::CreateTokenRequest { ttl_ms: Some(1), uses: 1, site: text("default") }.encode_to_vec()
        }
        Method::FleetRevokeToken => v1::RevokeTokenRequest { token_id: text("0123456789abcdef") }.encode_to_vec(),
        // A lifetime of a millisecond, so that no key stays valid.
        Method::FleetCreateKey => {
            v1::CreateKeyRequest { name: text("noise"), role: text("viewer"), ttl_ms: Some(1), scope: None }
                .encode_to_vec()
        }
        Method::FleetRevokeKey => v1::RevokeKeyRequest { key_id: text("0123456789abcdef") }.encode_to_vec(),
        Method::FleetRotateKey => v1::RotateKeyRequest { key_id: job, ..Default::default() }.encode_to_vec(),
        Method::FleetPutRole => {
            v1::PutRoleRequest { name: text("noise"), actions: vec![text("job.get")], deployed_only: None }
                .encode_to_vec()
        }
        Method::FleetDeleteRole => v1::DeleteRoleRequest { name: text("silence") }.encode_to_vec(),
        Method::FleetPutUser => v1::PutUserRequest { name: text("nobody"), ..Default::default() }.encode_to_vec(),
        Method::FleetLogIn | Method::FleetChangePassword => {
            v1::LogInRequest { user: text("nobody"), password: text("none"), provider: None }.encode_to_vec()
        }
        Method::FleetLogOut | Method::FleetGetProvider | Method::FleetGetCaller | Method::FleetListPolicies => {
            Vec::new()
        }
        Method::FleetListGrants => Vec::new(),
        Method::FleetPutGrant | Method::FleetDeleteGrant => {
            v1::Grant { kind: text("secret"), name: text("noise"), to: text("noise"), ..Default::default() }
                .encode_to_vec()
        }
        Method::FleetPutPolicy | Method::FleetDeletePolicy => {
            v1::DeletePolicyRequest { namespace: text("noise"), capability: text("shell") }.encode_to_vec()
        }
        Method::FleetClaimJob => v1::ClaimJobRequest { worker: text("noise"), ..Default::default() }.encode_to_vec(),
        Method::FleetControlLease => v1::ControlLeaseRequest { job, action: 2, ..Default::default() }.encode_to_vec(),
        Method::FleetListAudit => v1::ListAuditRequest { after: 3, limit: 7, latest: true }.encode_to_vec(),
        Method::FleetVerifyAudit => v1::VerifyAuditRequest { local_only: true, last: 3 }.encode_to_vec(),
        Method::PeerKeepAudit => peer::AuditBatch { batch: 1, entries: vec![FORMAT, 0], start: 1 }.encode_to_vec(),
        Method::DiagnosticsGetConfig
        | Method::DiagnosticsGetConfigDiff
        | Method::DiagnosticsReloadConfig
        | Method::DiagnosticsGetNodeDiagnostics => v1::GetConfigRequest { node }.encode_to_vec(),
        Method::FleetRunDoctor => v1::RunDoctorRequest { local_only: true }.encode_to_vec(),
        Method::FleetPublishEvent => v1::PublishEventRequest { event }.encode_to_vec(),
        Method::AlertsListAlerts | Method::AlertsListAlertRules | Method::AlertsGetAnnouncement => Vec::new(),
        Method::AlertsGetAlertSamples => v1::GetAlertSamplesRequest { metrics: vec![text("up")] }.encode_to_vec(),
        Method::AlertsSilenceAlerts | Method::AlertsUnsilenceAlerts | Method::AlertsTestAlertReceivers => silence(),
        // Without an address and a place, these store nothing that would make the node call a host or write a file.
        Method::AlertsPutReceiver | Method::AlertsDeleteReceiver => message(),
        Method::BackupPutBackupPlan | Method::BackupDeleteBackupPlan => Vec::new(),
        Method::AlertsPutFailureRule | Method::AlertsListFailureRules | Method::AlertsDeleteFailureRule => {
            v1::FailureRule { name: job, kind: text("queue"), receiver: node, ..Default::default() }.encode_to_vec()
        }
        Method::AlertsNotify | Method::AlertsAnnounce | Method::AlertsOpenIncident => message(),
        Method::AlertsListIncidents | Method::AlertsChangeIncident => incident_step(),
        Method::FleetPublishEvents => {
            v1::PublishEventsRequest { events: vec![event; 2], sender: text("noise") }.encode_to_vec()
        }
        Method::FleetListEvents => {
            v1::ListEventsRequest { types: vec![text("noise")], after: 3, limit: 7, own: true }.encode_to_vec()
        }
        Method::FleetSubscribe => v1::SubscribeRequest { site, types: vec![text("noise")] }.encode_to_vec(),
        Method::FleetPutQueue => {
            let rules = Some(v1::QueueRules { retries: Some(1), ..Default::default() });
            v1::PutQueueRequest { name: text("noise"), rules, clear: vec![text("key")], create: true }.encode_to_vec()
        }
        Method::FleetListQueues | Method::FleetGetItemSchema | Method::FleetListBatches | Method::FleetListRows => {
            v1::ListQueuesRequest { name: text("noise"), namespaces: Vec::new() }.encode_to_vec()
        }
        Method::FleetControlQueue => v1::ControlQueueRequest { name: text("noise"), action: 1 }.encode_to_vec(),
        Method::FleetAddJobs | Method::FleetCorrectRows => {
            let items = vec![v1::JobItem { job_id: id(), input: b"{}".to_vec(), ..Default::default() }];
            v1::AddJobsRequest { queue: text("noise"), workflow: workflows::set_only(), items, ..Default::default() }
                .encode_to_vec()
        }
        Method::FleetChangeJobs | Method::FleetCorrectJobs | Method::FleetPreviewRetries => {
            let filter = v1::JobFilter { workflow: text("noise/none"), ..Default::default() };
            v1::ChangeJobsRequest { filter: Some(filter), action: 1, ..Default::default() }.encode_to_vec()
        }
        Method::FleetPutSchedule => {
            let plan = Some(v1::SchedulePlan { cron: Some(text("0 9 * * 1")), ..Default::default() });
            v1::PutScheduleRequest { name: text("noise"), plan, ..Default::default() }.encode_to_vec()
        }
        Method::FleetListSchedules => {
            v1::ListSchedulesRequest { name: text("noise"), ..Default::default() }.encode_to_vec()
        }
        Method::FleetControlSchedule => {
            v1::ControlScheduleRequest { name: text("noise"), action: 1, ..Default::default() }.encode_to_vec()
        }
        Method::FleetListTicks => {
            let plan = Some(v1::SchedulePlan { cron: Some(text("0 9 * * 1")), ..Default::default() });
            v1::ListTicksRequest { plan, count: 3, ..Default::default() }.encode_to_vec()
        }
        Method::FleetPutTrigger => {
            let settings = Some(v1::TriggerSettings { source: Some(text("webhook")), ..Default::default() });
            v1::PutTriggerRequest { name: text("noise"), settings, ..Default::default() }.encode_to_vec()
        }
        Method::FleetListTriggers => v1::ListTriggersRequest { name: text("noise") }.encode_to_vec(),
        Method::FleetControlTrigger => {
            v1::ControlTriggerRequest { name: text("noise"), action: 1, discard: 0 }.encode_to_vec()
        }
        Method::FleetFireTrigger => {
            v1::FireTriggerRequest { name: text("noise"), trigger_id: id(), event, ..Default::default() }
                .encode_to_vec()
        }
        Method::FleetListApprovals => v1::ListApprovalsRequest { job, ..Default::default() }.encode_to_vec(),
        Method::FleetDecideApproval => {
            v1::DecideApprovalRequest { approval: job, action: 1, ..Default::default() }.encode_to_vec()
        }
        Method::SecretsSetSecret | Method::SecretsRotateSecret | Method::SecretsDeleteSecret => {
            v1::SetSecretRequest { name: text("noise"), value: job, namespaces: vec![site] }.encode_to_vec()
        }
        Method::SecretsListSecrets | Method::ServicesListBreakers | Method::GraphsListGraphs => Vec::new(),
        Method::FleetListOwnerships | Method::StateListVariables => Vec::new(),
        Method::FleetPreviewObject | Method::FleetPreviewObjectWithSecret => {
            v1::PreviewObjectRequest { workflow: submit().workflow, ..Default::default() }.encode_to_vec()
        }
        Method::FleetPutOwnership => {
            v1::Ownership { object: text("queue/noise"), folder: text("noise"), created_ms: 7 }.encode_to_vec()
        }
        Method::StatePutVariable => {
            v1::PutVariableRequest { namespace: text("noise"), name: text("a"), value: Some(text("1")) }.encode_to_vec()
        }
        Method::StateListState => {
            v1::ListStateRequest { prefix: text("a"), limit: 7, ..Default::default() }.encode_to_vec()
        }
        Method::StateChangeState => v1::ChangeStateRequest {
            namespace: text("noise"),
            key: text("a"),
            operation: text("add"),
            value: text("1"),
            request_id: job,
            ..Default::default()
        }
        .encode_to_vec(),
        Method::GraphsCommitGraph => {
            let mutations = br#"[{"op":"add-edge","edgeId":"e","from":"a","to":"b"}]"#.to_vec();
            v1::CommitGraphRequest { graph: text("a/b/c/d"), mutations, is_first: true, ..Default::default() }
                .encode_to_vec()
        }
        Method::GraphsSetGraphTag
        | Method::GraphsDeleteGraphTag
        | Method::GraphsListGraphTags
        | Method::GraphsDeleteGraph
        | Method::GraphsListGraphCommits => {
            v1::GraphTagRequest { graph: text("a/b/c/d"), tag: text("v1"), ..Default::default() }.encode_to_vec()
        }
        Method::GraphsListGraphEvents => {
            v1::ListGraphEventsRequest { graph: text("a/b/c/d"), after: 1, limit: 7, ..Default::default() }
                .encode_to_vec()
        }
        Method::GraphsGetGraphItems => {
            let (graph, query) = (text("a/b/c/d"), text("neighbors"));
            v1::GetGraphItemsRequest { graph, query, node: text("a"), depth: 2, ..Default::default() }.encode_to_vec()
        }
        Method::SchemasPublishContract | Method::SchemasListContracts | Method::SchemasDeleteContract => {
            let (name, version, schema) = (text("noise"), text("1.0.0"), text(r#"{"type":"object"}"#));
            v1::PublishContractRequest { name, version, schema, ..Default::default() }.encode_to_vec()
        }
        Method::MonitorListRunEvents => v1::ListRunEventsRequest { after: 1, limit: 7 }.encode_to_vec(),
        // Damaged bytes must not become a command that runs.
        Method::ServicesDeployServices => {
            let file = Some(v1::ServiceFile {
                name: text("noise"),
                content: b"services: {a: {image: b, ports: [1:2]}}".to_vec(),
            });
            v1::DeployServicesRequest { file, is_dry_run: true, ..Default::default() }.encode_to_vec()
        }
        Method::ServicesListServices
        | Method::ServicesControlService
        | Method::ServicesGetServiceLogs
        | Method::ServicesGetServiceFile => {
            v1::ListServicesRequest { service: text("noise"), ..Default::default() }.encode_to_vec()
        }
        Method::ServicesSetScaling => {
            let file = Some(v1::ServiceFile { name: text("noise"), content: b"a: {min: 1, max: 2, cpu: 50}".to_vec() });
            v1::SetScalingRequest { file, ..Default::default() }.encode_to_vec()
        }
        Method::ServicesSetBreaker => {
            v1::SetBreakerRequest { host: text("noise.test:80"), action: text("close"), ..Default::default() }
                .encode_to_vec()
        }
        Method::ReplicasReportReplicas | Method::ReplicasAskAboutReplicas => {
            peer::ReplicaQuestion { content: br#"{"Output":["a/b",{"Last":3}]}"#.to_vec() }.encode_to_vec()
        }
        Method::ReplicasOpenReplicaSecrets => {
            peer::OpenReplicaSecretsRequest { replica: 1, service: String::new() }.encode_to_vec()
        }
        Method::ConnectionsPutConnection => {
            let settings = [(text("url"), text("https://noise.test"))].into();
            v1::PutConnectionRequest {
                name: text("a/noise"),
                r#type: text("http"),
                settings,
                secret: job,
                ..Default::default()
            }
            .encode_to_vec()
        }
        Method::ConnectionsListConnections
        | Method::ConnectionsDeleteConnection
        | Method::ConnectionsBeginSignIn
        | Method::ConnectionsFinishSignIn
        | Method::ConnectionsListConnectors
        | Method::ConnectionsDeleteConnector => {
            v1::ConnectionRequest { name: text("a/noise"), within: Vec::new() }.encode_to_vec()
        }
        Method::ConnectionsDeployConnector => {
            let file = text("{name: noise, operations: {a: {description: b, steps: [{set: '${ . }'}]}}}");
            v1::DeployConnectorRequest { namespace: text("a"), file, within: Vec::new() }.encode_to_vec()
        }
        Method::SecretValuesOpenSecret | Method::SecretValuesOpenConnection => {
            peer::OpenSecretRequest { name: text("noise"), job: id() }.encode_to_vec()
        }
        Method::MaintenanceGetPause | Method::MaintenanceEndPause | Method::MaintenanceGetCommandVersions => Vec::new(),
        Method::MaintenanceGetSiteTiming | Method::MaintenanceConfirmTime => Vec::new(),
        Method::MaintenanceSetPatience => v1::SetPatienceRequest { factor: 1 }.encode_to_vec(),
        // Without an end, so that no damaged request pauses the site for long.
        Method::MaintenanceStartPause => v1::StartPauseRequest { reason: job, ..Default::default() }.encode_to_vec(),
        Method::MaintenanceGetNodeProcess
        | Method::MaintenanceGetNodeLoad
        | Method::MaintenanceGetNodeChecks
        | Method::MaintenanceRestartNode
        | Method::MaintenanceStopNode
        | Method::MaintenanceIsolateNode => v1::NamedNode { node }.encode_to_vec(),
        Method::AdmissionJoin => join().encode_to_vec(),
        Method::OutboxList => v1::ListOutboxRequest { site, limit: 7, after: id() }.encode_to_vec(),
        Method::OutboxAbandon => v1::AbandonRequest { job }.encode_to_vec(),
        Method::OutboxRecall => v1::RecallRequest { job, resend: false }.encode_to_vec(),
        Method::LogsListNodeLogs => v1::ListNodeLogsRequest { job, grep: site, ..Default::default() }.encode_to_vec(),
        Method::LogsArchiveLogs => v1::ArchiveLogsRequest { node, older_than_ms: 7 }.encode_to_vec(),
        Method::CatalogDeploy => {
            v1::DeployRequest { files: vec![workflows::set_only()], ..Default::default() }.encode_to_vec()
        }
        Method::CatalogListWorkflows => {
            let (namespace, page) = (text("a"), text("a/b:1.0.0"));
            v1::ListWorkflowsRequest { namespace, page, limit: 7, with_files: true, within: None }.encode_to_vec()
        }
        Method::CatalogGetWorkflow => {
            v1::GetWorkflowRequest { namespace: text("a"), name: text("b"), ..Default::default() }.encode_to_vec()
        }
        Method::CatalogCheckFiles => v1::CheckFilesRequest { files: vec![workflows::set_only()] }.encode_to_vec(),
        Method::CatalogDeleteWorkflow => {
            v1::DeleteWorkflowRequest { namespace: text("a"), name: text("b"), version: text("1.0.0") }.encode_to_vec()
        }
        // Each of these messages has one field, of bytes; the request for a certificate begins with such a field.
        Method::PeerGroup
        | Method::PeerHeartbeats
        | Method::PeerWork
        | Method::PeerRenewCertificate
        | Method::CatalogSyncAsk
        | Method::SitesLink => peer::GroupMessage { payload: payload(random) }.encode_to_vec(),
        Method::PeerRenewCertificateFor => {
            let (csr, sealing_key) = (payload(random), random.bytes(NOISE_BYTES_MAX));
            let request = Some(peer::RenewCertificateRequest { csr, sealing_key });
            peer::RenewCertificateForRequest { node: vec![7; 16], request }.encode_to_vec()
        }
        Method::PeerReadOutput => {
            let after = vec![peer::OutputPosition { node: id(), position: 7 }];
            peer::ReadOutputRequest { job: id(), after, progress: false }.encode_to_vec()
        }
        Method::PeerKeepOutput => {
            let parts = br#"{"position":1,"startedMs":1,"path":"/a","stream":"stdout","text":"x"}"#.to_vec();
            peer::KeepOutputRequest { job: id(), parts }.encode_to_vec()
        }
        Method::PeerKeepFile => peer::FilePart {
            obsolete: Vec::new(),
            job: id(),
            sha256: vec![7; 32],
            keep_ms: Some(7),
            content: payload(random),
        }
        .encode_to_vec(),
        Method::PeerFindFiles => peer::FindFilesRequest { jobs: vec![id()], sha256: vec![vec![7; 32]] }.encode_to_vec(),
        Method::PeerReadFile => {
            peer::ReadFileRequest { jobs: vec![id()], sha256: vec![7; 32], offset: 7 }.encode_to_vec()
        }
        Method::SitesRelay | Method::SitesDeliver => {
            let topic = peer::SiteMessageTopic::Client.into();
            peer::SiteMessage { site, topic, payload: payload(random) }.encode_to_vec()
        }
        // A task has a UUID, so these start none.
        Method::BackupCreateBackup => v1::CreateBackupRequest { id: job, to: site }.encode_to_vec(),
        Method::BackupExportBackup => v1::ExportBackupRequest { id: job, ..Default::default() }.encode_to_vec(),
        Method::BackupGetBackupPart | Method::BackupPutBackupPart => {
            v1::GetBackupPartRequest { id: job, offset: 7 }.encode_to_vec()
        }
        Method::BackupEndBackupExport
        | Method::BackupVerifyBackup
        | Method::BackupImportBackup
        | Method::BackupGetBackupTask => v1::GetBackupTaskRequest { id: job }.encode_to_vec(),
        Method::BackupListBackups | Method::BackupListBackupFiles | Method::BackupReleaseRestore => Vec::new(),
        // These requests have no fields.
        Method::FleetListNodes
        | Method::FleetListSites
        | Method::FleetListTokens
        | Method::FleetListKeys
        | Method::FleetListRoles
        | Method::FleetListUsers
        | Method::FleetGetStatus
        | Method::FleetListSubscriptions
        | Method::PeerGetKeyring
        | Method::SitesGetKnownSites => Vec::new(),
    }
}

/// Random bytes after a valid format byte.
fn payload(random: &mut Random) -> Vec<u8> {
    [&[FORMAT], random.bytes(NOISE_BYTES_MAX).as_slice()].concat()
}

/// Sends `throws` messages to `path`, alternately random bytes and damaged copies of `real`. Each must get a response.
async fn throw(channel: &Channel, path: &str, real: &[u8], random: &mut Random, throws: usize) {
    for number in 0..throws {
        let message = if number % 2 == 0 { random.bytes(NOISE_BYTES_MAX) } else { random.mutated(real) };
        let body = if number % 16 == 15 { message.clone() } else { raw::frame(&message) };
        let answer = raw::post(channel, path, raw::GRPC, body).await;
        let is_silent = answer.as_ref().is_err_and(|error| error.kind == ErrorKind::DeadlineExceeded);
        assert!(!is_silent, "{path} does not answer {message:?}");
    }
}

pub(crate) async fn of_clients(cluster: &Cluster, random: &mut Random, throws: usize) {
    let tls = ClientTls::new(Trust::Shown);
    let channel = raw::channel(&tls, ALPN_CLIENT, &cluster.nodes[0].endpoint()).await.expect("anyone may connect");
    for method in Method::ALL.iter().filter(|method| method.rules().access != Access::Node) {
        let real = valid_message(*method, random);
        throw(&channel, method.path(), &real, random, throws).await;
    }
}

pub(crate) async fn of_nodes(cluster: &Cluster, random: &mut Random, throws: usize) {
    let node = &cluster.nodes[0];
    let certificate = Some(raw::certificate_of_node(&node.data_dir));
    let tls = ClientTls { certificate, ..ClientTls::new(Trust::Shown) };
    let channel = raw::channel(&tls, ALPN_PEER, &node.endpoint()).await.expect("a node may connect");
    for method in Method::ALL.iter().filter(|method| method.rules().access == Access::Node) {
        for _ in 0..throws {
            let real = valid_message(*method, random);
            throw(&channel, method.path(), &real, random, 2).await;
        }
    }
}
