//! Definitions of workflows: stored while a job or a schedule uses them.

use fleet_core::Digest;
use fleet_store::{Content, Error};

use crate::command::Refusal;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs;
use crate::jobs::record::DefinitionUse;
use crate::jobs::tables::{DEFINITION_USES, DEFINITIONS};

/// Counts another use of a definition. The first use stores `content`; later ones do not need it.
pub(crate) fn hold(scope: &mut Scope<'_, '_>, digest: Digest, content: Option<&Content>) -> Result<(), Halt> {
    let uses = jobs::definition_uses(scope.transaction, digest)?;
    if uses == 0 {
        store(scope, digest, content)?;
    }
    Ok(scope.transaction.put(&DEFINITION_USES, &digest, &DefinitionUse { jobs: uses + 1 })?)
}

/// The digest is checked if the bytes are here. For a blob, the node that stored it checked the digest.
fn store(scope: &mut Scope<'_, '_>, digest: Digest, content: Option<&Content>) -> Result<(), Halt> {
    let content = content.ok_or(Refusal::DefinitionMissing(digest))?;
    let found = match content {
        Content::Inline(payload) => Digest::of(payload.as_slice()),
        Content::Blob { digest, .. } => *digest,
    };
    if found != digest {
        return Err(Refusal::DefinitionMismatch(digest).into());
    }
    scope.transaction.put(&DEFINITIONS, &digest, content)?;
    Ok(scope.count_blob(content)?)
}

/// Ends a use of a definition. The last one deletes it.
pub(crate) fn release(scope: &mut Scope<'_, '_>, digest: Digest) -> Result<(), Error> {
    let uses = jobs::definition_uses(scope.transaction, digest)?.saturating_sub(1);
    if uses > 0 {
        return scope.transaction.put(&DEFINITION_USES, &digest, &DefinitionUse { jobs: uses });
    }
    scope.transaction.remove(&DEFINITION_USES, &digest)?;
    match scope.transaction.take(&DEFINITIONS, &digest)? {
        Some(definition) => scope.release_blob(&definition),
        None => Ok(()),
    }
}
