//! Passes observations between gossip and the node's parts: addresses to the peers, living nodes to the group, this
//! node's status to gossip. All of them are hints; this module decides nothing.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::floors::FLOOR;
use fleet_core::{BootInstant, Clock, NodeId, SystemClock};
use fleet_members::current_profile;
use fleet_membership::{GroupStatus, Membership, Metadata, NodeState, Protocols, View, site_hash};
use fleet_model::command::{Action, COMMAND_VERSION};
use fleet_model::members::command::NodeAdmission;
use fleet_model::members::record::{NodeProfile, NodeRecord, NodeStanding};
use fleet_node::decisions::placement::{INTERPRETER_CAPABILITY, NO_ENGINE, RobotView};
use fleet_node::{Node, NodeObservation, RobotObservation};
use fleet_protocol::Revocations;
use fleet_replication::{Role, SiteNode, SiteView};
use fleet_site_access::{NO_VOTE_TAG, Roster, Site, next_beat};
use fleet_sites::SiteLinks;
use fleet_trust::identity::Identity;
use fleet_workflow::platform::Interpreter;
use tokio::sync::watch;

use crate::config::Settings;

/// Interval of a full check, whether or not a change was announced.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// The same on a node without a copy.
const LOOK_WITHOUT_COPY_EVERY: Duration = Duration::from_secs(2);
/// Version of the gRPC protocol between nodes.
const PEER_PROTOCOL: u16 = 1;

/// The last observed load of this node's robot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Load {
    /// Slots in use.
    pub(crate) slots_busy: u32,
    /// Whether the robot accepts no new work.
    pub(crate) is_draining: bool,
    /// Journals written while disconnected and not delivered yet.
    pub(crate) kept_journals: usize,
    /// Records written while disconnected that the group refused.
    pub(crate) refused_records: usize,
    /// Refused journals that were dropped to make room for later ones.
    pub(crate) dropped_journals: usize,
}

/// The observer's parts.
pub(crate) struct Observer {
    pub(crate) site: Site,
    pub(crate) node: Node,
    pub(crate) membership: Membership,
    pub(crate) identity: Identity,
    pub(crate) profile: NodeProfile,
    /// A reload may change the capabilities in `profile`.
    pub(crate) settings: watch::Receiver<Settings>,
    pub(crate) revocations: Revocations,
    pub(crate) sites: SiteLinks,
    pub(crate) state: watch::Receiver<NodeState>,
    pub(crate) load: watch::Sender<Load>,
}

impl Observer {
    /// Observes until it is dropped.
    pub(crate) async fn run(mut self) {
        let mut view = self.membership.view();
        let mut status = self.site.group().status();
        let mut down_since = BTreeMap::new();
        let mut learned = None;
        // The settings may have been reloaded during the start.
        self.settings.mark_changed();
        loop {
            if self.settings.has_changed().unwrap_or(false) {
                self.profile.capabilities = self.settings.borrow_and_update().allow.words();
            }
            let current = self.membership.current_view();
            let NodeObservation { scheduler, robot } = self.node.observe().await;
            let robots = scheduler.map(|scheduler| scheduler.robots).unwrap_or_default();
            self.site.peers().learn(addresses(&current));
            match self.site.roster() {
                Ok(roster) => {
                    let nodes = &roster.nodes;
                    self.learn_revoked(&roster, &mut learned);
                    self.ban_removed(nodes);
                    self.learn_admitted(nodes);
                    self.note_changed(nodes, &current, &robots).await;
                    let observed = site_view(nodes, &current, &mut down_since, SystemClock.boot_now());
                    self.site.group().observe(observed);
                }
                Err(error) => tracing::warn!(%error, "the site's nodes cannot be read"),
            }
            let load = load_of(robot);
            self.load.send_replace(load);
            if let Err(error) = self.membership.publish(self.metadata(load)) {
                tracing::warn!(%error, "metadata not published");
            }

            let has_copy = self.site.group().has_copy();
            let pause = if has_copy { LOOK_EVERY } else { LOOK_WITHOUT_COPY_EVERY };
            tokio::select! {
                // A new excerpt may have a revocation.
                Ok(()) = status.changed(), if !has_copy => {}
                changed = view.changed() => if changed.is_err() { return },
                changed = self.state.changed() => if changed.is_err() { return },
                () = next_beat(pause) => {}
            }
        }
    }

