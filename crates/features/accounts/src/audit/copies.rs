//! Checks the copies of the audit log on all nodes of the site that have one.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::{Digest, Error, ErrorKind, NodeId};
use fleet_model::accounts::access;
use fleet_model::accounts::record::AuditRow;
use fleet_protocol::pb::v1;
use fleet_protocol::status::error_of;
use fleet_site_access::forward::client_of;
use fleet_site_access::{Site, blocking, read_failed};
use fleet_store::StateReader;
use futures_util::future::join_all;
use tokio::time::Instant;

/// Time for another node to check its copy.
const VERIFIED_WITHIN: Duration = Duration::from_secs(8);
/// Entries per read.
const ROWS_PER_READ: usize = 1_000;

/// Checks the copy of this node, and unless `local_only` those of the other nodes. A copy that was changed has another hash.
///
/// # Errors
/// If the store failed.
pub async fn verify(
    site: &Site,
    own_name: &str,
    request: v1::VerifyAuditRequest,
) -> Result<v1::VerifyAuditResponse, Error> {
    let last =
        if request.last == 0 { access::audit_log(&site.reader()?).map_err(read_failed)?.last } else { request.last };
    let own = checked(site, own_name, last).await?;
    if request.local_only {
        return Ok(v1::VerifyAuditResponse { copies: vec![own] });
    }
    let status = site.group().status().borrow().clone();
    let others = site.nodes()?.into_iter().filter(|node| node.id != site.group().node() && status.has_copy(node.id));
    let asked = others.map(|node| async move {
        let name = node.profile.name;
        let copy = tokio::time::timeout(VERIFIED_WITHIN, ask(site, node.id, last)).await;
        match copy {
            Ok(Ok(copy)) => copy,
            Ok(Err(error)) => unchecked(name, &error.to_string()),
            Err(_) => unchecked(name, &format!("timed out after {VERIFIED_WITHIN:?}")),
        }
    });
    let mut copies = join_all(asked).await;
    copies.insert(0, own);
    note_differences(&mut copies);
    Ok(v1::VerifyAuditResponse { copies })
}

fn unchecked(node: String, cause: &str) -> v1::AuditCopy {
    v1::AuditCopy { node, problem: format!("not checked: {cause}"), unchecked: Some(true), ..v1::AuditCopy::default() }
}

async fn ask(site: &Site, node: NodeId, last: u64) -> Result<v1::AuditCopy, Error> {
    let mut client: fleet_protocol::pb::v1::fleet_client::FleetClient = client_of(site, node)?;
    let mut request = tonic::Request::new(v1::VerifyAuditRequest { local_only: true, last });
    request.set_timeout(VERIFIED_WITHIN);
    let response = client.verify_audit(request).await.map_err(|status| error_of(&status))?.into_inner();
    let none = || Error::new(ErrorKind::Internal, "the node has sent no result");
    response.copies.into_iter().next().ok_or_else(none)
}

/// Marks copies whose last hash differs from that of most others.
fn note_differences(copies: &mut [v1::AuditCopy]) {
    let mut votes: BTreeMap<Vec<u8>, usize> = BTreeMap::new();
    for copy in copies.iter().filter(|copy| copy.problem.is_empty()) {
        *votes.entry(copy.hash.clone()).or_default() += 1;
    }
    let Some((agreed, _)) = votes.into_iter().max_by_key(|(_, count)| *count) else { return };
    for copy in copies.iter_mut().filter(|copy| copy.problem.is_empty() && copy.hash != agreed) {
        "its entries differ from those of the other nodes".clone_into(&mut copy.problem);
    }
}

