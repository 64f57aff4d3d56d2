//! The tool `poll`: the messages that have entered a folder since a cursor. It changes nothing in the mailbox.
//!
//! Each message has the cursor that follows it. A caller that stores this cursor together with its work on the message, as a
//! mail trigger does, handles each message once.

mod cursor;

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

use fleet_tool_server::files::RESULT_BYTES_MAX;
use fleet_tool_server::{Failure, FailureKind};
use fleet_tool_support::endpoint::time_limit;
use fleet_tool_support::joined::Joined;
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use self::cursor::{Backlog, Cursor, Mark, fingerprint};
use super::connection::WithImap;
use super::imap::{Imap, Numbering, SCHEMES, with_connection};
use super::message;
use super::syntax::Command;

const LIMIT_DEFAULT: usize = 20;
/// The start of a header, in case a message has no blank line.
const HEADER: &str = "BODY.PEEK[HEADER]<0.262144>";
/// The fields that describe a message. Each is short, so that any message fits into an event.
const FIELDS: [&str; 5] = ["messageId", "from", "fromName", "subject", "date"];
/// Most messages whose times of arrival are requested at once.
const UIDS_PER_FETCH: usize = 500;
/// The newest messages of a renumbered folder that are searched for a changed time of arrival.
const SAMPLE: usize = 50;
/// Servers search by days in their own time zone.
const SEARCH_MARGIN_SECONDS: i64 = 2 * 86_400;

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct PollMessages {
    /// The folder. Default: INBOX.
    folder: Option<String>,
    /// The `cursor` from the previous call, or from the last message that was handled.
    cursor: Option<String>,
    /// Without a cursor: the earliest time of arrival, such as 2025-03-31T08:00:00Z. Default: now.
    since: Option<String>,
    /// The most messages to return. Default: 20.
    limit: Option<NonZeroUsize>,
}

/// An open folder.
struct Folder<'a, 'b> {
    imap: &'a mut Imap<'b>,
    name: &'a str,
    numbering: Numbering,
}

pub(super) fn poll(Joined(connection, arguments): WithImap<PollMessages>) -> Result<Value, Failure> {
    let (account, mut cursor) = (connection.account(&SCHEMES)?, first_cursor(&arguments)?);
    let name = arguments.folder.as_deref().unwrap_or("INBOX");
    let place = fingerprint(&json!([account.endpoint.host, account.user(), name]).to_string());
    let (start, time) = (Instant::now(), time_limit(connection.timeout_seconds)?);
    with_connection(&account, connection.timeout_seconds, async |imap| {
        let numbering = imap.open("EXAMINE", Some(name), None).await?;
        let mut folder = Folder { imap, name, numbering };
        let validity = numbering.validity.ok_or_else(|| folder.failure("the server names no UIDVALIDITY"))?;
        if cursor.numbering != (place, validity) {
            cursor.backlog = Some(folder.backlog(&cursor).await?);
            (cursor.numbering, cursor.last_uid) = ((place, validity), 0);
        }
        let limit = arguments.limit.map_or(LIMIT_DEFAULT, NonZeroUsize::get);
        let new = folder.new_messages(&cursor, limit).await?;
        // `new` may lack messages after its first `limit` ones, so the cursor must not pass them.
        let (mut messages, mut size, mut has_more) = (Vec::new(), 0, new.len() > limit);
        for (uid, arrived) in new.into_iter().take(limit) {
            if is_enough(size, start.elapsed(), time) {
                has_more = true;
                break;
            }
            let (mut message, mark) = match folder.describe(uid, arrived).await {
                Ok(Some(described)) => described,
                Ok(None) => continue,
                Err(failure) if messages.is_empty() => return Err(failure),
                // The earlier messages need not wait. The next call begins with this one, and reports its failure.
                Err(_) => {
                    has_more = true;
                    break;
                }
            };
            cursor.take(uid, mark);
            message["cursor"] = cursor.encode().into();
            size += message.to_string().len();
            messages.push(message);
        }
        if !has_more {
            cursor.pass(cursor.backlog.as_ref().map_or(0, |backlog| backlog.last_uid));
        }
        Ok(json!({"messages": messages, "cursor": cursor.encode(), "more": has_more}))
    })
}

