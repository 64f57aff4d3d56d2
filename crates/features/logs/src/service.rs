//! The gRPC service. The called node reads its own files and asks the other nodes of its site, so it needs no leader.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Clock, Error, ErrorKind, JobId, NodeId, SystemClock, Timestamp};
use fleet_gateway::Gateway;
use fleet_gateway::route::with_request;
use fleet_model::jobs::listing;
use fleet_model::jobs::listing::Found;
use fleet_protocol::node_logs;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::logs_client::LogsClient;
use fleet_protocol::pb::v1::logs_rpc;
use fleet_protocol::status::status_of;
use fleet_site_access::{Site, nodes, not_found, read_failed};
use regex::RegexBuilder;
use tokio::sync::Semaphore;
use tonic::{Request, Response, Status};

use crate::files::Query;
use crate::{Level, Logs, files};

/// Time for a node to respond. It is shorter than the deadline of a call from another site.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(3_500);
/// Searches that read the files at the same time.
const SEARCHES_MAX: usize = 2;
/// Memory of a compiled pattern.
const PATTERN_BYTES_MAX: usize = 1024 * 1024;

/// The service.
struct LogsService {
    site: Site,
    node: String,
    logs: Logs,
    searches: Arc<Semaphore>,
    archiving: Arc<Semaphore>,
}

impl LogsService {
    /// The nodes of the site by name: all, or the one called `wanted`.
    fn nodes(&self, wanted: &str) -> Result<Vec<(String, NodeId)>, Error> {
        let own = self.site.group().node();
        let others = self.site.nodes()?.into_iter().filter(|node| node.id != own);
        // The state of a node that is joining does not list it yet.
        let all = others.map(|node| (node.profile.name, node.id)).chain([(self.node.clone(), own)]);
        let mut nodes: Vec<_> = all.filter(|(name, _)| wanted.is_empty() || name == wanted).collect();
        nodes.sort();
        Ok(nodes)
    }

    async fn search_site(&self, mut request: v1::ListNodeLogsRequest) -> Result<v1::ListNodeLogsResponse, Error> {
        query_of(&request, &self.node)?;
        if !request.job.is_empty() {
            let Some(job) = self.find_job(&request.job).await? else { return Ok(v1::ListNodeLogsResponse::default()) };
            request.job = job.to_string();
        }
        let request = &request;
        let parts = nodes::each(self.nodes(&request.node)?, |(name, node)| async move {
            let response = if node == self.site.group().node() {
                self.search_here(request).await
            } else {
                nodes::ask(&self.site, node, RESPONSE_TIMEOUT, LogsClient::list_node_logs, request.clone()).await
            };
            response.unwrap_or_else(|error| node_logs::failed(self.site.name(), &name, &error))
        });
        Ok(node_logs::merge(request, parts.await))
    }

    /// The job with this id or prefix. The log of a job can outlive its record, so a whole id is not looked up.
    async fn find_job(&self, text: &str) -> Result<Option<JobId>, Error> {
        if let Ok(job) = text.parse() {
            return Ok(Some(job));
        }
        let state = self.site.whole_state()?;
        match state.read(|state| listing::find(state, text).map_err(read_failed)).await? {
            Found::None => Ok(None),
            Found::One(job) => Ok(Some(job)),
            Found::Several => Err(invalid("several jobs begin with this text").with_next_step("Give more of the id.")),
        }
    }

    async fn search_here(&self, request: &v1::ListNodeLogsRequest) -> Result<v1::ListNodeLogsResponse, Error> {
        let (query, setup) = (query_of(request, &self.node)?, self.logs.setup().borrow().clone());
        let (folder, site, node) = (setup.folder(), self.site.name().to_owned(), self.node.clone());
        let mut source = v1::NodeLogSource { site, node, warnings: self.logs.warnings(), ..Default::default() };
        if !setup.outputs.has_files {
            source.warnings.push("it writes no log files, because `log.files` is false".to_owned());
        }
        let mut response = v1::ListNodeLogsResponse::default();
        match on_disk(&self.searches, "read the log files", move || files::search(&folder, &query)).await {
            Ok(found) => {
                let line = |entry: crate::Entry| v1::NodeLogLine {
                    at_ms: entry.at.0,
                    level: entry.level.as_str().to_ascii_lowercase(),
                    site: source.site.clone(),
                    node: source.node.clone(),
                    job: entry.job().map(|job| job.to_string()).unwrap_or_default(),
                    target: entry.target,
                    message: entry.text,
                };
                (response.lines, response.has_more) = (found.entries.into_iter().map(line).collect(), found.has_more);
                source.position = Some(found.position);
                source.warnings.extend(found.warning);
            }
            Err(error) => source.warnings.push(chain(&error)),
        }
        response.sources.push(source);
        Ok(response)
    }

