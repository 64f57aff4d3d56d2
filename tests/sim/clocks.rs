//! A site whose wall clocks are wrong, in steps of a minute. Clocks jump, start at 1970 and differ between nodes. Processes
//! stall, and all machines lose power for days or months.
//!
//! Production code: the timekeeper of each node, the state machine on a real store, and the decisions about retention and
//! schedules. The log is a single list, and any running voter may become the leader: the groups' world checks consensus.

mod faults;
mod judge;
mod work;

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::site_clock::Reading;
use fleet_core::{BootInstant, FleetId, GroupId, NodeId, SiteName, Timestamp};
use fleet_model::command::{Action, COMMAND_VERSION, Command, Outcome};
use fleet_model::fsm;
use fleet_model::fsm::{EntryPosition, Event};
use fleet_model::jobs::record::CommandId;
use fleet_model::site::record::Founding;
use fleet_model::time::command::TimeCommand;
use fleet_node::decisions::retention::{Retention, RetentionLimits};
use fleet_replication::timekeeper::{LoggedTime, PROBATION, Timekeeper, Witnesses};
use fleet_sim::{EventLog, Random};
use fleet_store::{StateReader, Store};
use judge::ClockJudge;

use crate::bugs::PlantedBug;
use crate::judge::Violation;
use crate::message::Situation;
use crate::node::admission;

const GROUP: GroupId = GroupId::from_bytes([5; 16]);
const STEP: Duration = Duration::from_secs(60);
/// The real time at the start: 2030-01-01T00:00:00Z.
const START: Timestamp = Timestamp(1_893_456_000_000);
const STEPS_WITH_FAULTS: u32 = 130;
const STEPS_AFTER_FAULTS: u32 = 30;
/// The retention of ended jobs.
const KEPT: Duration = Duration::from_secs(40 * 60);
/// Most rounds of the leader in one step. Each follows a command that has changed the log's time.
const ROUNDS_MAX: usize = 5;

/// A machine, and the node on it.
struct Machine {
    node: NodeId,
    /// How far its wall clock is ahead of the real time, milliseconds.
    wall_ahead_ms: i64,
    /// The real time of its last start.
    started_at: Timestamp,
    /// `None` while it is off.
    keeper: Option<Timekeeper>,
    /// Its own copy of the log's time, which is outdated after a start.
    logged: LoggedTime,
    /// The real time until which its process does nothing.
    stalled_until: Timestamp,
}

/// The world.
pub(crate) struct ClockWorld {
    random: Random,
    bug: Option<PlantedBug>,
    real: Timestamp,
    machines: Vec<Machine>,
    /// The first so many machines vote.
    voters: usize,
    /// Whether a machine with the right time can prove it by its time synchronization.
    has_time_server: bool,
    leader: Option<usize>,
    retention: Retention,
    /// Whether the leader must look for schedules that wait too long.
    must_rewind: bool,
    store: Store,
    index: u64,
    /// The last command of the leader itself. It may arrive again, with its old time.
    last_command: Option<Command>,
    pub(crate) judge: ClockJudge,
    pub(crate) log: EventLog,
}

impl ClockWorld {
    /// The founded site of `seed`, which continues `log`.
    pub(crate) fn new(seed: u64, bug: Option<PlantedBug>, log: EventLog) -> Self {
        let mut random = Random::new(seed);
        let count = *random.pick(&[1, 1, 1, 2, 3, 3, 3, 5]).unwrap_or(&1);
        let machine = |index: usize| Machine {
            node: NodeId::from_bytes([u8::try_from(index + 1).expect("it is small"); 16]),
            wall_ahead_ms: 0,
            started_at: START,
            keeper: None,
            logged: LoggedTime::default(),
            stalled_until: START,
        };
        let mut world = Self {
            has_time_server: random.chance(20),
            random,
            bug,
            real: START,
            machines: (0..count).map(machine).collect(),
            voters: if count < 3 { 1 } else { count },
            leader: None,
            retention: Retention::default(),
            must_rewind: true,
            store: Store::in_memory().expect("a store in memory opens"),
            index: 0,
            last_command: None,
            judge: ClockJudge::default(),
            log,
        };

        let (site, founder) = (SiteName::default(), world.machines[0].node);
        let founding = Founding { fleet: FleetId::default(), site: site.clone(), group: GROUP, founder, dev: false };
        world.commit_at(START, Action::Found(founding));
        for index in 0..count {
            let admission = admission(world.machines[index].node, index, site.clone(), None);
            world.commit_at(START, Action::PutNode(Box::new(admission)));
        }
        world.commit_at(START, Action::Gate { version: COMMAND_VERSION });
        world.commit_at(START, work::create_schedule());
        (0..count).for_each(|index| world.start(index));
        world
    }

