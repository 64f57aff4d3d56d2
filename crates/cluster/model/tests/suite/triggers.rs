//! Triggers: events with their jobs, repeated deliveries, the cooldown, and files.

pub(crate) mod polling;
mod starts_model;
mod waiting;

use fleet_core::limits::{PURGED_ROWS_PER_ENTRY_MAX, TRIGGERS_MAX};
use fleet_core::{Digest, JobId, NodeId, Timestamp};
use fleet_model::command::{Action, ManagedObject, Outcome, Refusal};
use fleet_model::events::command::Publication;
use fleet_model::events::record::EventPlace;
use fleet_model::jobs::queue;
use fleet_model::jobs::record::JobState;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::Overlap;
use fleet_model::triggers::command::TriggerCommand;
use fleet_model::triggers::record::{FileWatch, MailWatch, SeenFile, Trigger, TriggerSource, TriggerStats};
use fleet_model::triggers::tables::{SEEN_FILES, TRIGGERS};
use fleet_model::{events, jobs, schedules, triggers};
use fleet_store::{Content, StateRead};

use crate::schedules::{on, plan};
use crate::test_site::{DEFINITION, TestSite, check_consistency, node_id};

const NAME: &str = "inbox";
const ID: u128 = 7;
const SCHEDULE: u128 = 8;
const TYPE: &str = "io.fleet.trigger.inbox";

fn new_trigger() -> Trigger {
    let source = TriggerSource::Files(FileWatch {
        directory: "/data/in".to_owned(),
        patterns: vec!["*.csv".to_owned()],
        is_recursive: false,
        tags: Vec::new(),
        stable_ms: 2_000,
        is_shared: false,
    });
    Trigger {
        id: ID,
        source,
        event_type: TYPE.to_owned(),
        schedule: None,
        is_disabled: false,
        cooldown_ms: 0,
        created_at: Timestamp(0),
        changed_at: Timestamp(0),
        stats: TriggerStats::default(),
    }
}

fn command(command: TriggerCommand) -> Action {
    Action::Trigger(Box::new(command))
}

fn put(trigger: Trigger, is_new: bool) -> Action {
    command(TriggerCommand::Put { name: NAME.to_owned(), trigger, is_new })
}

fn enable(is_enabled: bool) -> Action {
    command(TriggerCommand::Enable { name: NAME.to_owned(), is_enabled })
}

/// Creates event `number`. With `input`, the trigger's schedule starts a job in the same entry.
fn fire(number: u8, input: Option<&'static str>, file: Option<(NodeId, Digest, SeenFile)>) -> Action {
    let (type_name, key) = (TYPE.to_owned(), Digest::of(&[number]));
    let publication = Publication { type_name, key, content: Content::inline("{}") };
    let input = input.map(Content::inline);
    command(TriggerCommand::Fire { name: NAME.to_owned(), id: ID, publication, input, file, added: Default::default() })
}

fn site_with(trigger: Trigger) -> TestSite {
    let mut site = TestSite::new();
    assert_eq!(site.must(put(trigger, true)), Outcome::Done);
    site
}

/// A site whose trigger has a schedule of its own.
fn site_with_schedule() -> TestSite {
    let mut site = site_with(Trigger { schedule: Some(SCHEDULE), ..new_trigger() });
    site.must(put_schedule(NAME, SCHEDULE));
    site
}

fn put_schedule(name: &str, id: u128) -> Action {
    Action::Schedule(Box::new(ScheduleCommand::Put {
        name: name.to_owned(),
        id,
        plan: plan(on(&[TYPE]), Overlap::Queue),
        definition: Content::inline(DEFINITION),
        next: None,
        is_new: true,
        is_deployed: false,
        added: Default::default(),
    }))
}

fn trigger(site: &TestSite) -> Trigger {
    triggers::trigger(&site.reader(), NAME).unwrap().unwrap()
}

fn published(place: u64) -> Outcome {
    Outcome::Published { place: EventPlace(place) }
}

fn changed(object: ManagedObject) -> Refusal {
    Refusal::ObjectChanged { object, name: NAME.to_owned() }
}

#[test]
fn event_and_its_job_share_an_entry() {
    let mut site = site_with_schedule();
    assert_eq!(site.must(fire(1, Some("[1]"), None)), published(1));
    let job = JobId::of_tick(SCHEDULE, 1);
    assert_eq!(site.state(job), JobState::Queued);
    assert_eq!(jobs::input(&site.reader(), job).unwrap(), Some(Content::inline("[1]")));
    let schedule = schedules::schedule(&site.reader(), NAME).unwrap().unwrap();
    assert_eq!((schedule.read, schedule.counts.started), (EventPlace(1), 1), "the leader does not read it again");
    assert_eq!(site.must(fire(1, Some("[1]"), None)), published(1), "a repeated delivery");
    assert_eq!((site.row().counters.submitted, trigger(&site).stats.fired), (1, 1));
    assert_eq!(site.must(fire(2, Some("[2]"), None)), published(2));
    assert_eq!(site.row().counters.submitted, 2);
    check_consistency(&site.reader());
}

