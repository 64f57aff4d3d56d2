//! Unknown groups: jobs were exchanged with them over a direct link while the registry was unreachable, so this site
//! never recorded them. If such a site is removed, the catalog lists only revoked certificates, and this site does not
//! know theirs. It therefore requests from the registry which of these groups were removed.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::encoding::Format;
use fleet_core::{Error, ErrorKind, GroupId, SiteName};
use fleet_model::moves::record::PeerSite;
use fleet_model::{moves, sites};
use fleet_node::ports::{SiteServer, SiteTopic, Sites};
use fleet_site_access::{Site, read_failed};
use fleet_store::{Payload, StateReader};
use futures_util::future::{BoxFuture, ready};

use super::removed_sites::expel;

/// Version of the messages' format, their first byte; other messages to the registry use other values. Request and
/// response are lists of groups.
pub(crate) const VERSION: u8 = 3;
const FORMAT: Format = Format::extensible("a list of groups", VERSION);
/// Interval of requests while there are unknown groups.
const ASK_EVERY: Duration = Duration::from_secs(60);
/// Most groups in one request.
const ASKED_MAX: usize = 256;

/// Sends requests about unknown groups, and serves them at the registry. A cheap handle.
#[derive(Clone)]
pub(crate) struct Strangers {
    site: Site,
    first_site: SiteName,
}

impl Strangers {
    /// The handle for `site` in a fleet whose registry is kept at `first_site`.
    pub(crate) fn new(site: Site, first_site: SiteName) -> Self {
        Self { site, first_site }
    }

    /// Sends requests as long as the node runs; only on the leader, and only over a link.
    pub(crate) async fn run(self, links: Arc<dyn Sites>) {
        let known = links.known();
        loop {
            tokio::time::sleep(ASK_EVERY).await;
            let is_linked = known.borrow().get(&self.first_site).is_some_and(|site| site.is_linked);
            if is_linked
                && self.site.group().serving_term().is_some()
                && let Err(error) = self.ask(links.as_ref()).await
            {
                tracing::debug!(
                    error = fleet_core::error::chain(&error),
                    "unknown groups were not checked for removal"
                );
            }
        }
    }

    /// Removes the unknown groups that the registry reports as removed, except those with a link: the link has just
    /// proved that their authority is valid, and any node of the first site may respond for the registry.
    ///
    /// # Errors
    /// If the registry or the store fails, or the group does not commit the change.
    pub(crate) async fn ask(&self, links: &dyn Sites) -> Result<(), Error> {
        let strangers = strangers(&self.site.reader()?)?;
        if strangers.is_empty() {
            return Ok(());
        }
        let question = encode(strangers.iter().map(|stranger| stranger.group))?;
        let removed = decode(&links.ask(self.first_site.clone(), SiteTopic::Registry, question).await?)?;
        let known = links.known().borrow().clone();
        let is_linked = |stranger: &PeerSite| {
            known.get(&stranger.site).is_some_and(|known| known.is_neighbour() && known.group == stranger.group)
        };
        for stranger in strangers.iter().filter(|other| removed.contains(&other.group) && !is_linked(other)) {
            expel(&self.site, stranger).await?;
        }
        Ok(())
    }

    /// The groups in `question` that this site knows to be removed.
    fn removed_of(&self, question: &Payload) -> Result<Payload, Error> {
        let state = self.site.reader()?;
        let mut removed = Vec::new();
        for group in decode(question)? {
            removed.extend(sites::removed(&state, group).map_err(read_failed)?.map(|_| group));
        }
        encode(removed.into_iter())
    }
}

impl SiteServer for Strangers {
    fn answer(&self, _: SiteName, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        Box::pin(ready(self.removed_of(&message)))
    }
}

/// The groups that exchanged jobs with this one and are neither recorded nor known to be removed.
fn strangers(state: &StateReader) -> Result<Vec<PeerSite>, Error> {
    let noted = sites::sites(state).map_err(read_failed)?.into_iter().map(|(_, record)| record.group);
    let removed = sites::all_removed(state).map_err(read_failed)?.into_iter().map(|(group, _)| group);
    let known: BTreeSet<GroupId> = noted.chain(removed).collect();
    let peers = moves::peers(state).map_err(read_failed)?.into_iter().filter(|(group, _)| !known.contains(group));
    Ok(peers.map(|(group, peer)| PeerSite { group, site: peer.site }).take(ASKED_MAX).collect())
}

fn encode(groups: impl Iterator<Item = GroupId>) -> Result<Payload, Error> {
    Ok(Payload::from(FORMAT.encode(&groups.collect::<Vec<_>>())?))
}

fn decode(message: &Payload) -> Result<Vec<GroupId>, Error> {
    let refused = || Error::new(ErrorKind::InvalidInput, "read the removed groups of the fleet");
    let groups: Vec<GroupId> = FORMAT.decode(message.as_slice()).map_err(|source| refused().with_source(source))?;
    if groups.len() > ASKED_MAX { Err(refused()) } else { Ok(groups) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_is_3_and_further_bytes_are_ignored() {
        assert_eq!(encode(std::iter::empty()).unwrap().as_slice(), [3, 0]);
        assert!(decode(&Payload::from(vec![3, 0, 7])).unwrap().is_empty());
        assert_eq!(decode(&Payload::from(vec![1, 0])).unwrap_err().kind, ErrorKind::InvalidInput);
    }
}
