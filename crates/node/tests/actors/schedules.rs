//! Schedules on the leader: ticks across elections, outages and wrong clocks, and jobs for events.

use std::time::Duration;

use fleet_core::{Clock, JobId, Timestamp};
use fleet_model::approvals::record::ApprovalStep;
use fleet_model::command::Action;
use fleet_model::events::record::{EventOrigin, Milestone, OriginKind};
use fleet_model::queues::record::DEFAULT_QUEUE;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::{CatchUp, Overlap, Schedule, SchedulePlan, Timing};
use fleet_model::{jobs, schedules};
use fleet_store::Content;
use fleet_workflow::cloud_event::CloudEvent;
use serde_json::{Value, json};

use crate::actors::support::{Fleet, definition_of, id};

const NAME: &str = "test/words";
const ID: u128 = 7;

/// Creates a schedule whose jobs end at once. Its first tick, if it has any, is in ten seconds.
async fn create(fleet: &Fleet, timing: Timing) -> Timestamp {
    create_with(fleet, timing, Overlap::Allow, CatchUp::Last).await
}

async fn create_with(fleet: &Fleet, timing: Timing, overlap: Overlap, catch_up: CatchUp) -> Timestamp {
    let (definition, spec) = definition_of("");
    let first = fleet.clock.now().saturating_add(Duration::from_secs(10));
    let next = matches!(timing, Timing::Every(_)).then_some(first);
    let plan = SchedulePlan {
        timing,
        spec,
        priority: 10,
        input: Content::inline("{}"),
        queue: DEFAULT_QUEUE.to_owned(),
        overlap,
        catch_up,
        catch_up_within_ms: 86_400_000,
        jitter_ms: 0,
        starts_at: next,
        ends_at: None,
        runs_max: None,
        calendar: String::new(),
    };
    let put = ScheduleCommand::Put {
        name: NAME.to_owned(),
        id: ID,
        plan,
        definition: Content::Inline(definition),
        next,
        is_new: true,
        is_deployed: false,
        added: Default::default(),
    };
    fleet.log.commit(Action::Schedule(Box::new(put))).await.unwrap().accepted().unwrap();
    first
}

fn schedule(fleet: &Fleet) -> Schedule {
    schedules::schedule(&fleet.log.reader(), NAME).unwrap().unwrap()
}

