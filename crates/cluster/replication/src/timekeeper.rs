//! Decides which wall time a site believes, and what its leader writes into the log about time. Pure.
//!
//! # The problem
//!
//! Timers, deadlines and schedules follow the wall clock, and wall clocks can be wrong. A machine with a dead battery
//! starts in 1970, and a typing error moves a clock a year ahead. If the site believed that clock, a year of timers
//! would fire at once, and all old jobs would be deleted. But a site that really was off for a month must catch up.
//!
//! So a site has one time. Every node has a [`Timekeeper`], which advances that time with the monotonic clock. The
//! leader decides which jumps to believe, and the followers take its time.
//!
//! # Terms
//!
//! - Two clocks *agree* if they differ by at most 30 seconds ([`TOLERANCE`]). A larger change is a *jump*.
//! - A clock before the year 2026 is *impossible*.
//! - A [`Gap`] is a step of more than 15 minutes between the times of two commands in the log.
//! - A gap is on *probation* until the leader accepts it. Meanwhile, timers count only up to the start of the gap,
//!   which is `probation_from`.
//! - The site's time is a *guess* while it merely continues the time of the log, because no clock is believable.
//! - *Counted time* is the progress of the leaders' monotonic clocks. Jobs and events age by it, and not by the wall
//!   clock.
//!
//! # Which time the leader believes
//!
//! In each round, the leader collects the clocks of the other nodes. The first rule that applies decides:
//!
//! 1. **A confirmed time holds at once.** A majority of the voters confirms it if they agree, and are at least two. If
//!    there is only one voter, all nodes count. Without a majority, the system's time synchronization confirms it. An
//!    operator can also confirm the leader's clock, unless a majority disagrees.
//! 2. **The leader's wall clock holds while it agrees with the site's time.** It also does so after the process was
//!    frozen, because the monotonic clock has advanced equally.
//! 3. **A guess gives way to the wall clock,** if that is possible and at most 30 seconds earlier. Every node starts
//!    with a guess, so a start accepts any later time, but a gap goes on probation. A jump during the probation of an
//!    unconfirmed gap withdraws that gap: the time returns to its start, and is a guess again.
//! 4. **A jump back holds after five minutes,** if it only takes back a gap that was accepted without proof.
//! 5. **Any other jump is ignored.** The time continues by the monotonic clock.
//!
//! The leader reports up to 16 clocks that disagree with the site's time, including its own, each with its lead. It
//! reports a member as silent from 30 seconds after the first round that the member missed, until it replies. It hands
//! over to another voter if the majority disagrees with its clock, or if its clock is impossible and that voter's is
//! not.
//!
//! A follower adds half of the round trip to the leader's time. Its time is not *set* before the first reply, and it
//! runs no jobs until then.
//!
//! # What the leader writes
//!
//! A round proposes at most one [`TimeCommand`], the first that applies:
//!
//! | command | is proposed if |
//! |---|---|
//! | `BeginAfterGap`, or else a `Count` of zero | the log has no timeline yet. After an upgrade, the first one records an unconfirmed gap between the log and the start. |
//! | `SetBack` | the log is more than 2 seconds ahead of the site's time. It names the time of the log. |
//! | `Count` | 5 minutes have passed since this node saw the count change, or the next command would open a gap. It adds 99 % of the elapsed time, of which at most 10 minutes count. |
//! | `AcceptGap`, proven | the log has a gap, and the time is confirmed, or this node's monotonic clock has run through the gap. |
//! | `AcceptGap`, unproven | 5 minutes ([`PROBATION`]) have passed since the end of the gap, and no voter has contradicted it for as long. |
//! | `Guess` | the log has no gap, and the time has begun or ceased to be a guess. |
//! | `Confirm` | the log has no gap, and the time is confirmed after an unproven gap. |
//!
//! A voter *contradicts* a gap if its clock is more than 15 minutes behind the site's time. There is one exception:
//! a clock that shows more than 30 seconds before the start of the gap is refuted by the log, and does not count.
//!
//! # A worked case
//!
//! The log of a single node ends on 1 March 2030 at 12:00. The node restarts, and its clock wrongly shows 1 March 2031,
//! 12:00. By rule 3 it believes that clock. Its first `Count` brings a gap of 365 days into the log, and timers stay at
//! 12:00 in 2030.
//!
//! - Suppose that two minutes later, somebody sets the clock to 12:10 in 2030. The gap is withdrawn, the leader
//!   proposes `SetBack`, and no timer has fired early.
//! - Suppose that nobody does. After five minutes, the leader proposes an unproven `AcceptGap`. A year of timers fires,
//!   but old jobs have aged by only these five minutes. A later correction still holds, by rule 4.
//!
//! If the clock had jumped while the node was running, rule 5 would have ignored it. If it had started in 1970, the
//! site would have continued from 12:00 in 2030 as a guess.
//!
//! # Invariants
//!
//! - Once the log has a timeline, only `SetBack` moves its time backwards.
//! - A gap fires no timer before it is proven or its probation has ended.
//! - No jump of a wall clock makes a job or an event older.

mod witnesses;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet_core::site_clock::{Reading, SAME_TIME_WITHIN, SiteTime};
use fleet_core::time::EARLIEST_POSSIBLE;
use fleet_core::timing::Timing;
use fleet_core::{BootInstant, NodeId, Timestamp};
use fleet_model::time::command::TimeCommand;
use fleet_model::time::record::{Gap, Timeline};
use fleet_model::{jobs, time};
use fleet_store::{Error, StateRead};
use serde::{Deserialize, Serialize};
pub use witnesses::Witnesses;