/// Whether a call returns the `size` bytes of messages that it has. One that exceeds its `time` would lose them all.
fn is_enough(size: usize, elapsed: Duration, time: Duration) -> bool {
    size > RESULT_BYTES_MAX / 2 || (size > 0 && elapsed > time / 2)
}

fn first_cursor(arguments: &PollMessages) -> Result<Cursor, Failure> {
    if let Some(text) = arguments.cursor.as_deref().filter(|text| !text.is_empty()) {
        return Cursor::decode(text).ok_or_else(|| Failure::invalid("`cursor` is not one that `poll` has returned"));
    }
    let since = arguments.since.as_deref().map_or_else(|| Ok(Timestamp::now()), str::parse);
    let since = since.map_err(|_| Failure::invalid("`since` is not a time such as 2025-03-31T08:00:00Z"))?;
    Ok(Cursor::starting_at(since.as_second()))
}

impl Folder<'_, '_> {
    fn failure(&self, reason: &str) -> Failure {
        self.imap.failure(FailureKind::Failed, &format!("folder `{}`: {reason}", self.name))
    }

    /// Sorts the present messages of a folder whose UIDs `cursor` does not know.
    async fn backlog(&mut self, cursor: &Cursor) -> Result<Backlog, Failure> {
        let last_uid = match self.numbering.next_uid {
            Some(next) => next.saturating_sub(1),
            None => self.imap.search(&Command::new("UID SEARCH ALL")).await?.pop().unwrap_or_default(),
        };
        let mut backlog = Backlog { last_uid, since: cursor.complete_from, returned: Vec::new() };
        if !cursor.has_recent() {
            return Ok(backlog);
        }
        let (candidates, mut marks) = (self.in_backlog(&backlog, 0, usize::MAX).await?, Vec::new());
        for (&uid, &arrived) in candidates.iter().filter(|(_, arrived)| cursor.remembers_time(**arrived)) {
            marks.extend(self.describe(uid, arrived).await?.map(|(_, mark)| (uid, mark)));
        }
        backlog.returned = cursor.recognize(&marks);
        for (&uid, &arrived) in candidates.iter().rev().take(if backlog.returned.is_empty() { SAMPLE } else { 0 }) {
            if self.describe(uid, arrived).await?.is_some_and(|(_, mark)| cursor.remembers_content(mark)) {
                return Err(self.failure(
                    "the server has changed the UIDs and the times of arrival, so old messages look new; delete the \
                     trigger and create it again, or call `poll` without `cursor`",
                ));
            }
        }
        Ok(backlog)
    }

    /// The times of arrival of the messages after the UID `after` that are new according to `backlog`: all of them, or
    /// more than `limit`.
    async fn in_backlog(&mut self, backlog: &Backlog, after: u32, limit: usize) -> Result<BTreeMap<u32, i64>, Failure> {
        if after >= backlog.last_uid {
            return Ok(BTreeMap::new());
        }
        let day = Timestamp::from_second(backlog.since.saturating_sub(SEARCH_MARGIN_SECONDS).max(0));
        let day = day.unwrap_or_default().strftime("%d-%b-%Y");
        let search = format!("UID SEARCH UNDELETED UID {}:{} SINCE {day}", after + 1, backlog.last_uid);
        let uids = self.imap.search(&Command::new(search)).await?;
        self.arrivals(&uids, limit, |uid, arrived| arrived >= backlog.since && !backlog.returned.contains(&uid)).await
    }

    /// The times of arrival of the new messages: all of them, or more than `limit`.
    async fn new_messages(&mut self, cursor: &Cursor, limit: usize) -> Result<BTreeMap<u32, i64>, Failure> {
        let (mut new, after) = match &cursor.backlog {
            Some(backlog) => (self.in_backlog(backlog, cursor.last_uid, limit).await?, backlog.last_uid),
            None => (BTreeMap::new(), cursor.last_uid),
        };
        let search = format!("UID SEARCH UNDELETED UID {}:*", after.saturating_add(1));
        let mut uids = self.imap.search(&Command::new(search)).await?;
        // A range that is beyond the last message still has that message.
        uids.retain(|uid| *uid > after);
        new.extend(self.arrivals(&uids, limit, |_, _| true).await?);
        Ok(new)
    }

