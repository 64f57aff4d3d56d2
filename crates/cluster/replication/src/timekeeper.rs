//! Decides which wall time a site believes, and what its leader writes into the log about time. Pure.
//!
//! Every node has a timekeeper. Followers take the leader's time. The leader looks for evidence, in this order:
//!
//! | evidence | the site's time |
//! |---|---|
//! | a majority of the voters, the system's time synchronization, or an operator | is theirs, at once |
//! | the leader's wall clock agrees with its monotonic clock | follows that wall clock |
//! | the wall clock is later than the log, and the site may have been off | follows it; a large gap is on probation, which lasts while a voter contradicts it |
//! | the wall clock has taken back a gap that nothing had confirmed | follows it, after a probation |
//! | none | continues by the monotonic clock |
//!
//! None of this deletes data. For that, the leader adds the progress of its monotonic clock to the log.

mod witnesses;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet_core::site_clock::{Reading, SAME_TIME_WITHIN, SiteTime};
use fleet_core::time::EARLIEST_POSSIBLE;
use fleet_core::timing::Timing;
use fleet_core::{BootInstant, NodeId, Timestamp};
use fleet_store::record::{Gap, Timeline};
use fleet_store::state::{jobs, time};
use fleet_store::{Error, StateRead};
use serde::{Deserialize, Serialize};

use crate::command::TimeCommand;
pub use witnesses::Witnesses;

/// Clocks that differ by at most this much agree.
pub const TOLERANCE: Duration = Duration::from_secs(30);
/// The default length of a probation.
pub const PROBATION: Duration = Duration::from_secs(5 * 60);
/// The interval at which the leader adds its count to the log. It is well below [`Gap::MIN`].
pub const COUNT_EVERY: Duration = Duration::from_secs(5 * 60);
/// The most that one count adds. After a suspend, the monotonic clock has its progress from a hardware clock.
const COUNT_MAX: Duration = Duration::from_secs(10 * 60);
/// How far the log may be ahead of the leader. Its time stands still meanwhile.
const LOG_AHEAD_MAX: Duration = Duration::from_secs(2);
/// Most wrong clocks that the leader names.
const NAMED_MAX: usize = 16;
/// After this time without a reply, the leader reports a member as silent.
pub const SILENT_AFTER: Duration = Duration::from_secs(30);

/// What the applied state says about time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LoggedTime {
    /// The time of the last command.
    pub latest: Timestamp,
    /// The site's timeline, if it has begun.
    pub timeline: Option<Timeline>,
}

impl LoggedTime {
    /// Reads it from the state.
    pub fn read(state: &impl StateRead) -> Result<Self, Error> {
        let site = jobs::site(state)?;
        Ok(Self { latest: site.latest, timeline: time::timeline(state)? })
    }

    fn gap(&self) -> Option<Gap> {
        self.timeline?.gap
    }
}

/// The leader's reply to a follower that asks for the time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaderTime {
    /// The site's time.
    pub time: Timestamp,
    /// See [`SiteTime::probation_from`].
    pub probation_from: Option<Timestamp>,
    /// Whether the time only continues that of the log, because no clock was believable at the start.
    pub is_guess: bool,
    /// The clocks that the site does not believe, each with its lead over the site's time in milliseconds.
    pub wrong_clocks: BTreeMap<NodeId, i64>,
    /// The members that have not told the leader their time for [`SILENT_AFTER`].
    pub silent: BTreeSet<NodeId>,
}

/// What the leader must do after a round.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// A command to propose.
    pub command: Option<TimeCommand>,
    /// Whether another voter should lead, because this one's clock is wrong.
    pub hands_over: bool,
}

/// One node's belief about its site's time.
#[derive(Clone, Debug)]
pub struct Timekeeper {
    probation: Duration,
    site: SiteTime,
    /// See [`LeaderTime::is_guess`].
    is_guess: bool,
    /// Whether more than this machine's wall clock has confirmed the time since its last jump.
    is_confirmed: bool,
    /// The time of most voters in this node's last round as the leader.
    majority: Option<Reading>,
    /// The time since which the monotonic clock has seen no jump.
    steady_since: Timestamp,
    /// Since when the wall clock has been behind by an amount that an unconfirmed gap explains.
    behind_since: Option<BootInstant>,
    /// A gap at the start that the log cannot hold yet, because it has no timeline: its beginning, and the moment of the start.
    first_gap: Option<Timestamp>,
    /// The counted time of the log, and when this node first saw it.
    counted: Option<(u64, BootInstant)>,
    /// When another voter's clock has last contradicted the gap on probation.
    contradicted_at: Option<BootInstant>,
    wrong_clocks: BTreeMap<NodeId, i64>,
    /// Since when each member has not replied to this node as the leader.
    unheard_since: BTreeMap<NodeId, BootInstant>,
    /// See [`LeaderTime::silent`].
    silent: BTreeSet<NodeId>,
}

/// Whether a right clock can show this time.
pub fn is_possible(reading: Reading) -> bool {
    reading.time >= EARLIEST_POSSIBLE
}

