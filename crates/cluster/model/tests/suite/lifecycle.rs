//! Lifecycle events about jobs: their content and order, and that they are stored only on request.

use fleet_core::JobId;
use fleet_core::limits::EVENT_RETENTION;
use fleet_journal::lifecycle::TaskMilestone;
use fleet_model::command::{Action, Outcome};
use fleet_model::events;
use fleet_model::events::record::{Awaited, EventPlace, Milestone};
use fleet_model::events::tables::{EVENT_DEMAND, EVENTS};
use fleet_model::jobs::command::Next;
use fleet_model::jobs::record::{JobState, StopCause};
use fleet_store::StateRead;

use crate::test_site::{TestSite, check_consistency, complete, record};

fn listen(milestone: Milestone) -> Next {
    Next::Listen { wake_at: None, awaited: vec![Awaited { type_name: milestone.type_name(), read: EventPlace(0) }] }
}

/// The stored lifecycle events, in order.
fn told(site: &TestSite) -> Vec<Milestone> {
    let kept = site.reader().scan(&EVENTS, &(), None, usize::MAX).unwrap();
    kept.into_iter().filter_map(|(_, event)| Milestone::of_type(&event.type_name)).collect()
}

fn run_through(site: &mut TestSite, number: u8) -> JobId {
    site.job_in(number, JobState::Completed).0
}

#[test]
fn lifecycle_events_are_stored_only_on_request() {
    let mut site = TestSite::new();
    run_through(&mut site, 1);
    assert_eq!((told(&site), site.reader().get(&EVENT_DEMAND, &()).unwrap()), (Vec::new(), None));
}

#[test]
fn requested_events_cover_every_state_change() {
    let mut site = TestSite::new();
    assert_eq!(site.must(Action::Attend), Outcome::Done);
    use Milestone::{Cancelled, Completed, Faulted, Resumed, Started, Suspended};
    let mut expected = Vec::new();
    for (number, state, milestones) in [
        (1, JobState::Completed, &[Started, Completed] as &[Milestone]),
        (2, JobState::Failed, &[Started, Faulted]),
        (3, JobState::TimedOut, &[Started, Faulted]),
        (4, JobState::DeadLettered, &[Faulted]),
        (5, JobState::Cancelled, &[Cancelled]),
        (6, JobState::Waiting, &[Started]),
    ] {
        site.job_in(number, state);
        expected.extend_from_slice(milestones);
        assert_eq!(told(&site), expected, "{state}");
    }
    let (job, _) = site.job_in(7, JobState::Suspended);
    site.must(Action::Resume { job });
    expected.extend([Suspended, Resumed]);
    assert_eq!(told(&site), expected);
    check_consistency(&site.reader());
}

#[test]
fn waiting_and_waking_cause_no_lifecycle_events() {
    let mut site = TestSite::new();
    let (listener, fence) = site.job_in(1, JobState::Running);
    site.must(record(listener, fence, 1, &[], listen(Milestone::Completed)));
    assert_eq!(site.state(listener), JobState::Waiting);
    run_through(&mut site, 2);
    assert_eq!((site.state(listener), told(&site).len()), (JobState::Queued, 2));
    for session in 2..9 {
        let fence = site.assign(listener, 1, session);
        let last = EventPlace(events::log(&site.reader()).unwrap().last);
        let awaited = vec![Awaited { type_name: Milestone::Completed.type_name(), read: last }];
        site.must(record(listener, fence, 1, &[], Next::Listen { wake_at: None, awaited }));
        assert_eq!(site.state(listener), JobState::Waiting);
        site.must(Action::Deliver { job: listener, event: fleet_store::Content::inline("{}") });
    }
    assert_eq!(told(&site).len(), 2, "otherwise listeners would wake each other forever");
    let fence = site.assign(listener, 1, 9);
    site.must(record(listener, fence, 1, &[], complete()));
    assert_eq!(told(&site).len(), 3);
}

#[test]
fn lifecycle_events_end_a_day_after_the_last_request() {
    let mut site = TestSite::new();
    let (listener, fence) = site.job_in(1, JobState::Running);
    site.must(record(listener, fence, 1, &[], listen(Milestone::Faulted)));
    site.now = site.now.saturating_add(EVENT_RETENTION * 9);
    run_through(&mut site, 2);
    assert_eq!(told(&site).len(), 2, "it still waits");
    site.must(Action::Stop { job: listener, cause: StopCause::Cancel });
    run_through(&mut site, 3);
    assert_eq!(told(&site).len(), 5, "a woken job may wait again");
    site.now = site.now.saturating_add(EVENT_RETENTION);
    run_through(&mut site, 4);
    let kept = events::log(&site.reader()).unwrap();
    assert_eq!(kept.last, 5, "no request is left");
}

#[test]
fn task_events_are_reported_only_on_request() {
    let wants = |site: &TestSite| events::wants_tasks(&site.reader(), site.now).unwrap();
    let mut site = TestSite::new();
    site.must(Action::Attend);
    assert!(!wants(&site), "events about jobs cost far less");
    let (listener, fence) = site.job_in(1, JobState::Running);
    let awaited = vec![Awaited { type_name: TaskMilestone::Faulted.type_name(), read: EventPlace(0) }];
    site.must(record(listener, fence, 1, &[], Next::Listen { wake_at: None, awaited }));
    site.now = site.now.saturating_add(EVENT_RETENTION * 9);
    assert!(wants(&site), "it still waits");
    site.must(Action::Stop { job: listener, cause: StopCause::Cancel });
    assert!(wants(&site), "a woken job may wait again");
    site.now = site.now.saturating_add(EVENT_RETENTION);
    assert!(!wants(&site), "no request is left");
    site.must(Action::AttendTasks);
    assert!(wants(&site));
}

#[test]
fn split_into_entries_does_not_change_lifecycle_events() {
    let rows = [true, false].map(|is_split| {
        let mut site = TestSite::new();
        let (listener, fence) = site.job_in(1, JobState::Running);
        let (other, other_fence) = site.job_in(2, JobState::Running);
        site.now = site.now.saturating_add(EVENT_RETENTION * 2);
        let actions = [
            record(other, other_fence, 1, &[], complete()),
            record(listener, fence, 1, &[], listen(Milestone::Cancelled)),
            Action::Stop { job: site.submit(3), cause: StopCause::Cancel },
            Action::Stop { job: listener, cause: StopCause::Cancel },
        ];
        let commands = actions.map(|action| site.command(action));
        if is_split {
            commands.into_iter().for_each(|command| drop(site.commit(vec![command])));
        } else {
            site.commit(commands.to_vec());
        }
        site.reader().scan(&EVENTS, &(), None, usize::MAX).unwrap()
    });
    assert_eq!(rows[0].len(), 2, "{:?}", rows[0]);
    assert_eq!(rows[0], rows[1]);
}
