//! Which archives have which rows of the state. Pure.
//!
//! The declaration of each table decides about its rows. A test requires a decision here for each kind of document. Without one,
//! only encrypted archives have it.

use fleet_model::table::Coverage;
use fleet_model::tables;
use fleet_store::StateKey;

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
    let coverage = match tables::by_number(*table).map(|table| table.backup) {
        Some(Coverage::ByKind) => String::decode_from(&mut rest).as_deref().and_then(of_kind),
        other => other,
    };
    coverage == Some(Coverage::All)
}
