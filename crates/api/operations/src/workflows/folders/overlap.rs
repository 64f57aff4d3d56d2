//! Notices an edit that arrives between the check of an object and its write.
//!
//! The leader counts the requests that set an object. A run reads the counts before its check and after its write. Any request
//! beyond its own may have been overwritten.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;

use super::views::{ObjectId, ObjectKind};
use crate::calls::Calls;

pub(super) async fn counts(calls: &Calls, id: &ObjectId) -> Result<v1::EditCounts, Error> {
    // A version of a workflow cannot be edited.
    if id.kind == ObjectKind::Workflow {
        return Ok(v1::EditCounts::default());
    }
    let request = v1::ListOwnershipsRequest { page: String::new(), edits_of: id.key() };
    Ok(calls.fleet(FleetClient::list_ownerships, request).await?.edits.unwrap_or_default())
}

/// Fails unless only the `own_edits` of this run have set `id` since the counts were `before`. A deletion is no edit.
pub(super) async fn check(calls: &Calls, id: &ObjectId, before: &v1::EditCounts, own_edits: u64) -> Result<(), Error> {
    let (kind, cause) = match counts(calls, id).await {
        Ok(after) => match doubt(before, &after, own_edits) {
            Some(cause) => (ErrorKind::Conflict, cause.to_owned()),
            None => return Ok(()),
        },
        Err(error) => (error.kind, fleet_core::error::chain(&error)),
    };
    Err(Error::new(kind, format!("this change was made, but may have overwritten an edit of {id}: {cause}"))
        .with_next_step("Look for such an edit with `fleetctl audit list`. To keep it, add it to the folder."))
}

/// Why the counts do not rule out another edit. Pure.
fn doubt(before: &v1::EditCounts, after: &v1::EditCounts, own_edits: u64) -> Option<&'static str> {
    if before.series != after.series {
        return Some("the site has restarted its count of edits, as after a change of the leader");
    }
    (after.succeeded + after.running > before.succeeded + own_edits)
        .then_some("another request set it at the same time")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn running_edit_or_new_leader_leaves_doubt() {
        let counted =
            |series: &str, succeeded, running| v1::EditCounts { series: series.to_owned(), succeeded, running };
        let before = counted("a", 4, 1);

        assert_eq!(doubt(&before, &counted("a", 5, 0), 1), None);
        for after in [counted("a", 6, 0), counted("a", 5, 1), counted("b", 1, 0)] {
            assert!(doubt(&before, &after, 1).is_some(), "{after:?}");
        }
    }
}
