//! Moves of jobs between sites: which jobs may move, the effect of each decision, and late messages.

use fleet_core::Timestamp;
use fleet_core::limits::{OUTBOX_JOBS_MAX, QUEUE_JOBS_MAX};
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::fsm::{EntryPosition, apply};
use fleet_model::jobs::command::Next;
use fleet_model::jobs::listing::{Filter, Found, Listed, find, list};
use fleet_model::jobs::queue;
use fleet_model::jobs::record::{CommandId, Ending, JobState, Reason, StopCause};
use fleet_model::moves::command::Moving;
use fleet_model::moves::record::{MoveWish, Serial, Verdict};
use fleet_model::site::tables::SITE;
use fleet_model::{jobs, moves, since};
use fleet_store::{Content, Store};

use crate::moves_world::{Message, World};
use crate::test_site::{check_consistency, job_id, park, record, submission};

fn world() -> World {
    World::new(Store::in_memory().unwrap(), 1)
}

/// The only message from one site to another.
fn only(world: &World, from: usize, to: usize) -> Message {
    let mut messages = world.outgoing(from, to);
    assert_eq!(messages.len(), 1, "{messages:?}");
    messages.remove(0)
}

fn number(number: u64) -> Serial {
    Serial { epoch: 1, number }
}

#[test]
fn a_job_goes_runs_and_its_result_comes_back() {
    let mut world = world();
    let job = world.submit_to(0, 1, 1);
    assert_eq!(world.seen(0, job), Some(JobState::Transferring));
    assert!(queue::heads(&world.reader(0), None, 9).unwrap().is_empty(), "it is not in the queue");
    let message = only(&world, 0, 1);
    world.deliver(1, message.clone());
    assert_eq!(world.seen(1, job), Some(JobState::Queued));
    assert_eq!(world.seen(0, job), Some(JobState::Transferring), "its source does not know the decision yet");
    world.exchange_until_quiet();
    assert!(world.job(0, job).is_none() && world.seen(0, job) == Some(JobState::Queued));
    assert_eq!(jobs::spec(&world.reader(1), job).unwrap().unwrap().site, world.sites[1].site);
    world.assign(1, job);
    world.exchange_until_quiet();
    assert_eq!(world.seen(0, job), Some(JobState::Assigned));
    world.finish(1, job);
    world.exchange_until_quiet();
    let (_, mirror) = moves::mirror(&world.reader(0), job).unwrap().unwrap();
    assert_eq!((mirror.standing.state, mirror.standing.node.as_str()), (JobState::Completed, "node-1"));
    let ending = |site| jobs::ending(&world.reader(site), job).unwrap();
    assert!(matches!(ending(0), Some(Ending::Output(_))) && ending(0) == ending(1));
    assert_eq!(world.submit_to(0, 1, 1), job, "the same submit again is the same job");
    world.deliver(1, message);
    assert_eq!(world.seen(1, job), Some(JobState::Completed), "a late copy of the move has no effect");
    (0..2).for_each(|site| check_consistency(&world.reader(site)));
}

#[test]
fn only_a_never_assigned_job_moves_and_only_once() {
    let mut world = world();
    let job = world.submit(0, 1);
    world.assign(0, job);
    let refusal = |outcome: Outcome| outcome.accepted().unwrap_err();
    assert!(matches!(refusal(world.begin(0, job, 1)), Refusal::WrongState { state: JobState::Assigned, .. }));
    let fence = world.job(0, job).unwrap().assignment.unwrap().fence;
    world.must(0, record(job, fence, 0, &["a"], Next::HandBack));
    assert_eq!(refusal(world.begin(0, job, 1)), Refusal::JobBegun(job), "its robot may have acted");
    world.must(0, Action::Stop { job, cause: StopCause::Pause });
    assert!(matches!(refusal(world.begin(0, job, 1)), Refusal::WrongState { state: JobState::Suspended, .. }));
    assert!(matches!(refusal(world.begin(0, job, 0)), Refusal::WrongState { .. } | Refusal::SiteOwn(_)));

    let other = world.submit(0, 2);
    world.begin(0, other, 1).accepted().unwrap();
    let first = world.committed.last().cloned().unwrap().1;
    world.exchange_until_quiet();
    let moved = refusal(world.begin(1, other, 2));
    assert_eq!(moved, Refusal::JobMovedHere(other), "there is no second hop");
    let abandon = Moving::Abandon { job: other, generation: 1 };
    world.must(0, abandon);
    world.commit(0, first).accepted().expect_err("a late repeat of the first move has no effect");
    assert_eq!(world.seen(0, other), Some(JobState::Queued));
}

