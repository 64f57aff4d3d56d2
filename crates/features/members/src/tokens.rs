//! Join tokens: create, list and revoke. The group's log has only the digest of a token's secret.

use std::time::Duration;

use fleet_core::{Clock, Digest, Error, ErrorKind, SiteName, Timestamp, site_clock};
use fleet_model::command::Action;
use fleet_model::members::command::TokenGrant;
use fleet_model::members::record::{TokenId, TokenRecord};
use fleet_model::{members, sites};
use fleet_protocol::pb::v1;
use fleet_site_access::{Site, not_found, read_failed};
use fleet_store::{StateRead, StateReader};
use fleet_trust::identity::Identity;
use fleet_trust::token::JoinToken;

/// The default lifetime of a token.
const LIFETIME_DEFAULT: Duration = Duration::from_secs(3_600);
/// The longest lifetime of a token.
const LIFETIME_MAX: Duration = Duration::from_secs(30 * 86_400);
/// The largest number of nodes that a token admits.
const USES_MAX: u32 = 1_000;
/// Tokens per read.
const READ_AT_ONCE: usize = 1_000;

/// Creates a token of the fleet whose root has the digest `root`. It is for this site or, in the registry, for a new site.
///
/// # Errors
/// `InvalidInput` for an exceeded limit, `FailedPrecondition` for a site that creates its own tokens.
pub async fn create(
    site: &Site,
    identity: &Identity,
    root: Digest,
    request: v1::CreateTokenRequest,
) -> Result<v1::CreateTokenResponse, Error> {
    let refused = |message: String| Error::new(ErrorKind::InvalidInput, format!("create a token: {message}"));
    let wanted = wanted_site(&request.site, identity).map_err(refused)?;
    let is_own = wanted == identity.site;
    if !is_own {
        check_unfounded(&site.current_reader().await?, identity, &wanted)?;
    }
    let lifetime = lifetime(request.ttl_ms).map_err(refused)?;
    let uses = request.uses.max(1);
    if uses > USES_MAX {
        return Err(refused(format!("a token admits at most {USES_MAX} nodes")));
    }
    let token = JoinToken::generate(root, identity.group_id)?;
    let expires_at = site_clock().now().saturating_add(lifetime);
    let grant = TokenGrant { token: token.id, secret: token.secret_digest(), site: wanted, uses, expires_at };
    site.propose(if is_own { Action::CreateToken(grant) } else { Action::GrantFounding(grant) }).await?;
    Ok(v1::CreateTokenResponse {
        token: token.to_text().to_string(),
        expires_ms: expires_at.0,
        token_id: token.id.to_string(),
    })
}

/// The site in a request for a token: this one if `text` is empty.
fn wanted_site(text: &str, identity: &Identity) -> Result<SiteName, String> {
    if text.is_empty() { Ok(identity.site.clone()) } else { Ok(text.parse()?) }
}

/// Checks that this site may create tokens for founding `wanted`: it has the registry, and no such site exists.
fn check_unfounded(state: &StateReader, identity: &Identity, wanted: &SiteName) -> Result<(), Error> {
    let operation = format!("create a token for site `{wanted}`");
    if let Some(known) = sites::site(state, wanted).map_err(read_failed)? {
        let message = format!("{operation}: that site creates its own tokens, and this is site `{}`", identity.site);
        let next_step = format!("Call a node there, with `--endpoint`: {}.", known.contacts.join(", "));
        return Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(next_step));
    }
    if !identity.keeps_registry() {
        let message = format!("{operation}: no such site is known to this site, `{}`", identity.site);
        let next_step = format!("To found it, create the token at a node of site `{}`.", identity.first_site());
        return Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(next_step));
    }
    Ok(())
}

/// The lifetime of a token for a request with `ttl_ms`.
fn lifetime(ttl_ms: Option<u64>) -> Result<Duration, String> {
    match ttl_ms.map_or(LIFETIME_DEFAULT, Duration::from_millis) {
        Duration::ZERO => Err("the lifetime must be more than 0 s".to_owned()),
        long if long > LIFETIME_MAX => Err(format!("the lifetime is at most {} days", LIFETIME_MAX.as_secs() / 86_400)),
        lifetime => Ok(lifetime),
    }
}

