//! Which workflows and deletions of other sites a replica admits. Pure.
//!
//! Invariant: an untrusted site never replaces or deletes a trusted workflow, and adds no unsigned version to its name.

use fleet_core::{Error, SiteName, Timestamp, WorkflowName};
use fleet_store::CatalogKey;

use super::super::row::{Row, hash_of};
use super::super::sums::short;
use super::{EntryId, EntrySummary, Kind, Replica};
use crate::decisions::site_rules::SiteRules;

/// The result of examining a row by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in super::super) enum Claim {
    /// Its signatures are valid. If it has none, it needs none.
    Sound,
    /// It has a wrong signature or name, or it lacks a signature that it needs.
    Unproven,
}

/// How a site regards an entry of a workflow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Regard {
    /// A trusted site has signed it.
    Trusted,
    /// An earlier release has deployed it. It is trusted.
    Unsigned,
    /// Only untrusted sites have signed it.
    Foreign,
    Deleted,
}

/// The rows of a message after the decision.
#[derive(Debug, Default)]
pub(in super::super) struct Admission {
    pub(in super::super) admitted: Vec<Row>,
    pub(in super::super) refused: Vec<EntryId>,
    /// The refused versions that an operator should know about.
    pub(in super::super) names: Vec<WorkflowName>,
    /// The signers of the versions whose deletion was refused. They may confirm it.
    pub(in super::super) witnesses: Vec<SiteName>,
}

impl EntrySummary {
    fn regard(&self, rules: &SiteRules) -> Regard {
        match self.kind {
            Kind::Workflow { .. } if self.signers.is_empty() => Regard::Unsigned,
            Kind::Workflow { .. } if self.signers.iter().any(|site| rules.trusts(site)) => Regard::Trusted,
            Kind::Workflow { .. } => Regard::Foreign,
            Kind::Deleted { .. } | Kind::Revocation => Regard::Deleted,
        }
    }

    /// Whether it is a workflow that a site with these `rules` trusts.
    pub(in super::super) fn is_trusted(&self, rules: &SiteRules) -> bool {
        matches!(self.regard(rules), Regard::Trusted | Regard::Unsigned)
    }
}

impl Replica {
    /// Decides about the `rows` that the site `source` has sent.
    pub(in super::super) fn admit(
        &self,
        (rules, source): (&SiteRules, &SiteName),
        rows: Vec<(Row, Claim)>,
        now: Timestamp,
    ) -> Result<Admission, Error> {
        let mut admission = Admission::default();
        for (row, claim) in rows {
            let CatalogKey::Workflow(name) = &row.0 else {
                admission.admitted.push(row);
                continue;
            };
            let (head, known) = (EntrySummary::of(&row)?, self.head(&row.0));
            let (new, here) = (head.regard(rules), known.map(|known| known.regard(rules)));
            let is_older = known.is_some_and(|known| known.rank() >= head.rank());
            let is_protected = known.is_some_and(|known| known.is_trusted(rules));
            // Otherwise a site could first take over the workflow of a third one, and then delete it.
            let has_all_signers =
                known.is_none_or(|known| known.signers.iter().all(|site| head.signers.contains(site)));
            // No signature covers the notes about the author.
            let has_same_author =
                known.is_none_or(|known| (known.is_of_team, known.is_recent) == (head.is_of_team, head.is_recent));
            let is_allowed = match new {
                Regard::Foreign => claim == Claim::Sound && !is_protected && (has_all_signers || rules.trusts(source)),
                _ if rules.trusts(source) => true,
                // A signature covers no stamp, so only a trusted site may bring back a deleted or replaced version.
                Regard::Trusted => claim == Claim::Sound && (here.is_none() || (is_protected && has_same_author)),
                Regard::Unsigned => claim == Claim::Sound && here.is_none() && !self.has_version(name),
                // Sites that trust this one believe its deletions, so a site may delete only its own workflows.
                Regard::Deleted => {
                    !is_protected && known.is_some_and(|known| known.is_deletion() || known.signers == [source.clone()])
                }
            };
            if is_older && is_allowed && (new, here) == (Regard::Trusted, Some(Regard::Foreign)) {
                // An untrusted site must not keep a version by a later stamp.
                admission.admitted.push(self.row(row.0, row.1.content, row.1.signed_by, now));
            } else if is_older || is_allowed {
                admission.admitted.push(row);
            } else {
                admission.refused.push((hash_of(&row.0), short(head.digest)));
                let deleted = known.filter(|_| new == Regard::Deleted);
                admission.witnesses.extend(deleted.iter().flat_map(|known| known.signers.iter().cloned()));
                admission.names.extend((here.is_some() || new != Regard::Deleted).then(|| name.clone()));
            }
        }
        Ok(admission)
    }

    /// Whether some version of the workflow `name` is deployed.
    fn has_version(&self, name: &WorkflowName) -> bool {
        let first = CatalogKey::Workflow(WorkflowName { version: String::new(), ..name.clone() });
        let is_version = |key: &CatalogKey| matches!(key, CatalogKey::Workflow(other) if other.namespace == name.namespace && other.name == name.name);
        self.heads.range(first..).take_while(|(key, _)| is_version(key)).any(|(_, head)| !head.is_deletion())
    }
}
