//! Every RPC, which team alpha calls about the objects of team beta. An RPC without a row fails the test.

use bytes::Bytes;
use fleet_core::{Error, ErrorKind, JobId};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::status::error_of;
use fleet_protocol::tls::{ALPN_CLIENT, ClientTls, Trust};
use http_body_util::{BodyExt, Full};
use prost::Message;
use serde_json::json;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::Request;
use tonic::transport::Channel;

use super::fixture::{PRIVATE, Teams, submitted};
use crate::harness::cluster::Cluster;
use crate::harness::jobs::JOB_BOUND;
use crate::harness::raw;
use crate::harness::tool::words;
use crate::harness::wait::until;

/// The methods about the whole site, and those between nodes. A team may not call them at all.
const CLOSED: &str = "
    FleetDrainNode FleetRemoveNode FleetRemoveSite FleetRecoverSite FleetCreateToken FleetListTokens
    FleetRevokeToken FleetCreateKey FleetListKeys FleetRevokeKey FleetRotateKey FleetPutRole FleetDeleteRole
    FleetPutUser FleetListUsers FleetPutPolicy FleetListPolicies FleetDeletePolicy FleetListAudit FleetVerifyAudit
    FleetPublishEvent FleetPublishEvents FleetListEvents FleetSubscribe FleetListSubscriptions FleetPutTrigger
    FleetListTriggers FleetControlTrigger FleetFireTrigger OutboxList OutboxAbandon OutboxRecall AlertsListAlerts
    AlertsListAlertRules AlertsGetAlertSamples AlertsSilenceAlerts AlertsUnsilenceAlerts AlertsTestAlertReceivers
    AlertsNotify AlertsAnnounce AlertsOpenIncident AlertsListIncidents AlertsChangeIncident BackupCreateBackup
    BackupExportBackup BackupGetBackupPart BackupEndBackupExport BackupPutBackupPart BackupVerifyBackup
    BackupImportBackup BackupGetBackupTask BackupListBackups BackupListBackupFiles BackupReleaseRestore
    AlertsPutReceiver AlertsDeleteReceiver AlertsPutFailureRule AlertsListFailureRules AlertsDeleteFailureRule
    BackupPutBackupPlan BackupDeleteBackupPlan
    DiagnosticsGetConfig DiagnosticsGetConfigDiff DiagnosticsReloadConfig DiagnosticsGetNodeDiagnostics
    LogsListNodeLogs LogsArchiveLogs MaintenanceStartPause MaintenanceEndPause MaintenanceRestartNode MaintenanceStopNode
    MaintenanceConfirmTime MaintenanceSetPatience
    MaintenanceIsolateNode MonitorGetSecurityReport MonitorGetPerformance MonitorListStreams
    MonitorListRunEvents SchemasPublishContract SchemasDeleteContract
    SecretsSetSecret SecretsRotateSecret SecretsListSecrets SecretsDeleteSecret PeerGroup PeerHeartbeats PeerWork
    PeerRenewCertificate PeerRenewCertificateFor PeerGetKeyring PeerReadOutput PeerKeepOutput PeerKeepAudit
    PeerKeepFile PeerFindFiles PeerReadFile CatalogSyncAsk SitesLink SitesRelay SitesDeliver SitesGetKnownSites
    FleetPutGrant FleetListGrants FleetDeleteGrant FleetPreviewObjectWithSecret SecretValuesOpenConnection
    SecretValuesOpenSecret ReplicasReportReplicas ReplicasOpenReplicaSecrets ReplicasAskAboutReplicas";

/// The service of beta.
const SERVICE: &str = "{name: beta, services: {bills: {command: [sleep, '9'], deploy: {replicas: 0}}}}";

/// Its connector.
const CONNECTOR: &str = "{name: bills, connection: {url: 'https://bills.test'}, operations: {}}";

/// The first commit of its graph.
const NODE: &str = r#"[{"op":"add-node","nodeId":"a"}]"#;

/// What alpha gets for a request.
enum Row {
    /// A refusal, because the request names an object of beta.
    Foreign(Vec<u8>),
    /// A response without the objects of beta, which a caller without a scope gets.
    Filtered(Vec<u8>),
    /// A response without data of any team.
    Shared(Vec<u8>),
    /// An error, because the request must prove a right of its own.
    Unproven,
}

