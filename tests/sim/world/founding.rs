//! The initial state of the machines: a founded site with its first entries on their disks.

use fleet_core::{FleetId, GroupId, NodeId, SiteName};
use fleet_model::command::{Action, COMMAND_VERSION, Command};
use fleet_model::jobs::record::CommandId;
use fleet_model::moves::record::PeerSite;
use fleet_model::site::record::Founding;
use fleet_replication::autopilot::VOTERS_MAX;
use fleet_sim::{Clocks, Disk};

use super::{Event, Machine, Site, World};
use crate::consensus::{DiskRecord, Entry, Members, Payload};
use crate::judge::Judge;
use crate::node::admission;
use crate::retries;

pub(super) fn node_id(machine: usize, generation: u64) -> NodeId {
    let mut bytes = [0; 16];
    bytes[..8].copy_from_slice(&(machine as u64 + 1).to_be_bytes());
    bytes[8..].copy_from_slice(&generation.to_be_bytes());
    NodeId::from_bytes(bytes)
}

/// The machine on which `node` runs, or once ran.
pub(super) fn machine_of(node: NodeId) -> Option<usize> {
    usize::try_from(u64::from_be_bytes(*node.as_bytes().first_chunk()?)).ok()?.checked_sub(1)
}

impl World {
    /// Adds machines whose disks have the initial log of a site with `count` nodes.
    pub(super) fn found(&mut self, count: usize) {
        let voters = if count < 3 { 1 } else { (count - usize::from(count.is_multiple_of(2))).min(VOTERS_MAX) };
        let (site, first) = (self.sites.len(), self.machines.len());
        let number = u8::try_from(site + 1).unwrap_or(u8::MAX);
        let name: SiteName = if site == 0 { SiteName::default() } else { "far".parse().expect("a name") };
        let peer = PeerSite { group: GroupId::from_bytes([number; 16]), site: name };
        let ids: Vec<NodeId> = (first..first + count).map(|machine| node_id(machine, 0)).collect();
        let members = Members {
            voters: vec![ids[..voters].iter().copied().collect()],
            learners: ids[voters..].iter().copied().collect(),
        };
        let founding = Founding {
            fleet: FleetId::default(),
            site: peer.site.clone(),
            group: peer.group,
            founder: ids[0],
            dev: false,
        };
        let mut actions = vec![Action::Found(founding)];
        for machine in (first..first + count).chain(0..self.without_copy.count) {
            actions.push(Action::PutNode(Box::new(admission(node_id(machine, 0), machine, peer.site.clone(), None))));
        }
        actions.push(Action::Gate { version: COMMAND_VERSION });
        actions.push(retries::create_queue());
        let at = Clocks::default().wall_now(0);
        let commands = actions.into_iter().zip(1..).map(|(action, id)| Command { id: CommandId(id), at, action });
        let entries = vec![
            Entry { place: (0, 1), payload: Payload::Members(members) },
            Entry { place: (0, 2), payload: Payload::Commands(commands.collect::<Vec<_>>().into()) },
        ];
        self.sites.push(Site { peer, machines: first..first + count, judge: Judge::default() });
        for _ in 0..count {
            let mut disk = Disk::default();
            disk.write(DiskRecord::Entries(entries.clone())).expect("an empty disk has room");
            disk.sync();
            self.add_machine(site, disk);
        }
    }

    /// Adds a machine that starts soon.
    pub(super) fn add_machine(&mut self, site: usize, disk: Disk<DiskRecord>) {
        let machine = self.machines.len();
        let clocks = Clocks {
            drift_ppm: self.random.below(7_000) as i64 - 3_500,
            wall_ahead_ms: self.random.below(200) as i64 - 100,
            running_since_us: 10_000_000 + self.random.below(1_000_000_000) as u64,
        };
        self.machines.push(Machine {
            site,
            node: node_id(machine, 0),
            generation: 0,
            clocks,
            disk,
            process: None,
            run: 0,
            boot: 0,
            is_paused: false,
            backlog: Vec::new(),
            disk_stall_us: 0,
            reports_late_until_us: 0,
            replaces: None,
            reached: 0,
            sent: 0,
        });
        self.event_queue.schedule(self.random.below(500_000) as u64, Event::Start { machine });
        self.event_queue.schedule(self.random.below(500_000) as u64, Event::Gossip { machine });
    }
}
