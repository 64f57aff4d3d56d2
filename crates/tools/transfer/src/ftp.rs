//! FTP as a [`Remote`].
//!
//! Commands get absolute paths, so that a name is never taken for an option or a home folder. A folder is listed by
//! entering it, because `LIST` would expand wildcards in its name.

mod control;
mod listing;

use std::path::PathBuf;

use control::{Control, IMPLICIT};
use fleet_tool_server::{Failure, FailureKind};
use fleet_tool_support::endpoint::{Endpoint, Login};
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;
use tokio::io::AsyncWriteExt;

use super::path::RemotePath;
use super::remote::{Entry, Kind, Remote, Sink, Source, refuse};
use super::{Connection, Task, execute};

const LISTING_BYTES_MAX: usize = 32 << 20;

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Account {
    /// The server: ftp://HOST:21, or ftps://HOST:990 for implicit TLS.
    server: String,
    /// The name of the account. Default: anonymous.
    user: Option<String>,
    /// The password of the account.
    password: Option<String>,
    /// Whether ftp:// uses TLS. Default: true, except on loopback.
    tls: Option<bool>,
    /// A PEM file with the authorities to trust. Default: those of the system.
    ca_file: Option<PathBuf>,
    /// The time limit. Default: 60.
    timeout_seconds: Option<f64>,
}

struct Session<'a> {
    control: Control<'a>,
    /// The folder of the login, with a slash at its end.
    home: String,
    has_mlsd: bool,
    /// Whether the latest path counts as missing only because its folder cannot be listed.
    is_absence_unsure: bool,
}

impl Connection for Account {
    fn perform(&self, task: impl Task) -> Result<Value, Failure> {
        let (user, password, ca_file) = (self.user.as_deref(), self.password.as_deref(), self.ca_file.as_deref());
        let login = Login { url: &self.server, user, password, tls: self.tls, ca_file };
        let endpoint = Endpoint::new(login, &[("ftp", 21), (IMPLICIT, 990)])?;
        if endpoint.scheme == IMPLICIT && self.tls == Some(false) {
            return Err(Failure::invalid("ftps:// always uses TLS; remove `tls: false`, or use ftp://"));
        }
        execute(&endpoint, self.timeout_seconds, async {
            let mut session = Session::open(&endpoint).await?;
            let outcome = Box::pin(task.run(&mut session)).await;
            session.control.quit().await;
            outcome
        })
    }
}

impl<'a> Session<'a> {
    async fn open(endpoint: &'a Endpoint) -> Result<Self, Failure> {
        let mut control = Box::pin(Control::log_in(endpoint)).await?;
        let features = control.ask("FEAT").await?.text.to_uppercase();
        let has = |feature| features.lines().any(|line| line.trim_start().starts_with(feature));
        if has("UTF8") {
            // Servers that always use UTF-8 may refuse this.
            control.ask("OPTS UTF8 ON").await?;
        }
        control.require("TYPE I", "choose binary transfers").await?;
        let reply = control.require("PWD", "find the folder of the login").await?;
        let home = listing::quoted(&reply.text).ok_or_else(|| control.refused("find the folder", &reply))?;
        let home = format!("{}/", home.trim_end_matches('/'));
        Ok(Self { control, home, has_mlsd: has("MLST") || has("MLSD"), is_absence_unsure: false })
    }

    fn command(&self, verb: &str, path: &RemotePath) -> String {
        match path.as_str() {
            "." => format!("{verb} {}", self.home),
            absolute if absolute.starts_with('/') => format!("{verb} {absolute}"),
            relative => format!("{verb} {}{relative}", self.home),
        }
    }

    async fn require(&mut self, verb: &str, action: &str, path: &RemotePath) -> Result<(), Failure> {
        self.control.require(&self.command(verb, path), &format!("{action} `{path}`")).await.map(drop)
    }

    async fn can_enter(&mut self, folder: &RemotePath) -> Result<bool, Failure> {
        let reply = self.control.ask(&self.command("CWD", folder)).await?;
        match reply.code {
            200..300 => Ok(true),
            500.. | 450 => Ok(false),
            _ => Err(self.control.refused(&format!("open `{folder}`"), &reply)),
        }
    }

    /// The answer to `command` in the current folder, which is `folder`.
    async fn listing(&mut self, command: &str, folder: &RemotePath) -> Result<Vec<(String, Entry)>, Failure> {
        let (action, mut bytes) = (format!("list `{folder}`"), Vec::new());
        let mut collect = |chunk: &[u8]| {
            bytes.extend_from_slice(chunk);
            if bytes.len() > LISTING_BYTES_MAX {
                return Err(refuse("list", folder, format!("its listing has more than {LISTING_BYTES_MAX} bytes")));
            }
            Ok(())
        };
        let reply = self.control.receive(command, &action, &mut collect).await?;
        // vsftpd reports an unreadable folder as a success.
        if reply.text.contains("failed to open directory") {
            return Err(Failure { kind: FailureKind::Denied, ..self.control.refused(&action, &reply) });
        }
        // So does Pure-FTPd when it ends a listing after 10,000 entries.
        if reply.text.contains("Output truncated") {
            return Err(refuse("list", folder, format!("the server lists only a part: {}", reply.text.trim())));
        }
        listing::parse(&String::from_utf8_lossy(&bytes), self.has_mlsd)
            .map_err(|line| refuse("list", folder, format!("the server uses an unknown format: {line:?}")))
    }
}

