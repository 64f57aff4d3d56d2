//! The latest changes of the site, shared by all live clients.
//!
//! A change has a place in the site's log, which is the same on every node, so a client can continue on another one. The text
//! of a change is made once, for the first client that reads it. A slow client misses changes and is disconnected; it never
//! delays the others.

use std::cmp::Ordering;
use std::collections::VecDeque;
use std::fmt;
use std::str::FromStr;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use axum::body::Bytes;
use fleet_core::{Error, JobId, NodeId};
use fleet_protocol::scope::Scope;
use futures_util::Stream;
use futures_util::future::BoxFuture;
use futures_util::stream::unfold;
use parking_lot::Mutex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::sync::broadcast;

/// Changes that a client may be behind.
const KEPT_MAX: usize = 8_192;
/// Longest description, bytes. Clients must read a longer one themselves.
const TEXT_BYTES_MAX: usize = 8_192;
/// Interval of signs of life.
const ALIVE_EVERY: Duration = Duration::from_secs(15);

/// What clients can follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// Jobs.
    Job,
    /// Nodes.
    Node,
    /// Approvals.
    Approval,
    /// Events about alerts.
    Alert,
}

impl Kind {
    /// All variants.
    pub const ALL: [Self; 4] = [Self::Job, Self::Node, Self::Approval, Self::Alert];

    /// Its name in events and parameters.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Job => "job",
            Self::Node => "node",
            Self::Approval => "approval",
            Self::Alert => "alert",
        }
    }
}

/// The object that changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// A job.
    Job(JobId),
    /// A node.
    Node(NodeId),
    /// An event, by its place. Only those about approvals and alerts are changes.
    Event(u64),
}

impl Subject {
    const fn may_be(self, kind: Kind) -> bool {
        matches!(
            (self, kind),
            (Self::Job(_), Kind::Job) | (Self::Node(_), Kind::Node) | (Self::Event(_), Kind::Approval | Kind::Alert)
        )
    }
}

/// A changed object.
#[derive(Debug)]
pub struct Description {
    /// What it is.
    pub kind: Kind,
    /// The object as lists return it.
    pub json: String,
    /// The workflow, queue and site of its job, if it belongs to one.
    pub owner: Option<[String; 3]>,
}

/// The place of a change in the site's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    /// The group's epoch. A recovered site begins another one.
    pub epoch: u64,
    /// Index of the log entry.
    pub index: u64,
    /// Number of the change in the entry.
    pub part: u64,
}

impl PartialOrd for Place {
    /// Places of different epochs cannot be compared.
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        (self.epoch == other.epoch).then(|| (self.index, self.part).cmp(&(other.index, other.part)))
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.epoch, self.index, self.part)
    }
}

impl FromStr for Place {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let mut numbers = text.splitn(3, '-').map(|number| number.parse().ok());
        let mut next = || numbers.next().flatten().ok_or(());
        Ok(Self { epoch: next()?, index: next()?, part: next()? })
    }
}

/// A change of an object, or of everything.
struct Change {
    /// `None` if the state was replaced.
    subject: Option<Subject>,
    /// `None` if the log does not have the change.
    place: Option<Place>,
    /// The server-sent event; `None` if there is nothing to show.
    text: OnceLock<Option<Shown>>,
}

/// A change as clients receive it.
struct Shown {
    /// `None` if all clients receive it.
    kind: Option<Kind>,
    owner: Option<[String; 3]>,
    event: Bytes,
}

/// The site whose changes a feed shows.
pub trait FeedSource: Send + Sync + 'static {
    /// The JSON object for `subject`; `None` if it no longer exists or is no change for clients.
    fn describe(&self, subject: Subject) -> BoxFuture<'_, Result<Option<Description>, Error>>;
    /// A value that each client keeps. A node without a copy learns of changes only while one exists.
    fn attend(&self) -> Box<dyn Send>;
}

/// The changes. Cheap to clone.
#[derive(Clone)]
pub struct Feed {
    shared: Arc<FeedState>,
}