/// The objects of beta. Its queue, its schedule and its workflow are called `bills`.
struct Objects {
    /// A job that waits for an approval.
    job: String,
    batch: String,
    workflow: Vec<u8>,
}

pub(super) async fn connect(teams: &Teams) -> Channel {
    let endpoint = teams.cluster.nodes[teams.node].endpoint();
    raw::channel(&ClientTls::new(Trust::Shown), ALPN_CLIENT, &endpoint).await.expect("anyone may connect")
}

/// Calls `method` with an API key, and returns the bytes of the response as text.
pub(super) async fn call(channel: &Channel, method: Method, key: &str, message: &[u8]) -> Result<String, Error> {
    let mut channel = channel.clone();
    std::future::poll_fn(|context| channel.poll_ready(context)).await.expect("the node is up");
    let request = Request::post(format!("http://node{}", method.path()))
        .header("content-type", raw::GRPC)
        .header("te", "trailers")
        .header("authorization", format!("Bearer {key}"))
        .body(Body::new(Full::new(Bytes::from(raw::frame(message)))))
        .expect("it is a request");
    let (head, body) = channel.call(request).await.expect("the node responds").into_parts();
    let body = tokio::time::timeout(raw::RESPONSE_BOUND, body.collect()).await.expect("the response ends");
    let body = body.map_err(|status| error_of(&status))?;
    let status = Status::from_header_map(&head.headers).or_else(|| body.trailers().and_then(Status::from_header_map));
    match status.expect("the response has a status") {
        status if status.code() == tonic::Code::Ok => Ok(String::from_utf8_lossy(&body.to_bytes()).into_owned()),
        status => Err(error_of(&status)),
    }
}

fn foreign(request: &impl Message) -> Row {
    Row::Foreign(request.encode_to_vec())
}

fn new_id() -> Vec<u8> {
    JobId::generate().as_bytes().to_vec()
}

fn about_jobs(method: Method, beta: &Objects) -> Option<Vec<Row>> {
    let (job, workflow) = (beta.job.clone(), beta.workflow.clone());
    Some(vec![match method {
        Method::FleetSubmit => foreign(&v1::SubmitRequest { job_id: new_id(), workflow, ..Default::default() }),
        Method::FleetGetJob => foreign(&v1::GetJobRequest { job, ..Default::default() }),
        Method::FleetListJobs => {
            Row::Filtered(v1::ListJobsRequest { contents: true, ..Default::default() }.encode_to_vec())
        }
        Method::FleetWatchJob => foreign(&v1::WatchJobRequest { job, ..Default::default() }),
        Method::FleetGetJournal => foreign(&v1::GetJournalRequest { job, ..Default::default() }),
        Method::FleetGetLiveLogs => foreign(&v1::GetLiveLogsRequest { job, ..Default::default() }),
        Method::FleetListJobFiles => foreign(&v1::ListJobFilesRequest { job, ..Default::default() }),
        Method::FleetGetJobFile => foreign(&v1::GetJobFileRequest { job, file: "1.1".to_owned(), offset: 0 }),
        Method::FleetControlJob => {
            foreign(&v1::ControlJobRequest { job, action: v1::JobAction::Cancel.into(), ..Default::default() })
        }
        Method::FleetDeleteJob => foreign(&v1::DeleteJobRequest { job }),
        Method::FleetSendToJob => foreign(&v1::SendToJobRequest { job, ..Default::default() }),
        Method::FleetRetryJob => foreign(&v1::RetryJobRequest { job, new_job_id: new_id(), ..Default::default() }),
        Method::FleetCorrectJobs | Method::FleetPreviewRetries => foreign(&fleet_protocol::retries::request(
            job,
            v1::RetryOptions { input: b"{}".to_vec(), ..Default::default() },
        )),
        Method::FleetChangeJobs => foreign(&v1::ChangeJobsRequest {
            jobs: vec![job],
            action: v1::JobsAction::Cancel.into(),
            ..Default::default()
        }),
        Method::FleetListApprovals => {
            let one = foreign(&v1::ListApprovalsRequest { approval: job, ..Default::default() });
            return Some(vec![one, Row::Filtered(Vec::new())]);
        }
        Method::FleetDecideApproval => foreign(&v1::DecideApprovalRequest { approval: job, ..Default::default() }),
        Method::FleetClaimJob => {
            let namespaces = vec!["beta".to_owned()];
            foreign(&v1::ClaimJobRequest { worker: "pc".to_owned(), namespaces, ..Default::default() })
        }
        Method::FleetControlLease => foreign(&v1::ControlLeaseRequest { job, ..Default::default() }),
        _ => return None,
    }])
}

