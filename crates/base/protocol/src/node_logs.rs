//! Combines the logs of several nodes and sites into one response.
//!
//! Invariant: a response that follows the logs has a node's position only together with all its lines up to there.

use std::collections::HashMap;

use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind};
use futures_util::stream::{self, StreamExt};
use prost::Message;

use crate::pb::v1::{self, ListNodeLogsRequest, ListNodeLogsResponse};

/// Most sites that are read at the same time. Each may need a new link.
const SITES_AT_ONCE: usize = 16;

/// The highest limit of a search.
pub const LINES_MAX: u32 = 5_000;
/// The limit of a search that names none.
pub const LINES_DEFAULT: u32 = 100;
/// Size of the lines in a response, unless they are those of one node.
const RESPONSE_BYTES_MAX: usize = 2 * 1024 * 1024;

/// The number of lines that `request` asks for.
pub fn limit(request: &ListNodeLogsRequest) -> usize {
    (if request.limit == 0 { LINES_DEFAULT } else { request.limit }) as usize
}

/// Why a node or a site did not respond, for operators.
pub fn problem(error: &Error) -> String {
    match error.kind {
        ErrorKind::Unsupported => "its release has no log files".to_owned(),
        _ => chain(error),
    }
}

/// The response in place of that of `node`, or of the whole `site` if `node` is empty.
pub fn failed(site: &str, node: &str, error: &Error) -> ListNodeLogsResponse {
    let (site, node) = (site.to_owned(), node.to_owned());
    let sources = vec![v1::NodeLogSource { site, node, problem: problem(error), ..Default::default() }];
    ListNodeLogsResponse { sources, ..Default::default() }
}

/// The responses of several nodes or sites to `request` as one, sorted by time.
pub fn merge(request: &ListNodeLogsRequest, parts: Vec<ListNodeLogsResponse>) -> ListNodeLogsResponse {
    let (mut all, mut bytes) = (ListNodeLogsResponse::default(), 0);
    for mut part in parts {
        bytes += part.lines.iter().map(Message::encoded_len).sum::<usize>();
        if request.follow && bytes > RESPONSE_BYTES_MAX && !all.lines.is_empty() && !part.lines.is_empty() {
            // The next request asks for these lines again.
            (part.lines, part.has_more) = (Vec::new(), true);
            part.sources.iter_mut().for_each(|source| source.position = None);
        }
        all.lines.append(&mut part.lines);
        all.sources.append(&mut part.sources);
        all.has_more |= part.has_more;
    }
    all.lines.sort_by_key(|line| line.at_ms);
    if !request.follow {
        let mut bytes = 0;
        let fits = |line: &&v1::NodeLogLine| {
            bytes += line.encoded_len();
            bytes <= RESPONSE_BYTES_MAX
        };
        let omitted = all.lines.len() - all.lines.iter().rev().take(limit(request)).take_while(fits).count();
        all.lines.drain(..omitted);
        all.has_more |= omitted > 0;
    }
    all
}

/// The list of sites for a search at the site called `name` alone.
pub fn only_site(name: &str) -> Vec<v1::Site> {
    vec![v1::Site { name: name.to_owned(), ..Default::default() }]
}

/// A search at several sites. It remembers how far the log of each node was read.
#[derive(Debug)]
pub struct Search {
    /// The conditions.
    pub request: ListNodeLogsRequest,
    /// The positions of the nodes, by site.
    positions: HashMap<String, HashMap<String, u64>>,
}

impl Search {
    /// A search that has read nothing yet.
    pub fn new(request: ListNodeLogsRequest) -> Self {
        Self { request, positions: HashMap::new() }
    }

    /// The lines of `sites` after those of earlier calls. `ask` sends a request to the named site. The response names the sites
    /// that did not respond.
    ///
    /// # Errors
    /// That of a site if none responded; `NotFound` if no site has the node of the request.
    pub async fn next<Reply>(
        &mut self,
        sites: &[v1::Site],
        ask: impl Fn(String, ListNodeLogsRequest) -> Reply,
    ) -> Result<ListNodeLogsResponse, Error>
    where
        Reply: Future<Output = Result<ListNodeLogsResponse, Error>>,
    {
        let mut sites: Vec<&v1::Site> = sites.iter().filter(|site| site.state != "removed").collect();
        sites.sort_by_key(|site| !site.own);
        let mut calls = Vec::new();
        for site in &sites {
            let after = self.positions.get(&site.name).cloned().unwrap_or_default();
            // A call to a disconnected site would be repeated until its deadline.
            let is_linked = !matches!(site.state.as_str(), "silent" | "unheard");
            let reply =
                is_linked.then(|| ask(site.name.clone(), ListNodeLogsRequest { after, ..self.request.clone() }));
            calls.push(async { reply.ok_or_else(|| Error::new(ErrorKind::Unavailable, "it is disconnected"))?.await });
        }
        let mut results: Vec<_> = stream::iter(calls).buffered(SITES_AT_ONCE).collect().await;
        if !results.is_empty() && results.iter().all(Result::is_err) {
            return results.swap_remove(0);
        }
        let mut parts = Vec::new();
        for (site, result) in sites.iter().zip(results) {
            parts.push(result.unwrap_or_else(|error| failed(&site.name, "", &error)));
        }
        let response = merge(&self.request, parts);
        if response.sources.is_empty() && self.request.job.is_empty() {
            let error = Error::new(ErrorKind::NotFound, format!("node `{}` does not exist", self.request.node));
            return Err(error.with_next_step("`fleetctl node list` shows the nodes of a site."));
        }
        for source in &response.sources {
            let positions = self.positions.entry(source.site.clone()).or_default();
            positions.extend(source.position.map(|position| (source.node.clone(), position)));
        }
        Ok(response)
    }
}
