//! Waiting starts: the upgrade, their limit, files that change, the cursor of a poll, and stored bytes.

use fleet_core::limits::WAITING_STARTS_BYTES_MAX;
use fleet_core::{Digest, JobId, Timestamp};
use fleet_model::accounts::record::{AccessKind, AccessRow};
use fleet_model::accounts::tables::ACCESS;
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::events::command::Publication;
use fleet_model::events::record::EventPlace;
use fleet_model::jobs::record::JobState;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::Overlap;
use fleet_model::schedules::record::backlog::{Backlog, WaitingStart};
use fleet_model::triggers::command::{PollStep, TriggerCommand};
use fleet_model::triggers::record::poll::PollPosition;
use fleet_model::triggers::record::{AddedFiring, FileStart, SeenFile};
use fleet_model::{jobs, schedules, since};
use fleet_store::numbered::{Added, Numbered};
use fleet_store::tables::blob_uses;
use fleet_store::{Content, Payload, codec};

use super::{
    ID, NAME, SCHEDULE, TYPE, command, enable, fire, polling, published, put_schedule, site_with_schedule, trigger,
};
use crate::schedules as other;
use crate::schedules::command as schedule_command;
use crate::test_site::{TestSite, check_consistency, job_id, node_id};

const UPGRADE: Action = Action::Gate { version: since::WAITING_STARTS };

fn pause(is_paused: bool) -> Action {
    schedule_command(ScheduleCommand::Pause { name: NAME.to_owned(), is_paused, next: None, added: Default::default() })
}

fn upgraded_site() -> TestSite {
    let mut site = site_with_schedule();
    site.must(UPGRADE);
    site
}

fn publication(number: u8) -> Publication {
    Publication { type_name: TYPE.to_owned(), key: Digest::of(&[number]), content: Content::inline("{}") }
}

/// The report `number` of `node` about the file with this `content`.
fn report(number: u8, node: u8, content: u8) -> Action {
    command(TriggerCommand::Fire {
        name: NAME.to_owned(),
        id: ID,
        publication: publication(number),
        input: Some(Content::inline("[]")),
        file: Some((node_id(node), Digest::of(b"orders.csv"), SeenFile { bytes: 1, modified_ms: content.into() })),
        added: Added(AddedFiring { fingerprint: vec![content], has_copy: false }),
    })
}

#[test]
fn schedule_that_was_paused_before_the_upgrade_collects() {
    let mut site = site_with_schedule();
    site.must(pause(true));
    site.must(Action::Publish(Box::new(publication(9))));
    site.refused(fire(1, Some("[]"), None));

    site.must(UPGRADE);
    assert_eq!(schedules::waiting_for(&site.reader(), TYPE, 9).unwrap(), [NAME]);
    assert_eq!(site.must(fire(1, Some("[]"), None)), published(2));
    site.must(pause(false));
    assert_eq!(site.must(Action::FireTimers), Outcome::Fired { jobs: 1, more: false });
    check_consistency(&site.reader());
}

#[test]
fn only_the_overlap_drop_skips_an_event() {
    for (overlap, waiting, skipped) in [(Overlap::Skip, Some(1), 0), (Overlap::Drop, None, 1)] {
        let mut site = upgraded_site();
        site.must(other::put(other::plan(other::on(&[]), overlap), None, true));
        let jobs = [1, 2].map(|place| (EventPlace(place), Content::inline("[]"))).to_vec();
        let name = other::NAME.to_owned();
        site.must(schedule_command(ScheduleCommand::Events {
            name,
            id: other::ID,
            from: EventPlace(0),
            upto: EventPlace(2),
            jobs,
        }));

        let counts = schedules::schedule(&site.reader(), other::NAME).unwrap().unwrap().counts;
        let backlog = schedules::backlog(&site.reader(), other::NAME).unwrap().map(|backlog| backlog.count);
        assert_eq!((counts.started, backlog, counts.skipped), (1, waiting, skipped), "{overlap:?}");
    }
}

