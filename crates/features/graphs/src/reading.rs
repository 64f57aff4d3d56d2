//! The requests that read graphs, on one view of the state.

mod items;

use fleet_contracts::graph::{Code, GraphScope};
use fleet_core::text::cut;
use fleet_core::{Digest, Error, ErrorKind};
use fleet_model::graphs;
use fleet_model::graphs::record::{Commit, CommitPlace, Graph, GraphChange, GraphEvent, GraphPosition, GraphTag};
use fleet_model::graphs::tables::{
    GRAPH_COMMIT_IDS, GRAPH_EVENTS, GRAPH_MUTATIONS, GRAPH_STREAM, GRAPH_TAG_STREAM, GRAPH_TAGS, GRAPHS,
};
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::{StateRead, StateReader};

pub(crate) use self::items::items;
use crate::writing::{GRAPHS_MAX, TAGS_MAX};

/// A page ends when it has this size. With one more commit it still fits into a message.
const PAGE_BYTES: usize = 2 << 20;
/// The fewest digits that stand for an id.
const DIGITS_MIN: usize = 7;
/// Most positions that one request for events passes.
const POSITIONS_MAX: usize = 10_000;

/// Checks the `name` of a graph, and that a request which reaches only the tenants `within` reaches it.
pub(crate) fn check_reach(name: &str, within: &[String]) -> Result<(), Error> {
    let tenant = name.parse::<GraphScope>()?.tenant_id;
    if within.is_empty() || within.contains(&tenant) {
        return Ok(());
    }
    Err(Error::new(ErrorKind::PermissionDenied, format!("tenant `{tenant}` is outside your scope"))
        .with_next_step(format!("Use a graph of the tenant {}.", within.join(" or "))))
}

/// A graph that exists.
pub(crate) struct Found<'a> {
    pub(crate) state: &'a StateReader,
    pub(crate) name: &'a str,
    pub(crate) graph: Graph,
}

impl<'a> Found<'a> {
    pub(crate) fn optional(state: &'a StateReader, name: &'a str, within: &[String]) -> Result<Option<Self>, Error> {
        check_reach(name, within)?;
        Ok(graphs::graph(state, name).map_err(read_failed)?.map(|graph| Self { state, name, graph }))
    }

    /// The graph `name`. `if_missing` is the code of the error if there is none.
    pub(crate) fn new(
        state: &'a StateReader,
        name: &'a str,
        within: &[String],
        if_missing: Code,
    ) -> Result<Self, Error> {
        Self::optional(state, name, within)?.ok_or_else(|| missing_graph(name, if_missing))
    }

    pub(crate) fn by_id(&self, id: Digest) -> Result<Option<CommitPlace>, Error> {
        let found = self.state.get(&GRAPH_COMMIT_IDS, &(self.graph.number, id)).map_err(read_failed)?;
        Ok(found.map(|GraphPosition(position)| CommitPlace { position, id }))
    }

    pub(crate) fn tag(&self, name: &str) -> Result<Option<GraphTag>, Error> {
        self.state.get(&GRAPH_TAGS, &(self.graph.number, name.to_owned())).map_err(read_failed)
    }

    pub(crate) fn existing_tag(&self, name: &str) -> Result<GraphTag, Error> {
        let missing =
            || Code::TagNotFound.error(format!("graph {} has no tag `{}`", self.name, cut(name, 100).escape_debug()));
        self.tag(name)?.ok_or_else(|| missing().with_next_step("Run `fleetctl graph list-tags`."))
    }

