//! The other sites of the fleet. The registry, which is the group of the first site, records each site once. Other
//! groups have a copy.

pub(crate) mod expulsion;

use fleet_core::{Digest, GroupId, SiteName, Timestamp};

use crate::command::{Outcome, Refusal};
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::members::command::TokenGrant;
use crate::members::fsm::{token, trust};
use crate::members::record::{TokenId, TokenRecord};
use crate::members::tables::TOKENS;
use crate::moves::record::PeerSite;
use crate::sites::command::{SiteFounding, SiteNote, SiteRemoval, SiteRenewal};
use crate::sites::record::{FoundingToken, SiteRecord};
use crate::sites::tables::SITES;
use crate::{members, sites};

/// Tokens read at once.
const TOKENS_PER_SCAN: usize = 256;

/// Creates a token for founding another site.
pub(crate) fn grant(scope: &mut Scope<'_, '_>, grant: &TokenGrant) -> Result<Outcome, Halt> {
    check_unfounded(scope, &grant.site)?;
    token::keep(scope, grant)
}

/// Records a site under the key of its founder. A repeat with the same key gets the same reply, even if the token was
/// used up or revoked since. Any other key is refused. The remaining uses of the token move to the new site.
pub(crate) fn found(scope: &mut Scope<'_, '_>, founding: &SiteFounding) -> Result<Outcome, Halt> {
    if let Some(known) = sites::site(scope.transaction, &founding.site)?
        && known.public_key == founding.public_key
        && known.founder == founding.founder
    {
        return Ok(Outcome::SiteFounded(Box::new(known)));
    }
    check_unfounded(scope, &founding.site)?;
    let others = sites::sites(scope.transaction)?;
    if others.len() >= sites::SITES_MAX {
        return Err(Refusal::TooManySites(sites::SITES_MAX as u64).into());
    }
    check_group(scope, founding.group, &others)?;
    let token = match founding.token {
        Some((id, secret)) => Some((id, token::check(scope, id, secret, &founding.site)?)),
        None if scope.site.founding.as_ref().is_some_and(|founding| founding.dev) => None,
        None => return Err(Refusal::TokenNeeded.into()),
    };
    let token = token.map(|(id, record)| hand_over(scope, id, record)).transpose()?;
    let record = SiteRecord {
        group: founding.group,
        founder: founding.founder,
        public_key: founding.public_key,
        authority: founding.authority.clone(),
        contacts: founding.contacts.clone(),
        // Any report of the site itself is later.
        contacts_at: Timestamp(0),
        founded_at: scope.now,
        token,
    };
    scope.transaction.put(&SITES, &founding.site.to_string(), &record)?;
    scope.emit(Event::SitesChanged);
    Ok(Outcome::SiteFounded(Box::new(record)))
}

/// Records a later certificate of a site's authority. The earlier one stays valid until it expires, so it is also
/// recorded: removing the site must revoke it too.
pub(crate) fn renew(scope: &mut Scope<'_, '_>, renewal: &SiteRenewal) -> Result<Outcome, Halt> {
    let SiteRenewal { site, replaces, serial, authority } = renewal;
    let mut record = recorded(scope, site)?;
    if record.authority == *authority {
        return Ok(Outcome::Unchanged);
    }
    if Digest::of(record.authority.as_slice()) != *replaces {
        return Err(Refusal::SiteChanged(site.site.clone()).into());
    }
    trust::note_authority(scope, site.group, serial)?;
    record.authority = authority.clone();
    scope.transaction.put(&SITES, &site.site.to_string(), &record)?;
    scope.emit(Event::SitesChanged);
    Ok(Outcome::Done)
}

/// Removes a site from the fleet: revokes all certificates of its authority, and frees its name for a new token.
pub(crate) fn remove(scope: &mut Scope<'_, '_>, removal: &SiteRemoval) -> Result<Outcome, Halt> {
    let SiteRemoval { site, authority, serial } = removal;
    if sites::removed(scope.transaction, site.group)?.is_some() {
        return Ok(Outcome::Unchanged);
    }
    let record = recorded(scope, site)?;
    if Digest::of(record.authority.as_slice()) != *authority {
        return Err(Refusal::SiteChanged(site.site.clone()).into());
    }
    let outcome = expulsion::expel(scope, site)?;
    trust::note_authority(scope, site.group, serial)?;
    trust::revoke_authority(scope, site.group)?;
    Ok(outcome)
}

