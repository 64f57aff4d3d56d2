//! Signs the workflows that releases up to 0.3.0 have deployed without a signature.
//!
//! All sites trust such a workflow, because nobody knows its author. The first site *adopts* it: it signs the file once, so that the
//! workflow stays trusted by the ordinary rule. The entry notes the adoption, and `report security` lists the workflow until
//! somebody deploys it again.
//!
//! Only the first site adopts. By default, no site trusts the signature of another branch, so that would take the secrets away
//! from the workflow at each site that receives it first.

use fleet_core::Error;
use fleet_store::{CatalogContent, CatalogKey};

use super::{Catalog, signatures};

impl Catalog {
    /// Adopts the unsigned workflows, if this is the first site. Returns their number.
    ///
    /// # Errors
    /// If the store or signing failed.
    pub async fn adopt_unsigned(&self) -> Result<usize, Error> {
        let Some(trust) = self.trust.as_ref().filter(|trust| trust.rules.own == trust.rules.first) else {
            return Ok(0);
        };
        let without_author = self.workflows(None).into_iter().filter(|row| row.sites.is_empty());

        let mut adopted = Vec::new();
        for key in without_author.map(|row| CatalogKey::Workflow(row.name)) {
            let Some(mut entry) = self.load(&key)? else { continue };
            if let CatalogContent::Workflow { digest, .. } = entry.content
                && !signatures::is_adopted(&entry.content)
            {
                entry.content = trust.sign(&key, (signatures::note_adoption(entry.content), digest), None)?;
                adopted.push((key, entry));
            }
        }

        self.change(|replica, _| {
            let change = replica.plan_adoption(adopted)?;
            let count = change.put.len();
            Ok((change, count))
        })
        .await
    }
}
