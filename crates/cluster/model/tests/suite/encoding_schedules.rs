//! The bytes of commands and records about schedules; see `encoding`.

use fleet_core::Timestamp;
use fleet_model::command::Action;
use fleet_model::events::record::EventPlace;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::{
    Backfill, CatchUp, Occurrence, OccurrenceCounts, OccurrenceResult, Overlap, Schedule, SchedulePlan, Timing,
};
use fleet_store::Content;

use crate::encoding::{check_commands, check_in};
use crate::test_site::{DEFINITION, job_id, submission};

const COMMANDS: &str = include_str!("fixtures/commands-schedules.txt");
const RECORDS: &str = include_str!("fixtures/records-schedules.txt");

const ID: u128 = 1 << 100;

fn cron() -> Timing {
    Timing::Cron { expression: "0 9 * * *".to_owned(), zone: "Europe/Berlin".to_owned() }
}

fn plan(timing: Timing) -> SchedulePlan {
    SchedulePlan {
        timing,
        spec: submission(1).spec,
        priority: 15,
        input: Content::inline("{}"),
        queue: "q".to_owned(),
        overlap: Overlap::CancelPrevious,
        catch_up: CatchUp::All,
        catch_up_within_ms: 300,
        jitter_ms: 400,
        starts_at: Some(Timestamp(5)),
        ends_at: Some(Timestamp(6)),
        runs_max: Some(7),
        calendar: "{}".to_owned(),
    }
}

#[test]
fn schedule_commands_keep_their_bytes() {
    let name = || "shop/pay".to_owned();
    let put = ScheduleCommand::Put {
        name: name(),
        id: ID,
        plan: plan(cron()),
        definition: Content::inline(DEFINITION),
        next: Some(Timestamp(300)),
        is_new: true,
        is_deployed: false,
        added: Default::default(),
    };
    let (tick, next) = (Timestamp(300), Some(Timestamp(400)));
    let jobs = vec![(EventPlace(400), Content::inline("[]"))];
    let (spec, definition) = (submission(1).spec, Content::inline("{}"));
    let commands = [
        ("put", put),
        ("pause", ScheduleCommand::Pause { name: name(), is_paused: true, next: None, added: Default::default() }),
        ("delete", ScheduleCommand::Delete { name: name(), only_deployed: true }),
        ("trigger", ScheduleCommand::Trigger { name: name(), job: job_id(1) }),
        ("tick", ScheduleCommand::Tick { name: name(), id: ID, tick, starts: true, missed: 0, next }),
        (
            "events",
            ScheduleCommand::Events { name: name(), id: ID, from: EventPlace(300), upto: EventPlace(400), jobs },
        ),
        ("teams-backfill", ScheduleCommand::Backfill { name: name(), id: ID, times: vec![tick] }),
        ("teams-cancel-backfill", ScheduleCommand::CancelBackfill { name: name() }),
        ("teams-follow", ScheduleCommand::Follow { name: name(), follows: true }),
        (
            "teams-change-version",
            ScheduleCommand::ChangeVersion { name: name(), from: spec.definition, spec, definition },
        ),
    ];
    let actions = commands.into_iter().map(|(name, command)| (name, Action::Schedule(Box::new(command))));
    check_commands(COMMANDS, actions.collect());
}

#[test]
fn schedule_records_keep_their_bytes() {
    let occurrence = |tick, at, result| Occurrence { tick, at: Timestamp(at), result };
    let schedule = |timing| Schedule {
        id: ID,
        plan: plan(timing),
        is_deployed: true,
        is_paused: false,
        created_at: Timestamp(1_000),
        changed_at: Timestamp(2_000),
        next: Some(Timestamp(300)),
        read: EventPlace(7),
        pending: Some(302),
        recent: vec![
            occurrence(300, 301, OccurrenceResult::Started(job_id(1))),
            occurrence(302, 303, OccurrenceResult::Pending),
            occurrence(304, 305, OccurrenceResult::Overlapped),
            occurrence(306, 307, OccurrenceResult::Missed { count: 308 }),
            occurrence(309, 310, OccurrenceResult::LimitReached),
            occurrence(311, 312, OccurrenceResult::Refused),
        ],
        counts: OccurrenceCounts { started: 1, skipped: 2, missed: 308 },
    };
    let timings = [
        ("cron", cron()),
        ("every", Timing::Every(60_000)),
        ("after", Timing::After(60_000)),
        ("at", Timing::At(Timestamp(60_000))),
        ("on", Timing::On { types: vec!["paid".to_owned()], strategy: "{}".to_owned() }),
    ];
    assert_eq!(RECORDS.lines().count(), timings.len() + 2, "a fixture without a test");
    check_in(RECORDS, "time", &Timestamp(300));
    check_in(
        RECORDS,
        "backfill",
        &Backfill { id: ID, waiting: vec![Timestamp(300)], started: 2, job: Some(job_id(1)) },
    );
    for (name, timing) in timings {
        check_in(RECORDS, name, &schedule(timing));
    }
}
