//! `open`: serves the fleet to a browser on this machine.

use std::net::Ipv4Addr;

use clap::Args;
use fleet_protocol::pb::v1;
use fleet_rest::{Relay, open_in_browser};
use serde_json::json;
use tokio::net::TcpListener;

use crate::error::{Failure, internal, invalid};
use crate::render;
use crate::session::Session;

/// Flags of `open`.
#[derive(Debug, Args)]
pub(crate) struct Flags {
    /// Port on this machine [default: a free one]
    #[arg(long)]
    port: Option<u16>,
    /// Only print the link
    #[arg(long)]
    no_browser: bool,
}

pub(crate) async fn run(session: &Session, flags: &Flags) -> Result<(), Failure> {
    let caller = session.call(session.client().get_caller(v1::GetCallerRequest {})).await?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, flags.port.unwrap_or(0))).await.map_err(|error| {
        invalid(format!("cannot open the port: {error}")).with_next_step("Omit `--port` to use a free one.")
    })?;
    let address = listener.local_addr().map_err(|source| internal("open a port", source))?;
    let (relay, path) = Relay::new(session.client().clone());
    let link = format!("http://{address}{path}");
    render::item(session.format, &json!({ "url": link }), || link.clone())?;
    render::say(&format!(
        "Open the link within a minute. The browser has the role {} until you press Ctrl-C.",
        caller.role
    ));
    if !flags.no_browser && super::is_interactive() {
        open_in_browser(&link);
    }
    Ok(relay.serve(listener).await.map_err(|source| internal("accept a connection", source))?)
}