    /// Applies revocations made since the roster that was `learned` last; they are permanent.
    fn learn_revoked(&self, roster: &Arc<Roster>, learned: &mut Option<Arc<Roster>>) {
        if learned.as_ref().is_none_or(|last| !Arc::ptr_eq(last, roster)) {
            self.revocations.extend(roster.revoked.iter().cloned());
            *learned = Some(Arc::clone(roster));
        }
    }

    /// Excludes removed nodes from gossip, whichever keys they have.
    fn ban_removed(&self, nodes: &[NodeRecord]) {
        let removed = nodes.iter().filter(|node| node.standing == NodeStanding::Removed);
        self.membership.ban(removed.map(|node| node.id));
    }

    /// Addresses recorded by the group are used until gossip has one.
    fn learn_admitted(&self, nodes: &[NodeRecord]) {
        let unknown = nodes.iter().filter(|node| self.site.peers().address(node.id).is_none());
        self.site.peers().learn(unknown.map(|node| (node.id, node.profile.address.clone())).collect::<Vec<_>>());
    }

    /// As leader, has the group record profiles of nodes that restarted with other flags: one per check, so that an
    /// unresponsive group delays nothing here.
    async fn note_changed(&self, nodes: &[NodeRecord], view: &View, robots: &[RobotView]) {
        if self.site.group().serving_term().is_none() {
            return;
        }
        let robots: BTreeMap<NodeId, &RobotView> = robots.iter().map(|robot| (robot.session.node, robot)).collect();
        let changed = |node: &NodeRecord| self.changed(node, view, robots.get(&node.id).copied());
        let Some(admission) = nodes.iter().find_map(changed) else { return };
        let node = admission.node;
        let noting = self.site.propose(Action::PutNode(Box::new(admission)));
        match tokio::time::timeout(LOOK_EVERY, noting).await {
            Ok(Ok(_)) => tracing::info!(%node, "recorded the node's new profile"),
            Ok(Err(error)) => tracing::debug!(%node, %error, "the node's new profile was not recorded"),
            Err(_) => {}
        }
    }

    fn changed(&self, node: &NodeRecord, view: &View, robot: Option<&RobotView>) -> Option<NodeAdmission> {
        if node.standing == NodeStanding::Removed || !view.is_active(node.id) {
            return None;
        }

        let profile = if node.id == self.identity.node_id {
            with_missing_interpreters(self.profile.clone(), &node.profile)
        } else {
            current_profile(&node.profile, view.get(node.id)?.metadata.as_deref())
        };
        let now = with_capabilities(profile, robot);

        let admission = NodeAdmission { node: node.id, profile: now, certificate: None, replaces: None };
        (admission.profile != node.profile).then_some(admission)
    }

    fn metadata(&self, load: Load) -> Metadata {
        let group = self.site.group();
        let status = group.status().borrow().clone();
        // Otherwise each election would make hundreds of nodes publish a new version.
        let own_copy = group.has_copy().then_some(&status);
        Metadata {
            name: self.profile.name.clone(),
            site: self.profile.site.clone(),
            tags: self.profile.tags.clone(),
            tags_omitted: 0,
            slots: self.profile.slots,
            slots_busy: load.slots_busy,
            grpc_address: self.identity.advertise.clone(),
            http_address: self.profile.http_address.clone(),
            software_version: self.profile.version.clone(),
            protocols: Protocols {
                peer: PEER_PROTOCOL,
                actors: PEER_PROTOCOL,
                commands: u16::try_from(COMMAND_VERSION).unwrap_or(u16::MAX),
            },
            group: Some(GroupStatus {
                group: group.id(),
                epoch: status.epoch,
                term: own_copy.map_or(0, |copy| copy.term),
                leader: own_copy.and_then(|copy| copy.leader),
                last_log_index: own_copy.and_then(|copy| copy.last_applied).unwrap_or(0),
                is_voter: matches!(status.role, Role::Follower | Role::Candidate | Role::Leader),
            }),
            is_draining: load.is_draining,
            state: *self.state.borrow(),
            site_links: self.sites.linked().iter().map(site_hash).collect(),
        }
    }
}

