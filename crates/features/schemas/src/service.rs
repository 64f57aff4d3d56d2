//! The gRPC service. The leader writes, and reads for all, so that a publisher finds its version at every node.

use std::sync::Arc;

use fleet_core::{Clock, Error, ErrorKind, SystemClock};
use fleet_gateway::Gateway;
use fleet_gateway::route::at_leader;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::schemas_rpc;
use fleet_site_access::documents::{Changes, Stored};
use fleet_site_access::{Site, documents, not_found};
use fleet_store::StateReader;
use tokio::sync::Mutex;

use crate::stored::{Content, Contract, key};

/// Most versions of all contracts of a site. Their list must fit into a message.
const VERSIONS_MAX: usize = 1_500;
/// Documents per read.
const PAGE_ROWS: usize = 16;

/// The contracts of a site. A cheap handle.
#[derive(Clone)]
struct Schemas {
    site: Site,
    /// Held from the comparison of a new version to its commit.
    writing: Arc<Mutex<()>>,
}

/// The versions of the contract `name`, or of all if it is empty, by name and then by version.
fn versions(state: &StateReader, name: &str) -> Result<Vec<Stored<Contract>>, Error> {
    let mut found: Vec<Stored<Contract>> = Vec::new();
    let first = if name.is_empty() { String::new() } else { key(name, "") };
    loop {
        let page = documents::list::<Contract>(state, Some(found.last().map_or(&first, |last| &last.name)), PAGE_ROWS)?;
        let before = found.len();
        found.extend(page.into_iter().take_while(|one| one.name.starts_with(&first)));
        if found.len() < before + PAGE_ROWS {
            found.sort_by_cached_key(|one| (one.content.name.clone(), one.content.number()));
            return Ok(found);
        }
    }
}

fn missing(name: &str, version: &str) -> Error {
    not_found("contract", fleet_core::text::cut(format!("{name} {version}").trim(), 200))
        .with_next_step("Run `fleetctl contracts list`.")
}

impl Schemas {
    /// The contracts of `site`.
    fn new(site: Site) -> Self {
        Self { site, writing: Arc::default() }
    }

    async fn publish(&self, asked: v1::PublishContractRequest) -> Result<v1::Contract, Error> {
        let (content, _writing) = (Content::of(&asked)?, self.writing.lock().await);
        let (state, name) = (self.site.current_reader().await?, key(&asked.name, &asked.version));
        if let Some(known) = documents::get::<Contract>(&state, &name)? {
            if !asked.request_id.is_empty() && known.request_id == asked.request_id {
                return Ok(known.message(known.changed_at.0, true));
            }
            return Err(Error::new(
                ErrorKind::Conflict,
                format!("contract {} already has version {}", asked.name, asked.version),
            )
            .with_next_step("A version never changes. Publish a higher one."));
        }
        if documents::count::<Contract>(&state)? >= VERSIONS_MAX {
            return Err(Error::new(
                ErrorKind::FailedPrecondition,
                format!("a site has at most {VERSIONS_MAX} versions of contracts"),
            )
            .with_next_step("Delete old ones with `fleetctl contracts delete`."));
        }
        let is_dry_run = asked.is_dry_run;
        let comparing =
            tokio::task::spawn_blocking(move || Contract::new(content, &asked, &versions(&state, &asked.name)?));
        let contract = comparing
            .await
            .map_err(|source| Error::new(ErrorKind::Internal, "check a schema").with_source(source))??;
        let mut changes = Changes::default();
        changes.put(&name, None, &contract)?;
        if !is_dry_run {
            changes.commit(&self.site).await?;
        }
        let stored = documents::get::<Contract>(&self.site.reader()?, &name)?;
        Ok(contract.message(stored.map_or_else(|| SystemClock.now(), |stored| stored.changed_at).0, true))
    }

    async fn list(
        &self,
        v1::ListContractsRequest { name, version }: v1::ListContractsRequest,
    ) -> Result<v1::ListContractsResponse, Error> {
        let mut found = versions(&self.site.current_reader().await?, &name)?;
        match version.as_str() {
            "" => {}
            "latest" => {
                let release = found.iter().rposition(|one| one.content.number().pre.is_empty());
                found = Vec::from_iter(release.or(found.len().checked_sub(1)).map(|index| found.swap_remove(index)));
            }
            _ => found.retain(|one| one.content.version == version),
        }
        if name.is_empty() && !version.is_empty() || !name.is_empty() && found.is_empty() {
            return Err(missing(&name, &version));
        }
        Ok(v1::ListContractsResponse {
            contracts: found.iter().map(|one| one.message(one.changed_at.0, !version.is_empty())).collect(),
        })
    }

    async fn delete(
        &self,
        v1::DeleteContractRequest { name, version }: v1::DeleteContractRequest,
    ) -> Result<v1::Contract, Error> {
        let _writing = self.writing.lock().await;
        let known = documents::get::<Contract>(&self.site.current_reader().await?, &key(&name, &version))?;
        let (known, mut changes) = (known.ok_or_else(|| missing(&name, &version))?, Changes::default());
        changes.delete(&known);
        changes.commit(&self.site).await?;
        Ok(known.message(known.changed_at.0, true))
    }
}

/// Serves the contracts of `site`.
pub fn install(gateway: &mut Gateway, site: Site) {
    gateway
        .feature(Arc::new(Schemas::new(site)))
        .add(at_leader(schemas_rpc::PUBLISH_CONTRACT, Schemas::publish).for_trusted_sites("contracts"))
        .add(at_leader(schemas_rpc::LIST_CONTRACTS, Schemas::list))
        .add(at_leader(schemas_rpc::DELETE_CONTRACT, Schemas::delete).for_trusted_sites("contracts"));
}

#[cfg(test)]
mod tests;
