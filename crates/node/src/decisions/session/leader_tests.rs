//! Example-based tests of the leader's rules.

use super::*;

const NODE: NodeId = NodeId::from_bytes([1; 16]);
const JOB: JobId = JobId::from_bytes([7; 16]);
const TERM: LeaderTerm = LeaderTerm { epoch: 1, term: 3 };

fn at(ms: u64) -> BootInstant {
    BootInstant(Duration::from_millis(ms))
}

fn session(number: u64) -> SessionId {
    SessionId { node: NODE, boot: 1, number }
}

fn held_job(index: u64) -> HeldJob {
    HeldJob { job: JOB, fence: Fence::mint(1, index, 0) }
}

fn claim(index: u64, number: u64) -> Claim {
    Claim { fence: Fence::mint(1, index, 0), session: session(number), is_stopping: false, finishing: None }
}

fn beat(number: u64, sequence: u64, held_jobs: &[HeldJob]) -> LeaseHeartbeat {
    LeaseHeartbeat {
        session: session(number),
        sequence,
        term_seen: LeaderTerm::default(),
        held_jobs: held_jobs.to_vec(),
    }
}

fn leader(claims: &[Claim]) -> LeaderSessions {
    LeaderSessions::new(TERM, &Timing::LAN, claims.iter().map(|claim| (JOB, *claim)))
}

/// Receives `beat` at `ms` and confirms the leadership immediately.
fn renew(leader: &mut LeaderSessions, ms: u64, beat: LeaseHeartbeat) -> Vec<LeaderCommand> {
    let commands = leader.heartbeat(at(ms), beat);
    let [LeaderCommand::ConfirmLeadership { round }] = commands[..] else { panic!("no round: {commands:?}") };
    leader.confirmed(at(ms), round)
}

fn is_dead(commands: &[LeaderCommand]) -> bool {
    commands
        .iter()
        .any(|command| matches!(command, LeaderCommand::Answer(HeartbeatResponse { verdict: LeaseDecision::Dead, .. })))
}

fn releases(commands: &[LeaderCommand]) -> Vec<ReleaseCause> {
    let causes = commands.iter().filter_map(|command| match command {
        LeaderCommand::Release { cause, .. } => Some(*cause),
        _ => None,
    });
    causes.collect()
}

#[test]
fn earlier_confirmation_does_not_cover_a_heartbeat() {
    let mut leader = leader(&[]);
    leader.takeover_known(at(0));
    let first = leader.heartbeat(at(0), beat(1, 1, &[]));
    assert_eq!(first, vec![LeaderCommand::ConfirmLeadership { round: 1 }]);
    assert_eq!(leader.heartbeat(at(5), beat(1, 2, &[])), vec![], "a confirmation is running");
    let answers = leader.confirmed(at(6), 1);
    let sequences: Vec<u64> = answers
        .iter()
        .filter_map(|command| match command {
            LeaderCommand::Answer(answer) => Some(answer.sequence),
            _ => None,
        })
        .collect();
    assert_eq!(sequences, [1]);
    assert_eq!(answers.last(), Some(&LeaderCommand::ConfirmLeadership { round: 2 }));
    assert_eq!(leader.confirmed(at(7), 1), vec![], "an old round confirms nothing");
}

#[test]
fn expired_session_ends_before_its_jobs_are_released() {
    let mut leader = leader(&[]);
    leader.takeover_known(at(0));
    renew(&mut leader, 3_000, beat(1, 1, &[]));
    leader.assigned(at(3_010), JOB, claim(5, 1));
    assert_eq!(leader.tick(at(4_999)), vec![]);
    let commands = leader.tick(at(5_000));
    assert_eq!(commands[0], LeaderCommand::Closed { session: session(1) });
    assert_eq!(releases(&commands), [ReleaseCause::Lost]);
    assert!(is_dead(&renew(&mut leader, 5_001, beat(1, 2, &[held_job(5)]))));
    assert_eq!(releases(&leader.tick(at(5_100))), [], "proposed already");
    assert_eq!(releases(&leader.tick(at(5_400))), [ReleaseCause::Lost], "repeated if it was not applied");
}

#[test]
fn no_release_before_the_waiting_period_ends() {
    let mut leader = leader(&[claim(5, 1)]);
    assert_eq!(leader.tick(at(60_000)), vec![], "the last renewal of earlier leaders is unknown");
    leader.takeover_known(at(60_000));
    assert_eq!(leader.tick(at(61_999)), vec![]);
    assert_eq!(releases(&leader.tick(at(62_000))), [ReleaseCause::Lost]);
    assert!(is_dead(&renew(&mut leader, 62_001, beat(1, 9, &[]))), "its session has ended");
}

#[test]
fn live_session_is_taken_over_with_its_valid_jobs() {
    let mut leader = leader(&[claim(5, 1)]);
    leader.takeover_known(at(0));
    let stale = HeldJob { job: JobId::from_bytes([8; 16]), fence: Fence::mint(1, 4, 0) };
    let commands = renew(&mut leader, 100, beat(1, 9, &[held_job(5), stale]));
    let verdict = LeaseDecision::Renewed { held_jobs: vec![held_job(5)], settled_before: held_job(5).fence };
    let answer = HeartbeatResponse { term: TERM, session: session(1), sequence: 9, verdict };
    assert_eq!(commands, vec![LeaderCommand::Opened { session: session(1) }, LeaderCommand::Answer(answer)]);
    assert_eq!(leader.tick(at(2_050)), vec![], "the waiting period is over and the session is live");
}