fn load_of(robot: Option<RobotObservation>) -> Load {
    robot.map_or_else(Load::default, |robot| Load {
        slots_busy: u32::try_from(robot.jobs).unwrap_or(u32::MAX),
        is_draining: robot.is_draining,
        kept_journals: robot.kept_journals,
        refused_records: robot.refused_records,
        dropped_journals: robot.dropped_journals,
    })
}

/// `profile` with the current capabilities of the node's robot, if it is connected: gossip has no room for them. Other
/// sites route jobs by these capabilities, and this site accepts jobs by them.
fn with_capabilities(mut profile: NodeProfile, robot: Option<&RobotView>) -> NodeProfile {
    if let Some(robot) = robot {
        // The interpreter version is not advertised to other sites; it is checked when a job arrives.
        let words =
            robot.capabilities.iter().filter(|word| !word.starts_with(INTERPRETER_CAPABILITY) && *word != NO_ENGINE);
        profile.capabilities = words.cloned().collect();
    }
    profile
}

/// Only a robot reports which interpreters it lacks, so the `recorded` ones stay while it is not connected.
fn with_missing_interpreters(mut profile: NodeProfile, recorded: &NodeProfile) -> NodeProfile {
    let words = Interpreter::ALL.map(Interpreter::missing_word);
    profile.capabilities.extend(recorded.capabilities.iter().filter(|word| words.contains(&word.as_str())).cloned());
    profile.capabilities.sort();
    profile.capabilities.dedup();
    profile
}

fn addresses(view: &View) -> Vec<(NodeId, String)> {
    view.active_peers()
        .filter_map(|member| member.metadata.as_ref().map(|metadata| (member.node, metadata.grpc_address.clone())))
        .filter(|(_, address)| !address.is_empty())
        .collect()
}

/// The newest command version that a living node can apply.
fn commands_of(view: &View, node: NodeId) -> Option<u32> {
    let metadata = view.get(node).filter(|member| view.is_active(member.node))?.metadata.as_ref()?;
    // A node that is starting publishes its group and its versions later.
    metadata.group.map(|_| u32::from(metadata.protocols.commands))
}

/// The admitted nodes as gossip reports them at `now`. `down_since` stores the start of each node's failure.
fn site_view(
    nodes: &[NodeRecord],
    view: &View,
    down_since: &mut BTreeMap<NodeId, BootInstant>,
    now: BootInstant,
) -> SiteView {
    let nodes = nodes
        .iter()
        .map(|node| {
            let commands = commands_of(view, node.id);
            // A node below the floor gets no entries, so it is of no more use to the group than one that is down.
            if view.is_active(node.id) && commands.is_none_or(|version| version >= FLOOR) {
                down_since.remove(&node.id);
            } else {
                down_since.entry(node.id).or_insert(now);
            }
            SiteNode {
                node: node.id,
                down_since: down_since.get(&node.id).copied(),
                is_removed: node.standing == NodeStanding::Removed,
                is_isolated: node.standing == NodeStanding::ISOLATED,
                declines_vote: node.profile.tags.iter().any(|tag| tag == NO_VOTE_TAG),
                commands,
            }
        })
        .collect();
    SiteView { nodes }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use fleet_core::SessionId;

    use super::*;
    use crate::daemon::identity::trust_tests::profile;

    #[test]
    fn robot_capabilities_stay_recorded_while_it_is_away() {
        let noted = NodeProfile { capabilities: vec!["shell".to_owned()], ..profile("node-1") };
        assert_eq!(with_capabilities(noted.clone(), None), noted);
        let capabilities = ["http", "http:*.example", "interpreter:1"].map(str::to_owned);
        let robot = RobotView {
            session: SessionId { node: NodeId::default(), boot: 1, number: 1 },
            tags: Arc::from([]),
            capabilities: Arc::from(capabilities),
            slots_free: 1,
            is_draining: false,
        };
        assert_eq!(with_capabilities(noted, Some(&robot)).capabilities, ["http", "http:*.example"]);
    }
}