/// Clocks that differ by at most this much agree.
pub const TOLERANCE: Duration = Duration::from_secs(30);
/// The default length of a probation.
pub const PROBATION: Duration = Duration::from_secs(5 * 60);
/// The interval at which the leader adds its count to the log. It is well below [`Gap::MIN`].
pub const COUNT_EVERY: Duration = Duration::from_secs(5 * 60);
/// The most time that one count adds. After a suspend, the monotonic clock takes its progress from a hardware clock,
/// which may be wrong.
const COUNT_MAX: Duration = Duration::from_secs(10 * 60);
/// How far the log may be ahead of the leader without a `SetBack`. The log's time stands still until the leader has
/// caught up.
const LOG_AHEAD_MAX: Duration = Duration::from_secs(2);
/// Most wrong clocks that the leader names.
const NAMED_MAX: usize = 16;
/// After this time without a reply, the leader reports a member as silent.
pub const SILENT_AFTER: Duration = Duration::from_secs(30);

/// The facts about time in the applied state.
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

/// The actions that a round demands of the leader.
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
    /// Whether a majority, the time synchronization or an operator has confirmed the time since its last jump.
    is_confirmed: bool,
    /// The time on which a majority of the voters agreed in this node's last round as the leader.
    majority: Option<Reading>,
    /// The site's time right after its last jump. Since then, it has advanced with the monotonic clock.
    steady_since: Timestamp,
    /// When the wall clock fell behind the site's time, if an unproven gap explains the difference.
    behind_since: Option<BootInstant>,
    /// The beginning of a gap between the log and this node's start. It is kept here while the log has no timeline that
    /// could record it.
    first_gap: Option<Timestamp>,
    /// The counted time of the log, and when this node first saw it.
    counted: Option<(u64, BootInstant)>,
    /// When another voter's clock has last contradicted the gap on probation.
    contradicted_at: Option<BootInstant>,
    wrong_clocks: BTreeMap<NodeId, i64>,
    /// For each member that does not reply to this leader, the first round that it has missed.
    unheard_since: BTreeMap<NodeId, BootInstant>,
    /// See [`LeaderTime::silent`].
    silent: BTreeSet<NodeId>,
}

/// Whether a correct clock could show this time.
pub fn is_possible(reading: Reading) -> bool {
    reading.time >= EARLIEST_POSSIBLE
}

/// How far `clock` is ahead of `reference`, milliseconds; negative if it is behind.
pub fn lead_ms(clock: Reading, reference: Reading) -> i64 {
    let difference = i128::from(clock.time.0) - i128::from(reference.time_at(clock.at).0);
    i64::try_from(difference).unwrap_or(if difference < 0 { i64::MIN } else { i64::MAX })
}

impl Timekeeper {
    /// The timekeeper of a node whose clocks show `own` at its start.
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
        let is_own_clock_off = self.site.reading.distance_to(own) > SAME_TIME_WITHIN;
        !self.site.is_set || is_own_clock_off || is_on_probation || logged.timeline.is_none() || is_log_ahead
    }

    /// Whether a confirmation would change anything: a gap is on probation, or the site does not believe this node's
    /// wall clock.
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

        let is_contradicted =
            self.site.probation_from.is_some_and(|from| witnesses.contradict(from, self.site.reading));
        if is_contradicted {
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

        // The reply is imprecise, so prefer this node's wall clock or its previous reading if one of them fits.
        let of_leader = Reading { time: reply.time.saturating_add(uncertainty), at: own.at };
        let fits = |reading: &Reading| reading.distance_to(of_leader) <= uncertainty + SAME_TIME_WITHIN / 2;
        let reading = [own, self.site.reading].into_iter().find(fits).unwrap_or(of_leader);
        self.believe(reading);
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

    /// Follows the machine's wall clock as far as it is believable without a confirmation. These are the rules 2 to 5
    /// of the overview.
    fn consider_own_clock(&mut self, own: Reading, logged: &LoggedTime) {
        let behind_since = self.behind_since.take();
        if self.site.reading.distance_to(own) <= TOLERANCE {
            return self.believe(own);
        }

        // A clock that jumps during the probation no longer supports the gap, so the time returns to the start of the
        // gap.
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
        let replaces_guess = self.is_guess && behind <= TOLERANCE;
        let takes_back_gap = !behind.is_zero() && behind <= unproven + TOLERANCE;

        if replaces_guess {
            self.believe(own);
        } else if takes_back_gap {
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

    /// Makes `reading` the site's time. After a jump, earlier confirmations no longer count.
    fn believe(&mut self, reading: Reading) {
        if self.site.reading.distance_to(reading) > TOLERANCE {
            self.steady_since = reading.time;
            self.is_confirmed = false;
        }
        self.site.reading = reading;
        self.is_guess = false;
    }

    /// Takes note of the log's timeline: when its count has last changed, and whether a gap is on probation.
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

    /// Keeps a gap on probation while the log has no timeline, as at the first start with the data of an earlier
    /// release.
    fn observe_first_gap(&mut self, now: BootInstant) {
        let is_gap = |from: &Timestamp| Gap::between(*from, self.site.reading.time_at(now)).is_some();
        self.first_gap = self.first_gap.filter(|from| !self.is_confirmed && is_gap(from));
        self.site.probation_from = self.first_gap;
    }

    /// Whether the time since `from` has provably passed: it is confirmed, or the monotonic clock has run through it.
    fn has_proof_since(&self, from: Timestamp) -> bool {
        self.is_confirmed || self.steady_since <= from.saturating_add(TOLERANCE)
    }

    /// The most urgent command that is due. The overview lists them in this order.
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
            let has_guess_changed =
                logged.timeline.is_some_and(|timeline| timeline.guessed_since.is_some() != self.is_guess);
            if has_guess_changed {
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
