//! The leader's responses to couriers of other sites. A response contains only committed results.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::limits::COURIER_BATCH_ITEMS_MAX;
use fleet_core::{Error, ErrorKind, SiteName};
use fleet_model::command::Outcome;
use fleet_model::jobs::record::JobPrincipal;
use fleet_model::moves::command::Moving;
use fleet_model::moves::record::{PeerSite, Serial};
use fleet_model::{jobs, moves, since};
use fleet_store::Payload;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, try_join4};
use parking_lot::{Mutex, MutexGuard};

use super::admission::{Admission, FindAuthor};
use super::incoming_blobs::{BlobProgress, IncomingBlobs};
use super::receiver::{BatchReceiver, may_accept};
use super::wire::{BatchReply, CourierBatch, CourierRequest, CourierResponse, Part, decode, encode};
use crate::decisions::placement::RobotView;
use crate::decisions::routing::own_robots;
use crate::decisions::site_rules::SiteRules;
use crate::ports::{Group, SiteServer, Sites};

/// Most log entries for deleting settled moves per batch.
const DELETIONS_MAX: usize = 64;
/// Retry delay for a site that contacted a node which is not ready.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Handles requests of other sites' couriers. Cheap to clone.
#[derive(Clone)]
pub struct CourierServer {
    group: Arc<dyn Group>,
    sites: Arc<dyn Sites>,
    incoming_blobs: Arc<Mutex<IncomingBlobs>>,
    admission: Arc<Admission>,
}

impl fmt::Debug for CourierServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CourierServer").finish_non_exhaustive()
    }
}

impl SiteServer for CourierServer {
    fn answer(&self, from: SiteName, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        let server = self.clone();
        async move {
            let answer = match decode(&message)? {
                CourierRequest::Batch(batch) => CourierResponse::Batch(server.process(from, *batch).await?),
                CourierRequest::Part(part) => CourierResponse::Part { have: server.receive_part(part).await? },
            };
            encode(&answer)
        }
        .boxed()
    }
}

impl CourierServer {
    /// A server for `group`; `sites` provides the known sites.
    pub fn new(group: Arc<dyn Group>, sites: Arc<dyn Sites>) -> Self {
        Self { group, sites, incoming_blobs: Arc::default(), admission: Arc::default() }
    }

    /// The same with the site's `rules` for other sites. `find_author` knows the deployed workflows.
    #[must_use]
    pub fn with_rules(self, rules: SiteRules, find_author: Arc<FindAuthor>) -> Self {
        Self { admission: Arc::new(Admission { rules, find_author: Some(find_author) }), ..self }
    }