/// The result for the copy of this node, up to the entry `last`, once this node has it.
async fn checked(site: &Site, name: &str, last: u64) -> Result<v1::AuditCopy, Error> {
    let until = Instant::now() + VERIFIED_WITHIN / 2;
    while access::audit_log(&site.reader()?).map_err(read_failed)?.last < last && Instant::now() < until {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let (state, name) = (site.reader()?, name.to_owned());
    blocking("check the audit log", move || copy(&state, name, last)).await
}

/// Computes the hashes of all entries up to `last` again.
fn copy(state: &StateReader, node: String, last: u64) -> Result<v1::AuditCopy, Error> {
    let log = access::audit_log(state).map_err(read_failed)?;
    if log.last < last {
        return Ok(unchecked(node, &format!("this node has only the entries up to {}", log.last)));
    }
    let (mut number, mut hash) = (log.deleted, log.deleted_hash);
    let result = |last, hash: Digest, problem: String| v1::AuditCopy {
        node: node.clone(),
        first: log.deleted + 1,
        last,
        hash: hash.0.to_vec(),
        problem,
        unchecked: Some(false),
    };
    while number < last {
        let rows = access::audit(state, number, ROWS_PER_READ).map_err(read_failed)?;
        if rows.is_empty() {
            return Ok(result(number, hash, format!("entry {} is missing", number + 1)));
        }
        for (found, row) in rows.into_iter().filter(|(found, _)| *found <= last) {
            let expected = AuditRow::new(hash, row.node, row.entry.clone()).map_err(read_failed)?;
            if found != number + 1 || expected.hash != row.hash {
                return Ok(result(number, hash, format!("entry {} was changed or is missing", number + 1)));
            }
            (number, hash) = (found, row.hash);
        }
    }
    Ok(result(number, hash, String::new()))
}

#[cfg(test)]
mod tests {
    use fleet_core::{GroupId, Timestamp};
    use fleet_model::accounts::record::{AuditEntry, AuditLog};
    use fleet_model::accounts::tables::{AUDIT, AUDIT_LOG};
    use fleet_store::Store;

    use super::*;

    fn entry(object: &str) -> AuditEntry {
        AuditEntry {
            at: Timestamp(1),
            caller: "API key ci".to_owned(),
            source: String::new(),
            action: "node.drain".to_owned(),
            object: object.to_owned(),
            outcome: "ok".to_owned(),
            count: 1,
        }
    }

    /// The result for a log with these objects, whose rows `damage` changes afterwards.
    fn checked_after(damage: impl FnOnce(&mut Vec<(u64, AuditRow)>)) -> v1::AuditCopy {
        let (mut rows, mut hash) = (Vec::new(), Digest::default());
        for (number, object) in (1..).zip(["a", "b", "c"]) {
            let row = AuditRow::new(hash, NodeId::from_bytes([1; 16]), entry(object)).expect("a row");
            hash = row.hash;
            rows.push((number, row));
        }
        damage(&mut rows);
        let (store, group) = (Store::in_memory().expect("a store"), GroupId::from_bytes([9; 16]));
        let written = store.apply(group, move |state| {
            state.put(&AUDIT_LOG, &(), &AuditLog { last: 3, last_hash: hash, ..AuditLog::default() })?;
            rows.iter().try_for_each(|(number, row)| state.put(&AUDIT, number, row))
        });
        written.wait().expect("it is written");
        copy(&store.reader(group).expect("a reader"), "node-1".to_owned(), 3).expect("the store works")
    }

    #[test]
    fn changed_and_missing_entries_are_found() {
        assert_eq!(checked_after(|_| {}).problem, "");
        let changed = checked_after(|rows| "x".clone_into(&mut rows[1].1.entry.object));
        assert_eq!(changed.problem, "entry 2 was changed or is missing");
        let missing = checked_after(|rows| drop(rows.remove(1)));
        assert_eq!(missing.problem, "entry 2 was changed or is missing");
        assert_eq!(checked_after(|rows| drop(rows.pop())).problem, "entry 3 is missing");
    }

    #[test]
    fn rewritten_copy_differs_from_the_others() {
        let copy = |hash: u8| v1::AuditCopy { hash: vec![hash], ..v1::AuditCopy::default() };
        let mut copies = [copy(1), copy(2), copy(1)];
        note_differences(&mut copies);
        assert_eq!(copies.map(|copy| copy.problem.is_empty()), [true, false, true]);
    }
}