#[test]
fn full_schedule_refuses_senders_until_it_has_room() {
    let mut site = upgraded_site();
    site.must(pause(true));
    let digest = Digest::of(b"large");
    let mut large = fire(1, None, None);
    if let Action::Trigger(command) = &mut large
        && let TriggerCommand::Fire { input, .. } = &mut **command
    {
        *input = Some(Content::Blob { digest, length: WAITING_STARTS_BYTES_MAX });
    }
    site.must(large);
    assert_eq!(blob_uses(&site.reader(), digest).unwrap(), 1, "backups and the sweep go by this count");

    assert_eq!(site.refused(fire(2, Some("[]"), None)), Refusal::BacklogFull(1));
    assert_eq!(site.refused(Action::Publish(Box::new(publication(2)))), Refusal::BacklogFull(1));
    site.must(Action::Publish(Box::new(Publication { type_name: "other".to_owned(), ..publication(3) })));
    let waiting = Refusal::StartsWaiting { schedule: NAME.to_owned(), count: 1 };
    assert_eq!(site.refused(command(TriggerCommand::Delete { name: NAME.to_owned() })), waiting);

    site.must(schedule_command(ScheduleCommand::Discard { name: NAME.to_owned(), count: 1 }));
    site.must(fire(2, Some("[]"), None));
    site.must(Action::FireTimers);
    assert_eq!(blob_uses(&site.reader(), digest).unwrap(), 0);
    check_consistency(&site.reader());
}