impl Remote for Session<'_> {
    async fn entry(&mut self, path: &RemotePath) -> Result<Option<Entry>, Failure> {
        self.is_absence_unsure = false;
        // Some servers also tell the size of a folder, so this comes first.
        if self.can_enter(path).await? {
            return Ok(Some(Entry { kind: Kind::Folder, size: None, modified: None }));
        }
        let reply = self.control.ask(&self.command("SIZE", path)).await?;
        if let (213, Ok(size)) = (reply.code, reply.text.trim().parse()) {
            return Ok(Some(Entry { kind: Kind::File, size: Some(size), modified: self.modified(path).await? }));
        }
        // FTP has the same code for missing and for forbidden paths. Only the folder above tells them apart.
        let refusal = self.control.refused(&format!("examine `{path}`"), &reply);
        let is_denied = refusal.kind == FailureKind::Denied;
        let forbidden = Failure { kind: FailureKind::Denied, ..refusal };
        let Some(folder) = path.parent() else { return Err(forbidden) };
        if !self.can_enter(&folder).await? {
            let is_folder = Box::pin(self.entry(&folder)).await?.is_some_and(Entry::is_folder);
            return if is_folder { Err(forbidden) } else { Ok(None) };
        }
        match self.list(&folder).await {
            Ok(entries) => Ok(entries.into_iter().find(|(name, _)| name == path.name()).map(|(_, entry)| entry)),
            Err(failure) if failure.kind == FailureKind::Unreachable => Err(failure),
            Err(_) if is_denied => Err(forbidden),
            // A folder for deliveries often cannot be listed.
            Err(_) if reply.code == 550 => {
                self.is_absence_unsure = true;
                Ok(None)
            }
            Err(failure) => Err(failure),
        }
    }

    fn confirm_absence(&self, path: &RemotePath) -> Result<(), Failure> {
        let reason =
            "it may exist, because the server gives no reason for refusing it; ask for the right to list its folder";
        if self.is_absence_unsure { Err(refuse("find", path, reason)) } else { Ok(()) }
    }

    async fn list(&mut self, folder: &RemotePath) -> Result<Vec<(String, Entry)>, Failure> {
        self.require("CWD", "list", folder).await?;
        if self.has_mlsd {
            return self.listing("MLSD", folder).await;
        }
        // Without `-a`, many servers hide names that start with a dot. Others take it for the name of a file.
        match self.listing("LIST -a", folder).await {
            Ok(entries) if !entries.is_empty() => Ok(entries),
            Err(failure) if failure.kind == FailureKind::Unreachable => Err(failure),
            _ => self.listing("LIST", folder).await,
        }
    }

    async fn modified(&mut self, file: &RemotePath) -> Result<Option<Timestamp>, Failure> {
        let reply = self.control.ask(&self.command("MDTM", file)).await?;
        Ok(listing::time(reply.text.trim()).filter(|_| reply.code == 213))
    }

    async fn read(&mut self, file: &RemotePath, _: u64, sink: Sink<'_>) -> Result<(), Failure> {
        self.control.receive(&self.command("RETR", file), &format!("read `{file}`"), sink).await.map(drop)
    }

    async fn write(&mut self, file: &RemotePath, source: Source<'_>) -> Result<(), Failure> {
        let action = format!("write `{file}`");
        let mut data = self.control.begin_transfer(&self.command("STOR", file), &action).await?;
        let mut sent = Ok(Ok(()));
        while sent.as_ref().is_ok_and(Result::is_ok) {
            sent = match source() {
                Ok(chunk) if chunk.is_empty() => break,
                Ok(chunk) => Ok(data.write_all(&chunk).await),
                Err(failure) => Err(failure),
            };
        }
        // Closing a socket with unread data, such as a TLS ticket, would discard the end of the file.
        // The reply and the size of the file tell whether that end has arrived.
        let close = async move {
            if data.shutdown().await.is_ok() {
                drop(tokio::io::copy(&mut data, &mut tokio::io::sink()).await);
            }
            drop(data);
            std::future::pending().await
        };
        // The reply knows the cause of a broken transfer, such as a full disk. Some servers reply and never close.
        tokio::select! {
            biased;
            never = close => never,
            reply = self.control.end_transfer(&action) => reply,
        }?;
        sent?.map_err(|error| self.control.broken(&error))
    }

    async fn rename(&mut self, from: &RemotePath, to: &RemotePath, _: bool) -> Result<(), Failure> {
        let (second, action) = (self.command("RNTO", to), format!("rename `{from}` to `{to}`"));
        let reply = self.control.ask(&self.command("RNFR", from)).await?;
        if reply.code != 350 {
            return Err(self.control.refused(&action, &reply));
        }
        self.control.require(&second, &action).await.map(drop)
    }

    async fn remove_file(&mut self, file: &RemotePath) -> Result<(), Failure> {
        self.require("DELE", "delete", file).await
    }

    async fn remove_folder(&mut self, folder: &RemotePath) -> Result<(), Failure> {
        // Servers refuse to remove the current folder.
        self.require("CWD", "open", &RemotePath::default()).await?;
        self.require("RMD", "delete", folder).await
    }

    async fn make_folder(&mut self, folder: &RemotePath) -> Result<(), Failure> {
        self.require("MKD", "create the folder", folder).await
    }
}