    /// The times of arrival of the first `uids` that are wanted: all of them, or more than `limit`.
    async fn arrivals(
        &mut self,
        uids: &[u32],
        limit: usize,
        is_wanted: impl Fn(u32, i64) -> bool,
    ) -> Result<BTreeMap<u32, i64>, Failure> {
        let mut arrivals = BTreeMap::new();
        for some in uids.chunks(UIDS_PER_FETCH) {
            for (uid, text) in self.imap.arrivals(some).await? {
                let time = Timestamp::strptime("%d-%b-%Y %H:%M:%S %z", text.trim());
                let time = time.map_err(|_| self.failure(&format!("message {uid} has the invalid time `{text}`")))?;
                arrivals.extend(is_wanted(uid, time.as_second()).then_some((uid, time.as_second())));
            }
            if arrivals.len() > limit {
                break;
            }
        }
        Ok(arrivals)
    }

    /// The result for a message, and its mark. `None` if it has left the folder in the meantime.
    async fn describe(&mut self, uid: u32, arrived: i64) -> Result<Option<(Value, Mark)>, Failure> {
        let mut result = json!({
            "folder": self.name,
            "uid": uid,
            "uidValidity": self.numbering.validity,
            "receivedAt": Timestamp::from_second(arrived).unwrap_or_default().to_string(),
        });
        let (decoded, problem) = match self.header(uid).await? {
            Ok(bytes) => (message::decode(&bytes, false).0, None),
            Err(_) if !self.imap.has(uid).await? => return Ok(None),
            Err(problem) => (Value::Null, Some(problem)),
        };
        let fields = FIELDS.map(|field| &decoded[field]);
        FIELDS.into_iter().zip(fields).for_each(|(field, value)| result[field] = value.clone());
        let content = problem.is_none().then(|| fingerprint(&json!(fields).to_string()));
        let is_withdrawn = decoded["from"].is_null() || decoded["subject"].is_null();
        let problem = problem.or_else(|| decoded["error"].as_str().filter(|_| is_withdrawn).map(str::to_owned));
        result["error"] = problem.map(|problem| problem.chars().take(500).collect::<String>()).into();
        Ok(Some((result, (arrived, content))))
    }

    /// The header of a message, or why the server does not deliver it. A damaged message must not block those after it, and
    /// an outage must not use up messages. Both look the same, so the call fails until the server delivers a later message.
    async fn header(&mut self, uid: u32) -> Result<Result<Vec<u8>, String>, Failure> {
        if let Ok(bytes) = self.fetch_header(uid).await? {
            return Ok(Ok(bytes));
        }
        let is_working = self.delivers_after(uid).await?;
        let outcome = self.fetch_header(uid).await?;
        if let Err(problem) = &outcome
            && !is_working
            && self.imap.has(uid).await?
        {
            return Err(self.failure(&format!(
                "message {uid} waits until the server delivers it or a later one; if it is damaged, move it to another \
                 folder ({problem})"
            )));
        }
        Ok(outcome)
    }

    /// Whether the server delivers the message after `uid`, or the newest one.
    async fn delivers_after(&mut self, uid: u32) -> Result<bool, Failure> {
        let mut later = self.imap.search(&Command::new(format!("UID SEARCH UNDELETED UID {uid}:*"))).await?;
        later.retain(|other| *other > uid);
        let newest = later.pop();
        for other in later.first().copied().into_iter().chain(newest) {
            if self.fetch_header(other).await?.is_ok() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// One attempt to get a header. The folder is open afterwards, although servers close the connection at a failure.
    async fn fetch_header(&mut self, uid: u32) -> Result<Result<Vec<u8>, String>, Failure> {
        let problem = match self.imap.fetch(uid, HEADER).await {
            Ok(fetched) => return Ok(fetched.bytes.ok_or_else(|| "the server has sent no header".to_owned())),
            Err(failure) => failure.message,
        };
        self.imap.reconnect().await?;
        self.imap.open("EXAMINE", Some(self.name), self.numbering.validity).await?;
        Ok(Err(problem))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_call_returns_what_it_has() {
        let ends = |(size, seconds)| is_enough(size, Duration::from_secs(seconds), Duration::from_secs(60));
        assert_eq!([(1, 29), (1, 31), (0, 31), (RESULT_BYTES_MAX, 0)].map(ends), [false, true, false, true]);
    }
}