struct FeedState {
    /// The latest changes in the log, oldest first.
    kept: Mutex<VecDeque<Arc<Change>>>,
    news: broadcast::Sender<Arc<Change>>,
    source: Box<dyn FeedSource>,
}

/// Adds changes to a feed, as long as it exists.
#[derive(Clone)]
pub struct FeedWriter(Weak<FeedState>);

impl FeedWriter {
    /// Adds a change, which the log has at `place`. Returns whether the feed still exists.
    pub fn push(&self, subject: Subject, place: Option<Place>) -> bool {
        self.add(Change { subject: Some(subject), place, text: OnceLock::new() })
    }

    /// Notes that any object may have changed. Returns whether the feed still exists.
    pub fn reset(&self) -> bool {
        let shown = Shown { kind: None, owner: None, event: reset(&Kind::ALL, None) };
        self.add(Change { subject: None, place: None, text: OnceLock::from(Some(shown)) })
    }

    fn add(&self, change: Change) -> bool {
        let Some(shared) = self.0.upgrade() else { return false };
        let change = Arc::new(change);
        let mut kept = shared.kept.lock();
        if change.subject.is_none() {
            kept.clear();
        }
        if change.place.is_some() {
            if kept.len() == KEPT_MAX {
                kept.pop_front();
            }
            kept.push_back(Arc::clone(&change));
        }
        // Sent under the lock, so that a new client misses nothing. There may be no clients.
        let _ = shared.news.send(change);
        true
    }
}

impl Feed {
    /// An empty feed, for the changes of `source`.
    pub fn new(source: impl FeedSource) -> Self {
        let news = broadcast::Sender::new(KEPT_MAX);
        Self { shared: Arc::new(FeedState { kept: Mutex::default(), news, source: Box::new(source) }) }
    }

    /// Adds changes to this feed.
    pub fn writer(&self) -> FeedWriter {
        FeedWriter(Arc::downgrade(&self.shared))
    }

    /// Changes of these `kinds` as server-sent events: those after `last`, or from now on. The first event names the kinds
    /// whose changes the client may have missed.
    pub fn follow(
        &self,
        kinds: Vec<Kind>,
        scope: Arc<Scope>,
        last: Option<Place>,
    ) -> impl Stream<Item = Bytes> + Send + use<> {
        let kept = self.shared.kept.lock();
        let known = last.filter(|last| kept.front().and_then(|first| first.place).is_some_and(|first| first <= *last));
        let after = |change: &&Arc<Change>| known.is_some_and(|known| change.place.is_some_and(|place| place > known));
        let waiting: VecDeque<Arc<Change>> = kept.iter().filter(after).cloned().collect();
        // The states of nodes are not in the log.
        let missed: Vec<Kind> = kinds.iter().copied().filter(|kind| known.is_none() || *kind == Kind::Node).collect();
        let place = known.or_else(|| kept.back()?.place);
        let first = (!missed.is_empty()).then(|| reset(&missed, place));
        let news = self.shared.news.subscribe();
        drop(kept);
        let reader = Reader {
            shared: Arc::downgrade(&self.shared),
            kinds,
            scope,
            known,
            first,
            waiting,
            news: Some(news),
            _attention: self.shared.source.attend(),
        };
        unfold(reader, Reader::next)
    }
}

/// The changes for one client.
struct Reader {
    /// A client must not keep the feed, and with it the store, open.
    shared: Weak<FeedState>,
    kinds: Vec<Kind>,
    scope: Arc<Scope>,
    /// The last change that the client has received on another node, which may be ahead of this one.
    known: Option<Place>,
    first: Option<Bytes>,
    waiting: VecDeque<Arc<Change>>,
    /// `None` after the client has missed changes.
    news: Option<broadcast::Receiver<Arc<Change>>>,
    _attention: Box<dyn Send>,
}

