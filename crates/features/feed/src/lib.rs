//! Passes changes of the site to the live clients of the HTTP API. A node with a copy of the state needs no leader for that.

use std::collections::BTreeMap;
use std::sync::Arc;

use fleet_core::{Error, ErrorKind, JobId, NodeId};
use fleet_http_server::feed::{Description, Feed, FeedSource, FeedWriter, Kind, Place, Subject};
use fleet_jobs::Jobs;
use fleet_members::Members;
use fleet_membership::{MemberState, View};
use fleet_model::events;
use fleet_model::fsm::Event;
use fleet_operations::approvals::views::Approval;
use fleet_operations::jobs::views::Job;
use fleet_operations::members::nodes::views::Node;
use fleet_replication::AppliedEntry;
use fleet_site_access::{Site, read_failed};
use fleet_store::{Content, StateReader};
use fleet_workflow::cloud_event::{ALERT_TYPES, APPROVAL_TYPES};
use futures_util::future::BoxFuture;
use serde::Serialize;
use serde_json::Value;
use tokio::sync::{broadcast, watch};

/// Starts to follow `site`. The task ends with the feed or the group.
pub fn start(site: &Site, jobs: Jobs, members: Arc<Members>) -> Feed {
    let nodes = members.membership.view();
    let feed = Feed::new(SiteChanges { site: site.clone(), jobs, members });
    tokio::spawn(follow(feed.writer(), site.group().epoch(), site.group().applied(), nodes));
    feed
}

struct SiteChanges {
    site: Site,
    jobs: Jobs,
    members: Arc<Members>,
}

impl FeedSource for SiteChanges {
    fn describe(&self, subject: Subject) -> BoxFuture<'_, Result<Option<Description>, Error>> {
        Box::pin(async move {
            match subject {
                Subject::Node(node) => {
                    let node = self.members.node_item(node).await?;
                    Ok(node.and_then(|node| described(Kind::Node, &Node::from(&node), None)))
                }
                Subject::Job(job) => self.site.whole_state()?.read(|state| render_job(state, &self.jobs, job)).await,
                Subject::Event(place) => {
                    self.site.whole_state()?.read(|state| render_event(state, self.site.name(), place)).await
                }
            }
        })
    }

    fn attend(&self) -> Box<dyn Send> {
        Box::new(self.site.group().attend())
    }
}

fn render_job(state: &StateReader, jobs: &Jobs, job: JobId) -> Result<Option<Description>, Error> {
    match jobs.item(state, job) {
        Ok(job) => Ok(described(Kind::Job, &Job::from(&job), Some([job.workflow, job.queue, job.site]))),
        Err(error) if error.kind == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// The alert or approval that the event at `place` is about.
fn render_event(state: &StateReader, site: &str, place: u64) -> Result<Option<Description>, Error> {
    let kept = events::after(state, None, place.saturating_sub(1), 1).map_err(read_failed)?;
    let Some((_, event)) = kept.into_iter().find(|(found, _)| *found == place) else { return Ok(None) };
    let of_type = |start: &str| event.type_name.starts_with(start).then(|| cloud_event(&event.content)).flatten();
    if let Some(alert) = of_type(ALERT_TYPES) {
        return Ok(described(Kind::Alert, &alert, None));
    }
    // Such an event may come from another site, so only the approval itself is shown.
    let id = of_type(APPROVAL_TYPES).and_then(|event| event["data"]["approval"].as_str()?.parse::<JobId>().ok());
    let approval = id.map_or(Ok(None), |id| fleet_approvals::item(state, site, id))?;
    Ok(approval
        .and_then(|one| described(Kind::Approval, &Approval::from(&one), Some([one.workflow, one.queue, one.site]))))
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

#[cfg(test)]
mod tests {
    use fleet_core::Digest;
    use fleet_model::command::Action;
    use fleet_model::events::command::Publication;
    use fleet_site_fixtures::site;
    use serde_json::json;

    use super::*;

    /// Stores an event that names an unknown approval, and returns it.
    async fn publish(site: &Site, type_name: &str) -> Value {
        let data = json!({ "approval": JobId::generate().to_string() });
        let event = json!({ "specversion": "1.0", "id": "1", "source": "/a", "type": type_name, "data": data });
        let content = Content::Inline(json!({ "cloudEvent": event }).to_string().into_bytes().into());
        let publication =
            Publication { type_name: type_name.to_owned(), key: Digest::of(type_name.as_bytes()), content };
        site.propose(Action::Publish(Box::new(publication))).await.unwrap();
        event
    }

    #[tokio::test]
    async fn alert_is_shown_only_at_its_own_place() {
        let site = site().await;
        let alert = publish(&site, "fleet.alert.firing").await;
        let render = |place| render_event(&site.reader().unwrap(), site.name(), place).unwrap();

        let shown = render(1).unwrap();
        assert_eq!((shown.kind, shown.owner), (Kind::Alert, None));
        assert_eq!(serde_json::from_str::<Value>(&shown.json).unwrap(), alert);
        assert!(render(0).is_none() && render(2).is_none());
    }

    #[tokio::test]
    async fn other_events_and_unknown_approvals_are_not_shown() {
        let site = site().await;
        for (place, type_name) in [(1, "order.paid"), (2, "io.fleet.approval.granted.v1")] {
            publish(&site, type_name).await;
            let state = site.reader().unwrap();
            assert_eq!(events::log(&state).unwrap().last, place);
            let shown = render_event(&state, site.name(), place).unwrap();
            assert!(shown.is_none(), "{shown:?}");
        }
    }
}
