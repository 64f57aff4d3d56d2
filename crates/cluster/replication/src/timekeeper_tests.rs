//! The timekeeper's rules, one example each. The simulation of clocks combines them.

use std::collections::BTreeSet;

use super::*;

const HOUR: Duration = Duration::from_secs(3_600);
const YEAR: Duration = Duration::from_secs(365 * 86_400);
/// The time of the log's last command.
const LATEST: Timestamp = Timestamp(1_893_456_000_000);

fn node(number: usize) -> NodeId {
    NodeId::from_bytes([u8::try_from(number).unwrap(); 16])
}

fn logged(gap: Option<Gap>) -> LoggedTime {
    let latest = gap.map_or(LATEST, |gap| gap.to);
    LoggedTime { latest, timeline: Some(Timeline { gap, ..Timeline::default() }) }
}

/// Clocks that showed `time` at the start of the process, `seconds` later.
fn clock(time: Timestamp, seconds: u64) -> Reading {
    let elapsed = Duration::from_secs(seconds);
    Reading { time: time.saturating_add(elapsed), at: BootInstant(elapsed) }
}

/// Voters with these clocks. The first one leads.
fn voters(clocks: &[Reading]) -> Witnesses {
    Witnesses {
        leader: node(0),
        own: clocks[0],
        voters: (0..clocks.len()).map(node).collect(),
        learners: BTreeSet::new(),
        others: clocks.iter().enumerate().skip(1).map(|(number, clock)| (node(number), *clock)).collect(),
    }
}

/// A leader that has had one round with the right time.
fn running() -> Timekeeper {
    let mut keeper = Timekeeper::start(PROBATION, clock(LATEST, 0), &logged(None));
    assert_eq!(keeper.lead(&voters(&[clock(LATEST, 0)]), None, &logged(None)), Verdict::default());
    keeper
}

#[test]
fn lone_jump_is_not_believed_but_named() {
    for wrong in [LATEST.saturating_add(YEAR), LATEST.saturating_sub(HOUR), Timestamp(0)] {
        let mut keeper = running();
        let verdict = keeper.lead(&voters(&[clock(wrong, 10)]), None, &logged(None));

        let report = keeper.report(clock(wrong, 10));
        assert_eq!((verdict, report.time), (Verdict::default(), clock(LATEST, 10).time));
        assert_eq!(report.wrong_clocks[&node(0)], lead_ms(clock(wrong, 0), clock(LATEST, 0)));
    }
}

#[test]
fn majority_synchronization_or_operator_confirms_a_jump() {
    let jumped = clock(LATEST.saturating_add(YEAR), 10);
    let confirmations: [fn(&mut Timekeeper, Reading); 3] = [
        |keeper, jumped| _ = keeper.lead(&voters(&[jumped, jumped, clock(LATEST, 10)]), None, &logged(None)),
        |keeper, jumped| _ = keeper.lead(&voters(&[jumped]), Some(jumped), &logged(None)),
        |keeper, jumped| assert!(keeper.accept_confirmation(jumped)),
    ];
    for confirm in confirmations {
        let mut keeper = running();
        confirm(&mut keeper, jumped);

        let verdict = keeper.lead(&voters(&[jumped]), None, &logged(Gap::between(LATEST, jumped.time)));
        assert_eq!(verdict.command, Some(TimeCommand::AcceptGap { to: jumped.time, is_proven: true }));
    }
}

#[test]
fn leader_against_the_majority_hands_over() {
    let mut keeper = running();
    let (wrong, right) = (clock(LATEST.saturating_add(YEAR), 10), clock(LATEST, 10));
    let verdict = keeper.lead(&voters(&[wrong, right, right]), None, &logged(None));

    assert_eq!(verdict, Verdict { command: None, hands_over: true });
    assert_eq!(keeper.site_time().now(wrong), right.time);
    assert!(!keeper.accept_confirmation(wrong));
}

#[test]
fn gap_after_a_start_is_accepted_after_its_probation() {
    let later = LATEST.saturating_add(YEAR);
    let mut keeper = Timekeeper::start(PROBATION, clock(later, 0), &logged(None));
    assert_eq!(keeper.site_time().probation_from, Some(LATEST));

    let mut log = logged(Gap::between(LATEST, later));
    assert_eq!(keeper.lead(&voters(&[clock(later, 299)]), None, &log).command, None);
    // A count has been applied meanwhile.
    log.timeline.as_mut().unwrap().counted_ms = 1;
    let accepted = TimeCommand::AcceptGap { to: later, is_proven: false };
    assert_eq!(keeper.lead(&voters(&[clock(later, 300)]), None, &log).command, Some(accepted));
}

