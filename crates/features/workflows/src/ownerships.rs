//! Stores which folder has created which object. `fleetctl apply --prune` deletes only such objects.

use fleet_core::limits::OBJECT_NAME_BYTES_MAX;
use fleet_core::names::is_name;
use fleet_core::{Error, ErrorKind};
use fleet_gateway::ActingClient;
use fleet_operations::workflows::folders::views::ObjectId;
use fleet_protocol::pb::v1;
use fleet_site_access::documents;
use fleet_site_access::documents::{Changes, Document, Stored};
use serde::{Deserialize, Serialize};

use crate::Deployments;

const PAGE_ITEMS: usize = 1_000;
/// A workflow has three names: its namespace, its own, and its version.
const OBJECT_BYTES_MAX: usize = 3 * OBJECT_NAME_BYTES_MAX;

#[derive(Deserialize, Serialize)]
struct Ownership {
    folder: String,
    created_ms: u64,
}

impl Document for Ownership {
    const KIND: &'static str = "ownership";
}

impl Deployments {
    pub(super) async fn list_ownerships(
        &self,
        request: v1::ListOwnershipsRequest,
    ) -> Result<v1::ListOwnershipsResponse, Error> {
        let v1::ListOwnershipsRequest { page, edits_of } = request;
        let reader = self.site.current_reader().await?;
        if !edits_of.is_empty() {
            let term = self.site.group().serving_term();
            let term = term.ok_or_else(|| Error::new(ErrorKind::Unavailable, "count edits: the leader has changed"))?;
            let edits = Some(self.site.edits().counts(&edits_of, term));
            return Ok(v1::ListOwnershipsResponse { edits, ..Default::default() });
        }

        let after = Some(page.as_str()).filter(|page| !page.is_empty());
        let stored = documents::list::<Ownership>(&reader, after, PAGE_ITEMS)?;
        let next = stored.get(PAGE_ITEMS - 1).map(|last| last.name.clone()).unwrap_or_default();

        let message = |one: Stored<Ownership>| v1::Ownership {
            created_ms: one.value.created_ms,
            object: one.name,
            folder: one.value.folder,
        };
        Ok(v1::ListOwnershipsResponse { ownerships: stored.into_iter().map(message).collect(), next, edits: None })
    }

    pub(super) async fn put_ownership(
        &self,
        client: &ActingClient,
        asked: v1::Ownership,
    ) -> Result<v1::Ownership, Error> {
        if client.sender.is_untrusted {
            return Err(Error::new(
                ErrorKind::PermissionDenied,
                "cannot apply a folder: this site does not trust yours",
            ));
        }
        let is_object = ObjectId::from_key(&asked.object).is_some()
            && asked.object.len() <= OBJECT_BYTES_MAX
            && !asked.object.contains(char::is_control);
        if !is_object || !(asked.folder.is_empty() || is_name(&asked.folder)) {
            return Err(Error::new(ErrorKind::InvalidInput, "an ownership needs the names of an object and a folder"));
        }

        let known = documents::get::<Ownership>(&self.site.current_reader().await?, &asked.object)?;
        let mut changes = Changes::default();
        if asked.folder.is_empty() {
            known.iter().for_each(|known| changes.delete(known));
        } else {
            let ownership = Ownership { folder: asked.folder.clone(), created_ms: asked.created_ms };
            changes.put(&asked.object, known.as_ref(), &ownership)?;
        }
        changes.commit(&self.site).await?;
        Ok(asked)
    }
}