/// How far `clock` is ahead of `reference`, milliseconds; negative if it is behind.
pub fn lead_ms(clock: Reading, reference: Reading) -> i64 {
    let difference = i128::from(clock.time.0) - i128::from(reference.time_at(clock.at).0);
    i64::try_from(difference).unwrap_or(if difference < 0 { i64::MIN } else { i64::MAX })
}

impl Timekeeper {
    /// The belief of a node that starts with the clocks `own`.
    pub fn start(probation: Duration, own: Reading, logged: &LoggedTime) -> Self {
        let mut keeper = Self {
            probation,
            site: SiteTime { reading: Reading { time: logged.latest, ..own }, probation_from: None, is_set: false },
            is_guess: true,
            is_confirmed: false,
            majority: None,
            steady_since: logged.latest,
            behind_since: None,
            first_gap: (logged.latest >= EARLIEST_POSSIBLE).then_some(logged.latest),
            counted: None,
            contradicted_at: None,
            wrong_clocks: BTreeMap::new(),
            unheard_since: BTreeMap::new(),
            silent: BTreeSet::new(),
        };
        if logged.timeline.is_none() && (is_possible(own) || own.time > logged.latest) {
            keeper.believe(own);
        }
        keeper.consider_own_clock(own, logged);
        keeper.observe(own.at, logged);
        keeper
    }

    /// The site's time for this node's clock.
    pub fn site_time(&self) -> SiteTime {
        self.site
    }

    /// The reply to a follower, and the facts for checks.
    pub fn report(&self, own: Reading) -> LeaderTime {
        LeaderTime {
            time: self.site.now(own),
            probation_from: self.site.probation_from,
            is_guess: self.is_guess,
            wrong_clocks: self.wrong_clocks.clone(),
            silent: self.silent.clone(),
        }
    }

    /// Whether something is unsettled, so that the next round should come soon.
    pub fn has_doubt(&self, own: Reading, logged: &LoggedTime) -> bool {
        let is_log_ahead = logged.latest.saturating_since(self.site.now(own)) > LOG_AHEAD_MAX;
        let is_on_probation = self.site.probation_from.is_some() || logged.gap().is_some();
        !self.site.is_set
            || self.site.reading.distance_to(own) > SAME_TIME_WITHIN
            || is_on_probation
            || logged.timeline.is_none()
            || is_log_ahead
    }

    /// Whether only a second opinion can make the site believe this node's wall clock.
    pub fn needs_confirmation(&self, own: Reading) -> bool {
        self.site.probation_from.is_some() || self.site.reading.distance_to(own) > TOLERANCE
    }

    /// An operator confirms the wall clock `own` of this leader. Returns false if most voters contradict it.
    pub fn accept_confirmation(&mut self, own: Reading) -> bool {
        let is_contradicted = self.majority.is_some_and(|majority| majority.distance_to(own) > TOLERANCE);
        if !is_contradicted {
            self.confirm(own);
        }
        !is_contradicted
    }

    /// One round of a leader, with the clocks of the other nodes and the reading of the system's time synchronization.
    pub fn lead(&mut self, witnesses: &Witnesses, synchronized: Option<Reading>, logged: &LoggedTime) -> Verdict {
        let own = witnesses.own;
        self.majority = witnesses.majority();
        match self.majority.or(synchronized.filter(|reading| is_possible(*reading))) {
            Some(confirmed) => self.confirm(confirmed),
            None => self.consider_own_clock(own, logged),
        }

        self.site.is_set = true;
        self.wrong_clocks = witnesses.others_than(self.site.reading).take(NAMED_MAX).collect();
        self.note_silence(witnesses);
        self.observe(own.at, logged);
        if self.site.probation_from.is_some_and(|from| witnesses.contradict(from, self.site.reading)) {
            self.contradicted_at = Some(own.at);
        }
        Verdict { command: self.command(own, logged), hands_over: witnesses.has_better_leader() }
    }

    /// Takes over the leader's `reply`, which was requested at `asked_at` and has arrived at `own`.
    pub fn follow(&mut self, reply: LeaderTime, asked_at: BootInstant, own: Reading, logged: &LoggedTime) {
        let uncertainty = own.at.saturating_since(asked_at) / 2;
        if uncertainty > TOLERANCE {
            return;
        }

        let leaders = Reading { time: reply.time.saturating_add(uncertainty), at: own.at };
        let fits = |reading: &Reading| reading.distance_to(leaders) <= uncertainty + SAME_TIME_WITHIN / 2;
        self.believe([own, self.site.reading].into_iter().find(fits).unwrap_or(leaders));
        self.observe(own.at, logged);

        self.first_gap = self.first_gap.filter(|_| reply.probation_from.is_some());
        self.site.is_set = true;
        self.site.probation_from = reply.probation_from;
        self.is_guess = reply.is_guess;
        self.wrong_clocks = reply.wrong_clocks;
        self.silent = reply.silent;
        self.unheard_since.clear();
    }