    async fn archive_site(&self, request: &v1::ArchiveLogsRequest) -> Result<Vec<v1::LogArchive>, Error> {
        let nodes = self.nodes(&request.node)?;
        if nodes.is_empty() {
            return Err(not_found("node", &request.node));
        }
        let archives = nodes::each(nodes, |(name, node)| async move {
            let archives = if node == self.site.group().node() {
                self.archive_here(request).await
            } else {
                let response =
                    nodes::ask(&self.site, node, RESPONSE_TIMEOUT, LogsClient::archive_logs, request.clone()).await;
                response.map(|response| response.archives)
            };
            let failed =
                |error| v1::LogArchive { node: name, problem: node_logs::problem(&error), ..Default::default() };
            archives.unwrap_or_else(|error| vec![failed(error)])
        });
        Ok(archives.await.concat())
    }

    async fn archive_here(&self, request: &v1::ArchiveLogsRequest) -> Result<Vec<v1::LogArchive>, Error> {
        let (setup, older_than) = (self.logs.setup().borrow().clone(), Duration::from_millis(request.older_than_ms));
        let work = move || files::archive(&setup, older_than, SystemClock.now());
        let mut archive = v1::LogArchive { node: self.node.clone(), ..Default::default() };
        if let Some(archived) = on_disk(&self.archiving, "archive the log files", work).await? {
            (archive.file, archive.bytes) = (archived.path.display().to_string(), archived.bytes);
            (archive.files, archive.has_more) = (archived.files.try_into().unwrap_or(u32::MAX), archived.has_more);
            tracing::info!(file = archive.file, files = archive.files, "old log files were archived");
        }
        Ok(vec![archive])
    }
}

/// Serves the `logs` of the node called `node`, and exports the traces of jobs.
pub fn install(gateway: &mut Gateway, site: Site, node: String, logs: Logs) {
    gateway.spawn(crate::traces::run(site.clone(), logs.clone()));

    let searches = Arc::new(Semaphore::new(SEARCHES_MAX));
    let archiving = Arc::new(Semaphore::new(1));
    gateway
        .feature(Arc::new(LogsService { site, node, logs, searches, archiving }))
        .add(with_request(logs_rpc::LIST_NODE_LOGS, list_node_logs))
        .add(with_request(logs_rpc::ARCHIVE_LOGS, archive_logs));
}

async fn list_node_logs(
    service: &LogsService,
    request: Request<v1::ListNodeLogsRequest>,
) -> Result<Response<v1::ListNodeLogsResponse>, Status> {
    let response = if nodes::is_for_this_node(&request) {
        service.search_here(request.get_ref()).await
    } else {
        service.search_site(request.into_inner()).await
    };
    response.map(Response::new).map_err(|error| status_of(&error))
}

async fn archive_logs(
    service: &LogsService,
    request: Request<v1::ArchiveLogsRequest>,
) -> Result<Response<v1::ArchiveLogsResponse>, Status> {
    let archives = if nodes::is_for_this_node(&request) {
        service.archive_here(request.get_ref()).await
    } else {
        service.archive_site(request.get_ref()).await
    };
    archives.map(|archives| Response::new(v1::ArchiveLogsResponse { archives })).map_err(|error| status_of(&error))
}

/// The search of `request` in the files of `node`.
fn query_of(request: &v1::ListNodeLogsRequest, node: &str) -> Result<Query, Error> {
    let level = if request.level.is_empty() { Some(Level::Trace) } else { Level::from_word(&request.level) };
    let level = level.ok_or_else(|| {
        invalid("the level is unknown").with_next_step("Use trace, debug, info, warn (warning) or error (critical).")
    })?;
    let compile = || RegexBuilder::new(&request.grep).case_insensitive(true).size_limit(PATTERN_BYTES_MAX).build();
    let pattern = (!request.grep.is_empty()).then(compile).transpose().map_err(|error| {
        // The earlier lines repeat the pattern.
        let cause = error.to_string().lines().last().unwrap_or_default().replace("error: ", "");
        invalid(&format!("the regular expression is invalid: {cause}"))
            .with_next_step("Write a backslash before characters such as ( [ * + to search for them.")
    })?;
    if request.limit > node_logs::LINES_MAX {
        return Err(invalid(&format!("the limit is {} lines", node_logs::LINES_MAX)));
    }
    let after = request.after.get(node).copied();
    let since = Timestamp(if after.is_some() { 0 } else { request.since_ms });
    let (job, limit) = (request.job.parse().ok(), node_logs::limit(request));
    Ok(Query { job, level, since, pattern, after, limit, wants_first: request.follow })
}

fn invalid(reason: &str) -> Error {
    Error::new(ErrorKind::InvalidInput, format!("search the logs: {reason}"))
}

/// Runs `work` on a blocking thread with one of the `permits`. Started work continues after a timeout, and keeps its permit.
async fn on_disk<T: Send + 'static>(
    permits: &Arc<Semaphore>,
    operation: &str,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, Error> {
    let done = async {
        let permit = Arc::clone(permits).acquire_owned().await.map_err(io::Error::other)?;
        tokio::task::spawn_blocking(move || {
            let _permit = permit;
            work()
        })
        .await?
    };
    match tokio::time::timeout(RESPONSE_TIMEOUT, done).await {
        Ok(result) => {
            result.map_err(|source: io::Error| Error::new(ErrorKind::Internal, operation).with_source(source))
        }
        Err(_) => {
            Err(Error::new(ErrorKind::DeadlineExceeded, format!("{operation}: not done after {RESPONSE_TIMEOUT:?}")))
        }
    }
}