    /// The commit that `reference` means: the newest one if it is empty. `if_missing` is the code of the error if there is none.
    pub(crate) fn resolve(&self, reference: &str, if_missing: Code) -> Result<CommitPlace, Error> {
        if reference.is_empty() {
            return Ok(self.graph.newest);
        }
        let mut meant = Vec::from_iter(self.tag(reference)?.map(|tag| tag.commit));
        let is_digits = reference.len() >= DIGITS_MIN && reference.bytes().all(|byte| byte.is_ascii_hexdigit());
        if let Some(least) = Digest::from_hex(&format!("{reference:0<64}")).filter(|_| is_digits) {
            let number = self.graph.number;
            let rows = self.state.range(&GRAPH_COMMIT_IDS, &(number, least), &(number + 1), 2).map_err(read_failed)?;
            let places = rows.into_iter().map(|((_, id), GraphPosition(position))| CommitPlace { position, id });
            meant.extend(places.filter(|place| place.id.to_string().starts_with(&reference.to_ascii_lowercase())));
        }
        meant.dedup();
        match meant[..] {
            [only] => Ok(only),
            [] => Err(if_missing
                .error(format!("graph {} has no commit or tag `{}`", self.name, cut(reference, 100).escape_debug()))
                .with_next_step("Run `fleetctl graph log`.")),
            [one, other, ..] => {
                let message = format!("`{reference}` may mean the commit {} or {}", one.id, other.id);
                Err(Code::InvalidName.error(message).with_next_step("Give the whole id."))
            }
        }
    }

    pub(crate) fn commit(&self, position: u64) -> Result<(Commit, GraphEvent), Error> {
        graphs::commit(self.state, self.graph.number, position).map_err(read_failed)
    }

    /// The mutations of the commit at `position`, as a JSON array.
    pub(crate) fn mutations(&self, position: u64) -> Result<Vec<u8>, Error> {
        let rows =
            self.state.scan(&GRAPH_MUTATIONS, &(self.graph.number, position), None, usize::MAX).map_err(read_failed)?;
        let texts: Vec<&[u8]> = rows.iter().map(|(_, text)| text.0.as_slice()).collect();
        Ok([b"[".as_slice(), &texts.join(&b','), b"]"].concat())
    }

    /// The `event` at `position` for clients.
    pub(crate) fn message(
        &self,
        position: u64,
        event: GraphEvent,
        with_mutations: bool,
    ) -> Result<v1::GraphEvent, Error> {
        let text = |id: Option<Digest>| id.map(|id| id.to_string()).unwrap_or_default();
        let common =
            v1::GraphEvent { graph: event.graph, position, at_ms: event.at.0, by: event.by, ..Default::default() };
        Ok(match event.change {
            GraphChange::Tag { name, before, after } => {
                v1::GraphEvent { tag: name, commit: text(after), previous: text(before), ..common }
            }
            GraphChange::Commit(commit) => v1::GraphEvent {
                commit: commit.id.to_string(),
                previous: text(commit.parent.map(|parent| parent.id)),
                is_parent_implied: commit.is_parent_implied,
                mutations_count: commit.mutations,
                mutations: if with_mutations { self.mutations(position)? } else { Vec::new() },
                ..common
            },
        })
    }

    /// The position of the last commit before `position`.
    fn commit_before(&self, mut position: u64) -> Result<Option<u64>, Error> {
        let number = self.graph.number;
        loop {
            match self.state.range_back(&GRAPH_EVENTS, &number, &(number, position), 1).map_err(read_failed)?.pop() {
                Some(((_, earlier), GraphEvent { change: GraphChange::Tag { .. }, .. })) => position = earlier,
                commit => return Ok(commit.map(|((_, position), _)| position)),
            }
        }
    }
}

pub(crate) fn missing_graph(name: &str, code: Code) -> Error {
    code.error(format!("graph {name} does not exist")).with_next_step("Run `fleetctl graph list`.")
}

pub(crate) fn info(name: String, graph: &Graph) -> v1::GraphInfo {
    let (size, newest) = (graph.size, graph.newest.id.to_string());
    v1::GraphInfo {
        graph: name,
        newest,
        commits: size.commits,
        tags: size.tags,
        bytes: size.bytes,
        changed_ms: graph.changed_at.0,
    }
}

pub(crate) fn tag_message(tag: String, row: GraphTag) -> v1::GraphTag {
    v1::GraphTag { tag, commit: row.commit.id.to_string(), at_ms: row.at.0 }
}

/// A page of events that is being filled.
struct Page {
    events: Vec<v1::GraphEvent>,
    bytes: usize,
    limit: usize,
}

impl Page {
    fn new(limit: u32) -> Result<Self, Error> {
        let limit = match limit {
            0 => 50,
            1..=1_000 => limit as usize,
            _ => return Err(Error::new(ErrorKind::InvalidInput, "the limit must be from 1 to 1000")),
        };
        Ok(Self { events: Vec::new(), bytes: 0, limit })
    }

