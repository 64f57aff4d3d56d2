//! The server `email`: sends with SMTP, and reads and sorts with IMAP. Each call has its own connection.

mod account;
mod charset;
mod compose;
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

pub(crate) use oauth::sign_in;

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

/// Declares the arguments of a tool with those of its connection. `deny_unknown_fields` rules out `serde(flatten)`.
macro_rules! arguments {
    ($(#[$server:meta])* struct $name:ident { $($fields:tt)* }) => {
        #[derive(serde::Deserialize, schemars::JsonSchema)]
        #[serde(rename_all = "camelCase", deny_unknown_fields)]
        pub(super) struct $name {
            $(#[$server])*
            server: String,
            /// The name of the account.
            user: Option<String>,
            /// The password of the account.
            password: Option<String>,
            /// A login with OAuth 2 in place of the password, as Microsoft 365 and Gmail use it.
            oauth: Option<crate::email::oauth::OAuth>,
            $($fields)*
            /// Whether smtp:// and imap:// use STARTTLS. Default: true, except on loopback.
            tls: Option<bool>,
            /// A PEM file with the authorities to trust. Default: those of the system.
            ca_file: Option<std::path::PathBuf>,
            /// The time limit. Default: 60.
            timeout_seconds: Option<f64>,
        }

        impl $name {
            fn account(&self, schemes: &[(&str, u16)]) -> Result<crate::email::account::Account, Failure> {
                let (user, password, ca_file) = (self.user.as_deref(), self.password.as_deref(), self.ca_file.as_deref());
                let login = crate::endpoint::Login { url: &self.server, user, password, tls: self.tls, ca_file };
                crate::email::account::Account::new(login, self.oauth.as_ref(), schemes)
            }
        }
    };
}
use arguments;

pub(crate) fn server() -> Box<dyn Server> {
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
        .tool("mark", "Marks messages as read, unread, flagged or unflagged. Returns `count`.", stateless(sort::mark))
        .tool("move", "Moves messages to another folder. Returns `count`.", stateless(sort::relocate))
        .tool("delete", "Deletes messages; Gmail only archives them. Returns `count`.", stateless(sort::delete));
    Box::new(tools)
}
