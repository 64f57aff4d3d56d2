//! Join tokens: creation, redemption and revocation.

use fleet_core::{Digest, SiteName};
use fleet_store::Payload;

use super::trust;
use crate::command::{Outcome, Refusal};
use crate::fsm::scope::{Halt, Scope};
use crate::members;
use crate::members::command::{Redeeming, TokenGrant};
use crate::members::record::{NodeStanding, Redemption, TokenId, TokenRecord};
use crate::members::tables::{REDEMPTIONS, TOKENS};
use crate::site::fsm::check_site;

/// Creates a token.
pub(crate) fn create(scope: &mut Scope<'_, '_>, grant: &TokenGrant) -> Result<Outcome, Halt> {
    check_site(scope, &grant.site)?;
    keep(scope, grant)
}

/// Stores a token for any site.
pub(crate) fn keep(scope: &mut Scope<'_, '_>, grant: &TokenGrant) -> Result<Outcome, Halt> {
    if let Some(known) = members::token(scope.transaction, grant.token)? {
        return match known.secret == grant.secret {
            true => Ok(Outcome::Unchanged),
            false => Err(Refusal::TokenConflict(grant.token).into()),
        };
    }
    let record = TokenRecord {
        secret: grant.secret,
        site: grant.site.clone(),
        uses_left: grant.uses,
        expires_at: grant.expires_at,
        created_at: scope.now,
        revoked: false,
    };
    scope.transaction.put(&TOKENS, &grant.token.0, &record)?;
    Ok(Outcome::Done)
}

/// Revokes a token.
pub(crate) fn revoke(scope: &mut Scope<'_, '_>, token: TokenId) -> Result<Outcome, Halt> {
    let mut record = members::token(scope.transaction, token)?.ok_or(Refusal::TokenUnknown(token))?;
    if record.revoked {
        return Ok(Outcome::Unchanged);
    }
    record.revoked = true;
    scope.transaction.put(&TOKENS, &token.0, &record)?;
    Ok(Outcome::Done)
}

/// Admits a node with a token. A repeat with the same public key gets the same reply, even if the token was used up or
/// revoked since, unless the node was removed. No token lets a node take the identity of a known node.
pub(crate) fn redeem(scope: &mut Scope<'_, '_>, redeeming: &Redeeming) -> Result<Outcome, Halt> {
    if let Some(known) = members::redemption(scope.transaction, redeeming.public_key)? {
        let removed = members::node(scope.transaction, known.node)?
            .is_some_and(|record| record.standing == NodeStanding::Removed);
        return match removed {
            true => Err(Refusal::NodeRemoved(known.node).into()),
            false => Ok(Outcome::Redeemed { node: known.node, answer: known.answer }),
        };
    }
    let token = match redeeming.token {
        Some((token, secret)) => Some((token, check(scope, token, secret, &own_site(scope)?)?)),
        None if scope.site.founding.as_ref().is_some_and(|founding| founding.dev) => None,
        None => return Err(Refusal::TokenNeeded.into()),
    };
    let joiner = redeeming.admission.node;
    if members::node(scope.transaction, joiner)?.is_some() {
        return Err(Refusal::NodeTaken(joiner).into());
    }
    let admission = members::fsm::check(scope, &redeeming.admission)?;
    if let Some((token, mut record)) = token {
        record.uses_left -= 1;
        scope.transaction.put(&TOKENS, &token.0, &record)?;
    }
    members::fsm::admit(scope, admission)?;
    let answer = redeeming.answer.clone();
    let redemption = Redemption { node: joiner, at: scope.now, answer: answer.clone() };
    scope.transaction.put(&REDEMPTIONS, &redeeming.public_key, &redemption)?;
    Ok(Outcome::Redeemed { node: joiner, answer })
}

/// Admits a node with a token, and stores its public sealing key.
pub(crate) fn admit(scope: &mut Scope<'_, '_>, redeeming: &Redeeming, sealing_key: &Payload) -> Result<Outcome, Halt> {
    let outcome = redeem(scope, redeeming)?;
    if let Outcome::Redeemed { node, .. } = &outcome {
        trust::keep_sealing_key(scope, *node, sealing_key)?;
    }
    Ok(outcome)
}

fn own_site(scope: &Scope<'_, '_>) -> Result<SiteName, Refusal> {
    scope.site.founding.as_ref().map(|founding| founding.site.clone()).ok_or(Refusal::NotFounded)
}

/// The token, if this secret and `site` may use it now. The secret is checked first, so that a caller without it learns
/// nothing.
pub(crate) fn check(
    scope: &Scope<'_, '_>,
    token: TokenId,
    secret: Digest,
    site: &SiteName,
) -> Result<TokenRecord, Halt> {
    let record = members::token(scope.transaction, token)?.ok_or(Refusal::TokenForeign(token))?;
    if record.secret != secret {
        return Err(Refusal::TokenSecretWrong(token).into());
    }
    if record.site != *site {
        return Err(Refusal::TokenOfSite { token, site: record.site }.into());
    }
    if record.revoked {
        return Err(Refusal::TokenRevoked(token).into());
    }
    if record.expires_at <= scope.now {
        return Err(Refusal::TokenExpired(token).into());
    }
    if record.uses_left == 0 {
        return Err(Refusal::TokenUsedUp(token).into());
    }
    Ok(record)
}
