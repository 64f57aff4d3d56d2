//! `token`: creates, lists and revokes join tokens.

use std::time::Duration;

use clap::Subcommand;
use fleet_operations::views::{self, CreatedToken, RevokedToken, Tokens};
use fleet_protocol::pb::v1;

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
    let client = session.client();
    match command {
        Command::Create { ttl, uses, site } => {
            let ttl_ms = Some(milliseconds(ttl));
            let request = v1::CreateTokenRequest { ttl_ms, uses, site: site.unwrap_or_default() };
            let created = session.call(client.create_token(request)).await?;
            render::data(session.format, &CreatedToken::from(&created), || created.token.clone())?;
            let expires = views::time(created.expires_ms).unwrap_or_default();
            render::say(&format!("Token {} expires at {expires}.", created.token_id));
        }
        Command::List => {
            let response = session.call(client.list_tokens(v1::ListTokensRequest {})).await?;
            render::data(session.format, &Tokens::from(&response), || {
                let rows = response.tokens.iter().map(|token| {
                    let expires = views::time(token.expires_ms).unwrap_or_default();
                    vec![token.token_id.clone(), token.site.clone(), token.uses_left.to_string(), expires]
                });
                render::table(&["TOKEN", "SITE", "USES LEFT", "EXPIRES"], rows)
            })?;
        }
        Command::Revoke { id } => {
            let request = v1::RevokeTokenRequest { token_id: id };
            session.call(client.revoke_token(request.clone())).await?;
            render::data(session.format, &RevokedToken::from(&request), String::new)?;
            render::say(&format!("Revoked token {}.", request.token_id));
        }
    }
    Ok(())
}
