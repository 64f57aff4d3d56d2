//! The bytes of commands and rows about chains, requests to jobs, and cleanups.

use std::collections::BTreeSet;

use fleet_core::{Digest, Fence, Timestamp};
use fleet_model::command::Action;
use fleet_model::jobs::command::{Next, Succession};
use fleet_model::jobs::record::chain::{Chain, ChainLink, RequestReceipt, SentRequest};
use fleet_model::jobs::record::{Cleanup, JobState, JournalMark, JournalRecord, Reason};
use fleet_model::queues::command::QueueCommand;
use fleet_store::Content;

use crate::children::records;
use crate::encoding::{check_commands, check_in};
use crate::test_site::job_id;

fn request() -> SentRequest {
    SentRequest { id: Digest::of(b"a"), digest: Digest::of(&[1]), content: Content::inline("{}") }
}

#[test]
fn chain_and_cleanup_commands_keep_their_bytes() {
    let job = job_id(1);
    let fence = Fence::mint(2, 300, 4);
    let marked = |mark| {
        let record = JournalRecord { node: None, mark, event: Content::inline("{}") };
        records(job, fence, 2, vec![record], Next::Continue)
    };
    let succession = Succession::new(Content::inline("{}"), Some(7), &BTreeSet::from([3, 8]));

    let actions = vec![
        ("time-force-cancel", Action::Queue(Box::new(QueueCommand::ForceCancel { job }))),
        ("time-cancelled", marked(JournalMark::Cancelled)),
        ("time-child-cancelled", marked(JournalMark::ChildCancelled(job_id(2)))),
        ("time-state-set", marked(JournalMark::StateSet)),
        ("time-request-taken", marked(JournalMark::RequestTaken(request().id))),
        ("time-request-answered", marked(JournalMark::RequestAnswered(request().id))),
        ("time-continue-as-new", records(job, fence, 2, Vec::new(), Next::ContinueAsNew(Box::new(succession)))),
        ("time-send", Action::Send { job, request: Box::new(request()) }),
    ];
    check_commands(include_str!("fixtures/chain-commands.txt"), actions);
}

#[test]
fn chain_and_cleanup_rows_keep_their_bytes() {
    let rows = include_str!("fixtures/chain-rows.txt");
    let cleanup = Cleanup {
        end: JobState::Cancelled,
        cause: Reason::CancelledByOperator,
        due: Timestamp(300),
        is_journaled: true,
        result: Some("no".to_owned()),
        stalled_since: Some(Timestamp(7)),
    };
    let receipt = RequestReceipt {
        digest: Digest::of(b"a"),
        position: 3,
        after_event: 4,
        taken_by: Some(job_id(2)),
        response: Some(Content::inline("{}")),
        at: Timestamp(5),
    };

    check_in(rows, "cleanup", &cleanup);
    check_in(rows, "chain", &Chain { current: job_id(2), jobs: 3, open_requests: 4, first_number: Some(5) });
    check_in(rows, "link", &ChainLink { chain: job_id(1), known_as: job_id(2), previous: Some(job_id(1)), next: None });
    check_in(rows, "request", &request());
    check_in(rows, "receipt", &receipt);
}