fn about_objects(method: Method, beta: &Objects) -> Option<Vec<Row>> {
    let (namespace, name, workflow) = ("beta".to_owned(), "bills".to_owned(), beta.workflow.clone());
    let version = "1.0.0".to_owned();
    Some(vec![match method {
        Method::FleetPutQueue => foreign(&v1::PutQueueRequest { name, ..Default::default() }),
        Method::FleetListQueues | Method::CatalogListWorkflows => Row::Filtered(Vec::new()),
        Method::FleetControlQueue => foreign(&v1::ControlQueueRequest { name, action: v1::QueueAction::Pause.into() }),
        Method::FleetGetItemSchema => foreign(&v1::GetItemSchemaRequest { queue: name }),
        Method::FleetListBatches => {
            Row::Filtered(v1::ListBatchesRequest { queue: name, page: String::new(), within: None }.encode_to_vec())
        }
        Method::FleetListRows => {
            foreign(&v1::ListRowsRequest { queue: name, batch: beta.batch.clone(), ..Default::default() })
        }
        Method::FleetAddJobs | Method::FleetCorrectRows => {
            let items = vec![v1::JobItem { job_id: new_id(), ..Default::default() }];
            let request = v1::AddJobsRequest { queue: name, items, ..Default::default() };
            return Some(vec![foreign(&request), foreign(&v1::AddJobsRequest { workflow, ..request })]);
        }
        Method::FleetPutSchedule => {
            let new = v1::PutScheduleRequest { name: "new".to_owned(), workflow, create: true, ..Default::default() };
            return Some(vec![foreign(&new), foreign(&v1::PutScheduleRequest { name, ..Default::default() })]);
        }
        Method::FleetListSchedules => {
            let one = foreign(&v1::ListSchedulesRequest { name, definition: true, ..Default::default() });
            return Some(vec![one, Row::Filtered(Vec::new())]);
        }
        Method::FleetControlSchedule => foreign(&v1::ControlScheduleRequest {
            name,
            action: v1::ScheduleAction::Trigger.into(),
            job_id: new_id(),
            ..Default::default()
        }),
        Method::FleetListTicks => foreign(&v1::ListTicksRequest { schedule: name, ..Default::default() }),
        Method::CatalogDeploy => foreign(&v1::DeployRequest { files: vec![workflow], ..Default::default() }),
        Method::CatalogGetWorkflow => foreign(&v1::GetWorkflowRequest { namespace, name, version, confirmed: false }),
        Method::CatalogDeleteWorkflow => foreign(&v1::DeleteWorkflowRequest { namespace, name, version }),
        _ => return None,
    }])
}