    /// Runs the faults, heals them, and checks the result.
    pub(crate) fn run(&mut self) -> Result<(), Violation> {
        self.step()?;
        for _ in 0..STEPS_WITH_FAULTS {
            self.strike();
            self.step()?;
        }

        self.heal();
        for _ in 0..STEPS_AFTER_FAULTS {
            self.step()?;
        }
        self.check_end()
    }

    fn step(&mut self) -> Result<(), Violation> {
        self.elect();
        if let Some(leader) = self.leader.filter(|leader| self.is_awake(*leader)) {
            self.keep_time(leader);
            self.repeat_late();
            self.delete_old(leader);
            self.work(leader)?;
            self.follow(leader);
        }
        self.check_deletions()?;

        self.real = self.real.saturating_add(STEP);
        if self.machines.iter().any(|machine| machine.keeper.is_some()) {
            self.judge.running_time += STEP;
        }
        Ok(())
    }

    fn say(&mut self, text: &str) {
        self.log.note(format!("clocks at {}: {text}", self.real));
    }

    fn reader(&self) -> StateReader {
        self.store.reader(GROUP).expect("a store in memory can be read")
    }

    fn logged(&self) -> LoggedTime {
        LoggedTime::read(&self.reader()).expect("the state can be read")
    }

    /// Both clocks of a machine.
    fn clocks_of(&self, index: usize) -> Reading {
        let machine = &self.machines[index];
        let time = Timestamp(self.real.0.saturating_add_signed(machine.wall_ahead_ms));
        Reading { time, at: BootInstant(self.real.saturating_since(machine.started_at)) }
    }

    fn keeper(&mut self, index: usize) -> &mut Timekeeper {
        self.machines[index].keeper.as_mut().expect("the machine runs")
    }

    /// The site's time on a running machine, and the time up to which timers are due there.
    fn times_of(&self, index: usize) -> (Timestamp, Timestamp) {
        let site = self.machines[index].keeper.as_ref().expect("the machine runs").site_time();
        let now = site.now(self.clocks_of(index));
        (now, site.probation_from.unwrap_or(now))
    }

    fn is_awake(&self, index: usize) -> bool {
        self.machines[index].keeper.is_some() && self.machines[index].stalled_until <= self.real
    }

    fn awake(&self) -> Vec<usize> {
        (0..self.machines.len()).filter(|index| self.is_awake(*index)).collect()
    }

    fn start(&mut self, index: usize) {
        self.machines[index].started_at = self.real;
        let keeper = Timekeeper::start(PROBATION, self.clocks_of(index), &self.machines[index].logged);
        self.machines[index].keeper = Some(keeper);
    }

    /// Keeps the leader while a majority follows it, and elects one otherwise.
    fn elect(&mut self) {
        let voters: Vec<usize> = self.awake().into_iter().filter(|index| *index < self.voters).collect();
        if voters.len() <= self.voters / 2 {
            self.leader = None;
        } else if self.leader.is_none_or(|leader| !voters.contains(&leader)) {
            let leader = *self.random.pick(&voters).expect("a majority is awake");
            self.lead(leader);
        }
    }

    fn lead(&mut self, leader: usize) {
        self.say(&format!("machine {leader} leads"));
        self.leader = Some(leader);
        self.retention = Retention::default();
        self.must_rewind = true;
        self.last_command = None;
        self.commit(leader, Action::Lead { node: self.machines[leader].node });
    }

