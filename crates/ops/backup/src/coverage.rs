//! Which archives have which rows of the state. Pure.
//!
//! A test requires a decision here for each table and each kind of document. Without one, only encrypted archives have it.

use fleet_store::StateKey;
use fleet_store::state::tables::{DOCUMENT_COUNTS, DOCUMENTS};

/// The archives that have some rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coverage {
    /// All archives. The rows have no keys, credentials or secrets.
    All,
    /// Only encrypted ones. The rows may have credentials, or belong to rows that do.
    Encrypted,
    /// The kind of the document decides. Each key begins with it.
    ByKind,
}

/// The decision about the table with this `number`.
#[must_use]
pub fn of_table(number: u8) -> Option<Coverage> {
    let open = [
        1..=13,    // jobs and nodes
        30..=37,   // moves
        40..=58,   // events, children, trees and deleted journals
        60..=77,   // queues and schedules
        90..=93,   // approvals
        101..=104, // the audit log and policies
        125..=129, // additions to events, queues, policies and jobs
        130..=159, // graphs, the state between jobs, time and patience
        160..=167, // batches, statuses without retries, and cleanups
        168..=175, // chains of jobs, their requests and states
        180..=187, // waiting starts, times with jobs, digests of rows, and jobs by namespace
    ];
    let encrypted = [
        14..=19,   // trust and other sites
        80..=86,   // triggers
        100..=100, // access
    ];

    if [DOCUMENTS.number(), DOCUMENT_COUNTS.number()].contains(&number) {
        Some(Coverage::ByKind)
    } else if open.iter().any(|tables| tables.contains(&number)) {
        Some(Coverage::All)
    } else {
        encrypted.iter().any(|tables| tables.contains(&number)).then_some(Coverage::Encrypted)
    }
}

/// The decision about the documents of this `kind`.
#[must_use]
pub fn of_kind(kind: &str) -> Option<Coverage> {
    match kind {
        "grant" | "ownership" | "variable" => Some(Coverage::All),
        "acme-account"
        | "alert"
        | "alert-silence"
        | "announcement"
        | "approval-notified"
        | "backup"
        | "backup-plan"
        | "connection"
        | "connector"
        | "connector-file"
        | "contract"
        | "deliveries"
        | "failure-rule"
        | "failure-start"
        | "history-hour"
        | "incident"
        | "notification"
        | "pause"
        | "receiver"
        | "receiver-error"
        | "restore"
        | "secret"
        | "service"
        | "service-certificate"
        | "service-file"
        | "service-ledger"
        | "service-version"
        | "subscription-refusal" => Some(Coverage::Encrypted),
        _ => None,
    }
}

/// Whether an unencrypted archive has the row with this `key`, which begins with the number of its table.
pub(crate) fn is_open(key: &[u8]) -> bool {
    let Some((table, mut rest)) = key.split_first() else { return false };
    let coverage = match of_table(*table) {
        Some(Coverage::ByKind) => String::decode_from(&mut rest).as_deref().and_then(of_kind),
        other => other,
    };
    coverage == Some(Coverage::All)
}