fn about_services(method: Method) -> Option<Vec<Row>> {
    let (service, open) = ("beta/bills".to_owned(), "open".to_owned());
    Some(match method {
        Method::ServicesDeployServices => {
            let deploy = |text: &str, within: &[&str]| {
                let file = Some(v1::ServiceFile { name: String::new(), content: text.into() });
                foreign(&v1::DeployServicesRequest {
                    file,
                    within: within.iter().map(|name| (*name).to_owned()).collect(),
                    ..Default::default()
                })
            };
            let image = v1::DeployServicesRequest { service, image: "x".to_owned(), ..Default::default() };
            vec![deploy(SERVICE, &[]), deploy(SERVICE, &["beta"]), foreign(&image)]
        }
        Method::ServicesListServices => {
            vec![foreign(&v1::ListServicesRequest { service, ..Default::default() }), Row::Filtered(Vec::new())]
        }
        Method::ServicesControlService => {
            vec![foreign(&v1::ControlServiceRequest { service, action: "remove".to_owned(), ..Default::default() })]
        }
        Method::ServicesSetScaling => {
            vec![foreign(&v1::SetScalingRequest { off: vec![service], ..Default::default() })]
        }
        Method::ServicesGetServiceLogs => vec![foreign(&v1::GetServiceLogsRequest { service, ..Default::default() })],
        Method::ServicesGetServiceFile => vec![foreign(&v1::GetServiceFileRequest { service, ..Default::default() })],
        Method::ServicesSetBreaker => {
            let targets = [(service, ""), ("*".to_owned(), ""), (String::new(), "bank.test")];
            let request = |(service, host): (String, &str)| v1::SetBreakerRequest {
                service,
                host: host.to_owned(),
                action: open.clone(),
                ..Default::default()
            };
            targets.map(|target| foreign(&request(target))).into()
        }
        Method::ServicesListBreakers => vec![Row::Filtered(Vec::new())],
        _ => return None,
    })
}

fn about_connections(method: Method) -> Option<Vec<Row>> {
    let name = "beta/bills".to_owned();
    let named = foreign(&v1::ConnectionRequest { name: name.clone(), within: Vec::new() });
    Some(vec![match method {
        Method::ConnectionsListConnections | Method::ConnectionsListConnectors => {
            return Some(vec![named, Row::Filtered(Vec::new())]);
        }
        Method::ConnectionsDeleteConnection | Method::ConnectionsDeleteConnector => named,
        Method::ConnectionsPutConnection => foreign(&v1::PutConnectionRequest { name, ..Default::default() }),
        Method::ConnectionsBeginSignIn => foreign(&v1::BeginSignInRequest { name, ..Default::default() }),
        Method::ConnectionsFinishSignIn => foreign(&v1::FinishSignInRequest { name, ..Default::default() }),
        Method::ConnectionsDeployConnector => foreign(&v1::DeployConnectorRequest {
            namespace: "beta".to_owned(),
            file: CONNECTOR.to_owned(),
            within: Vec::new(),
        }),
        _ => return None,
    }])
}

fn about_graphs(method: Method) -> Option<Vec<Row>> {
    let (graph, within) = ("beta/a/b/bills".to_owned(), vec!["beta".to_owned()]);
    Some(match method {
        Method::GraphsCommitGraph => {
            let request = v1::CommitGraphRequest { graph, mutations: NODE.into(), ..Default::default() };
            vec![foreign(&request), foreign(&v1::CommitGraphRequest { within, ..request })]
        }
        Method::GraphsSetGraphTag | Method::GraphsDeleteGraphTag | Method::GraphsListGraphTags => {
            vec![foreign(&v1::GraphTagRequest { graph, tag: "v1".to_owned(), ..Default::default() })]
        }
        Method::GraphsDeleteGraph => vec![foreign(&v1::DeleteGraphRequest { graph, within: Vec::new() })],
        Method::GraphsListGraphs => vec![Row::Filtered(Vec::new())],
        Method::GraphsListGraphCommits => vec![foreign(&v1::ListGraphCommitsRequest { graph, ..Default::default() })],
        Method::GraphsListGraphEvents => {
            vec![foreign(&v1::ListGraphEventsRequest { graph, ..Default::default() }), Row::Filtered(Vec::new())]
        }
        Method::GraphsGetGraphItems => {
            vec![foreign(&v1::GetGraphItemsRequest { graph, query: "sample".to_owned(), ..Default::default() })]
        }
        _ => return None,
    })
}

