//! The bytes of commands and rows about the state between jobs, and about polling triggers.

use fleet_core::{Digest, Timestamp};
use fleet_model::command::Action;
use fleet_model::state::command::{StateCommand, StateEdit};
use fleet_model::state::record::{StateExpiry, StateReceipt, StateTotals, StateUsage, StateValue};
use fleet_model::triggers::command::PollStep;
use fleet_model::triggers::record::poll::{PollProgress, PolledItem};

use crate::encoding::{check_commands, check_in};
use crate::test_site::job_id;
use crate::triggers::polling::{fire, put, step};

#[test]
fn state_and_poll_commands_keep_their_bytes() {
    let digest = Digest::of(b"a");
    let change = |edit| {
        Action::State(Box::new(StateCommand {
            request: digest,
            job: Some(job_id(2)),
            namespace: "shop".to_owned(),
            key: "k".to_owned(),
            if_version: Some(3),
            expires_in_ms: Some(400),
            edit,
        }))
    };
    let actions = vec![
        ("time-state-set", change(StateEdit::Set("{}".to_owned()))),
        ("time-state-add", change(StateEdit::Add("1".to_owned()))),
        ("time-state-delete", change(StateEdit::Delete)),
        ("time-poll-put", put(true)),
        ("time-poll-begin", step(3, PollStep::Begin)),
        ("time-poll-fire", fire(3, "a", 1)),
        ("time-poll-listed", step(3, PollStep::Listed(vec![digest]))),
        ("time-poll-missing", step(3, PollStep::Missing(vec![digest]))),
        ("time-poll-forget", step(3, PollStep::Forget(vec![digest]))),
        ("time-poll-end", step(3, PollStep::End { has_listed: true, error: "no".to_owned() })),
    ];
    check_commands(include_str!("fixtures/state-commands.txt"), actions);
}

#[test]
fn state_and_poll_rows_keep_their_bytes() {
    let rows = include_str!("fixtures/state-rows.txt");
    let expiry = Some(StateExpiry { at: Timestamp(5), counted_ms: 6, is_guessed: true });
    let receipt = StateReceipt {
        namespace: "shop".to_owned(),
        job: Some(job_id(2)),
        is_changed: true,
        version: 3,
        sum: Some("1".to_owned()),
    };

    check_in(rows, "value", &StateValue { json: "1".to_owned(), version: 3, changed_at: Timestamp(4), expiry });
    check_in(rows, "receipt", &receipt);
    check_in(rows, "usage", &StateUsage { keys: 1, bytes: 2, receipts: 3 });
    check_in(rows, "totals", &StateTotals { version: 1, bytes: 2 });
    check_in(rows, "progress", &PollProgress { number: 2, is_open: true, has_listed: false, items: 3, begun_ms: 4 });
    check_in(rows, "item", &PolledItem { missing_since_ms: Some(2) });
}