    fn incoming_blobs(&self) -> MutexGuard<'_, IncomingBlobs> {
        self.incoming_blobs.lock()
    }

    async fn receive_part(&self, part: Part) -> Result<u64, Error> {
        let progress = self.incoming_blobs().take(&part);
        match progress {
            BlobProgress::More(have) => Ok(have),
            BlobProgress::Known => Ok(part.length),
            BlobProgress::Complete(content) => {
                self.group.put_content(Payload::from(content)).await?;
                self.incoming_blobs().mark_complete(part.digest);
                Ok(part.length)
            }
            BlobProgress::Invalid => {
                let message = format!("receive blob {}: it is too large or has another digest", part.digest);
                Err(Error::new(ErrorKind::InvalidInput, message))
            }
        }
    }

    /// Processes a batch of site `from` as far as possible.
    async fn process(&self, from: SiteName, mut batch: CourierBatch) -> Result<BatchReply, Error> {
        let (source, robots) = self.check(from, &batch)?;
        let records_teams = read_state(jobs::site(&self.group.reader()?))?.gate >= since::GRANTS;
        batch.attach_principals(|named| {
            let named = named.map(|named| JobPrincipal {
                is_of_team: named.is_of_team && records_teams,
                has_recent_author: named.has_recent_author && records_teams,
                ..named
            });
            self.admission.rules.principal(&source.site, named)
        })?;
        let passed = read_state(moves::peer(&self.group.reader()?, source.group))?.map(|peer| peer.passed);
        let receiver = BatchReceiver {
            group: Arc::clone(&self.group),
            incoming_blobs: Arc::clone(&self.incoming_blobs),
            source: source.clone(),
            passed: passed.unwrap_or_default(),
            robots,
            admission: Arc::clone(&self.admission),
            definitions: batch.definitions.into_iter().collect(),
        };
        // These run concurrently, so that their proposals share few log entries. Only recalls come first: a source that
        // lost the reply may send a recalled job again.
        let moved = async {
            let recalled = receiver.recall(&batch.recalls).await;
            let mut moves = batch.moves;
            moves.retain(|moved| may_accept(moved.number, receiver.passed, &batch.recalls, &recalled));
            let accepted = receiver.accept(moves).await?;
            Ok(BatchReply { verdicts: [recalled, accepted.verdicts].concat(), ..accepted })
        };
        let ((), moved, cancelled, acknowledged) = try_join4(
            self.delete_settled(&source, passed, batch.watermark),
            moved,
            receiver.stop(&batch.cancels),
            receiver.store_reports(batch.reports),
        )
        .await?;
        let missing_blobs = [moved.missing_blobs, acknowledged.missing_blobs].concat();
        let mut reply =
            BatchReply { verdicts: moved.verdicts, cancelled, acknowledged: acknowledged.acknowledged, missing_blobs };
        reply.missing_blobs.sort_unstable();
        reply.missing_blobs.dedup();
        Ok(reply)
    }

    /// Checks that the batch is for this group and from the known group of `from`, and that this node may respond.
    fn check(&self, from: SiteName, batch: &CourierBatch) -> Result<(PeerSite, Vec<RobotView>), Error> {
        let refused = |kind, why: &str| Error::new(kind, format!("process a batch of site {from}: {why}"));
        if self.group.leader_status().borrow().serving.is_none() {
            let message = "this node does not lead its site";
            return Err(refused(ErrorKind::Unavailable, message).with_retry_after(RETRY_AFTER));
        }
        let reader = self.group.reader()?;
        let site = read_state(jobs::site(&reader))?;
        if site.founding.as_ref().is_none_or(|founding| founding.group != batch.to) {
            return Err(refused(ErrorKind::FailedPrecondition, "it is for a former group of this site's name"));
        }
        if self.sites.known().borrow().get(&from).is_none_or(|known| known.group != batch.from) {
            return Err(refused(ErrorKind::PermissionDenied, "its group does not match the known group of that site"));
        }
        let items = batch.moves.len().max(batch.recalls.len()).max(batch.cancels.len()).max(batch.reports.len());
        if items > COURIER_BATCH_ITEMS_MAX {
            return Err(refused(ErrorKind::InvalidInput, "it has too many items"));
        }
        Ok((PeerSite { group: batch.from, site: from }, read_state(own_robots(&reader))?))
    }

    /// Deletes the moves that the source has settled; those before `passed` are deleted already.
    async fn delete_settled(&self, source: &PeerSite, passed: Option<Serial>, watermark: Serial) -> Result<(), Error> {
        if passed.is_none_or(|passed| watermark <= passed) {
            return Ok(());
        }
        for _ in 0..DELETIONS_MAX {
            let outcome = self.group.propose(Moving::Pass { source: source.clone(), watermark }.into()).await?;
            if !matches!(outcome, Outcome::Forgotten { more: true, .. }) {
                return Ok(());
            }
        }
        Ok(())
    }
}

/// Maps a store error to one for the other site.
pub(super) fn read_state<T>(result: Result<T, fleet_store::Error>) -> Result<T, Error> {
    result.map_err(|source| Error::new(source.kind(), "read the state for another site").with_source(source))
}