#[test]
fn declined_job_fails_only_if_it_named_its_site() {
    let mut world = world();
    world.unable[1] = true;
    world.must(0, Action::Gate { version: since::TEAMS });
    let (named, routed) = (world.submit_to(0, 1, 1), world.submit(0, 2));
    world.begin(0, routed, 1).accepted().unwrap();
    world.exchange_until_quiet();
    assert_eq!(world.job(0, named).unwrap().declined_by(), Some(&world.sites[1].site));
    assert_eq!(world.seen(0, routed), Some(JobState::Queued));
    check_consistency(&world.reader(0));
}

#[test]
fn declined_job_is_queued_at_its_source_with_a_reason() {
    let mut world = world();
    world.unable[1] = true;
    let job = world.submit_to(0, 1, 1);
    world.exchange_until_quiet();
    let row = world.job(0, job).unwrap();
    let why = "no robot".to_owned();
    assert_eq!(row.reason, Some(Reason::Returned { site: world.sites[1].site.clone(), why }));
    assert_eq!((row.state, row.generation), (JobState::Queued, 1));
    assert_eq!(queue::heads(&world.reader(0), None, 9).unwrap().len(), 1);
    assert!(world.moved(0, job).is_none() && world.job(1, job).is_none());
    check_consistency(&world.reader(0));
}

#[test]
fn recalled_job_is_paused_until_an_operator_chooses() {
    let mut world = world();
    world.must(0, Action::Gate { version: since::PAUSED_RECALLS });
    let jobs = [1, 2, 3].map(|number| world.submit_to(0, number, 1));
    jobs.into_iter().for_each(|job| world.recall(0, job));
    world.exchange_until_quiet();
    assert_eq!(jobs.map(|job| world.seen(0, job)), [Some(JobState::Suspended); 3]);

    let [resent, resumed, cancelled] = jobs;
    world.must(0, Action::Resume { job: resumed });
    world.must(0, Action::Stop { job: cancelled, cause: StopCause::Cancel });
    let to = world.sites[1].clone();
    world.must(0, Moving::Begin { job: resent, generation: 1, to, because: String::new() });
    world.exchange_until_quiet();

    assert_eq!(jobs.map(|job| world.job(1, job).is_some()), [true, false, false]);
    assert_eq!([resumed, cancelled].map(|job| world.seen(0, job)), [Some(JobState::Queued), Some(JobState::Cancelled)]);
    assert_eq!(world.job(0, resumed).unwrap().recalled_from(), Some(&world.sites[1].site), "it can still be sent");
    check_consistency(&world.reader(0));
}

#[test]
fn recall_works_only_before_the_acceptance() {
    let mut world = world();
    let (early, late) = (world.submit_to(0, 1, 1), world.submit_to(0, 2, 1));
    let moves = world.outgoing(0, 1);
    world.deliver(1, moves[1].clone());
    for job in [early, late] {
        world.recall(0, job);
        assert_eq!(world.seen(0, job), Some(JobState::Transferring), "only its target decides");
    }
    world.exchange_until_quiet();
    assert_eq!(world.seen(0, early), Some(JobState::Queued));
    assert!(world.job(0, late).is_none() && world.seen(1, late) == Some(JobState::Queued));
    assert!(matches!(world.refused(0, Moving::Recall { job: late, generation: 1 }), Refusal::JobElsewhere { .. }));
    world.deliver(1, moves[0].clone());
    assert!(world.job(1, early).is_none(), "the recalled move arrives late");
}

