//! Passes changes of the site to the live clients of the HTTP API. A node with a copy of the state needs no leader for that.

use std::collections::BTreeMap;
use std::sync::Arc;

use fleet_core::{Error, JobId, NodeId};
use fleet_http_server::feed::{Description, Feed, FeedSource, FeedWriter, Kind, Place, Subject};
use fleet_membership::{MemberState, View};
use fleet_operations::views;
use fleet_replication::AppliedEntry;
use fleet_replication::fsm::Event;
use fleet_site_access::{Site, read_failed};
use fleet_store::StateReader;
use fleet_store::record::Content;
use fleet_store::state::events;
use fleet_workflow::cloud_event::{ALERT_TYPES, APPROVAL_TYPES};
use futures_util::future::BoxFuture;
use serde::Serialize;
use serde_json::Value;
use tokio::sync::{broadcast, watch};

use crate::fleet::FleetService;

/// Starts to follow the site of `fleet`. The task ends with the feed or the group.
pub(crate) fn start(site: &Site, fleet: FleetService, nodes: watch::Receiver<Arc<View>>) -> Feed {
    let feed = Feed::new(SiteChanges { site: site.clone(), fleet });
    tokio::spawn(follow(feed.writer(), site.group().epoch(), site.group().applied(), nodes));
    feed
}

struct SiteChanges {
    site: Site,
    fleet: FleetService,
}

impl FeedSource for SiteChanges {
    fn describe(&self, subject: Subject) -> BoxFuture<'_, Result<Option<Description>, Error>> {
        Box::pin(async move {
            match subject {
                Subject::Node(node) => {
                    let node = self.fleet.node_item(node).await?;
                    Ok(node.and_then(|node| described(Kind::Node, &views::Node::from(&node), None)))
                }
                Subject::Job(job) => self.site.whole_state()?.read(|state| render_job(state, &self.fleet, job)).await,
                Subject::Event(place) => {
                    self.site.whole_state()?.read(|state| render_event(state, &self.fleet, place)).await
                }
            }
        })
    }

    fn attend(&self) -> Box<dyn Send> {
        Box::new(self.site.group().attend())
    }
}

fn render_job(state: &StateReader, fleet: &FleetService, job: JobId) -> Result<Option<Description>, Error> {
    let job = fleet.job_item(state, job)?;
    Ok(job.and_then(|job| described(Kind::Job, &views::Job::from(&job), Some([job.workflow, job.queue, job.site]))))
}

/// The alert or approval that the event at `place` is about.
fn render_event(state: &StateReader, fleet: &FleetService, place: u64) -> Result<Option<Description>, Error> {
    let kept = events::after(state, None, place.saturating_sub(1), 1).map_err(read_failed)?;
    let Some((_, event)) = kept.into_iter().find(|(found, _)| *found == place) else { return Ok(None) };
    let of_type = |start: &str| event.type_name.starts_with(start).then(|| cloud_event(&event.content)).flatten();
    if let Some(alert) = of_type(ALERT_TYPES) {
        return Ok(described(Kind::Alert, &alert, None));
    }
    // Such an event may come from another site, so only the approval itself is shown.
    let id = of_type(APPROVAL_TYPES).and_then(|event| event["data"]["approval"].as_str()?.parse::<JobId>().ok());
    let approval = id.map_or(Ok(None), |id| fleet.approval_item(state, id))?;
    Ok(approval.and_then(|one| {
        described(Kind::Approval, &views::Approval::from(&one), Some([one.workflow, one.queue, one.site]))
    }))
}

fn cloud_event(kept: &Content) -> Option<Value> {
    let Content::Inline(kept) = kept else { return None };
    serde_json::from_slice::<Value>(kept.as_slice()).ok()?.get_mut("cloudEvent").map(Value::take)
}

fn described(kind: Kind, view: &impl Serialize, owner: Option<[String; 3]>) -> Option<Description> {
    Some(Description { kind, json: serde_json::to_string(view).ok()?, owner })
}

async fn follow(
    feed: FeedWriter,
    epoch: u64,
    mut applied: broadcast::Receiver<Arc<AppliedEntry>>,
    mut nodes: watch::Receiver<Arc<View>>,
) {
    let mut known = states(&nodes.borrow_and_update());
    loop {
        let is_needed = tokio::select! {
            entry = applied.recv() => match entry {
                Ok(entry) => push(&feed, epoch, &entry),
                Err(broadcast::error::RecvError::Lagged(_)) => feed.reset(),
                Err(broadcast::error::RecvError::Closed) => return,
            },
            changed = nodes.changed() => {
                if changed.is_err() {
                    return;
                }
                let now = states(&nodes.borrow_and_update());
                let is_news = |node: &&NodeId| known.get(node) != now.get(node);
                let is_needed = now.keys().chain(known.keys()).filter(is_news).all(|node| feed.push(Subject::Node(*node), None));
                known = now;
                is_needed
            }
        };
        if !is_needed {
            return;
        }
    }
}

/// The nodes with their states by gossip.
fn states(view: &View) -> BTreeMap<NodeId, MemberState> {
    view.members().map(|member| (member.node, member.state)).collect()
}

fn push(feed: &FeedWriter, epoch: u64, entry: &AppliedEntry) -> bool {
    let mut is_needed = true;
    for (part, event) in (0..).zip(&entry.events) {
        let subject = match event {
            Event::JobChanged { job, .. } | Event::MirrorChanged { job } => Subject::Job(*job),
            Event::NodeChanged { node } => Subject::Node(*node),
            Event::EventKept { place } => Subject::Event(*place),
            Event::StateReplaced => {
                is_needed = feed.reset();
                continue;
            }
            _ => continue,
        };
        is_needed = feed.push(subject, Some(Place { epoch, index: entry.index, part }));
    }
    is_needed
}