#[test]
fn late_unknown_session_with_jobs_is_rejected() {
    let mut leader = leader(&[]);
    leader.takeover_known(at(0));
    assert!(is_dead(&renew(&mut leader, 2_000, beat(1, 9, &[held_job(5)]))));
    assert!(!is_dead(&renew(&mut leader, 2_001, beat(2, 10, &[]))));
}

#[test]
fn newer_session_releases_jobs_immediately() {
    let mut leader = leader(&[claim(5, 1)]);
    let commands = renew(&mut leader, 10, beat(1, 1, &[]));
    assert_eq!(releases(&commands), []);
    assert!(commands.contains(&LeaderCommand::SendAssign { session: session(1), held_job: held_job(5) }));
    let commands = renew(&mut leader, 20, beat(2, 2, &[]));
    assert_eq!(releases(&commands), [ReleaseCause::Superseded]);
    assert!(is_dead(&renew(&mut leader, 30, beat(1, 3, &[]))), "the older session has ended");
}

#[test]
fn session_older_than_an_assignment_is_rejected() {
    let mut leader = leader(&[claim(5, 4)]);
    assert!(is_dead(&renew(&mut leader, 10, beat(3, 1, &[]))));
}

#[test]
fn assignments_and_stops_repeat_until_acknowledged() {
    let mut leader = leader(&[]);
    leader.takeover_known(at(0));
    renew(&mut leader, 0, beat(1, 1, &[]));
    let assign = LeaderCommand::SendAssign { session: session(1), held_job: held_job(5) };
    assert_eq!(leader.assigned(at(10), JOB, claim(5, 1)), vec![assign.clone()]);
    assert!(!renew(&mut leader, 100, beat(1, 2, &[])).contains(&assign), "sent within the last interval");
    assert!(renew(&mut leader, 500, beat(1, 3, &[])).contains(&assign));
    assert!(!renew(&mut leader, 1_000, beat(1, 4, &[held_job(5)])).contains(&assign), "the heartbeat lists it");
    let stop = LeaderCommand::SendStop { session: session(1), held_job: held_job(5) };
    assert_eq!(leader.stopping(at(1_100), JOB), vec![stop.clone()]);
    assert!(renew(&mut leader, 1_600, beat(1, 5, &[held_job(5)])).contains(&stop));
    assert!(renew(&mut leader, 2_100, beat(1, 6, &[])).contains(&stop), "repeated until it is released");
    let confirmed = leader.stopped(at(2_110), session(1), held_job(5));
    assert_eq!(releases(&confirmed), [ReleaseCause::Stopped]);
    leader.released(JOB);
    assert_eq!(renew(&mut leader, 2_600, beat(1, 7, &[])).len(), 1);
}

#[test]
fn reports_need_the_current_session_and_fence() {
    let mut leader = leader(&[]);
    leader.takeover_known(at(0));
    renew(&mut leader, 0, beat(2, 1, &[]));
    leader.assigned(at(10), JOB, claim(5, 2));
    assert_eq!(leader.gone(at(20), session(1), held_job(5)), vec![]);
    assert_eq!(leader.gone(at(20), session(2), held_job(4)), vec![]);
    assert_eq!(leader.stopped(at(20), session(2), held_job(5)), vec![], "no stop was requested");
    assert_eq!(releases(&leader.gone(at(20), session(2), held_job(5))), [ReleaseCause::Gone]);
}

#[test]
fn heartbeat_with_a_later_term_gets_no_response() {
    let mut leader = leader(&[]);
    let seen = LeaseHeartbeat { term_seen: LeaderTerm { epoch: 1, term: 4 }, ..beat(1, 1, &[]) };
    assert_eq!(leader.heartbeat(at(0), seen), vec![]);
}

const WITHIN: Duration = Duration::from_secs(60);

/// A claim on a job that may continue while disconnected; its holder has been absent for `elapsed_ms`.
fn finishing(number: u64, elapsed_ms: u64) -> Claim {
    let absence = Absence { number: 2, elapsed_ms };
    Claim { finishing: Some(Finishing { within: WITHIN, absence }), ..claim(5, number) }
}

/// A leader with that claim whose waiting period ends at 2,000.
fn waiting(elapsed_ms: u64) -> LeaderSessions {
    let mut leader = leader(&[finishing(1, elapsed_ms)]);
    leader.takeover_known(at(0));
    leader
}

fn notes(commands: &[LeaderCommand]) -> Vec<Absence> {
    let notes = commands.iter().filter_map(|command| match command {
        LeaderCommand::NoteAbsence { absence, .. } => Some(*absence),
        _ => None,
    });
    notes.collect()
}

