//! The signatures of the sites that deployed a workflow. Pure.
//!
//! They follow the compressed file in its entry. Earlier releases refuse other signed workflows, but ignore bytes after the
//! file, and store and forward them unchanged. The form: file, signatures (postcard), their length (4 bytes), [`MARK`].
//!
//! An *adopted* workflow has [`ADOPTED`] between its file and its signatures: see `adoption`. One that a caller with
//! a scope has deployed has [`OF_TEAM`] there. Before both, a release after 0.5.0 writes [`RECENT`].

use fleet_core::{Digest, Error, ErrorKind, SiteName};
use fleet_store::{CatalogContent, CatalogKey, Payload};
use serde::{Deserialize, Serialize};

/// The last bytes of a signed file. No text contains them, and the last one is the version of the form.
const MARK: &[u8] = b"\xff\xfesigned\x01";
/// Follows the file of an adopted workflow.
const ADOPTED: &[u8] = b"\xff\xfeadopted";
/// Follows the file of a team.
const OF_TEAM: &[u8] = b"\xff\xfeteam";
/// Follows a file whose author expects strict evaluation.
const RECENT: &[u8] = b"\xff\xferecent";
/// Most signatures of an entry. Further ones replace the oldest.
const SIGNATURES_MAX: usize = 32;

/// The statement of a site that it has deployed a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Signature {
    pub(super) site: SiteName,
    /// The signature of one of its nodes, with the node's certificates.
    pub(super) proof: Payload,
}

/// The bytes that `site` signs for the file with `digest` under `key`.
pub(super) fn signed_bytes(key: &CatalogKey, digest: Digest, site: &SiteName) -> Vec<u8> {
    [b"fleet workflow 1\0".as_slice(), &key.to_bytes(), &digest.0, site.as_str().as_bytes()].concat()
}

/// The bytes of `content` before its signatures, and the encoded signatures.
fn split(content: &CatalogContent) -> Option<(&[u8], &[u8])> {
    let CatalogContent::Workflow { deflated, .. } = content else { return None };
    let (rest, length) = deflated.as_slice().strip_suffix(MARK)?.split_last_chunk::<4>()?;
    rest.split_at_checked(rest.len().checked_sub(u32::from_be_bytes(*length) as usize)?)
}

/// The signatures of `content`. Malformed ones count as none.
pub(super) fn read(content: &CatalogContent) -> Vec<Signature> {
    let signatures = split(content).and_then(|(_, encoded)| postcard::from_bytes::<Vec<Signature>>(encoded).ok());
    signatures.filter(|signatures| signatures.len() <= SIGNATURES_MAX).unwrap_or_default()
}

/// Whether `content` was signed by an adoption, and not by a deployment.
pub(super) fn is_adopted(content: &CatalogContent) -> bool {
    split(content).is_some_and(|(file, _)| file.ends_with(ADOPTED))
}

/// The unsigned workflow `content` with the note of an adoption.
pub(super) fn note_adoption(content: CatalogContent) -> CatalogContent {
    with_note(content, ADOPTED)
}

/// Whether a caller with a scope has deployed `content`.
pub(super) fn is_of_team(content: &CatalogContent) -> bool {
    split(content).is_some_and(|(file, _)| file.ends_with(OF_TEAM))
}

/// The unsigned workflow `content` with the note that a caller with a scope deploys it.
pub(super) fn note_team(content: CatalogContent) -> CatalogContent {
    with_note(content, OF_TEAM)
}

/// Whether a release after 0.5.0 has first deployed `content`.
pub(super) fn is_recent(content: &CatalogContent) -> bool {
    let CatalogContent::Workflow { deflated, .. } = content else { return false };
    let file = split(content).map_or(deflated.as_slice(), |(file, _)| file);
    [ADOPTED, OF_TEAM].iter().fold(file, |file, note| file.strip_suffix(*note).unwrap_or(file)).ends_with(RECENT)
}

/// The unsigned workflow `content` with the note that this release deploys it first.
pub(super) fn note_recent(content: CatalogContent) -> CatalogContent {
    with_note(content, RECENT)
}

fn with_note(mut content: CatalogContent, note: &[u8]) -> CatalogContent {
    if let CatalogContent::Workflow { deflated, .. } = &mut content {
        *deflated = Payload::from([deflated.as_slice(), note].concat());
    }
    content
}

/// The sites that `content` names as its signers.
pub(super) fn signers(content: &CatalogContent) -> Vec<SiteName> {
    read(content).into_iter().map(|signature| signature.site).collect()
}

/// The unsigned workflow `content` with `signatures`.
pub(super) fn append(content: CatalogContent, signatures: &[Signature]) -> Result<CatalogContent, Error> {
    let failed = || Error::new(ErrorKind::Internal, "add signatures to a workflow");
    let CatalogContent::Workflow { digest, file_bytes, deflated } = content else { return Err(failed()) };
    let latest = &signatures[signatures.len().saturating_sub(SIGNATURES_MAX)..];
    let encoded = postcard::to_vec(latest).map_err(|source| failed().with_source(source))?;
    let length = u32::try_from(encoded.len()).map_err(|source| failed().with_source(source))?;
    let deflated = Payload::from([deflated.as_slice(), &encoded, &length.to_be_bytes(), MARK].concat());
    Ok(CatalogContent::Workflow { digest, file_bytes, deflated })
}
