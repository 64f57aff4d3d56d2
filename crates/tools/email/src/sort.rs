//! The tools `mark`, `move` and `delete`. They list messages that are gone as `skipped`, so a repeated task succeeds.

use std::num::NonZeroU32;

use fleet_tool_server::{Failure, FailureKind};
use fleet_tool_support::joined::Joined;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::OneOrMany;
use super::connection::WithImap;
use super::imap::{Imap, SCHEMES, with_connection};
use super::syntax::{self, Command};

/// Servers limit the length of a command.
const UIDS_MAX: usize = 1000;

#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
enum Mark {
    Read,
    Unread,
    Flagged,
    Unflagged,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct MarkMessages {
    /// The folder of the messages. Default: INBOX.
    folder: Option<String>,
    /// The `uid` of a message, or a list of them.
    uid: OneOrMany<NonZeroU32>,
    /// The `uidValidity` that came with the `uid`. The call fails if the folder has been renumbered since.
    uid_validity: Option<u32>,
    /// The new state.
    #[serde(rename = "as")]
    mark: Mark,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct MoveMessages {
    /// The folder of the messages. Default: INBOX.
    folder: Option<String>,
    /// The `uid` of a message, or a list of them.
    uid: OneOrMany<NonZeroU32>,
    /// The `uidValidity` that came with the `uid`. The call fails if the folder has been renumbered since.
    uid_validity: Option<u32>,
    /// The new folder. It is created if it is missing.
    to: String,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct DeleteMessages {
    /// The folder of the messages. Default: INBOX.
    folder: Option<String>,
    /// The `uid` of a message, or a list of them.
    uid: OneOrMany<NonZeroU32>,
    /// The `uidValidity` that came with the `uid`. The call fails if the folder has been renumbered since.
    uid_validity: Option<u32>,
}

pub(super) fn mark(Joined(connection, arguments): WithImap<MarkMessages>) -> Result<Value, Failure> {
    let change = match arguments.mark {
        Mark::Read => r"+FLAGS.SILENT (\Seen)",
        Mark::Unread => r"-FLAGS.SILENT (\Seen)",
        Mark::Flagged => r"+FLAGS.SILENT (\Flagged)",
        Mark::Unflagged => r"-FLAGS.SILENT (\Flagged)",
    };
    with_connection(&connection.account(&SCHEMES)?, connection.timeout_seconds, async |imap| {
        let store = async |imap: &mut Imap<'_>, set: &str| imap.run(format!("UID STORE {set} {change}")).await;
        change_existing(imap, (arguments.folder.as_deref(), arguments.uid_validity), arguments.uid.as_slice(), store)
            .await
    })
}

pub(super) fn relocate(Joined(connection, arguments): WithImap<MoveMessages>) -> Result<Value, Failure> {
    let to = syntax::folder(&arguments.to);
    let relocate = async |imap: &mut Imap<'_>, set: &str| {
        // The server refuses if the folder exists. Any other cause also fails the next command.
        match imap.run(format!("CREATE {to}")).await {
            Err(failure) if failure.kind != FailureKind::Failed => return Err(failure),
            _ => {}
        }
        if imap.has_capability("MOVE").await? {
            return imap.run(format!("UID MOVE {set} {to}")).await;
        }
        imap.run(format!("UID COPY {set} {to}")).await?;
        remove(imap, set).await
    };
    with_connection(&connection.account(&SCHEMES)?, connection.timeout_seconds, async |imap| {
        change_existing(imap, (arguments.folder.as_deref(), arguments.uid_validity), arguments.uid.as_slice(), relocate)
            .await
    })
}

pub(super) fn delete(Joined(connection, arguments): WithImap<DeleteMessages>) -> Result<Value, Failure> {
    with_connection(&connection.account(&SCHEMES)?, connection.timeout_seconds, async |imap| {
        change_existing(imap, (arguments.folder.as_deref(), arguments.uid_validity), arguments.uid.as_slice(), remove)
            .await
    })
}

/// Applies `change` to the set of those `uids` that exist, and returns their number.
async fn change_existing(
    imap: &mut Imap<'_>,
    (folder, validity): (Option<&str>, Option<u32>),
    uids: &[NonZeroU32],
    change: impl AsyncFnOnce(&mut Imap<'_>, &str) -> Result<(), Failure>,
) -> Result<Value, Failure> {
    if uids.len() > UIDS_MAX {
        return Err(Failure::invalid(format!("`uid` has more than {UIDS_MAX} messages; change them in parts")));
    }
    imap.open("SELECT", folder, validity).await?;
    let wanted: Vec<u32> = uids.iter().map(|uid| uid.get()).collect();
    let mut uids = wanted.clone();
    if !uids.is_empty() {
        uids = imap.search(&Command::new(format!("UID SEARCH UNDELETED UID {}", syntax::set(&uids)))).await?;
    }
    if !uids.is_empty() {
        change(imap, &syntax::set(&uids)).await?;
    }

    let skipped: Vec<u32> = wanted.into_iter().filter(|uid| !uids.contains(uid)).collect();
    Ok(json!({"count": uids.len(), "skipped": skipped}))
}

/// Without UIDPLUS, messages stay marked as deleted: a plain `EXPUNGE` would also remove those that a person has marked.
async fn remove(imap: &mut Imap<'_>, set: &str) -> Result<(), Failure> {
    imap.run(format!(r"UID STORE {set} +FLAGS.SILENT (\Deleted)")).await?;
    if imap.has_capability("UIDPLUS").await? {
        imap.run(format!("UID EXPUNGE {set}")).await?;
    }
    Ok(())
}