/// The tokens that are still valid.
///
/// # Errors
/// If this node does not lead or the store failed.
pub(crate) async fn list(site: &Site) -> Result<v1::ListTokensResponse, Error> {
    let state = site.current_reader().await?;
    let now = site_clock().now();
    let mut tokens = live(&state, now, READ_AT_ONCE)?;
    tokens.sort_by_key(|(_, token)| token.created_at);
    let tokens = tokens
        .into_iter()
        .map(|(id, token)| v1::Token {
            token_id: id.to_string(),
            site: token.site.to_string(),
            uses_left: token.uses_left,
            expires_ms: token.expires_at.0,
        })
        .collect();
    Ok(v1::ListTokensResponse { tokens })
}

/// The tokens that are valid at `now`, from pages of `at_once` rows, which include expired ones.
pub fn live(state: &impl StateRead, now: Timestamp, at_once: usize) -> Result<Vec<(TokenId, TokenRecord)>, Error> {
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        let page = members::tokens(state, after, at_once).map_err(read_failed)?;
        after = page.last().map(|(id, _)| *id);
        let is_last = page.len() < at_once;
        let is_live = |token: &TokenRecord| !token.revoked && token.uses_left > 0 && token.expires_at > now;
        found.extend(page.into_iter().filter(|(_, token)| is_live(token)));
        if is_last {
            return Ok(found);
        }
    }
}

/// Revokes the token with this `id`.
///
/// # Errors
/// `NotFound` if it does not exist.
pub(crate) async fn revoke(site: &Site, id: &str) -> Result<v1::RevokeTokenResponse, Error> {
    let token: TokenId = id.parse().map_err(|_| not_found("token", id))?;
    site.propose(Action::RevokeToken { token }).await?;
    Ok(v1::RevokeTokenResponse {})
}

#[cfg(test)]
mod tests {
    use fleet_fixtures::identity;
    use fleet_site_fixtures::{assert_refused, site};

    use super::*;

    #[test]
    fn token_has_the_requested_lifetime_and_zero_is_refused() {
        assert_eq!(lifetime(None), Ok(LIFETIME_DEFAULT));
        assert_eq!(lifetime(Some(1_500)), Ok(Duration::from_millis(1_500)));
        assert!(lifetime(Some(0)).is_err(), "0 must not become the default");
        assert!(lifetime(Some(31 * 86_400_000)).is_err());
    }

    fn request(site: &str, uses: u32) -> v1::CreateTokenRequest {
        v1::CreateTokenRequest { ttl_ms: None, uses, site: site.to_owned() }
    }

    #[tokio::test]
    async fn token_has_a_limit_and_only_the_first_site_founds() {
        let site = site().await;
        let at_plant = Identity { site: "plant".parse().unwrap(), first_site: Some(SiteName::default()), ..identity() };
        for (identity, request, kind, part) in [
            (identity(), request("", 1_001), ErrorKind::InvalidInput, "at most 1000 nodes"),
            (identity(), request("a b", 1), ErrorKind::InvalidInput, "create a token: "),
            (at_plant, request("depot", 1), ErrorKind::FailedPrecondition, "no such site is known"),
        ] {
            assert_refused(create(&site, &identity, Digest::default(), request).await, kind, part);
        }
    }

    #[tokio::test]
    async fn token_is_listed_until_it_expires_or_is_revoked() {
        let site = site().await;
        let token = create(&site, &identity(), Digest::default(), request("", 0)).await.unwrap();
        let listed = list(&site).await.unwrap().tokens;
        assert_eq!(listed.iter().map(|one| (&one.token_id, one.uses_left)).collect::<Vec<_>>(), [(&token.token_id, 1)]);

        let count_at = |now_ms| live(&site.reader().unwrap(), Timestamp(now_ms), 1).unwrap().len();
        assert_eq!([count_at(token.expires_ms - 1), count_at(token.expires_ms)], [1, 0]);

        revoke(&site, &token.token_id).await.unwrap();
        assert_eq!(list(&site).await.unwrap().tokens, []);
        assert_refused(revoke(&site, "no id").await, ErrorKind::NotFound, "token `no id`");
    }
}