#[test]
fn mail_counts_once_however_late_it_is_reported() {
    let mail = Trigger { source: TriggerSource::Mail(MailWatch::default()), schedule: Some(SCHEDULE), ..new_trigger() };
    let mut site = site_with(mail.clone());
    site.must(put_schedule(NAME, SCHEDULE));
    // Each report has an event of its own, as after the first one has expired.
    let advance = |number: u8, from: &str, to: &str| {
        let publication =
            Publication { type_name: TYPE.to_owned(), key: Digest::of(&[number]), content: Content::inline("{}") };
        let (from, event) = (Digest::of(from.as_bytes()), Some((publication, Some(Content::inline("[]")))));
        command(TriggerCommand::Advance { name: NAME.to_owned(), id: ID, from, to: to.to_owned(), event })
    };
    assert_eq!(site.must(advance(1, "", "a")), published(1));
    site.must(put(Trigger { cooldown_ms: 0, ..mail }, false));
    assert_eq!(site.must(advance(2, "", "a")), Outcome::Unchanged, "a change of the settings keeps the cursor");
    site.must(enable(false));
    site.refused(advance(3, "a", "b"));
    site.must(enable(true));
    assert_eq!(site.must(advance(3, "a", "b")), published(2), "a refusal does not move the cursor");
    assert_eq!(site.row().counters.submitted, 2);
    check_consistency(&site.reader());
}

#[test]
fn schedule_that_cannot_start_the_job_refuses_the_event() {
    let mut site = site_with_schedule();
    let (type_name, key) = (TYPE.to_owned(), Digest::of(b"elsewhere"));
    let foreign = Publication { type_name, key, content: Content::inline("{}") };
    site.must(Action::Publish(Box::new(foreign)));
    let refusal = site.refused(fire(1, Some("[]"), None));
    assert_eq!(refusal, changed(ManagedObject::Schedule), "an earlier event must start its job first");
    assert_eq!(site.must(fire(1, None, None)), published(2), "the leader reads both");

    let mut site = site_with_schedule();
    let pause =
        ScheduleCommand::Pause { name: NAME.to_owned(), is_paused: true, next: None, added: Default::default() };
    site.must(Action::Schedule(Box::new(pause)));
    assert_eq!(site.refused(fire(1, Some("[]"), None)), changed(ManagedObject::Schedule));
    assert_eq!(events::log(&site.reader()).unwrap().last, 0);
}

#[test]
fn deleted_trigger_takes_its_schedule_along() {
    let delete = || command(TriggerCommand::Delete { name: NAME.to_owned() });
    for (id, is_left) in [(SCHEDULE, false), (SCHEDULE + 1, true)] {
        let mut site = site_with(Trigger { schedule: Some(SCHEDULE), ..new_trigger() });
        site.must(put_schedule(NAME, id));
        let file = (node_id(1), Digest::of(b"/data/in/a.csv"), SeenFile { bytes: 1, modified_ms: 2 });
        site.must(fire(1, None, Some(file)));
        assert_eq!(site.must(delete()), Outcome::Done);
        let schedule = schedules::schedule(&site.reader(), NAME).unwrap();
        assert_eq!(schedule.is_some(), is_left, "only the schedule that was created with it");
        assert!(triggers::seen_files(&site.reader(), NAME, node_id(1)).unwrap().is_empty());
        check_consistency(&site.reader());
        let unknown = Refusal::ObjectUnknown { object: ManagedObject::Trigger, name: NAME.to_owned() };
        assert_eq!(site.refused(delete()), unknown);
    }
}

#[test]
fn disabled_or_cooling_trigger_refuses_events() {
    let mut site = site_with(Trigger { cooldown_ms: 100, ..new_trigger() });
    site.must(enable(false));
    assert_eq!(site.refused(fire(1, None, None)), Refusal::TriggerDisabled(NAME.to_owned()));
    assert_eq!(site.must(enable(false)), Outcome::Unchanged);
    site.must(enable(true));
    site.must(fire(1, None, None));
    let cooling = Refusal::TriggerCooling { name: NAME.to_owned(), wait_ms: 99 };
    assert_eq!(site.refused(fire(2, None, None)), cooling);
    assert_eq!(site.must(fire(1, None, None)), published(1), "a repeat needs no new event");
    site.now = Timestamp(site.now.0 + 100);
    assert_eq!(site.must(fire(2, None, None)), published(2));
    site.now = Timestamp(1);
    assert_eq!(site.must(fire(3, None, None)), published(3), "a clock that was set back ends the cooldown");
}