#[test]
fn absence_is_committed_in_steps_and_expires() {
    let mut leader = waiting(0);
    assert_eq!(leader.tick(at(1_999)), vec![], "an earlier leader may have renewed the lease");
    assert_eq!(leader.tick(at(2_000)), vec![]);
    assert_eq!(leader.tick(at(4_999)), vec![]);
    assert_eq!(notes(&leader.tick(at(5_000))), [Absence { number: 2, elapsed_ms: 3_000 }]);
    assert_eq!(leader.tick(at(7_999)), vec![]);
    assert_eq!(notes(&leader.tick(at(8_000))), [Absence { number: 2, elapsed_ms: 6_000 }]);
    assert_eq!(leader.absence(at(8_000), JOB), Some((Duration::from_secs(6), Duration::from_millis(54_600))));
    assert_eq!(releases(&leader.tick(at(62_599))), []);
    assert_eq!(releases(&leader.tick(at(62_600))), [ReleaseCause::Absent { number: 2 }]);
}

#[test]
fn new_leader_continues_the_committed_absence() {
    let mut leader = waiting(50_000);
    leader.tick(at(2_000));
    assert_eq!(releases(&leader.tick(at(12_599))), []);
    assert_eq!(releases(&leader.tick(at(12_600))), [ReleaseCause::Absent { number: 2 }]);
}

#[test]
fn reconnected_holder_is_bound_before_renewal() {
    let mut leader = waiting(0);
    leader.tick(at(5_000));
    let commands = renew(&mut leader, 6_000, beat(3, 1, &[]));
    assert!(
        releases(&commands).is_empty()
            && commands.contains(&LeaderCommand::SendQuery { session: session(3), held_job: held_job(5) })
    );
    let rebind = LeaderCommand::Rebind { session: session(3), held_job: held_job(5) };
    assert_eq!(leader.returned(at(6_010), session(2), held_job(5)), vec![], "the session has ended");
    assert_eq!(leader.returned(at(6_020), session(3), held_job(5)), vec![rebind.clone()]);
    assert_eq!(leader.returned(at(6_100), session(3), held_job(5)), vec![], "proposed already");
    assert_eq!(leader.returned(at(6_420), session(3), held_job(5)), vec![rebind], "repeated if it was not applied");
    let listing = renew(&mut leader, 6_500, beat(3, 2, &[held_job(5)]));
    let renews = |commands: &[LeaderCommand]| {
        commands.iter().any(|command| match command {
            LeaderCommand::Answer(HeartbeatResponse { verdict: LeaseDecision::Renewed { held_jobs, .. }, .. }) => {
                !held_jobs.is_empty()
            }
            _ => false,
        })
    };
    assert!(!renews(&listing), "only after the group has bound it");
    let assign = LeaderCommand::SendAssign { session: session(3), held_job: held_job(5) };
    assert_eq!(leader.assigned(at(6_600), JOB, finishing(3, 0)), vec![assign]);
    assert!(renews(&renew(&mut leader, 6_700, beat(3, 3, &[held_job(5)]))));
    assert_eq!(leader.absence(at(6_700), JOB), None);
}

#[test]
fn restarted_robot_without_the_job_counts_as_lost() {
    let mut leader = waiting(0);
    leader.tick(at(5_000));
    let restarted = SessionId { boot: 2, ..session(1) };
    let commands = renew(&mut leader, 6_000, LeaseHeartbeat { session: restarted, ..beat(1, 1, &[]) });
    assert!(commands.contains(&LeaderCommand::SendQuery { session: restarted, held_job: held_job(5) }));
    assert_eq!(releases(&commands), [], "it may have an undelivered journal");
    let refused = LeaderCommand::SendRefused { session: restarted, held_job: held_job(5) };
    assert_eq!(
        leader.returned(at(6_010), restarted, held_job(5)),
        vec![refused],
        "a restarted robot does not continue jobs"
    );
    assert_eq!(releases(&leader.gone(at(6_020), restarted, held_job(5))), [ReleaseCause::Superseded]);
}

#[test]
fn report_without_a_claim_is_rejected() {
    let mut leader = waiting(0);
    renew(&mut leader, 6_000, beat(3, 1, &[]));
    let refused = |index| vec![LeaderCommand::SendRefused { session: session(3), held_job: held_job(index) }];
    assert_eq!(leader.returned(at(6_010), session(3), held_job(4)), refused(4));
    leader.released(JOB);
    assert_eq!(leader.returned(at(6_020), session(3), held_job(5)), refused(5));
}

#[test]
fn only_member_keeps_its_session_until_another_node_joins() {
    let mut leader = leader(&[claim(5, 1)]);
    leader.set_only_member(Some(NODE));
    leader.takeover_known(at(0));
    assert!(!is_dead(&renew(&mut leader, 0, beat(1, 1, &[held_job(5)]))));
    assert_eq!(releases(&leader.tick(at(60_000))), []);
    assert!(!is_dead(&renew(&mut leader, 60_000, beat(1, 2, &[held_job(5)]))));

    leader.set_only_member(None);
    assert_eq!(releases(&leader.tick(at(62_000))), [ReleaseCause::Lost]);
}