    fn is_full(&self) -> bool {
        self.events.len() >= self.limit || self.bytes >= PAGE_BYTES
    }

    fn push(&mut self, event: v1::GraphEvent) {
        self.bytes += event.mutations.len();
        self.events.push(event);
    }

    fn finish(self, state: &StateReader, next: u64) -> Result<v1::GraphEvents, Error> {
        Ok(v1::GraphEvents { events: self.events, next, last: graphs::totals(state).map_err(read_failed)?.position })
    }
}

pub(crate) fn list(state: &StateReader, asked: &v1::ListGraphsRequest) -> Result<v1::ListGraphsResponse, Error> {
    let all = state.scan(&GRAPHS, &(), None, GRAPHS_MAX as usize).map_err(read_failed)?;
    let reached = all.into_iter().filter(|(name, _)| check_reach(name, &asked.within).is_ok());
    Ok(v1::ListGraphsResponse { graphs: reached.map(|(name, graph)| info(name, &graph)).collect() })
}

pub(crate) fn tags(state: &StateReader, asked: &v1::GraphTagRequest) -> Result<v1::ListGraphTagsResponse, Error> {
    if !asked.tag.is_empty() {
        let tag = Found::new(state, &asked.graph, &asked.within, Code::TagNotFound)?.existing_tag(&asked.tag)?;
        return Ok(v1::ListGraphTagsResponse { tags: vec![tag_message(asked.tag.clone(), tag)] });
    }
    let found = Found::new(state, &asked.graph, &asked.within, Code::GraphNotFound)?;
    let rows = state.scan(&GRAPH_TAGS, &found.graph.number, None, TAGS_MAX as usize).map_err(read_failed)?;
    Ok(v1::ListGraphTagsResponse { tags: rows.into_iter().map(|((_, name), row)| tag_message(name, row)).collect() })
}

pub(crate) fn commits(state: &StateReader, asked: &v1::ListGraphCommitsRequest) -> Result<v1::GraphEvents, Error> {
    let if_missing = if asked.from.is_empty() { Code::GraphNotFound } else { Code::CommitNotFound };
    let (found, mut page) = (Found::new(state, &asked.graph, &asked.within, if_missing)?, Page::new(asked.limit)?);
    let mut next = match asked.page {
        0 => Some(found.resolve(&asked.from, Code::CommitNotFound)?.position),
        position => found.commit_before(position.saturating_add(1))?,
    };
    while let Some(position) = next.filter(|_| !page.is_full()) {
        let (commit, event) = found.commit(position)?;
        page.push(found.message(position, event, asked.with_mutations)?);
        next = if asked.from.is_empty() {
            found.commit_before(position)?
        } else {
            commit.parent.map(|parent| parent.position)
        };
    }
    page.finish(state, next.unwrap_or(0))
}

pub(crate) fn events(state: &StateReader, asked: &v1::ListGraphEventsRequest) -> Result<v1::GraphEvents, Error> {
    let (mut page, last) = (Page::new(asked.limit)?, graphs::totals(state).map_err(read_failed)?.position);
    if !asked.graph.is_empty() {
        check_reach(&asked.graph, &asked.within)?;
    }
    let table = if asked.is_of_tags { &GRAPH_TAG_STREAM } else { &GRAPH_STREAM };
    let rows = state.scan(table, &(), Some(&asked.after), POSITIONS_MAX).map_err(read_failed)?;
    let (is_end, mut next) = (rows.len() < POSITIONS_MAX, asked.after);
    for (position, GraphPosition(number)) in rows {
        if page.is_full() {
            return page.finish(state, next);
        }
        next = position;
        let Some(event) = state.get(&GRAPH_EVENTS, &(number, position)).map_err(read_failed)? else { continue };
        let name = event.graph.clone();
        let is_wanted = (asked.graph.is_empty() || asked.graph == name) && check_reach(&name, &asked.within).is_ok();
        // The rows of a deleted graph remain for a moment, and a new one may have its name.
        let graph = if is_wanted { graphs::graph(state, &name).map_err(read_failed)? } else { None };
        if let Some(graph) = graph.filter(|graph| graph.number == number) {
            page.push(Found { state, name: &name, graph }.message(position, event, true)?);
        }
    }
    page.finish(state, if is_end { next.max(last) } else { next })
}