fn about_state(method: Method) -> Option<Vec<Row>> {
    let namespace = "beta".to_owned();
    Some(match method {
        Method::FleetListOwnerships | Method::StateListVariables => vec![Row::Filtered(Vec::new())],
        Method::StatePutVariable => vec![foreign(&v1::PutVariableRequest { namespace, ..Default::default() })],
        Method::FleetPutOwnership => {
            ["variable/beta/bills", "workflow/beta/bills:1.0.0", "queue/bills", "schedule/bills", "trigger/bills"]
                .map(|object| foreign(&v1::Ownership { object: object.to_owned(), ..Default::default() }))
                .into()
        }
        Method::FleetPreviewObject => {
            let bills = v1::PreviewObjectRequest { name: "bills".to_owned(), ..Default::default() };
            vec![
                foreign(&v1::PreviewObjectRequest { schedule: Some(Default::default()), ..bills.clone() }),
                foreign(&v1::PreviewObjectRequest { trigger: Some(Default::default()), ..bills }),
            ]
        }
        Method::StateListState => {
            let request = v1::ListStateRequest { namespaces: vec![namespace], ..Default::default() };
            vec![foreign(&request), Row::Filtered(Vec::new())]
        }
        Method::StateChangeState => vec![foreign(&v1::ChangeStateRequest { namespace, ..Default::default() })],
        _ => return None,
    })
}

fn about_the_fleet(method: Method) -> Option<Vec<Row>> {
    if method == Method::MonitorGetReport {
        let counts = v1::GetReportRequest { jobs_only: true, ..Default::default() };
        let of_beta = v1::GetReportRequest { namespaces: vec!["beta".to_owned()], ..counts.clone() };
        return Some(vec![Row::Foreign(Vec::new()), foreign(&of_beta), Row::Shared(counts.encode_to_vec())]);
    }
    Some(vec![match method {
        Method::FleetListNodes
        | Method::FleetListSites
        | Method::FleetListRoles
        | Method::SchemasListContracts
        | Method::FleetGetProvider
        | Method::FleetGetCaller
        | Method::FleetGetStatus
        | Method::FleetRunDoctor
        | Method::CatalogCheckFiles
        | Method::AlertsGetAnnouncement
        | Method::MaintenanceGetPause
        | Method::MaintenanceGetSiteTiming
        | Method::MaintenanceGetCommandVersions => Row::Shared(Vec::new()),
        Method::MaintenanceGetNodeProcess | Method::MaintenanceGetNodeLoad | Method::MaintenanceGetNodeChecks => {
            Row::Shared(v1::NamedNode { node: "node-1".to_owned() }.encode_to_vec())
        }
        Method::MonitorGetHealth => Row::Shared(v1::GetHealthRequest { all: true }.encode_to_vec()),
        Method::FleetLogIn | Method::FleetLogOut | Method::FleetChangePassword | Method::AdmissionJoin => Row::Unproven,
        _ => return None,
    }])
}

fn is_closed(method: Method) -> bool {
    CLOSED.split_whitespace().any(|name| name == format!("{method:?}"))
}

fn rows(method: Method, beta: &Objects) -> Option<Vec<Row>> {
    about_jobs(method, beta)
        .or_else(|| about_objects(method, beta))
        .or_else(|| about_services(method))
        .or_else(|| about_graphs(method))
        .or_else(|| about_connections(method))
        .or_else(|| about_state(method))
        .or_else(|| about_the_fleet(method))
}

#[test]
fn every_rpc_has_a_row() {
    let beta = Objects { job: String::new(), batch: String::new(), workflow: Vec::new() };
    let wrong: Vec<_> =
        Method::ALL.iter().filter(|method| is_closed(**method) == rows(**method, &beta).is_some()).collect();
    assert!(wrong.is_empty(), "these methods need exactly one row: {wrong:?}");
}