    /// The rounds of the leader's timekeeper.
    fn keep_time(&mut self, leader: usize) {
        for _ in 0..ROUNDS_MAX {
            let own = self.clocks_of(leader);
            let node_of = |index: usize| self.machines[index].node;
            let others = self.awake().into_iter().filter(|index| *index != leader);
            let others: BTreeMap<NodeId, Reading> =
                others.map(|index| (node_of(index), Reading { time: self.clocks_of(index).time, ..own })).collect();
            let witnesses = Witnesses {
                leader: node_of(leader),
                own,
                voters: (0..self.voters).map(node_of).collect(),
                learners: (self.voters..self.machines.len()).map(node_of).collect(),
                others,
            };
            let is_synchronized = self.has_time_server && self.machines[leader].wall_ahead_ms == 0;
            let is_believed = is_synchronized || self.bug == Some(PlantedBug::LeaderBelievesItsClock);

            let logged = self.logged();
            let verdict = self.keeper(leader).lead(&witnesses, is_believed.then_some(own), &logged);
            self.note_belief(leader, &logged, verdict.command);
            match verdict.command {
                Some(command) => self.commit_own(leader, Action::Time(command)),
                None if verdict.hands_over => return self.hand_over(leader),
                None => return,
            }
        }
    }

    /// Another voter leads from the next step on. The leader is silent meanwhile.
    fn hand_over(&mut self, leader: usize) {
        self.say(&format!("machine {leader} hands over"));
        self.judge.see(Situation::WrongClockHandedOver);
        self.machines[leader].stalled_until = self.real.saturating_add(STEP * 2);
    }

    /// The followers ask for the site's time, and apply the log.
    fn follow(&mut self, leader: usize) {
        let logged = self.logged();
        let leaders_clocks = self.clocks_of(leader);
        let reply = self.keeper(leader).report(leaders_clocks);
        self.machines[leader].logged = logged;
        for index in self.awake().into_iter().filter(|index| *index != leader) {
            let own = self.clocks_of(index);
            self.keeper(index).follow(reply.clone(), own.at, own, &logged);
            self.machines[index].logged = logged;
        }
    }

    fn repeat_late(&mut self) {
        if let Some(command) = self.last_command.take().filter(|_| self.random.chance(10)) {
            self.say("the last command arrives again");
            self.commit_at(command.at, command.action);
            if let Some(leader) = self.leader {
                self.keep_time(leader);
            }
        }
    }

    fn delete_old(&mut self, leader: usize) {
        let deletion = match self.bug {
            Some(PlantedBug::RetentionByWallClock) => {
                Some(Action::Forget { before: self.clocks_of(leader).time.saturating_sub(KEPT) })
            }
            _ => {
                let limits = RetentionLimits { kept: KEPT, count_max: None };
                let reader = self.reader();
                self.retention.next_deletion(&reader, limits).expect("the state can be read")
            }
        };
        if let Some(deletion) = deletion {
            self.commit_own(leader, deletion);
        }
    }

    /// Commits a command that the leader repeats while it seems necessary.
    fn commit_own(&mut self, leader: usize, action: Action) {
        let at = self.times_of(leader).0;
        self.say(&format!("at {at}: {action:?}"));
        if matches!(action, Action::Time(TimeCommand::SetBack { .. })) {
            self.judge.see(Situation::TimeSetBack);
        }
        self.last_command = Some(Command { id: CommandId::default(), at, action: action.clone() });
        self.commit_at(at, action);
    }

    fn commit(&mut self, leader: usize, action: Action) -> Outcome {
        self.commit_at(self.times_of(leader).0, action)
    }

    fn commit_at(&mut self, at: Timestamp, action: Action) -> Outcome {
        self.index += 1;
        let entry = EntryPosition { epoch: 1, term: 1, index: self.index };
        let command = Command { id: CommandId(self.index.into()), at, action };
        let applied = self.store.apply(GROUP, move |state| fsm::apply(state, entry, &[command])).wait();
        let applied = applied.expect("a store in memory can be written").remove(0);

        if applied.events.contains(&Event::TimeSetBack) {
            self.must_rewind = true;
            self.retention = Retention::default();
        }
        applied.outcome
    }
}