#[test]
fn voter_that_contradicts_a_gap_holds_its_probation() {
    let later = LATEST.saturating_add(YEAR);
    let accepts_beside = |other: Timestamp| {
        let mut keeper = Timekeeper::start(PROBATION, clock(later, 600), &logged(None));
        let mut witnesses = voters(&[clock(later, 600), clock(other, 600)]);
        witnesses.voters.insert(node(2));
        keeper.lead(&witnesses, None, &logged(Gap::between(LATEST, later))).command.is_some()
    };
    assert!(!accepts_beside(LATEST.saturating_add(HOUR)));
    assert!(accepts_beside(LATEST.saturating_sub(HOUR)), "the log refutes that clock");
    assert!(accepts_beside(later.saturating_add(HOUR)), "by both clocks, the time has passed");
}

#[test]
fn member_that_does_not_reply_is_reported() {
    let mut keeper = running();
    let mut silent_after = |seconds: u64, replies: usize| {
        let mut witnesses = voters(&vec![clock(LATEST, seconds); 1 + replies]);
        witnesses.voters.insert(node(2));
        keeper.lead(&witnesses, None, &logged(None));
        Vec::from_iter(keeper.report(witnesses.own).silent)
    };
    assert_eq!([silent_after(1, 1), silent_after(31, 1), silent_after(32, 2)], [vec![], vec![node(2)], vec![]]);
}

#[test]
fn correction_during_the_probation_withdraws_the_gap() {
    let later = LATEST.saturating_add(YEAR);
    let mut keeper = Timekeeper::start(PROBATION, clock(later, 0), &logged(None));
    let verdict = keeper.lead(&voters(&[clock(LATEST, 15)]), None, &logged(Gap::between(LATEST, later)));

    assert_eq!(verdict.command, Some(TimeCommand::SetBack { from: later }));
    assert_eq!(keeper.site_time().now(clock(LATEST, 15)), clock(LATEST, 15).time);
}

#[test]
fn start_at_1970_continues_the_log_until_the_clock_is_set() {
    let mut keeper = Timekeeper::start(PROBATION, clock(Timestamp(0), 0), &logged(None));
    let verdict = keeper.lead(&voters(&[clock(Timestamp(0), 5)]), None, &logged(None));
    assert_eq!(verdict.command, Some(TimeCommand::Guess { is_guess: true }));
    assert_eq!(keeper.site_time().now(clock(Timestamp(0), 5)), clock(LATEST, 5).time);

    let right = clock(LATEST.saturating_add(Duration::from_secs(200)), 10);
    keeper.lead(&voters(&[right]), None, &logged(None));
    assert_eq!((keeper.site_time().now(right), keeper.site_time().probation_from), (right.time, None));
}

#[test]
fn frozen_process_needs_no_probation_and_counts_little() {
    let mut keeper = running();
    let thawed = clock(LATEST, 86_400);
    let count = TimeCommand::Count { from_ms: 0, added_ms: 594_000 };
    assert_eq!(keeper.lead(&voters(&[thawed]), None, &logged(None)).command, Some(count));

    let mut log = logged(Gap::between(LATEST, thawed.time));
    log.timeline.as_mut().unwrap().counted_ms = 594_000;
    let accepted = TimeCommand::AcceptGap { to: thawed.time, is_proven: true };
    assert_eq!(keeper.lead(&voters(&[thawed]), None, &log).command, Some(accepted));
}

#[test]
fn follower_takes_the_leaders_time_before_it_runs_jobs() {
    let own = clock(Timestamp(0), 4);
    let mut follower = Timekeeper::start(PROBATION, own, &logged(None));
    assert!(!follower.site_time().is_set);

    let reply = LeaderTime { time: LATEST.saturating_add(HOUR), ..running().report(clock(LATEST, 0)) };
    follower.follow(reply.clone(), BootInstant(Duration::from_secs(2)), own, &logged(None));
    assert!(follower.site_time().is_set);
    assert_eq!(follower.site_time().now(own), reply.time.saturating_add(Duration::from_secs(1)));
}

#[test]
fn first_start_after_an_upgrade_has_a_probation() {
    let ahead = |seconds| clock(LATEST.saturating_add(YEAR), seconds);
    let earlier = LoggedTime { latest: LATEST, timeline: None };
    let started = || Timekeeper::start(PROBATION, ahead(0), &earlier);
    assert_eq!(started().site_time().probation_from, Some(LATEST));

    let upgraded = LoggedTime { latest: ahead(1).time, ..earlier };
    let verdict = started().lead(&voters(&[ahead(2)]), None, &upgraded);
    assert_eq!(verdict.command, Some(TimeCommand::BeginAfterGap { from: LATEST }));
}
