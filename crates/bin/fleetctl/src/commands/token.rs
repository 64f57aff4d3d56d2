//! `token`: creates, lists and revokes join tokens.

use std::time::Duration;

use clap::Subcommand;
use fleet_operations::Nothing;
use fleet_operations::members::tokens;

use crate::error::Failure;
use crate::input::{milliseconds, parse_duration};
use crate::render;
use crate::session::Session;

/// Commands of `token`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a join token and print it; it cannot be shown again
    Create {
        /// Lifetime of the token, such as 30m or 24h
        #[arg(long, default_value = "1h", value_parser = parse_duration, value_name = "DURATION")]
        ttl: Duration,
        /// Number of nodes that can join with the token
        #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
        uses: u32,
        /// Site that the nodes join [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
    /// List the tokens that can still be used
    List,
    /// Revoke a token
    Revoke {
        /// Id of the token, from `token list`
        id: String,
    },
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Create { ttl, uses, site } => {
            let new = tokens::New { ttl_ms: Some(milliseconds(ttl)), uses: Some(uses), site: site.unwrap_or_default() };
            let created = session.run(tokens::CREATE, None, new).await?;
            render::data(session.format, &created, || created.token.clone())?;
            render::say(&format!("Token {} expires at {}.", created.token_id, created.expires_at.unwrap_or_default()));
        }
        Command::List => {
            let found = session.run(tokens::LIST, None, Nothing {}).await?;
            let rows = found.tokens.iter().cloned().map(|token| {
                vec![token.token_id, token.site, token.uses_left.to_string(), token.expires_at.unwrap_or_default()]
            });
            render::data(session.format, &found, || render::table(&["TOKEN", "SITE", "USES LEFT", "EXPIRES"], rows))?;
        }
        Command::Revoke { id } => {
            let revoked = session.run(tokens::REVOKE, None, tokens::Which { token: id }).await?;
            render::data(session.format, &revoked, String::new)?;
            render::say(&format!("Revoked token {}.", revoked.token_id));
        }
    }
    Ok(())
}