/// Waits until the schedule is as wanted, and returns it.
async fn reaches(fleet: &Fleet, wanted: impl Fn(&Schedule) -> bool) -> Schedule {
    let reached = async {
        while !wanted(&schedule(fleet)) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    let waited = tokio::time::timeout(Duration::from_secs(120), reached).await;
    assert!(waited.is_ok(), "{:?}", schedule(fleet));
    schedule(fleet)
}

fn submitted(fleet: &Fleet) -> u64 {
    jobs::site(&fleet.log.reader()).unwrap().counters.submitted
}

#[tokio::test(start_paused = true)]
async fn each_tick_starts_one_job_across_leader_changes() {
    let fleet = Fleet::start(3, &[3]).await;
    let first = create(&fleet, Timing::Every(1_000)).await;
    reaches(&fleet, |schedule| schedule.counts.started == 1).await;
    for turn in 0..20_u8 {
        // The leader changes shortly before, at and shortly after a tick.
        let tick = schedule(&fleet).next.unwrap().saturating_since(fleet.clock.now());
        let late = Duration::from_millis(20 * u64::from(turn % 4));
        tokio::time::sleep((tick + late).saturating_sub(Duration::from_millis(20))).await;
        fleet.log.elect(id(1 + turn % 3));
    }
    let last = reaches(&fleet, |schedule| schedule.counts.started >= 25).await;
    assert_eq!((last.counts.missed, last.counts.skipped), (0, 0));
    assert_eq!(last.next, Some(Timestamp(first.0 + 1_000 * last.counts.started)), "no tick is left out");
    assert_eq!(submitted(&fleet), last.counts.started, "no tick starts two jobs");
}

#[tokio::test(start_paused = true)]
async fn outage_starts_only_the_last_missed_tick() {
    let mut fleet = Fleet::start(1, &[1]).await;
    create(&fleet, Timing::Every(60_000)).await;
    reaches(&fleet, |schedule| schedule.counts.started == 1).await;
    fleet.kill(1).await;
    fleet.restore(1);
    tokio::time::sleep(Duration::from_secs(630)).await;
    fleet.start_node(1, 2, 2).await;
    fleet.log.elect(id(1));
    let after = reaches(&fleet, |schedule| schedule.counts.started == 2).await;
    assert_eq!((after.counts.missed, submitted(&fleet)), (9, 2));
}

#[tokio::test(start_paused = true)]
async fn all_missed_ticks_start_across_leader_changes() {
    let fleet = Fleet::start(3, &[3]).await;
    let first = create_with(&fleet, Timing::Every(60_000), Overlap::Queue, CatchUp::All).await;
    reaches(&fleet, |schedule| schedule.counts.started == 1).await;
    fleet.clock.set_ahead(30 * 60_000);
    for turn in 0..5_u8 {
        reaches(&fleet, |schedule| schedule.counts.started > 5 * u64::from(turn) + 1).await;
        assert!(schedules::running(&fleet.log.reader(), NAME, 2).unwrap().len() <= 1, "one job after the other");
        fleet.log.elect(id(1 + turn % 3));
    }
    let last = reaches(&fleet, |schedule| schedule.counts.started >= 31 && schedule.pending.is_none()).await;
    assert_eq!((last.counts.missed, last.counts.skipped), (0, 0));
    assert_eq!(last.next, Some(Timestamp(first.0 + 60_000 * last.counts.started)), "no tick is left out");
    assert_eq!(submitted(&fleet), last.counts.started, "no tick starts two jobs");
}

#[tokio::test(start_paused = true)]
async fn wrong_clock_neither_repeats_nor_loses_a_tick() {
    let fleet = Fleet::start(1, &[1]).await;
    let first = create(&fleet, Timing::Every(10_000)).await;
    reaches(&fleet, |schedule| schedule.counts.started == 3).await;
    fleet.clock.set_ahead(3_600_000);
    let ahead = fleet.clock.now();
    let jumped = reaches(&fleet, |schedule| schedule.next.is_some_and(|next| next > ahead)).await;
    fleet.clock.set_ahead(0);
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(schedule(&fleet), jumped, "the ticks of the next hour were already processed");
    let results = jumped.counts.started + jumped.counts.missed;
    assert_eq!(jumped.next, Some(Timestamp(first.0 + 10_000 * results)), "each tick has one result");
    assert_eq!(submitted(&fleet), jumped.counts.started);
}

fn on(type_name: &str) -> Timing {
    let strategy = json!({ "one": { "with": { "type": type_name } } }).to_string();
    Timing::On { types: vec![type_name.to_owned()], strategy }
}

fn client() -> EventOrigin {
    EventOrigin { kind: OriginKind::Client, name: "shop".to_owned(), namespace: String::new() }
}

#[tokio::test(start_paused = true)]
async fn each_event_starts_one_job_with_the_event() {
    let fleet = Fleet::start(2, &[2]).await;
    create(&fleet, on("paid")).await;
    let mut places = Vec::new();
    for (number, type_name) in (0_u8..).zip(["paid", "sent", "paid", "paid"]) {
        let event = json!({ "specversion": "1.0", "id": number.to_string(), "source": "/shop", "type": type_name });
        let event = CloudEvent::new(event.as_object().unwrap().clone()).unwrap();
        let leader = 1 + number % 2;
        fleet.log.elect(id(leader));
        let place = fleet.node(leader).publish(event.clone(), client()).await.unwrap();
        if type_name == "paid" {
            places.push((place, event));
        }
    }
    reaches(&fleet, |schedule| schedule.counts.started == 3).await;
    for (place, event) in places {
        let input = jobs::input(&fleet.log.reader(), JobId::of_tick(ID, place)).unwrap();
        let Some(Content::Inline(input)) = input else { panic!("no job for event {place}") };
        let input: Value = serde_json::from_slice(input.as_slice()).unwrap();
        assert_eq!(input, json!([event.to_json()]));
    }
    assert_eq!(submitted(&fleet), 3);
}

#[tokio::test(start_paused = true)]
async fn schedule_for_ended_jobs_does_not_start_itself() {
    let fleet = Fleet::start(1, &[1]).await;
    create(&fleet, on(&Milestone::Completed.type_name())).await;
    for jobs in 1..=2 {
        fleet.submit(1, "").await;
        reaches(&fleet, |schedule| schedule.counts.started == jobs).await;
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert_eq!((schedule(&fleet).counts.started, submitted(&fleet)), (jobs, 2 * jobs));
    }
}

#[tokio::test(start_paused = true)]
async fn schedule_ignores_approvals_of_its_own_jobs() {
    let fleet = Fleet::start(1, &[1]).await;
    let type_name = ApprovalStep::Requested.type_name();
    create(&fleet, on(&type_name)).await;
    let publish = async |number: u64, subject: JobId| {
        let (id, subject) = (number.to_string(), subject.to_string());
        let event = json!({
            "specversion": "1.0", "id": id, "source": "/fleet", "type": type_name, "subject": subject,
        });
        let event = CloudEvent::new(event.as_object().unwrap().clone()).unwrap();
        JobId::of_tick(ID, fleet.node(1).publish(event, client()).await.unwrap())
    };
    let other = JobId::from_bytes([7; 16]);
    let first = publish(1, other).await;
    reaches(&fleet, |schedule| schedule.counts.started == 1).await;
    let second = publish(2, first).await;
    let third = publish(3, other).await;
    reaches(&fleet, |schedule| schedule.counts.started == 2).await;
    assert_eq!([first, second, third].map(|job| fleet.log.has(job)), [true, false, true]);
}
