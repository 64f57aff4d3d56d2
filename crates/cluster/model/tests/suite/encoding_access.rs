//! The bytes of commands and rows about access, policies and leases.

use fleet_core::{Digest, Fence, Timestamp};
use fleet_model::accounts::command::AccessCommand;
use fleet_model::accounts::record::{AccessKind, AccessRow, AuditEntry, AuditRow, Policy};
use fleet_model::command::Action;
use fleet_model::jobs::record::{Job, Reason, WorkerLease};
use fleet_model::queues::command::LeaseChange;
use fleet_model::queues::record::Rate;
use fleet_store::{Content, Payload};

use crate::encoding::{check_commands, check_in};
use crate::leases::{change, claim};
use crate::test_site::{job_id, node_id};

const FENCE: Fence = Fence::mint(1, 2, 3);
const QUOTA: Option<Rate> = Some(Rate { count: 5, per_ms: 60_000 });

fn entry() -> AuditEntry {
    let [caller, source, action, object, outcome] = ["user ann", "::1", "queue.set", "q", "ok"].map(str::to_owned);
    AuditEntry { at: Timestamp(7), caller, source, action, object, outcome, count: 1 }
}

#[test]
fn commands_keep_their_bytes() {
    let access = |command| Action::Access(Box::new(command));
    let (key, value) = (("shop".to_owned(), "*".to_owned()), Payload::from("7"));
    let actions = vec![
        ("put", access(AccessCommand::Put { kind: AccessKind::KeyUse, name: "a".into(), value, replaces: None })),
        ("delete", access(AccessCommand::Delete { kind: AccessKind::Role, name: "a".into() })),
        ("audit", access(AccessCommand::Audit { node: node_id(1), start: 2, batch: 3, entries: vec![entry()] })),
        (
            "put-policy",
            access(AccessCommand::PutPolicy { key: key.clone(), quota: QUOTA, calendar: Some("{}".into()) }),
        ),
        ("delete-policy", access(AccessCommand::DeletePolicy(key))),
        ("claim", claim(&[(job_id(1), 2)])),
        ("extend", change(job_id(1), FENCE, LeaseChange::Extend { lease_ms: 9, progress: "p".into() })),
        ("complete", change(job_id(1), FENCE, LeaseChange::Complete(Content::inline("1")))),
        ("fail", change(job_id(1), FENCE, LeaseChange::Fail(Content::inline("2")))),
        ("release", change(job_id(1), FENCE, LeaseChange::Release)),
    ];
    check_commands(include_str!("fixtures/access-commands.txt"), actions);
}

#[test]
fn rows_keep_their_bytes() {
    let fixture = include_str!("fixtures/access-records.txt");
    check_in(fixture, "access", &AccessRow { value: Payload::from("7"), created_at: Timestamp(8) });
    check_in(fixture, "audit", &AuditRow::new(Digest::of(b"before"), node_id(1), entry()).unwrap());
    check_in(
        fixture,
        "policy",
        &Policy { quota: QUOTA, calendar: Some("{}".into()), period: 4, started: [("shop".into(), 2)].into() },
    );
    let reason = Some(Reason::Leased(WorkerLease { worker: "pc".into(), fence: FENCE, progress: "p".into() }));
    check_in(fixture, "leased-job", &Job { reason, ..Job::queued(1, 10, Timestamp(5)) });
}
