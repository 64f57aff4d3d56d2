//! The bytes of commands and rows about time and patience.

use fleet_core::{Digest, Timestamp};
use fleet_model::command::Action;
use fleet_model::events::record::DeletedEvent;
use fleet_model::graphs::command::{GraphCommand, GraphEdit};
use fleet_model::jobs::record::{JournalMark, JournalRecord, Losses};
use fleet_model::queues::command::QueueCommand;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::{DroppedTimes, StartedTicks};
use fleet_model::time::command::{PatienceCommand, TimeCommand};
use fleet_model::time::record::{CountedTime, Gap, Patience, SetBack, Timeline, WrongGuess};
use fleet_store::Content;

use crate::encoding::{check_commands, check_in};
use crate::test_site::{job_id, session};

#[test]
fn time_commands_keep_their_bytes() {
    let (early, late) = (Timestamp(300), Timestamp(900));
    let rewind = ScheduleCommand::Rewind { name: "a/b".to_owned(), id: 7, from: Some(late), to: early };
    let edit = GraphEdit::Delete;
    let once = GraphCommand::ChangeOnce {
        after: 7,
        graph: "a/b/c/d".to_owned(),
        by: "ann".to_owned(),
        edit,
        key: Digest::of(b"key"),
    };
    let actions = vec![
        ("time-count", Action::Time(TimeCommand::Count { from_ms: 5, added_ms: 6 })),
        ("time-accept-gap", Action::Time(TimeCommand::AcceptGap { to: late, is_proven: true })),
        ("time-set-back", Action::Time(TimeCommand::SetBack { from: late })),
        ("time-confirm", Action::Time(TimeCommand::Confirm)),
        ("time-begin-after-gap", Action::Time(TimeCommand::BeginAfterGap { from: early })),
        ("time-guess", Action::Time(TimeCommand::Guess { is_guess: true })),
        ("time-patience", Action::Patience(PatienceCommand::Set { factor: 5, changes: 2 })),
        ("time-end-longer-leases", Action::Patience(PatienceCommand::EndLongerLeases { changes: 2 })),
        ("time-reopened", Action::Patience(PatienceCommand::Reopened(session(1, 2)))),
        ("time-forget-jobs", Action::ForgetJobs { before: early, jobs: vec![job_id(2)] }),
        ("time-set-keys", Action::Queue(Box::new(QueueCommand::SetKeys(vec![(job_id(2), "acme".to_owned())])))),
        ("time-change-once", Action::Graph(Box::new(once))),
        ("time-rewind", Action::Schedule(Box::new(rewind))),
    ];
    check_commands(include_str!("fixtures/time-commands.txt"), actions);
}

#[test]
fn time_rows_keep_their_bytes() {
    let rows = include_str!("fixtures/time-rows.txt");
    let (early, late) = (Timestamp(300), Timestamp(900));
    let timeline = Timeline {
        counted_ms: 5,
        events_expired_before: early,
        gap: Some(Gap { from: early, to: late }),
        unproven_ms: 6,
        set_back: Some(SetBack { from: late, to: early }),
        decided_dead_letters: 7,
        guessed_since: Some(early),
        wrong_guess: Some(WrongGuess { since: early, until: early, corrected_to: late }),
    };
    let mut counted = CountedTime::default();
    counted.mark(5, early);
    let mut started = StartedTicks::default();
    started.add(early, Some(late));

    check_in(rows, "timeline", &timeline);
    check_in(rows, "dropped-times", &DroppedTimes(3));
    check_in(rows, "deleted-event", &DeletedEvent { place: 7, jobs: 4 });
    let mark = JournalMark::Listens(vec!["done".to_owned()]);
    check_in(rows, "listens", &JournalRecord { node: None, mark, event: Content::inline("{}") });
    check_in(rows, "counted", &counted);
    check_in(rows, "started-ticks", &started);
    check_in(rows, "patience", &Patience { factor: 2, longest: 5, changes: 3 });
    check_in(rows, "losses", &Losses { journal_length: 4, count: 3, ended: vec![session(1, 2)] });
}