impl Reader {
    async fn next(mut self) -> Option<(Bytes, Self)> {
        if let Some(first) = self.first.take() {
            return Some((first, self));
        }
        loop {
            let change = match self.waiting.pop_front() {
                Some(change) => change,
                None => match tokio::time::timeout(ALIVE_EVERY, self.news.as_mut()?.recv()).await {
                    Err(_) => return Some((Bytes::from_static(b":\n\n"), self)),
                    Ok(Ok(change)) => change,
                    Ok(Err(broadcast::error::RecvError::Closed)) => return None,
                    Ok(Err(broadcast::error::RecvError::Lagged(missed))) => {
                        self.news = None;
                        let text =
                            format!("event: end\ndata: {{\"reason\":\"too slow: {missed} changes were missed\"}}\n\n");
                        return Some((text.into(), self));
                    }
                },
            };
            let is_wanted = change.subject.is_none_or(|subject| self.kinds.iter().any(|kind| subject.may_be(*kind)));
            // The client has read the nodes from this node after it connected.
            let is_node = change.subject.is_some_and(|subject| subject.may_be(Kind::Node));
            let is_known = !is_node && change.place.is_some_and(|place| self.known.is_some_and(|known| place <= known));
            if is_wanted
                && !is_known
                && let Some(shown) = change.shown(&*self.shared.upgrade()?.source).await
                && shown.kind.is_none_or(|kind| self.kinds.contains(&kind))
                && shown.owner.as_ref().is_none_or(|[workflow, queue, site]| self.scope.has_jobs(workflow, queue, site))
            {
                return Some((shown.event.clone(), self));
            }
        }
    }
}

impl Change {
    async fn shown(&self, source: &dyn FeedSource) -> Option<&Shown> {
        if let Some(shown) = self.text.get() {
            return shown.as_ref();
        }

        let make = async {
            let subject = self.subject?;
            let description = match source.describe(subject).await {
                Ok(description) => description,
                Err(error) => {
                    tracing::debug!(?subject, %error, "a change cannot be read, so live clients must read everything");
                    return Some(Shown { kind: None, owner: None, event: reset(&Kind::ALL, self.place) });
                }
            };
            let Some(Description { kind, json, owner }) = description else {
                // A node without a description was removed.
                let removed = || Shown { kind: Some(Kind::Node), owner: None, event: reset(&[Kind::Node], self.place) };
                return subject.may_be(Kind::Node).then(removed);
            };
            let id = self.place.map(|place| format!("id: {place}\n")).unwrap_or_default();
            let event = match json.len() <= TEXT_BYTES_MAX {
                true => format!("event: {}\n{id}data: {json}\n\n", kind.as_str()).into(),
                false => reset(&[kind], self.place),
            };
            Some(Shown { kind: Some(kind), owner, event })
        };
        // No lock is held meanwhile, because a slow client must not delay the others.
        let shown = make.await;
        self.text.get_or_init(|| shown).as_ref()
    }
}