/// The record of `site`, if the registry has it with this group.
fn recorded(scope: &Scope<'_, '_>, site: &PeerSite) -> Result<SiteRecord, Halt> {
    if !sites::is_registry(scope.transaction)? {
        return Err(Refusal::NotRegistry.into());
    }
    let record = sites::site(scope.transaction, &site.site)?;
    let record = record.ok_or_else(|| Refusal::SiteUnknown(site.site.clone()))?;
    if record.group != site.group {
        return Err(Refusal::SiteChanged(site.site.clone()).into());
    }
    Ok(record)
}

/// Refuses a group id that belongs or belonged to any site, including this one. The founder chooses the id, and
/// removing a site depends on it.
fn check_group(scope: &Scope<'_, '_>, group: GroupId, others: &[(SiteName, SiteRecord)]) -> Result<(), Halt> {
    let is_own = scope.site.founding.as_ref().is_some_and(|founding| founding.group == group);
    let is_anothers = others.iter().any(|(_, other)| other.group == group);
    match is_own || is_anothers || sites::removed(scope.transaction, group)?.is_some() {
        true => Err(Refusal::GroupTaken(group).into()),
        false => Ok(()),
    }
}

/// Revokes the tokens that `is_over` selects: a stolen token may be the reason for a removal.
pub(crate) fn end_tokens(scope: &mut Scope<'_, '_>, is_over: impl Fn(&TokenRecord) -> bool) -> Result<(), Halt> {
    let mut after = None;
    loop {
        let rows = members::tokens(scope.transaction, after, TOKENS_PER_SCAN)?;
        let Some((last, _)) = rows.last() else { return Ok(()) };
        after = Some(*last);
        for (token, record) in rows.into_iter().filter(|(_, record)| !record.revoked && is_over(record)) {
            scope.transaction.put(&TOKENS, &token.0, &TokenRecord { revoked: true, ..record })?;
        }
    }
}

/// Records data about other sites. Only the contacts of a known site change, and only by a later report. The registry
/// adds no site in this way.
pub(crate) fn note(scope: &mut Scope<'_, '_>, notes: &[SiteNote]) -> Result<Outcome, Halt> {
    let is_registry = sites::is_registry(scope.transaction)?;
    let mut count = sites::sites(scope.transaction)?.len();
    let mut is_changed = false;
    let own = scope.site.founding.as_ref().map(|founding| founding.site.clone());
    for note in notes.iter().filter(|note| own.as_ref() != Some(&note.site)) {
        if sites::removed(scope.transaction, note.record.group)?.is_some() {
            continue;
        }
        let known = sites::site(scope.transaction, &note.site)?;
        let record = match known {
            Some(known) if known.group != note.record.group || known.contacts_at >= note.record.contacts_at => continue,
            Some(mut known) => {
                known.contacts.clone_from(&note.record.contacts);
                known.contacts_at = note.record.contacts_at;
                known
            }
            None if is_registry || count >= sites::SITES_MAX => continue,
            None => {
                count += 1;
                SiteRecord { token: None, ..note.record.clone() }
            }
        };
        scope.transaction.put(&SITES, &note.site.to_string(), &record)?;
        is_changed = true;
    }
    if !is_changed {
        return Ok(Outcome::Unchanged);
    }
    scope.emit(Event::SitesChanged);
    Ok(Outcome::Done)
}

/// Refuses the request outside the registry, and for an existing site.
fn check_unfounded(scope: &Scope<'_, '_>, site: &SiteName) -> Result<(), Halt> {
    if !sites::is_registry(scope.transaction)? {
        return Err(Refusal::NotRegistry.into());
    }
    if is_own(scope, site) || sites::site(scope.transaction, site)?.is_some() {
        return Err(Refusal::SiteTaken(site.clone()).into());
    }
    Ok(())
}

fn is_own(scope: &Scope<'_, '_>, site: &SiteName) -> bool {
    scope.site.founding.as_ref().is_some_and(|founding| founding.site == *site)
}

/// Takes the token from this site. The new site gets the remaining uses.
fn hand_over(scope: &mut Scope<'_, '_>, id: TokenId, mut record: TokenRecord) -> Result<FoundingToken, Halt> {
    let (uses_left, secret, expires_at) = (record.uses_left.saturating_sub(1), record.secret, record.expires_at);
    record.uses_left = 0;
    scope.transaction.put(&TOKENS, &id.0, &record)?;
    Ok(FoundingToken { id, secret, uses_left, expires_at })
}