#[test]
fn a_cancel_ends_a_job_wherever_it_is() {
    let mut world = world();
    let (under_way, queued, held) = (world.submit_to(0, 1, 1), world.submit_to(0, 2, 1), world.submit_to(0, 3, 1));
    let moves = world.outgoing(0, 1);
    world.deliver(1, moves[1].clone());
    world.deliver(1, moves[2].clone());
    world.assign(1, held);
    [under_way, queued, held].into_iter().for_each(|job| world.cancel(0, job));
    assert_eq!(world.moved(0, under_way).unwrap().wish, Some(MoveWish::Cancel));
    world.exchange_until_quiet();
    assert_eq!(world.seen(0, under_way), Some(JobState::Cancelled));
    assert!(world.job(1, under_way).is_none());
    assert_eq!((world.seen(0, queued), world.seen(1, queued)), (Some(JobState::Cancelled), Some(JobState::Cancelled)));
    assert_eq!(world.seen(0, held), Some(JobState::Stopping), "its robot must stop first");
    let pause = world.refused(0, Action::Stop { job: held, cause: StopCause::Pause });
    assert!(matches!(pause, Refusal::JobElsewhere { .. }), "{pause}");
    check_consistency(&world.reader(0));
}

#[test]
fn recovered_source_that_resends_a_job_gets_its_result() {
    let mut world = world();
    let (job, other) = (world.submit_to(0, 1, 1), world.submit_to(0, 2, 1));
    let Message::Move { arriving, .. } = world.outgoing(0, 1).remove(0) else { panic!("a move") };
    world.exchange_until_quiet();
    [job, other].into_iter().for_each(|job| {
        world.assign(1, job);
        world.finish(1, job);
    });
    world.exchange_until_quiet();
    let source = world.sites[0].group;
    let waiting = |world: &World| moves::reports(&world.reader(1), source, None, 9).unwrap();
    assert!(moves::peer(&world.reader(1), source).unwrap().unwrap().passed > arriving.number);
    assert_eq!(waiting(&world), [], "the source knows the result, and the move is deleted");

    assert_eq!(world.must(1, Moving::Accept(arriving.clone())), Outcome::Decided(Verdict::Accepted));
    assert_eq!(waiting(&world).iter().map(|(_, job)| *job).collect::<Vec<_>>(), [job]);
    assert_eq!(world.seen(1, job), Some(JobState::Completed), "and it does not run again");
    check_consistency(&world.reader(1));
    let mut unlike = arriving;
    unlike.submission.input = Content::inline("7");
    world.exchange_until_quiet();
    assert_eq!(world.refused(1, Moving::Accept(unlike.clone())), Refusal::MovePassed(unlike.number));
}

#[test]
fn recovered_source_that_cancels_a_job_gets_its_result() {
    let mut world = world();
    let job = world.submit_to(0, 1, 1);
    world.exchange_until_quiet();
    world.assign(1, job);
    world.finish(1, job);
    world.exchange_until_quiet();
    let (source, number) = (world.sites[0].group, world.moved(0, job).unwrap().number);
    let stop = Moving::StopArrived { source, number, job };
    assert_eq!(world.must(1, stop), Outcome::Changed { state: JobState::Completed });
    let Message::Report(report) = only(&world, 1, 0) else { panic!("a report") };
    assert_eq!((report.number, report.generation, report.standing.state), (number, 1, JobState::Completed));
    world.exchange_until_quiet();
    assert!(world.outgoing(1, 0).is_empty(), "it is reported once");
    let unknown = Moving::StopArrived { source, number, job: job_id(9) };
    assert_eq!(world.refused(1, unknown), Refusal::MoveStale { job: job_id(9), number });
    check_consistency(&world.reader(1));
}

