//! The server `email`: sends with SMTP, and reads and sorts with IMAP. Each call has its own connection.

mod account;
mod charset;
mod compose;
mod connection;
mod content;
mod imap;
mod message;
mod mime;
mod oauth;
mod poll;
mod read;
mod send;
mod sort;
mod syntax;

use fleet_tool_server::files::stateless;
use fleet_tool_server::{Server, Toolset};
use schemars::JsonSchema;
use serde::Deserialize;

pub use oauth::sign_in;

/// Largest message, in bytes.
const MESSAGE_BYTES_MAX: usize = 50 << 20;

#[derive(Deserialize, JsonSchema)]
#[serde(untagged, expecting = "give one value or a list of values")]
#[schemars(inline)]
enum OneOrMany<T> {
    One(T),
    Many(Vec<T>),
}

impl<T> OneOrMany<T> {
    fn as_slice(&self) -> &[T] {
        match self {
            Self::One(one) => std::slice::from_ref(one),
            Self::Many(many) => many,
        }
    }
}

impl<T> Default for OneOrMany<T> {
    fn default() -> Self {
        Self::Many(Vec::new())
    }
}

/// Starts a session. It opens nothing before the first call.
pub fn server() -> Box<dyn Server> {
    let tools = Toolset::new(())
        .tool("send", "Sends a message. Returns `messageId` and `recipients`.", |(), message, call| {
            send::send(message, call)
        })
        .tool(
            "read",
            "Finds messages and leaves them unread. Returns `messages`, `count` and `total`.",
            stateless(read::read),
        )
        .tool(
            "poll",
            "Lists the messages that are new since a cursor, oldest first. Returns `messages`, `cursor` and `more`.",
            stateless(poll::poll),
        )
        .tool(
            "mark",
            "Marks messages as read, unread, flagged or unflagged. Returns `count` and `skipped`.",
            stateless(sort::mark),
        )
        .tool("move", "Moves messages to another folder. Returns `count` and `skipped`.", stateless(sort::relocate))
        .tool(
            "delete",
            "Deletes messages; Gmail only archives them. Returns `count` and `skipped`.",
            stateless(sort::delete),
        )
        .nullable(&["send"], &["cc", "bcc", "replyTo", "inReplyTo", "attachments"])
        .nullable(&["poll"], &["cursor"]);
    Box::new(tools)
}
