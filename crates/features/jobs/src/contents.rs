//! Reads job data for display: contents from rows or blobs, journal records, and names of nodes.

use std::collections::BTreeMap;

use fleet_core::{Error, ErrorKind, JobId, NodeId};
use fleet_model::jobs::record::JournalRecord;
use fleet_model::{jobs as state, members};
use fleet_site_access::{Site, read_failed};
use fleet_store::{Content, Payload, StateReader};
use fleet_workflow::machine::event::Event;
use futures_util::future::BoxFuture;

/// Journal records per read.
pub(super) const RECORDS_PER_READ: usize = 256;

/// Reads the contents of one site.
#[derive(Clone)]
pub struct Contents {
    site: Site,
}

/// The names of nodes, including removed ones.
#[derive(Default)]
pub(super) struct Names(BTreeMap<NodeId, String>);

impl Names {
    /// The name of one `node`, without reading those of a large site.
    pub(super) fn only(reader: &StateReader, node: Option<NodeId>) -> Result<Self, Error> {
        let record = node.map(|node| members::node(reader, node)).transpose().map_err(read_failed)?.flatten();
        Ok(Self(record.into_iter().map(|node| (node.id, node.profile.name)).collect()))
    }

    /// The node's name, or its id if the name is not known.
    pub(super) fn of(&self, node: NodeId) -> String {
        self.0.get(&node).cloned().unwrap_or_else(|| node.to_string())
    }

    /// The node's name; empty if there is no node.
    pub(super) fn of_some(&self, node: Option<NodeId>) -> String {
        node.map(|node| self.of(node)).unwrap_or_default()
    }
}

impl Contents {
    pub(super) fn new(site: Site) -> Self {
        Self { site }
    }

    /// The bytes of `content`.
    pub(super) async fn read(&self, content: Content) -> Result<Vec<u8>, Error> {
        self.site.read(content).await
    }

    /// As [`Self::read`], without a borrow.
    pub(super) fn payload(&self, content: Content) -> BoxFuture<'static, Result<Payload, Error>> {
        let site = self.site.clone();
        Box::pin(async move { site.read(content).await.map(Payload::from) })
    }

    /// The event of `record`.
    pub(super) async fn event(&self, record: JournalRecord) -> Result<Event, Error> {
        serde_json::from_slice(&self.read(record.event).await?)
            .map_err(|source| Error::new(ErrorKind::Internal, "read a record of a journal").with_source(source))
    }

    /// The whole journal of `job`: the node that wrote each record, and the events. `None` if it exceeds `bytes_max`.
    pub async fn journal(
        &self,
        reader: &StateReader,
        job: JobId,
        bytes_max: u64,
    ) -> Result<Option<(Vec<Option<NodeId>>, Vec<Event>)>, Error> {
        let (mut all, mut bytes) = (Vec::new(), 0);
        let mut records = Records::from(reader, job, 0);
        while let Some(more) = Some(records.more()?).filter(|more| !more.is_empty()) {
            bytes += more.iter().map(|(_, record)| record.event.length()).sum::<u64>();
            if bytes > bytes_max {
                return Ok(None);
            }
            all.extend(more);
        }
        let (mut nodes, mut events) = (Vec::new(), Vec::new());
        for (_, record) in all {
            nodes.push(record.node);
            events.push(self.event(record).await?);
        }
        Ok(Some((nodes, events)))
    }

    pub(super) fn names(&self) -> Result<Names, Error> {
        let nodes = members::nodes(&self.site.reader()?).map_err(read_failed)?;
        Ok(Names(nodes.into_iter().map(|node| (node.id, node.profile.name)).collect()))
    }
}

/// Reads a journal from a given position, a few records at a time.
pub(super) struct Records<'a> {
    reader: &'a StateReader,
    job: JobId,
    next: u32,
    is_over: bool,
}

impl<'a> Records<'a> {
    pub(super) fn from(reader: &'a StateReader, job: JobId, next: u32) -> Self {
        Self { reader, job, next, is_over: false }
    }

    /// The next records with their positions. Empty after the last one.
    pub(super) fn more(&mut self) -> Result<Vec<(u32, JournalRecord)>, Error> {
        if self.is_over {
            return Ok(Vec::new());
        }
        let records = state::journal(self.reader, self.job, self.next, RECORDS_PER_READ).map_err(read_failed)?;
        self.is_over = records.len() < RECORDS_PER_READ;
        let numbered: Vec<_> = (self.next..).zip(records).collect();
        self.next = numbered.last().map_or(self.next, |(position, _)| position.saturating_add(1));
        Ok(numbered)
    }
}