#[test]
fn recovered_source_gets_results_before_older_moves_settle() {
    let mut world = world();
    world.submit_to(0, 1, 1);
    let job = world.submit_to(0, 2, 1);
    let Message::Move { arriving, .. } = world.outgoing(0, 1).remove(1) else { panic!("a move") };
    let (source, number) = (world.sites[0].group, arriving.number);
    world.must(1, Moving::Accept(arriving.clone()));
    world.assign(1, job);
    world.finish(1, job);
    let acknowledge = |world: &mut World| {
        let Message::Report(report) = only(world, 1, 0) else { panic!("a report") };
        assert_eq!((report.number, report.generation, report.standing.state), (number, 1, JobState::Completed));
        world.must(1, Moving::Acknowledge { source, reports: vec![report.serial] });
        assert!(world.outgoing(1, 0).is_empty());
    };
    acknowledge(&mut world);

    assert_eq!(world.must(1, Moving::Accept(arriving)), Outcome::Decided(Verdict::Accepted));
    acknowledge(&mut world);
    let stop = Moving::StopArrived { source, number, job };
    assert_eq!(world.must(1, stop), Outcome::Changed { state: JobState::Completed });
    acknowledge(&mut world);
    check_consistency(&world.reader(1));
}

#[test]
fn pending_wishes_have_their_own_index() {
    let mut world = world();
    let target = world.sites[1].group;
    let jobs = [1, 2, 3, 4].map(|job| world.submit_to(0, job, 1));
    let wished = |world: &World| moves::wishes(&world.reader(0), target, None, 9).unwrap();
    world.recall(0, jobs[1]);
    world.cancel(0, jobs[2]);
    world.recall(0, jobs[3]);
    assert_eq!(wished(&world), [(number(2), jobs[1]), (number(3), jobs[2]), (number(4), jobs[3])]);
    world.abandon(0, jobs[3]);
    world.must(0, Moving::Settle { target, number: number(2), verdict: Verdict::Accepted });
    assert_eq!(wished(&world), [(number(3), jobs[2])], "it was accepted before the recall");
    world.must(0, Moving::Settle { target, number: number(3), verdict: Verdict::Recalled });
    assert_eq!((wished(&world), world.seen(0, jobs[2])), (Vec::new(), Some(JobState::Cancelled)));
    check_consistency(&world.reader(0));
}

#[test]
fn full_target_accepts_the_job_later() {
    let mut world = world();
    let job = world.submit_to(0, 1, 1);
    let full = |world: &World, queued: u64| {
        let group = world.sites[1].group;
        let work = world.store.apply(group, move |state| {
            let mut site = jobs::site(state)?;
            site.counters.jobs[0] = queued;
            state.put(&SITE, &(), &site)
        });
        work.wait().unwrap();
    };
    full(&world, QUEUE_JOBS_MAX);
    let message = only(&world, 0, 1);
    world.deliver(1, message.clone());
    assert!(world.in_flight.is_empty() && world.job(1, job).is_none());
    full(&world, 0);
    world.deliver(1, message);
    assert_eq!(world.seen(1, job), Some(JobState::Queued));
}

#[test]
fn the_outbox_is_bounded() {
    let mut world = world();
    let accepted = world.submit_to(0, 3, 1);
    let group = world.sites[0].group;
    let fill = world.store.apply(group, |state| {
        let mut site = jobs::site(state)?;
        site.counters.jobs[usize::from(JobState::Transferring.number())] = OUTBOX_JOBS_MAX;
        state.put(&SITE, &(), &site)
    });
    fill.wait().unwrap();
    let job = world.submit(0, 1);
    assert_eq!(world.begin(0, job, 1), Outcome::Refused(Refusal::OutboxFull(OUTBOX_JOBS_MAX)));
    let mut submission = Box::new(submission(2));
    submission.spec.site = world.sites[0].site.clone();
    let submit = Moving::SubmitTo { submission, to: world.sites[1].clone(), because: String::new() };
    assert_eq!(world.refused(0, submit), Refusal::OutboxFull(OUTBOX_JOBS_MAX));
    assert_eq!(world.submit_to(0, 3, 1), accepted, "an accepted job needs no space");
}

