//! API keys, users, roles and the audit log, and the bytes of their commands and records; see `encoding`.

use fleet_core::limits::AUDIT_ENTRIES_MAX;
use fleet_core::{Digest, Timestamp};
use fleet_model::accounts::access;
use fleet_model::accounts::command::AccessCommand;
use fleet_model::accounts::record::{AccessKind, AccessRow, AuditEntry, AuditLog, AuditRow, AuditSender};
use fleet_model::accounts::tables::{AUDIT, AUDIT_LOG};
use fleet_model::command::{Action, ManagedObject, Outcome, Refusal};
use fleet_store::{Payload, StateRead};

use crate::encoding::{check_commands, check_in};
use crate::test_site::{TestSite, node_id};

const COMMANDS: &str = include_str!("fixtures/commands-access.txt");
const RECORDS: &str = include_str!("fixtures/records-access.txt");

fn command(command: AccessCommand) -> Action {
    Action::Access(Box::new(command))
}

fn put(name: &str, value: &'static str, replaces: Option<&str>) -> Action {
    let replaces = replaces.map(|value| Digest::of(value.as_bytes()));
    command(AccessCommand::Put { kind: AccessKind::User, name: name.to_owned(), value: Payload::from(value), replaces })
}

fn entry(object: &str) -> AuditEntry {
    AuditEntry {
        at: Timestamp(1_000),
        caller: "API key ci".to_owned(),
        source: "127.0.0.1".to_owned(),
        action: "node.drain".to_owned(),
        object: object.to_owned(),
        outcome: "ok".to_owned(),
        count: 1,
    }
}

fn audit(batch: u64, objects: &[&str]) -> Action {
    let entries = objects.iter().map(|object| entry(object)).collect();
    command(AccessCommand::Audit { node: node_id(1), start: 5, batch, entries })
}

#[test]
fn rows_are_replaced_only_as_read() {
    let mut site = TestSite::new();
    let user = || (ManagedObject::User, "ann".to_owned());
    assert_eq!(site.must(put("ann", "1", None)), Outcome::Done);
    assert_eq!(site.must(put("ann", "1", None)), Outcome::Unchanged, "a repeat");
    let (object, name) = user();
    assert_eq!(site.refused(put("ann", "2", None)), Refusal::ObjectExists { object, name });
    let (object, name) = user();
    assert_eq!(site.refused(put("ann", "2", Some("0"))), Refusal::ObjectChanged { object, name });
    assert_eq!(site.must(put("ann", "2", Some("1"))), Outcome::Done);
    let row = access::row(&site.reader(), AccessKind::User, "ann").unwrap().unwrap();
    assert_eq!((row.value.as_slice(), row.created_at.0 < site.now.0), (b"2".as_slice(), true));
    assert!(access::row(&site.reader(), AccessKind::Role, "ann").unwrap().is_none());
    let delete = || command(AccessCommand::Delete { kind: AccessKind::User, name: "ann".to_owned() });
    site.must(delete());
    let (object, name) = user();
    assert_eq!(site.refused(delete()), Refusal::ObjectUnknown { object, name });
}

#[test]
fn audit_entries_are_chained_and_repeated_batches_add_none() {
    let mut site = TestSite::new();
    assert_eq!(site.must(audit(7, &["a", "b"])), Outcome::Done);
    assert_eq!(site.must(audit(7, &["a", "b"])), Outcome::Unchanged);
    assert_eq!(site.must(audit(6, &["late"])), Outcome::Unchanged);
    assert_eq!(site.must(audit(8, &["c"])), Outcome::Done);
    let rows = access::audit(&site.reader(), 0, 10).unwrap();
    let objects: Vec<&str> = rows.iter().map(|(_, row)| row.entry.object.as_str()).collect();
    assert_eq!(objects, ["a", "b", "c"]);
    let mut before = Digest::default();
    for (_, row) in &rows {
        assert_eq!(AuditRow::new(before, row.node, row.entry.clone()).unwrap(), *row);
        before = row.hash;
    }
    let log = access::audit_log(&site.reader()).unwrap();
    assert_eq!((log.deleted, log.last, log.last_hash), (0, 3, before));
}

#[test]
fn oldest_audit_entries_are_deleted_at_the_limit() {
    let mut site = TestSite::new();
    site.must(audit(1, &["a", "b"]));
    let group = site.group;
    let full = site.store.apply(group, |state| {
        let log = access::audit_log(state)?;
        // As if the log were full.
        let last = AUDIT_ENTRIES_MAX;
        state.put(&AUDIT_LOG, &(), &AuditLog { last, ..log })
    });
    full.wait().unwrap();
    let first = site.reader().get(&AUDIT, &1).unwrap().unwrap();
    site.must(audit(2, &["c"]));
    let log = access::audit_log(&site.reader()).unwrap();
    assert_eq!((log.deleted, log.deleted_hash), (1, first.hash));
    let left: Vec<u64> = access::audit(&site.reader(), 0, 10).unwrap().into_iter().map(|(number, _)| number).collect();
    assert_eq!(left, [2, AUDIT_ENTRIES_MAX + 1]);
}

#[test]
fn access_commands_keep_their_bytes() {
    let kinds = [("key", AccessKind::Key), ("user", AccessKind::User), ("role", AccessKind::Role)];
    let mut actions: Vec<_> = kinds
        .into_iter()
        .map(|(line, kind)| (line, command(AccessCommand::Delete { kind, name: "ann".to_owned() })))
        .collect();
    actions.extend([("put", put("ann", "{}", Some("[]"))), ("audit", audit(300, &["n"]))]);
    check_commands(COMMANDS, actions);
}

#[test]
fn access_records_keep_their_bytes() {
    let hash = Digest([3; 32]);
    check_in(RECORDS, "row", &AccessRow { value: Payload::from("{}"), created_at: Timestamp(300) });
    let row = AuditRow::new(hash, node_id(1), entry("n")).unwrap();
    check_in(RECORDS, "audit-entry", &row);
    check_in(RECORDS, "audit-log", &AuditLog { deleted: 1, deleted_hash: hash, last: 300, last_hash: hash });
    check_in(RECORDS, "audit-sender", &AuditSender { start: 1 << 40, batch: 300 });
    assert_eq!(RECORDS.lines().count(), 4, "a fixture without a test");
}