/// The event that tells clients to read the objects of these `kinds` again.
fn reset(kinds: &[Kind], place: Option<Place>) -> Bytes {
    let id = place.map(|place| format!("id: {place}\n")).unwrap_or_default();
    let names: Vec<String> = kinds.iter().map(|kind| format!("\"{}\"", kind.as_str())).collect();
    format!("event: reset\n{id}data: [{}]\n\n", names.join(",")).into()
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt, StreamExt};

    use super::*;

    fn job(number: u8) -> Subject {
        Subject::Job(JobId::from_bytes([number; 16]))
    }

    fn place(index: u64) -> Option<Place> {
        Some(Place { epoch: 1, index, part: 0 })
    }

    /// Describes each change by a number.
    struct Numbers;

    impl FeedSource for Numbers {
        fn describe(&self, subject: Subject) -> BoxFuture<'_, Result<Option<Description>, Error>> {
            let described = |kind, number: u8| Description { kind, json: number.to_string(), owner: None };
            Box::pin(std::future::ready(Ok(match subject {
                Subject::Job(job) => Some(described(Kind::Job, job.as_bytes()[0])),
                Subject::Node(node) => (node.as_bytes()[0] == 1).then(|| described(Kind::Node, 0)),
                Subject::Event(_) => None,
            })))
        }

        fn attend(&self) -> Box<dyn Send> {
            Box::new(())
        }
    }

    fn feed() -> Feed {
        Feed::new(Numbers)
    }

    /// The events that a client has received so far, shortened.
    fn received(stream: impl Stream<Item = Bytes>) -> Vec<String> {
        let stream = std::pin::pin!(stream);
        let mut ready = stream.ready_chunks(100);
        let texts = ready.next().now_or_never().flatten().unwrap_or_default();
        texts.iter().map(|text| String::from_utf8_lossy(text).trim().replace('\n', " ")).collect()
    }

    #[tokio::test]
    async fn client_continues_after_its_last_change_on_any_node() {
        let feed = feed();
        let (writer, from_start) = (feed.writer(), feed.follow(vec![Kind::Job], Arc::default(), None));
        for index in [4, 5, 6] {
            writer.push(job(u8::try_from(index).expect("small")), place(index));
        }
        writer.push(Subject::Node(NodeId::from_bytes([1; 16])), None);
        writer.push(Subject::Event(1), place(7));
        let jobs = ["event: job id: 1-4-0 data: 4", "event: job id: 1-5-0 data: 5", "event: job id: 1-6-0 data: 6"];
        assert_eq!(received(from_start), [&["event: reset data: [\"job\"]"], &jobs[..]].concat());
        assert_eq!(received(feed.follow(vec![Kind::Job], Arc::default(), place(5))), jobs[2..]);
        let ahead = feed.follow(vec![Kind::Job], Arc::default(), place(9));
        writer.push(job(8), place(8));
        writer.push(job(9), place(10));
        assert_eq!(received(ahead), ["event: job id: 1-10-0 data: 9"], "the other node was ahead");
        for unknown in [place(3), Some(Place { epoch: 2, index: 5, part: 0 })] {
            assert_eq!(
                received(feed.follow(vec![Kind::Job], Arc::default(), unknown)),
                ["event: reset id: 1-10-0 data: [\"job\"]"]
            );
        }
        let nodes = received(feed.follow(vec![Kind::Job, Kind::Node], Arc::default(), place(10)));
        assert_eq!(nodes, ["event: reset id: 1-10-0 data: [\"node\"]"], "the log has no states of nodes");
        let nodes = feed.follow(vec![Kind::Node], Arc::default(), place(90));
        writer.push(Subject::Node(NodeId::from_bytes([1; 16])), place(11));
        writer.push(Subject::Node(NodeId::from_bytes([2; 16])), place(12));
        let expected =
            ["reset id: 1-90-0 data: [\"node\"]", "node id: 1-11-0 data: 0", "reset id: 1-12-0 data: [\"node\"]"];
        assert_eq!(received(nodes), expected.map(|event| format!("event: {event}")), "the second node was removed");
    }

    #[tokio::test]
    async fn slow_client_is_disconnected_with_a_reason() {
        let feed = feed();
        let (writer, slow) = (feed.writer(), feed.follow(vec![Kind::Job], Arc::default(), None));
        for index in 0..=KEPT_MAX as u64 {
            writer.push(job(1), place(index));
        }
        let events: Vec<Bytes> = slow.collect().await;
        assert_eq!(events.len(), 2, "{events:?}");
        assert!(events[1].starts_with(b"event: end\ndata: {\"reason\":\"too slow"), "{events:?}");
        drop(feed);
        assert!(!writer.reset(), "nobody needs further changes");
    }

    #[test]
    fn places_are_read_as_they_are_written() {
        let place = Place { epoch: 2, index: 30, part: 4 };
        assert_eq!(place.to_string().parse(), Ok(place));
        for wrong in ["", "1-2", "1-2-x", "ended"] {
            assert_eq!(wrong.parse::<Place>(), Err(()), "{wrong}");
        }
    }
}