#[test]
fn job_that_violates_a_limit_is_declined() {
    let mut world = world();
    world.submit_to(0, 1, 1);
    let Message::Move { arriving, .. } = only(&world, 0, 1) else { panic!("a move") };
    let mut cases = [(); 3].map(|()| arriving.clone());
    cases[0].generation = 0;
    cases[1].submission.priority = 21;
    cases[2].submission.spec.finish_within_ms = Some(86_400_001);
    // Every member writes these texts into its state, so they never change.
    let reasons = [
        "it comes by a move without a generation",
        "its priority is 21, the highest is 20",
        "it may go on cut off for 86400001 ms, the longest is 86400000 ms",
    ];
    for (position, (mut arriving, reason)) in cases.into_iter().zip(reasons).enumerate() {
        arriving.number = number(50 + position as u64);
        let outcome = world.must(1, Moving::Accept(arriving));
        assert_eq!(outcome, Outcome::Decided(Verdict::Declined(reason.to_owned())));
        assert!(world.job(1, job_id(1)).is_none());
    }
    let mut arriving = arriving;
    arriving.created_at = Timestamp(u64::MAX);
    arriving.submission.priority = 20;
    arriving.submission.spec.finish_within_ms = Some(86_400_000);
    assert_eq!(world.must(1, Moving::Accept(arriving)), Outcome::Decided(Verdict::Accepted));
    assert_eq!(world.job(1, job_id(1)).unwrap().created_at, Timestamp(world.now));
}

#[test]
fn deleted_job_needs_no_reports() {
    let mut world = world();
    world.submit_to(0, 1, 1);
    let Message::Move { mut arriving, .. } = only(&world, 0, 1) else { panic!("a move") };
    let job = world.submit(1, 1);
    arriving.generation = 0;
    assert_eq!(world.must(1, Moving::Accept(arriving)), Outcome::Decided(Verdict::Accepted));
    world.assign(1, job);
    world.finish(1, job);
    let before = Timestamp(world.now + 1);
    assert_eq!(world.must(1, Action::Forget { before }), Outcome::Forgotten { jobs: 1, more: false });
    assert!(world.outgoing(1, 0).is_empty());
    check_consistency(&world.reader(1));
}

#[test]
fn age_of_a_mirror_does_not_depend_on_the_other_clock() {
    for ended_at in [0, u64::MAX] {
        let mut world = world();
        let job = world.submit_to(0, 1, 1);
        world.exchange_until_quiet();
        world.assign(1, job);
        world.finish(1, job);
        let Message::Report(mut report) = only(&world, 1, 0) else { panic!("a report") };
        report.standing.ended_at = Some(Timestamp(ended_at));
        let heard_from = world.now;
        world.deliver(0, Message::Report(report));
        let forget = |world: &mut World, before| world.must(0, Action::Forget { before: Timestamp(before) });
        assert_eq!(forget(&mut world, heard_from), Outcome::Forgotten { jobs: 0, more: false });
        let now = world.now;
        assert_eq!(forget(&mut world, now), Outcome::Forgotten { jobs: 1, more: false });
    }
}

