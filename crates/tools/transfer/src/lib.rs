//! The servers `sftp` and `ftp`. Their tools are the same `Task`s, which know a server only as a `Remote`.
//!
//! Each call has its own connection. A task may run again after a crash, so each succeeds if its work is done.

mod download;
mod fingerprint;
mod folders;
mod ftp;
mod list;
mod path;
mod remote;
mod sftp;
mod upload;

use fleet_tool_server::files::stateless;
use fleet_tool_server::{Failure, Server, Toolset};
use fleet_tool_support::endpoint::{Endpoint, Executor, time_limit};
use fleet_tool_support::isolate::timed_out;
use fleet_tool_support::joined::Joined;
use remote::Remote;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde_json::Value;

pub use sftp::obstacle as sftp_obstacle;

/// The arguments of a tool, and its work.
trait Task: DeserializeOwned + JsonSchema + 'static {
    async fn run(self, remote: &mut impl Remote) -> Result<Value, Failure>;
}

/// The arguments that lead to a server.
trait Connection: DeserializeOwned + JsonSchema + 'static {
    /// Logs in and runs `task`.
    fn perform(&self, task: impl Task) -> Result<Value, Failure>;
}

/// Starts a session. It opens nothing before the first call.
pub fn ftp_server() -> Box<dyn Server> {
    server::<ftp::Account>()
}

/// Starts a session. It opens nothing before the first call.
pub fn sftp_server() -> Box<dyn Server> {
    server::<sftp::Account>()
}

fn server<C: Connection>() -> Box<dyn Server> {
    let tools = Toolset::new(())
        .tool("list", "Lists a folder. Returns `entries`, `count` and `total`.", stateless(call::<C, list::List>))
        .tool("info", "Returns `exists`, `type`, `size` and `modified` of a path.", stateless(call::<C, list::Info>))
        .tool(
            "download",
            "Copies a file from the server. Returns `path`, `size` and `downloaded`.",
            stateless(call::<C, download::Download>),
        )
        .tool(
            "upload",
            "Copies a file or text to the server. Returns `path`, `size` and `uploaded`.",
            stateless(call::<C, upload::Upload>),
        )
        .tool(
            "move",
            "Moves or renames a file or folder. Returns `path` and `moved`.",
            stateless(call::<C, folders::Move>),
        )
        .tool(
            "delete",
            "Deletes a file or folder. Returns `path` and `deleted`.",
            stateless(call::<C, folders::Delete>),
        )
        .tool(
            "makeFolder",
            "Creates a folder. Returns `path` and `created`.",
            stateless(call::<C, folders::MakeFolder>),
        );
    Box::new(tools)
}

fn call<C: Connection, T: Task>(Joined(connection, task): Joined<C, T>) -> Result<Value, Failure> {
    connection.perform(task)
}

/// Runs the `work` of a call at `endpoint`, within its time limit.
fn execute(
    endpoint: &Endpoint,
    timeout_seconds: Option<f64>,
    work: impl Future<Output = Result<Value, Failure>>,
) -> Result<Value, Failure> {
    // Tools differ in whether such a path starts at the root or in the folder of the login.
    if !endpoint.path.is_empty() {
        return Err(Failure::invalid("`server` must not contain a folder; give it in `path`, `from` or `to`"));
    }
    let limit = time_limit(timeout_seconds)?;
    Executor::new()?.run(limit, work).unwrap_or_else(|| Err(timed_out(&endpoint.action(), limit)))
}
