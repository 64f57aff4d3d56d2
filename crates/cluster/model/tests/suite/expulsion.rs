//! Removed sites: their unaccepted jobs return, the other ones get a reason, and no new exchange starts.

use fleet_core::Timestamp;
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::jobs::record::{JobState, Reason};
use fleet_model::moves::command::Moving;
use fleet_model::moves::tables::{ARRIVALS, ORIGINS, OUTBOX, REPORTS, WISHES};
use fleet_model::sites::record::Sweep;
use fleet_model::{moves, sites};
use fleet_store::{StateRead, Store};

use crate::moves_world::{Message, World};
use crate::test_site::check_consistency;

fn world() -> World {
    World::new(Store::in_memory().unwrap(), 1)
}

/// Commits the removal of `removed` at `site` until it is complete. Returns the number of commands.
fn expel(world: &mut World, site: usize, removed: usize) -> usize {
    let removed = world.sites[removed].clone();
    for round in 1..1_000 {
        match world.must(site, Action::ExpelSite(removed.clone())) {
            Outcome::Forgotten { more: true, .. } => {}
            Outcome::Forgotten { .. } | Outcome::Unchanged => return round,
            other => panic!("{other:?}"),
        }
    }
    panic!("it does not end")
}

#[test]
fn removed_site_returns_only_unaccepted_jobs() {
    let mut world = world();
    let (waits, runs, ended) = (world.submit_to(0, 1, 1), world.submit_to(0, 2, 1), world.submit_to(0, 3, 1));
    let (to_end, elsewhere) = (world.submit_to(0, 4, 1), world.submit_to(0, 5, 2));
    let moves = world.outgoing(0, 1);
    moves[1..].iter().for_each(|message| world.deliver(1, message.clone()));
    world.assign(1, runs);
    world.assign(1, ended);
    world.finish(1, ended);
    let answers = std::mem::take(&mut world.in_flight)
        .into_iter()
        .chain(world.outgoing(1, 0).into_iter().map(|message| (0, message)));
    answers.for_each(|(to, message)| world.deliver(to, message));
    world.cancel(0, to_end);
    assert_eq!(world.seen(0, waits), Some(JobState::Transferring));
    assert!(world.moved(0, runs).unwrap().mirror.is_some(), "the source knows that it was accepted");

    expel(&mut world, 0, 1);
    let back = world.job(0, waits).unwrap();
    let site = world.sites[1].site.clone();
    assert_eq!((back.state, back.reason), (JobState::Queued, Some(Reason::Abandoned { site })));
    assert_eq!(back.generation, 2, "later reports of the removed site do not count");
    let mirror = world.moved(0, runs).unwrap().mirror.unwrap();
    // Every member writes this text into its state, so it never changes.
    let reason = format!(
        "site {} was removed from the fleet; if the job is to run here, give it up there: fleetctl outbox abandon",
        world.sites[1].site
    );
    assert_eq!(mirror.standing.reason, reason);
    assert_eq!(world.seen(0, ended), Some(JobState::Completed), "ended jobs do not change");
    assert_eq!(world.seen(0, to_end), Some(JobState::Cancelled), "the removed site cannot answer");
    assert_eq!(world.seen(0, elsewhere), Some(JobState::Transferring), "it goes to another site");
    world.must(0, Moving::Abandon { job: runs, generation: 1 });
    assert_eq!(world.seen(0, runs), Some(JobState::Queued), "an operator can run it here");
    let group = world.sites[1].group;
    assert!(world.reader(0).scan(&OUTBOX, &group, None, 9).unwrap().is_empty());
    assert!(world.reader(0).scan(&WISHES, &group, None, 9).unwrap().is_empty());
    check_consistency(&world.reader(0));
}

#[test]
fn jobs_from_a_removed_site_are_deleted_after_their_end() {
    let mut world = world();
    let jobs: Vec<_> = (1..=3).map(|number| world.submit_to(1, number, 0)).collect();
    world.outgoing(1, 0).into_iter().for_each(|message| world.deliver(0, message));
    for job in &jobs[..2] {
        world.assign(0, *job);
        world.finish(0, *job);
    }
    let group = world.sites[1].group;
    assert_eq!(moves::reports(&world.reader(0), group, None, 9).unwrap().len(), 2, "no site acknowledges them");
    let long_after = || Action::Forget { before: Timestamp(u64::MAX) };
    assert_eq!(world.must(0, long_after()), Outcome::Forgotten { jobs: 0, more: false }, "its source needs a report");

    expel(&mut world, 0, 1);
    let reader = world.reader(0);
    assert!(reader.scan(&ORIGINS, &(), None, 9).unwrap().is_empty());
    assert!(reader.scan(&REPORTS, &(), None, 9).unwrap().is_empty());
    assert!(reader.scan(&ARRIVALS, &group, None, 9).unwrap().is_empty());
    assert_eq!(world.must(0, long_after()), Outcome::Forgotten { jobs: 2, more: false });
    world.assign(0, jobs[2]);
    world.finish(0, jobs[2]);
    assert_eq!(world.seen(0, jobs[2]), Some(JobState::Completed), "a running job continues to its end");
    check_consistency(&world.reader(0));
}