#[test]
fn decisions_are_kept_until_the_source_settled_them() {
    let mut world = world();
    let job = world.submit_to(0, 1, 1);
    let message = only(&world, 0, 1);
    world.deliver(1, message.clone());
    world.now += 1_000_000_000;
    world.deliver(1, message.clone());
    let group = world.sites[0].group;
    assert!(moves::arrival(&world.reader(1), group, number(1)).unwrap().is_some(), "time alone deletes nothing");
    world.exchange_until_quiet();
    assert!(moves::arrival(&world.reader(1), group, number(1)).unwrap().is_none());
    assert_eq!(moves::peer(&world.reader(1), group).unwrap().unwrap().passed, number(2));
    world.assign(1, job);
    world.finish(1, job);
    world.exchange_until_quiet();
    let before = Timestamp(world.now + 1);
    world.must(1, Action::Forget { before });
    assert!(world.job(1, job).is_none());
    world.deliver(1, message);
    assert!(world.job(1, job).is_none(), "a very old copy of the move must not run the job again");
}

#[test]
fn ended_job_is_kept_until_its_source_knows_the_result() {
    let mut world = world();
    let job = world.submit_to(0, 1, 1);
    world.exchange_until_quiet();
    world.assign(1, job);
    world.finish(1, job);
    let forget = |world: &mut World, site| {
        let before = Timestamp(world.now + 1);
        world.must(site, Action::Forget { before })
    };
    assert_eq!(forget(&mut world, 1), Outcome::Forgotten { jobs: 0, more: false });
    world.exchange_until_quiet();
    for site in [1, 0] {
        assert_eq!(forget(&mut world, site), Outcome::Forgotten { jobs: 1, more: false });
        assert_eq!(world.seen(site, job), None);
        check_consistency(&world.reader(site));
    }
    assert_eq!(jobs::definition_uses(&world.reader(0), submission(1).spec.definition).unwrap(), 0);
}

#[test]
fn reports_about_an_abandoned_move_are_refused() {
    let mut world = world();
    let job = world.submit_to(0, 1, 1);
    world.exchange_until_quiet();
    world.assign(1, job);
    world.abandon(0, job);
    let row = world.job(0, job).unwrap();
    assert_eq!((row.state, row.generation), (JobState::Queued, 2));
    world.finish(1, job);
    world.assign(0, job);
    world.exchange_until_quiet();
    assert_eq!(world.seen(0, job), Some(JobState::Assigned), "the result of a lower generation has no effect");
    let group = world.sites[1].group;
    assert!(moves::peer(&world.reader(0), group).unwrap().unwrap().reports_refused >= 1, "but it is counted");
    assert!(
        moves::reports(&world.reader(1), world.sites[0].group, None, 9).unwrap().is_empty(),
        "and it is not sent forever"
    );
    assert!(matches!(world.refused(0, Moving::Abandon { job, generation: 1 }), Refusal::JobNotMoving(_)));
    check_consistency(&world.reader(0));
}

#[test]
fn job_submitted_at_both_sites_with_one_key_runs_once() {
    let mut world = world();
    let same = world.submit(1, 1);
    assert_eq!(world.submit_to(0, 1, 1), same);
    world.exchange_until_quiet();
    assert!(world.job(0, same).is_none(), "it belongs to the target");
    world.assign(1, same);
    world.finish(1, same);
    let mut other = submission(2);
    other.spec.site = world.sites[1].site.clone();
    other.input = Content::inline("[]");
    world.must(1, Action::Submit(Box::new(other)));
    let differs = world.submit_to(0, 2, 1);
    world.exchange_until_quiet();
    assert_eq!(world.seen(0, same), Some(JobState::Completed));
    assert_eq!(world.seen(0, differs), Some(JobState::Failed));
    assert!(matches!(jobs::ending(&world.reader(0), differs).unwrap(), Some(Ending::Error(_))));
    assert_eq!(world.seen(1, differs), Some(JobState::Queued));
}

