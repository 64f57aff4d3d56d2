//! `key`: creates, lists and revokes API keys.

use std::time::Duration;

use clap::Subcommand;
use fleet_core::Error;
use fleet_operations::Nothing;
use fleet_operations::accounts::keys;
use fleet_operations::accounts::views::{CreatedKey, Key, RevokedKey};
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;
use fleet_protocol::tls::is_revoked_here;

use super::scope::ScopeFlags;
use crate::error::Failure;
use crate::input::{milliseconds, parse_duration};
use crate::render;
use crate::session::Session;

/// The part of an id that the table shows.
const ID_DIGITS: usize = 10;

/// Commands of `key`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create an API key and print it; it cannot be shown again
    ///
    /// A key of the first site is valid at all sites, a key of another site only there. `fleetctl` uses the key in the variable
    /// FLEET_API_KEY, and HTTP requests send it as `Authorization: Bearer KEY`.
    Create {
        /// Name of the key, such as the program that uses it
        name: String,
        /// What the holder may do: viewer, approver, robot, developer, operator, admin, or another role of `role list`
        #[arg(long)]
        role: String,
        /// Lifetime of the key, such as 30d; at most 366 days
        #[arg(long, default_value = "90d", value_parser = parse_duration, value_name = "DURATION")]
        ttl: Duration,
        #[command(flatten)]
        scope: ScopeFlags,
    },
    /// List the API keys that the site has created, and the certificates of operators
    List,
    /// Create a key in place of another one, which is revoked later
    ///
    /// For a certificate, it prints a new credential file, which is valid for a year.
    Rotate {
        /// Id of the old key, from `key list`, or a unique prefix
        id: String,
        /// How long the old key remains valid
        #[arg(long, default_value = "1d", value_parser = parse_duration, value_name = "DURATION")]
        overlap: Duration,
        /// Lifetime of the new key; at most 366 days
        #[arg(long, default_value = "90d", value_parser = parse_duration, value_name = "DURATION")]
        ttl: Duration,
    },
    /// Revoke an API key, or the certificate of an operator
    Revoke {
        /// Id of the key, from `key list`, or a unique prefix
        id: String,
    },
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Create { name, role, ttl, scope } => {
            let new = keys::New { name, role, ttl_ms: Some(milliseconds(ttl)), scope: scope.given() };
            show(session, session.run(keys::CREATE, None, new).await?)?;
        }
        Command::Rotate { id, overlap, ttl } => {
            let (overlap_ms, ttl_ms) = (Some(milliseconds(overlap)), Some(milliseconds(ttl)));
            show(session, session.run(keys::ROTATE, None, keys::Rotation { key: id, overlap_ms, ttl_ms }).await?)?;
        }
        Command::List => {
            let found = session.run(keys::LIST, None, Nothing {}).await?;
            let header = ["KEY", "NAME", "KIND", "ROLE", "STATE", "EXPIRES", "USED", "SCOPE"];
            render::data(session.format, &found, || render::table(&header, found.keys.iter().cloned().map(row)))?;
        }
        Command::Revoke { id } => {
            let revoked = session.call(revoke(session.client(), id)).await?;
            render::data(session.format, &RevokedKey::from(&revoked), String::new)?;
            render::say(&format!("Revoked key {}.", revoked.key_id));
        }
    }
    Ok(())
}

fn row(key: Key) -> Vec<String> {
    let day = |time: Option<String>| time.unwrap_or_default().chars().take(10).collect();
    let (id, scope) = (key.key_id.chars().take(ID_DIGITS).collect(), key.scope.to_string());
    vec![id, key.name, key.kind, key.role, key.state.to_string(), day(key.expires_at), day(key.last_used_at), scope]
}

/// Revokes a key. The node closes the connections of a revoked certificate, also the one that waits for this response. Only
/// the client's own error has that cause, so this does not run the operation.
async fn revoke(client: &FleetConnection, id: String) -> Result<v1::RevokeKeyResponse, Error> {
    let own = client.get_caller(v1::GetCallerRequest {}).await?.key_id;
    match client.revoke_key(v1::RevokeKeyRequest { key_id: id.clone() }).await {
        Err(error) if own.starts_with(&id) && is_revoked_here(&error) => Ok(v1::RevokeKeyResponse { key_id: own }),
        result => result,
    }
}

/// Prints a new key.
fn show(session: &Session, created: CreatedKey) -> Result<(), Failure> {
    render::data(session.format, &created, || created.key.clone())?;
    let (Key { name, role, .. }, expires) = (&created.info, created.info.expires_at.as_deref().unwrap_or_default());
    render::say(&render::one_line(&format!("Key {name} ({role}) expires at {expires}.")));
    Ok(())
}
