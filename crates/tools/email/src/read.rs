//! The tool `read`. It opens the folder read-only, so messages stay unread.

use std::path::PathBuf;

use fleet_tool_server::files::{CONTENT_BYTES_MAX, disk};
use fleet_tool_server::{Failure, FailureKind};
use fleet_tool_support::joined::Joined;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::connection::WithImap;
use super::imap::{Fetched, Imap, SCHEMES, with_connection};
use super::syntax::Command;
use super::{MESSAGE_BYTES_MAX, message};

const LIMIT_DEFAULT: usize = 20;
const HEADERS_PER_FETCH: usize = 500;

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ReadMessages {
    /// The folder. Default: INBOX.
    folder: Option<String>,
    /// Only unread messages, or with false only read ones.
    unread: Option<bool>,
    /// Only flagged messages, or with false only the others.
    flagged: Option<bool>,
    /// Only messages whose sender contains this text.
    from: Option<String>,
    /// Only messages whose subject contains this text.
    subject: Option<String>,
    /// Only messages that arrived on this day or later, such as 2025-03-31.
    since: Option<String>,
    /// Only the message with this `uid`.
    uid: Option<std::num::NonZeroU32>,
    /// The `uidValidity` that came with the `uid`. The call fails if the folder has been renumbered since.
    uid_validity: Option<u32>,
    /// Whether to start with the oldest message instead of the newest.
    #[serde(default)]
    oldest_first: bool,
    /// How many messages to skip.
    offset: Option<usize>,
    /// The most messages to return. Default: 20.
    limit: Option<usize>,
    /// Whether to return the HTML of messages as well.
    #[serde(default)]
    html: bool,
    /// The folder on the robot for attachments, which are saved as UID-NAME. Default: they are only listed.
    save_to: Option<PathBuf>,
}

pub(super) fn read(Joined(connection, arguments): WithImap<ReadMessages>) -> Result<Value, Failure> {
    let command = search(&arguments, |_| true)?;
    with_connection(&connection.account(&SCHEMES)?, connection.timeout_seconds, async |imap| {
        let numbering = imap.open("EXAMINE", arguments.folder.as_deref(), arguments.uid_validity).await?;
        let mut uids = match imap.search(&command).await {
            Err(failure)
                if failure.kind == FailureKind::Failed && failure.message.to_lowercase().contains("charset") =>
            {
                search_headers(imap, &arguments).await?
            }
            found => found?,
        };
        if !arguments.oldest_first {
            uids.reverse();
        }

        let messages = page(imap, &uids, &arguments).await?;
        // With both, the caller names a message that it has seen, and does not search for one.
        if let Some((uid, _)) = arguments.uid.zip(arguments.uid_validity).filter(|_| messages.is_empty()) {
            let reason = format!("message {uid} has been moved or deleted, or does not match the other arguments");
            return Err(imap.failure(FailureKind::NotFound, &reason));
        }
        Ok(
            json!({"messages": messages, "count": messages.len(), "total": uids.len(), "uidValidity": numbering.validity}),
        )
    })
}

async fn page(imap: &mut Imap<'_>, uids: &[u32], arguments: &ReadMessages) -> Result<Vec<Value>, Failure> {
    let mut messages = Vec::new();
    let mut size = 0;
    for &uid in uids.iter().skip(arguments.offset.unwrap_or(0)) {
        if messages.len() >= arguments.limit.unwrap_or(LIMIT_DEFAULT) {
            break;
        }
        let (summary, bytes) = match download(imap, uid).await {
            Ok(found) => found,
            // This fails too if the connection is broken.
            Err(_) if !imap.has(uid).await? => continue,
            Err(failure) => {
                let message = format!(
                    "the server lists message {uid}, but does not deliver it ({failure}); try again later, or move that \
                     message to another folder"
                );
                return Err(Failure::new(FailureKind::Unreachable, message));
            }
        };

        let message = describe(uid, &summary, &bytes, arguments)?;
        size += message.to_string().len() + 1;
        if size > CONTENT_BYTES_MAX {
            return Err(Failure::invalid(format!(
                "the result exceeds {CONTENT_BYTES_MAX} bytes of JSON; read in parts with `offset` and a `limit` of {}",
                messages.len()
            )));
        }
        messages.push(message);
    }
    Ok(messages)
}