#[test]
fn moved_jobs_are_listed_with_the_others() {
    let mut world = world();
    let (gone, here, under_way) = (world.submit_to(0, 1, 1), world.submit(0, 2), job_id(3));
    world.exchange_until_quiet();
    world.submit_to(0, 3, 1);
    let page = list(&world.reader(0), &Filter::default(), None, 9).unwrap();
    assert_eq!(page.jobs.iter().map(|(id, _, _)| *id).collect::<Vec<_>>(), [under_way, here, gone]);
    assert!(matches!(page.jobs[2].1, Listed::Elsewhere(..)) && matches!(page.jobs[0].1, Listed::Here(_)));
    let filter = Filter { states: vec![JobState::Transferring], ..Filter::default() };
    assert_eq!(list(&world.reader(0), &filter, None, 9).unwrap().jobs.len(), 1);
    for job in [gone, here, under_way] {
        assert_eq!(find(&world.reader(0), &job.to_string()).unwrap(), Found::One(job));
    }
    assert_eq!(queue::heads(&world.reader(0), None, 9).unwrap().len(), 1);
}

#[test]
fn report_of_a_lower_generation_is_refused() {
    let mut world = world();
    let job = world.submit_to(0, 1, 1);
    world.exchange_until_quiet();
    world.assign(1, job);
    let older = only(&world, 1, 0);
    world.abandon(0, job);
    world.begin(0, job, 1).accepted().unwrap();
    let again = only(&world, 0, 1);
    world.deliver(1, again);
    let (to, answer) = world.in_flight.remove(0);
    world.deliver(to, answer);
    assert_eq!(world.seen(0, job), Some(JobState::Queued), "it is there again, without a report yet");
    world.deliver(0, older);
    assert_eq!(world.seen(0, job), Some(JobState::Queued));
    let group = world.sites[1].group;
    assert_eq!(moves::peer(&world.reader(0), group).unwrap().unwrap().reports_refused, 1);
}

#[test]
fn late_older_report_has_no_effect() {
    let mut world = world();
    let job = world.submit_to(0, 1, 1);
    world.exchange_until_quiet();
    world.assign(1, job);
    let older = only(&world, 1, 0);
    let fence = world.job(1, job).unwrap().assignment.unwrap().fence;
    world.must(1, record(job, fence, 0, &["a"], Next::Continue));
    world.exchange_until_quiet();
    assert_eq!(world.seen(0, job), Some(JobState::Running));
    world.deliver(0, older);
    assert_eq!(world.seen(0, job), Some(JobState::Running));
}

#[test]
fn a_recovered_source_uses_no_number_twice() {
    let mut world = world();
    let group = world.sites[0].group;
    world.submit_to(0, 1, 1);
    world.submit_to(0, 2, 1);
    let job = world.submit(0, 3);
    let (to, because) = (world.sites[1].clone(), String::new());
    let action = Moving::Begin { job, generation: 0, to, because }.into();
    let command = fleet_model::command::Command { id: CommandId(99), at: Timestamp(5), action };
    let entry = EntryPosition { epoch: 2, term: 1, index: 1 };
    world.store.apply(group, move |state| apply(state, entry, &[command])).wait().unwrap();
    let target = world.sites[1].group;
    let numbers: Vec<_> = moves::outbox(&world.reader(0), target, None, 9).unwrap();
    assert_eq!(numbers.last().unwrap().0, Serial { epoch: 2, number: 3 });
    assert_eq!(moves::watermark(&world.reader(0), target).unwrap(), number(1));
}

#[test]
fn move_needs_its_job_and_parked_jobs_stay() {
    let mut world = world();
    let source = world.sites[0].clone();
    let decide = Moving::Decide { source, number: number(1), verdict: Verdict::Accepted };
    assert_eq!(world.refused(1, decide), Refusal::MoveEmpty(number(1)));
    let job = world.submit(0, 1);
    world.assign(0, job);
    let fence = world.job(0, job).unwrap().assignment.unwrap().fence;
    world.must(0, record(job, fence, 0, &["a"], park(u64::MAX)));
    assert!(matches!(world.begin(0, job, 1), Outcome::Refused(Refusal::WrongState { .. })));
}