#[test]
fn file_counts_once_until_it_changes_or_is_removed() {
    let mut site = site_with(new_trigger());
    let path = Digest::of(b"/data/in/a.csv");
    let file = |bytes| Some((node_id(1), path, SeenFile { bytes, modified_ms: 5 }));
    assert_eq!(site.must(fire(1, None, file(10))), published(1));
    assert_eq!(site.must(fire(2, None, file(10))), Outcome::Unchanged, "another report of the same file");
    assert_eq!(site.must(fire(3, None, file(11))), published(2), "it has changed");
    let forget =
        |files| command(TriggerCommand::ForgetFiles { name: NAME.to_owned(), id: ID, node: node_id(1), files });
    assert_eq!(site.must(forget(vec![path])), Outcome::Done);
    assert_eq!(site.must(forget(vec![path])), Outcome::Unchanged);
    assert_eq!(site.must(fire(4, None, file(11))), published(3), "it came back");
    let elsewhere = Some((node_id(2), path, SeenFile { bytes: 11, modified_ms: 5 }));
    assert_eq!(site.must(fire(5, None, elsewhere)), published(4), "the same path on another robot");
    assert_eq!(trigger(&site).stats.fired, 4);
}

#[test]
fn many_files_are_forgotten_in_pieces() {
    let mut site = site_with(new_trigger());
    let file = SeenFile { bytes: 1, modified_ms: 2 };
    let fill = site.store.apply(site.group, move |state| {
        (0..=PURGED_ROWS_PER_ENTRY_MAX as u64)
            .try_for_each(|number| state.put(&SEEN_FILES, &(ID, node_id(1), Digest::of(&number.to_be_bytes())), &file))
    });
    fill.wait().unwrap();
    site.must(fire(1, None, Some((node_id(2), Digest::of(b"a"), file))));
    let files_after = |site: &mut TestSite, expected: &[bool]| {
        assert_eq!(queue::next_timer(&site.reader()).unwrap(), Some(Timestamp(0)));
        for more in expected {
            check_consistency(&site.reader());
            assert_eq!(site.must(Action::FireTimers), Outcome::Fired { jobs: 0, more: *more });
        }
        site.reader().scan(&SEEN_FILES, &(), None, 9).unwrap().len()
    };
    site.must(Action::RemoveNode { node: node_id(1) });
    assert_eq!(files_after(&mut site, &[true, false]), 1, "the files of the other robot stay");
    site.must(command(TriggerCommand::Delete { name: NAME.to_owned() }));
    assert_eq!(files_after(&mut site, &[false]), 0);
}

#[test]
fn changed_settings_keep_state_and_numbers() {
    let mut site = site_with(new_trigger());
    site.must(enable(false));
    let created_at = trigger(&site).created_at;
    let wanted = Trigger { id: 99, cooldown_ms: 5, ..new_trigger() };
    let exists = Refusal::ObjectExists { object: ManagedObject::Trigger, name: NAME.to_owned() };
    assert_eq!(site.refused(put(wanted.clone(), true)), exists);
    assert_eq!(site.must(put(new_trigger(), true)), Outcome::Unchanged, "a repeated command");
    assert_eq!(site.must(put(wanted.clone(), false)), Outcome::Done);
    let now = trigger(&site);
    assert_eq!((now.id, now.is_disabled, now.created_at, now.cooldown_ms), (ID, true, created_at, 5));
    assert!(now.changed_at > created_at);
    assert_eq!(site.must(put(wanted, false)), Outcome::Unchanged);
}

#[test]
fn last_error_ends_with_the_next_event() {
    let mut site = site_with(new_trigger());
    let error = |id| {
        command(TriggerCommand::NoteError { name: NAME.to_owned(), id, error: "node-1: no such directory".to_owned() })
    };
    assert_eq!(site.refused(error(ID + 1)), changed(ManagedObject::Trigger), "a report about a deleted trigger");
    assert_eq!(site.must(error(ID)), Outcome::Done);
    assert_eq!(site.must(error(ID)), Outcome::Unchanged);
    assert_eq!(trigger(&site).stats.error, "node-1: no such directory");
    site.must(fire(1, None, None));
    assert_eq!(trigger(&site).stats.error, "");
}

#[test]
fn number_of_triggers_is_limited() {
    let mut site = TestSite::new();
    let fill = site.store.apply(site.group, |state| {
        (0..TRIGGERS_MAX).try_for_each(|number| state.put(&TRIGGERS, &format!("t{number}"), &new_trigger()))
    });
    fill.wait().unwrap();
    let full = Refusal::TooManyObjects { object: ManagedObject::Trigger, max: TRIGGERS_MAX };
    assert_eq!(site.refused(put(new_trigger(), true)), full);
}