    fn note_silence(&mut self, witnesses: &Witnesses) {
        let now = witnesses.own.at;
        let since = |node: NodeId| (node, self.unheard_since.get(&node).copied().unwrap_or(now));
        self.unheard_since = witnesses.unheard().map(since).collect();

        let silent = self.unheard_since.iter().filter(|(_, since)| now.saturating_since(**since) >= SILENT_AFTER);
        self.silent = silent.map(|(node, _)| *node).collect();
    }

    /// Follows the machine's wall clock as far as it is believable without a second opinion.
    fn consider_own_clock(&mut self, own: Reading, logged: &LoggedTime) {
        let behind_since = self.behind_since.take();
        if self.site.reading.distance_to(own) <= TOLERANCE {
            return self.believe(own);
        }

        // A clock that changes during the probation has withdrawn its reading.
        if let Some(from) = self.site.probation_from.or(logged.gap().map(|gap| gap.from))
            && !self.is_confirmed
            && self.site.reading.time_at(own.at) > from.saturating_add(Gap::MIN)
        {
            self.believe(Reading { time: from, ..own });
            self.is_guess = true;
        }
        if !is_possible(own) {
            return;
        }

        let behind = self.site.reading.time_at(own.at).saturating_since(own.time);
        let unproven = Duration::from_millis(logged.timeline.map_or(0, |timeline| timeline.unproven_ms));
        if self.is_guess && behind <= TOLERANCE {
            self.believe(own);
        } else if !behind.is_zero() && behind <= unproven + TOLERANCE {
            let since = *self.behind_since.insert(behind_since.unwrap_or(own.at));
            if own.at.saturating_since(since) >= self.probation {
                self.believe(own);
            }
        }
    }

    fn confirm(&mut self, reading: Reading) {
        self.believe(reading);
        self.is_confirmed = true;
    }

    fn believe(&mut self, reading: Reading) {
        if self.site.reading.distance_to(reading) > TOLERANCE {
            self.steady_since = reading.time;
            self.is_confirmed = false;
        }
        self.site.reading = reading;
        self.is_guess = false;
    }

    /// Updates what follows from the log: the start of the count, and the probation.
    fn observe(&mut self, now: BootInstant, logged: &LoggedTime) {
        let Some(timeline) = logged.timeline else { return self.observe_first_gap(now) };
        self.first_gap = None;
        if self.counted.is_none_or(|(counted_ms, _)| counted_ms != timeline.counted_ms) {
            self.counted = Some((timeline.counted_ms, now));
        }

        // The next command would open this gap.
        let coming = Gap::between(logged.latest, self.site.reading.time_at(now));
        self.site.probation_from = timeline.gap.or(coming).map(|gap| gap.from);
    }

    /// Keeps the probation after the first start with data of an earlier release. With a timeline, the log takes it over.
    fn observe_first_gap(&mut self, now: BootInstant) {
        let is_gap = |from: &Timestamp| Gap::between(*from, self.site.reading.time_at(now)).is_some();
        self.first_gap = self.first_gap.filter(|from| !self.is_confirmed && is_gap(from));
        self.site.probation_from = self.first_gap;
    }

    /// Whether more than one reading of one wall clock says that the time since `from` has passed.
    fn has_proof_since(&self, from: Timestamp) -> bool {
        self.is_confirmed || self.steady_since <= from.saturating_add(TOLERANCE)
    }

    fn command(&self, own: Reading, logged: &LoggedTime) -> Option<TimeCommand> {
        let Some((counted_ms, counted_at)) = self.counted else {
            let after_gap = self.first_gap.map(|from| TimeCommand::BeginAfterGap { from });
            return Some(after_gap.unwrap_or(TimeCommand::Count { from_ms: 0, added_ms: 0 }));
        };

        let now = self.site.now(own);
        if logged.latest.saturating_since(now) > LOG_AHEAD_MAX {
            return Some(TimeCommand::SetBack { from: logged.latest });
        }

        let elapsed = own.at.saturating_since(counted_at);
        if elapsed >= COUNT_EVERY || Gap::between(logged.latest, now).is_some() {
            let added = Timing::without_margin(elapsed.min(COUNT_MAX));
            let added_ms = u64::try_from(added.as_millis()).unwrap_or_default();
            return Some(TimeCommand::Count { from_ms: counted_ms, added_ms });
        }

        let Some(gap) = logged.gap() else {
            if logged.timeline.is_some_and(|timeline| timeline.guessed_since.is_some() != self.is_guess) {
                return Some(TimeCommand::Guess { is_guess: self.is_guess });
            }
            let is_unproven = logged.timeline.is_some_and(|timeline| timeline.unproven_ms > 0);
            return (is_unproven && self.is_confirmed).then_some(TimeCommand::Confirm);
        };
        let is_proven = self.has_proof_since(gap.from);
        let is_contradicted = self.contradicted_at.is_some_and(|at| own.at.saturating_since(at) < self.probation);
        let is_over = now.saturating_since(gap.to) >= self.probation && !is_contradicted;
        (is_proven || is_over).then_some(TimeCommand::AcceptGap { to: gap.to, is_proven })
    }
}

#[cfg(test)]
#[path = "timekeeper_tests.rs"]
mod tests;