#[test]
fn full_schedule_refuses_only_events_that_it_may_receive() {
    let mut site = upgraded_site();
    let mut plan = other::plan(other::on(&[]), Overlap::Queue);
    plan.spec.workflow.namespace = "shop".to_owned();
    site.must(other::put(plan.clone(), None, true));
    site.must(schedule_command(ScheduleCommand::Pause {
        name: other::NAME.to_owned(),
        is_paused: true,
        next: None,
        added: Default::default(),
    }));
    site.must(Action::Publish(Box::new(Publication { type_name: "other".to_owned(), ..publication(9) })));
    let (from, upto) = (EventPlace(0), EventPlace(1));
    let jobs = vec![(upto, Content::Blob { digest: Digest::of(b"large"), length: WAITING_STARTS_BYTES_MAX })];
    site.must(schedule_command(ScheduleCommand::Events {
        name: other::NAME.to_owned(),
        id: other::ID,
        from,
        upto,
        jobs,
    }));
    assert_eq!(site.refused(fire(1, Some("[]"), None)), Refusal::BacklogFull(1));

    // With this key, the namespace belongs to a team, which does not receive the trigger's events.
    let key = AccessRow { value: Payload::from(r#"{"scope":{"namespaces":["shop"]}}"#), created_at: Timestamp(1) };
    let row = (AccessKind::Key.number(), "1".to_owned());
    site.store.apply(site.group, move |state| state.put(&ACCESS, &row, &key)).wait().unwrap();
    site.must(fire(1, Some("[]"), None));
    assert_eq!(site.refused(Action::Publish(Box::new(publication(2)))), Refusal::BacklogFull(1));

    plan.ends_at = Some(Timestamp(0));
    site.must(other::put(plan, None, false));
    site.must(Action::Publish(Box::new(publication(2))));
}

#[test]
fn job_never_reads_the_file_of_a_later_one() {
    for is_paused in [false, true] {
        let mut site = upgraded_site();
        site.propose(pause(is_paused));
        site.must(report(1, 1, 1));
        site.must(report(2, 1, 2));
        site.propose(pause(false));
        site.must(Action::FireTimers);

        let states = [1, 2].map(|place| site.state(JobId::of_tick(SCHEDULE, place)));
        assert_eq!(states, [JobState::DeadLettered, JobState::Queued]);

        site.assign(JobId::of_tick(SCHEDULE, 2), 1, 1);
        site.must(report(3, 1, 3));
        assert_eq!(site.state(JobId::of_tick(SCHEDULE, 2)), JobState::Assigned, "it may have read its file");
        check_consistency(&site.reader());
    }
}

#[test]
fn equal_files_on_two_robots_are_one() {
    let mut site = upgraded_site();
    assert_eq!(site.must(report(1, 1, 1)), published(1));
    assert_eq!(site.must(report(2, 2, 1)), Outcome::Done);
    assert_eq!(site.must(report(3, 3, 2)), published(2), "this robot has another file");
    assert_eq!(site.state(JobId::of_tick(SCHEDULE, 1)), JobState::Queued);
}

#[test]
fn file_that_one_robot_cannot_read_is_known_by_size_and_time() {
    let unread = |number, node| {
        let file = (node_id(node), Digest::of(b"orders.csv"), SeenFile { bytes: 1, modified_ms: 1 });
        fire(number, Some("[]"), Some(file))
    };
    for (first, second) in [(report(1, 1, 1), unread(2, 2)), (unread(1, 1), report(2, 2, 1))] {
        let mut site = upgraded_site();
        assert_eq!(site.must(first), published(1));
        assert_eq!(site.must(second), Outcome::Done);
        assert_eq!(site.must(report(3, 3, 2)), published(2), "this file has another time");
    }
}

#[test]
fn file_that_comes_back_is_new_despite_an_offline_robot() {
    for (online, offline) in [(1, 2), (2, 1)] {
        let mut site = upgraded_site();
        site.must(report(1, 1, 1));
        site.must(report(2, 2, 1));
        let files = vec![Digest::of(b"orders.csv")];
        site.must(command(TriggerCommand::ForgetFiles { name: NAME.to_owned(), id: ID, node: node_id(online), files }));

        assert_eq!(site.must(report(3, online, 1)), published(2));
        assert_eq!(site.must(report(4, offline, 1)), Outcome::Unchanged);
        assert_eq!(site.must(report(5, 3, 1)), Outcome::Done);
    }
}

#[test]
fn poll_passes_on_its_cursor_and_keeps_its_error() {
    let mut site = TestSite::new();
    let end = |number| polling::step(number, PollStep::End { has_listed: true, error: String::new() });
    for action in [
        UPGRADE,
        put_schedule(NAME, SCHEDULE),
        polling::put(true),
        polling::step(1, PollStep::Begin),
        polling::step(1, PollStep::KeepError("lost".to_owned())),
        polling::step(1, PollStep::Advance { cursor: "7".to_owned(), cut_source: None }),
        end(1),
        polling::step(2, PollStep::Begin),
        end(2),
        enable(false),
        enable(true),
    ] {
        site.must(action);
    }

    let input = jobs::input(&site.reader(), JobId::of_tick(ID, 2)).unwrap();
    assert_eq!(input, Some(Content::inline(r#"{"cursor":7}"#)));
    assert_eq!(trigger(&site).stats.error, "lost");
    site.must(enable(true));
    assert_eq!(trigger(&site).stats.error, "");
}

#[test]
fn new_commands_wait_for_the_gate() {
    for action in [
        report(1, 1, 1),
        schedule_command(ScheduleCommand::Discard { name: NAME.to_owned(), count: 1 }),
        polling::step(1, PollStep::KeepError(String::new())),
        polling::step(1, PollStep::Advance { cursor: String::new(), cut_source: None }),
    ] {
        assert_eq!(action.version(), since::WAITING_STARTS, "{action:?}");
    }
}

#[test]
fn rows_keep_their_bytes() {
    let backlog = Backlog { after: 1, count: 2, bytes: 3, due_ms: Some(0) };
    assert_eq!(codec::encode(&Numbered(backlog)).unwrap(), [1, 8, 8, 1, 16, 2, 24, 3, 32, 0]);
    let file = FileStart { fingerprint: vec![7], place: Some(2), gone_at: Vec::new() };
    assert_eq!(codec::encode(&Numbered(file)).unwrap(), [1, 5, 10, 1, 7, 16, 2]);
    let position = PollPosition { cursor: "1".to_owned(), cut_source: vec![2], lasting_error: "3".to_owned() };
    assert_eq!(codec::encode(&Numbered(position)).unwrap(), [1, 9, 10, 1, b'1', 18, 1, 2, 26, 1, b'3']);

    let start = WaitingStart { job: job_id(1), input: Content::inline("1"), has_lost_file: true };
    assert!(codec::encode(&start).unwrap().ends_with(&[0x10, 0, 1, b'1', 1]));
}