/// The UIDs for `arguments` at a server that searches only for ASCII, as Exchange does.
async fn search_headers(imap: &mut Imap<'_>, arguments: &ReadMessages) -> Result<Vec<u32>, Failure> {
    let has = |header: &Value, keys: &[&str], wanted: &Option<String>| {
        let texts: Vec<&str> = keys.iter().filter_map(|key| header[key].as_str()).collect();
        let wanted = wanted.as_deref().filter(|wanted| !wanted.is_ascii());
        wanted.is_none_or(|wanted| texts.join(" ").to_lowercase().contains(&wanted.to_lowercase()))
    };

    let mut found = Vec::new();
    for uids in imap.search(&search(arguments, str::is_ascii)?).await?.chunks(HEADERS_PER_FETCH) {
        let mut headers = imap.fetch_each(uids, "BODY.PEEK[HEADER.FIELDS (FROM SUBJECT)]").await?;
        for uid in uids {
            let Some(bytes) = headers.remove(uid).and_then(|fetched| fetched.bytes) else {
                if imap.has(*uid).await? {
                    let reason =
                        format!("the server does not deliver the header of message {uid}; search only for ASCII");
                    return Err(imap.failure(FailureKind::Failed, &reason));
                }
                continue;
            };
            let (header, _) = message::decode(&bytes, false);
            let matches =
                has(&header, &["fromName", "from"], &arguments.from) && has(&header, &["subject"], &arguments.subject);
            found.extend(matches.then_some(*uid));
        }
    }
    Ok(found)
}

/// The search for `arguments`, with those of their texts that `are_sent`.
fn search(arguments: &ReadMessages, are_sent: fn(&str) -> bool) -> Result<Command, Failure> {
    let texts = [("FROM", &arguments.from), ("SUBJECT", &arguments.subject)];
    let texts = texts.map(|(key, text)| (key, text.as_deref().filter(|text| are_sent(text))));
    // Exchange rejects every search that names a character set.
    let is_ascii = texts.iter().all(|(_, text)| text.is_none_or(str::is_ascii));
    let mut command =
        Command::new(if is_ascii { "UID SEARCH UNDELETED" } else { "UID SEARCH CHARSET UTF-8 UNDELETED" });
    for (wanted, yes, no) in [(arguments.unread, "UNSEEN", "SEEN"), (arguments.flagged, "FLAGGED", "UNFLAGGED")] {
        if let Some(wanted) = wanted {
            command.words(if wanted { yes } else { no });
        }
    }
    for (key, text) in texts {
        if let Some(text) = text {
            command.words(key);
            command.text(text);
        }
    }
    if let Some(uid) = arguments.uid {
        command.words(&format!("UID {uid}"));
    }
    if let Some(since) = &arguments.since {
        let day = since.trim().trim_end_matches('Z').parse::<jiff::civil::Date>();
        let day = day.map_err(|_| Failure::invalid(format!("`since`: `{since}` is not a date such as 2025-03-31")))?;
        command.words(&day.strftime("SINCE %d-%b-%Y").to_string());
    }
    Ok(command)
}

/// The flags and the size of a message, and its content.
async fn download(imap: &mut Imap<'_>, uid: u32) -> Result<(Fetched, Vec<u8>), Failure> {
    let summary = imap.fetch(uid, "FLAGS RFC822.SIZE").await?;
    let part = if summary.size > MESSAGE_BYTES_MAX { "BODY.PEEK[HEADER]" } else { "BODY.PEEK[]" };
    let bytes = imap.fetch(uid, part).await?.bytes;
    Ok((summary, bytes.ok_or_else(|| imap.failure(FailureKind::Failed, "it has sent no content"))?))
}

/// The result for a message. Saves its attachments.
fn describe(uid: u32, summary: &Fetched, bytes: &[u8], arguments: &ReadMessages) -> Result<Value, Failure> {
    let is_too_large = summary.size > MESSAGE_BYTES_MAX;
    let bytes = message::with_line_feeds(bytes);
    let (mut result, files) = message::decode(&bytes, arguments.html);
    let mut attachments = Vec::new();
    // Without its body, a message that consists of one file would give an empty file.
    for file in files.iter().filter(|_| !is_too_large) {
        let folder = arguments.save_to.as_ref().filter(|_| file.damage.is_none());
        let path = folder.map(|folder| folder.join(format!("{uid}-{}", file.name)));
        if let Some(path) = &path {
            disk::write(path, &file.bytes)?;
        }
        attachments.push(message::describe(file, path.as_deref()));
    }
    let has_flag = |name| summary.flags.iter().any(|flag| flag == name);
    result["uid"] = uid.into();
    result["unread"] = (!has_flag("\\seen")).into();
    result["flagged"] = has_flag("\\flagged").into();
    result["attachments"] = attachments.into();
    if is_too_large {
        result["truncated"] = true.into();
        message::withdraw(&mut result, &message::BODY, message::TOO_LARGE.to_owned());
    }
    Ok(result)
}