async fn create_objects(teams: &Teams) -> Objects {
    let file = teams.file("beta/bills", &json!({ "call": "approval", "with": { "title": PRIVATE } }));
    teams.beta.must(&["workflow", "deploy", &file]).await;
    teams.admin.must(&words("queue create bills --workflow beta/bills")).await;
    teams.beta.must(&words("schedule create bills beta/bills --every 1d --queue bills")).await;
    let deployed = teams.beta.run_with(&words("service deploy -"), SERVICE.as_bytes()).await;
    assert_eq!(deployed.code, Some(0), "{deployed:?}");
    teams.beta.must(&words("state set beta bills 1")).await;
    let folder = crate::operations::folders::Checkout::new(&teams.cluster, &teams.beta, "folder");
    folder.write("fleet.yaml", "name: bills\nvariables: {beta: {bills: 1}}");
    folder.apply("").await;
    teams.beta.must(&words("breaker set bills")).await;
    teams.beta.run_with(&words("connector deploy - --namespace beta -o json"), CONNECTOR.as_bytes()).await.json(0);
    teams.beta.must(&words("connection create beta/bills --type bills --set auth=none")).await;
    teams.beta.run_with(&words("graph create - -g beta/a/b/bills"), NODE.as_bytes()).await.json(0);
    let job = submitted(&teams.beta, &format!(r#"submit {file} --queue bills --input {{"iban":"{PRIVATE}"}}"#)).await;
    teams.until(&job, "awaiting_approval").await;
    let added = teams
        .beta
        .run_with(&words("queue add bills --data - --not-before 1d -o json"), b"iban,sum\nDE1,2\n")
        .await
        .json(0);
    let batch = added["batchId"].as_str().expect("the rows form a batch").to_owned();
    Objects { job, batch, workflow: std::fs::read(file).expect("it exists") }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_rpc_reaches_another_team() {
    let mut cluster = Cluster::new_secured("teams-calls", 4);
    let config = cluster.write_config("robot: {allow: {shell: true}}");
    for _ in 0..2 {
        cluster.add_node(&["--config", &config]).await;
    }
    let teams = Teams::of(cluster).await;
    let (beta, channel) = (create_objects(&teams).await, connect(&teams).await);
    let unlimited = teams.admin.create_key("ops", &words("--role operator")).await;
    for method in Method::ALL.iter().copied() {
        let as_alpha = async |message: &[u8]| call(&channel, method, &teams.alpha_key, message).await;
        let without_beta = async |message: &[u8]| {
            let response = as_alpha(message).await.unwrap_or_else(|error| panic!("{method:?}: {error}"));
            assert!(!response.contains("beta") && !response.contains(&beta.job), "{method:?}: {response}");
        };
        if is_closed(method) {
            let kind = as_alpha(&[]).await.expect_err(method.path()).kind;
            assert_eq!(kind, ErrorKind::PermissionDenied, "{method:?}");
        }
        for row in rows(method, &beta).unwrap_or_default() {
            match row {
                Row::Foreign(message) => {
                    let error = as_alpha(&message).await.expect_err(method.path());
                    assert!(error.message.contains("outside your scope"), "{method:?}: {error}");
                }
                Row::Filtered(message) => {
                    without_beta(&message).await;
                    let whole = call(&channel, method, &unlimited, &message)
                        .await
                        .unwrap_or_else(|error| panic!("{method:?}: {error}"));
                    assert!(whole.contains("beta"), "{method:?}: {whole}");
                }
                Row::Shared(message) => without_beta(&message).await,
                Row::Unproven => drop(as_alpha(&[]).await.expect_err(method.path())),
            }
        }
    }
    let jobs = teams.beta.json(&words("job list")).await["jobs"].take();
    assert!(jobs.as_array().is_some_and(|jobs| jobs.len() == 2) && jobs[1]["state"] == "awaiting_approval", "{jobs}");
}

#[tokio::test(flavor = "multi_thread")]
async fn team_gets_the_counts_of_its_own_jobs() {
    let teams = Teams::start("counts", 1).await;
    for (caller, workflow) in [(&teams.beta, "beta/bills"), (&teams.alpha, "alpha/orders")] {
        teams.until(&teams.submit(caller, workflow, &json!({ "set": { "a": 1 } })).await, "completed").await;
    }
    let channel = connect(&teams).await;
    let request = v1::GetReportRequest { jobs_only: true, ..Default::default() }.encode_to_vec();
    until("the job of alpha is counted", JOB_BOUND, || async {
        let report = call(&channel, Method::MonitorGetReport, &teams.alpha_key, &request).await.expect("it is allowed");
        assert!(!report.contains("beta"), "{report}");
        if report.contains("alpha/orders") { Ok(()) } else { Err(report) }
    })
    .await;

    let shown = teams.alpha.must(&["report"]).await;
    assert!(shown.contains("1 completed") && shown.contains("alpha/orders"), "{shown}");
    assert!(!shown.contains("beta") && !shown.contains("queue"), "{shown}");
}
