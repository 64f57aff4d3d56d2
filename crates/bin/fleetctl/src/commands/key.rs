//! `key`: creates, lists and revokes API keys.

use std::time::Duration;

use clap::Subcommand;
use fleet_core::Error;
use fleet_operations::views::{self, CreatedKey, Keys, RevokedKey};
use fleet_protocol::FleetClient;
use fleet_protocol::pb::v1;
use fleet_protocol::tls::is_revoked_here;

use super::scope::{self, ScopeFlags};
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
    let client = session.client();
    match command {
        Command::Create { name, role, ttl, scope } => {
            let request = v1::CreateKeyRequest { name, role, ttl_ms: Some(milliseconds(ttl)), scope: scope.given() };
            show(session, session.call(client.create_key(request)).await?)?;
        }
        Command::Rotate { id, overlap, ttl } => {
            let (overlap_ms, ttl_ms) = (Some(milliseconds(overlap)), Some(milliseconds(ttl)));
            let request = v1::RotateKeyRequest { key_id: id, overlap_ms, ttl_ms };
            show(session, session.call(client.rotate_key(request)).await?)?;
        }
        Command::List => {
            let response = session.call(client.list_keys(v1::ListKeysRequest {})).await?;
            render::data(session.format, &Keys::from(&response), || {
                let rows = response.keys.iter().map(|key| {
                    let (name, role, kind) = (key.name.clone(), key.role.clone(), key.kind.clone());
                    let day = |ms| views::time(ms).unwrap_or_default().chars().take(10).collect();
                    let (id, scope) = (key.key_id.chars().take(ID_DIGITS).collect(), scope::words(key.scope.as_ref()));
                    vec![id, name, kind, role, key.state.clone(), day(key.expires_ms), day(key.used_ms), scope]
                });
                render::table(&["KEY", "NAME", "KIND", "ROLE", "STATE", "EXPIRES", "USED", "SCOPE"], rows)
            })?;
        }
        Command::Revoke { id } => {
            let revoked = session.call(revoke(client, id)).await?;
            render::data(session.format, &RevokedKey::from(&revoked), String::new)?;
            render::say(&format!("Revoked key {}.", revoked.key_id));
        }
    }
    Ok(())
}

/// Revokes a key. The node closes the connections of a revoked certificate, also the one that waits for this response.
async fn revoke(client: &FleetClient, id: String) -> Result<v1::RevokeKeyResponse, Error> {
    let own = client.get_caller(v1::GetCallerRequest {}).await?.key_id;
    match client.revoke_key(v1::RevokeKeyRequest { key_id: id.clone() }).await {
        Err(error) if own.starts_with(&id) && is_revoked_here(&error) => Ok(v1::RevokeKeyResponse { key_id: own }),
        result => result,
    }
}

/// Prints a new key.
fn show(session: &Session, created: v1::CreateKeyResponse) -> Result<(), Failure> {
    render::data(session.format, &CreatedKey::from(&created), || created.key.clone())?;
    let info = created.info.unwrap_or_default();
    let expires = views::time(info.expires_ms).unwrap_or_default();
    render::say(&render::one_line(&format!("Key {} ({}) expires at {expires}.", info.name, info.role)));
    Ok(())
}