#[test]
fn no_exchange_starts_with_a_removed_site() {
    let mut world = world();
    let (job, _) = (world.submit(0, 1), world.submit_to(1, 2, 0));
    let late = world.outgoing(1, 0);
    expel(&mut world, 0, 1);
    let (removed, site) = (world.sites[1].clone(), world.sites[1].site.clone());
    let refusal = world.begin(0, job, 1).accepted().unwrap_err();
    assert_eq!(refusal, Refusal::SiteRemoved(site.clone()));
    for message in late {
        let Message::Move { arriving, watermark } = message else { panic!("{message:?}") };
        for moving in [Moving::Pass { source: arriving.source.clone(), watermark }, Moving::Accept(arriving)] {
            assert_eq!(world.refused(0, moving), Refusal::SiteRemoved(site.clone()));
        }
    }
    assert!(world.reader(0).scan(&ARRIVALS, &removed.group, None, 9).unwrap().is_empty());
    assert_eq!(world.must(0, Action::ExpelSite(removed.clone())), Outcome::Unchanged, "it is complete");
    let own = world.sites[0].clone();
    assert_eq!(world.refused(0, Action::ExpelSite(own.clone())), Refusal::SiteOwn(own.site));
    let known = sites::removed(&world.reader(0), removed.group).unwrap().unwrap();
    assert_eq!((known.site, known.sweep), (site, Sweep::Over));
}

#[test]
fn late_messages_of_a_removed_site_are_refused() {
    let mut world = world();
    let (ends, stays) = (world.submit_to(0, 1, 1), world.submit_to(0, 2, 1));
    let (comes, waits) = (world.submit_to(1, 3, 0), world.submit_to(0, 4, 1));
    world.outgoing(1, 0).into_iter().for_each(|message| world.deliver(0, message));
    let mut moves = world.outgoing(0, 1);
    let last = moves.pop().unwrap();
    moves.into_iter().for_each(|message| world.deliver(1, message));
    std::mem::take(&mut world.in_flight).into_iter().for_each(|(to, message)| world.deliver(to, message));
    // In transit at the time of the removal: the end of a job, a cancellation, and the acceptance of another job.
    world.assign(1, ends);
    world.finish(1, ends);
    world.cancel(1, comes);
    let mut late = world.outgoing(1, 0);
    world.deliver(1, last);
    late.extend(std::mem::take(&mut world.in_flight).into_iter().map(|(_, message)| message));
    assert_eq!(late.len(), 3, "{late:?}");
    let removed = world.sites[1].clone();
    world.must(0, Action::ExpelSite(removed.clone()));

    for message in late {
        let moving: Moving = match message {
            Message::Report(report) => Moving::Report(report),
            Message::Stop { source, number, job } => Moving::StopArrived { source, number, job },
            Message::Answer { target, number, verdict } => Moving::Settle { target, number, verdict },
            other => panic!("{other:?}"),
        };
        assert_eq!(world.refused(0, moving), Refusal::SiteRemoved(removed.site.clone()));
    }
    assert_eq!(world.seen(0, ends), Some(JobState::Queued), "as last reported");
    assert_eq!(world.seen(0, comes), Some(JobState::Queued), "no operator here cancelled it");
    assert_eq!(world.seen(0, waits), Some(JobState::Queued));
    assert!(world.job(0, waits).is_some(), "here");
    world.cancel(0, stays);
    assert_eq!(world.seen(0, stays), Some(JobState::Cancelled), "the removed site cannot answer");
    check_consistency(&world.reader(0));
}

#[test]
fn data_about_a_removed_site_is_deleted_in_pieces() {
    let mut world = world();
    let mut jobs = Vec::new();
    for number in 0..=255 {
        jobs.push(world.submit_to(0, number, 1));
    }
    let removed = world.sites[1].clone();
    let first = world.must(0, Action::ExpelSite(removed));
    assert!(matches!(first, Outcome::Forgotten { more: true, jobs } if jobs < 257), "{first:?}");
    let rounds = expel(&mut world, 0, 1);
    assert!(rounds > 1, "{rounds}");
    assert!(jobs.iter().all(|job| world.seen(0, *job) == Some(JobState::Queued)));
    check_consistency(&world.reader(0));
}
