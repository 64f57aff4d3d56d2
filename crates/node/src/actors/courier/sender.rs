//! Sends one batch to another site and commits the reply, then sends the blobs that are missing there. It may be
//! interrupted anywhere: everything not committed here is sent again.

use std::collections::BTreeMap;
use std::sync::Arc;

use fleet_core::limits::CHUNK_BYTES;
use fleet_core::{BootInstant, Digest, Error, ErrorKind};
use fleet_model::moves::command::Moving;
use fleet_model::moves::record::{PeerSite, Serial};
use fleet_store::{Content, Payload};
use futures_util::future::join_all;
use metrics::{Gauge, counter, gauge};

use super::batch::{ComposedBatch, Requests, compose};
use super::lane_schedule::{BatchResult, JITTER_MAX};
use super::peer_schedule::PeerSchedule;
use super::scan_position::ScanPosition;
use super::wire::{CourierRequest, CourierResponse, Part, decode, encode};
use crate::decisions::routing::fit_to_release;
use crate::ports::{Group, SiteTopic, Sites};

/// Most blobs sent after one batch; the others are requested again.
const BLOBS_PER_BATCH_MAX: usize = 16;
/// Most parts sent of one blob at once: every chunk of the largest blob, twice.
const PARTS_MAX: usize = 64;

/// Sends batches to other sites.
#[derive(Clone)]
pub struct BatchSender {
    /// This site's group.
    pub group: Arc<dyn Group>,
    /// Access to the other sites.
    pub sites: Arc<dyn Sites>,
    /// This site.
    pub own: PeerSite,
}

impl BatchSender {
    /// The next due batch for `peer`, which counts as in flight from then on. `peer` has received `watermark`.
    pub fn next(
        &self,
        peer: &PeerSite,
        schedule: &mut PeerSchedule,
        watermark: Serial,
        now: BootInstant,
    ) -> Option<ComposedBatch> {
        while let Some(position) = schedule.begin(now) {
            match self.compose(peer, position) {
                Ok(pending_batch) => {
                    schedule.composed(pending_batch.position, pending_batch.has_more);
                    if !pending_batch.is_empty_for(watermark) {
                        return Some(pending_batch);
                    }
                    schedule.ended(position.lane, now, BatchResult::Nothing, 0);
                }
                Err(error) => {
                    tracing::warn!(
                        site = %peer.site, error = %fleet_core::error::chain(&error),
                        "cannot compose a courier batch"
                    );
                    schedule.ended(position.lane, now, BatchResult::Failed, JITTER_MAX);
                }
            }
        }
        None
    }

    fn compose(&self, peer: &PeerSite, position: ScanPosition) -> Result<ComposedBatch, Error> {
        let reader = self.group.reader()?;
        let mut composed = compose(&reader, &self.own, peer.group, position).map_err(|source| {
            Error::new(source.kind(), format!("compose a batch for site {}", peer.site)).with_source(source)
        })?;
        let known = Arc::clone(&self.sites.known().borrow());
        if let Some(site) = known.get(&peer.site) {
            composed.batch.moves.iter_mut().for_each(|moved| fit_to_release(&mut moved.submission.spec, &site.robots));
        }
        Ok(composed)
    }

    /// Sends a batch to `peer`. Returns the result and the watermark that `peer` has received.
    pub async fn send(&self, peer: &PeerSite, pending_batch: ComposedBatch) -> Result<(BatchResult, Serial), Error> {
        let (batch, blobs) = (pending_batch.batch, pending_batch.blobs);
        let (watermark, is_empty_for) = (batch.watermark, batch.is_empty());
        let _in_flight = InFlight::begin(peer, batch.moves.len());
        let requested = Requests::of(&batch);
        let mut batch = Box::new(batch);
        batch.detach_principals()?;
        let answer = self.ask(peer, &CourierRequest::Batch(batch)).await?;
        let CourierResponse::Batch(mut reply) = answer else { return Err(unexpected_response(peer)) };
        let missing_blobs = std::mem::take(&mut reply.missing_blobs);
        let has_settled = self.commit(requested.commands(reply, peer.group)).await?;
        let has_sent_blobs = self.send_blobs(peer, &missing_blobs, &blobs).await?;
        let result = match (has_settled, has_sent_blobs, is_empty_for) {
            (true, _, _) => BatchResult::Progress,
            (false, true, _) => BatchResult::BlobsSent,
            (false, false, true) => BatchResult::Nothing,
            (false, false, false) => BatchResult::Deferred,
        };
        Ok((result, watermark))
    }

    async fn ask(&self, peer: &PeerSite, ask: &CourierRequest) -> Result<CourierResponse, Error> {
        let message = encode(ask)?;
        let bytes = message.as_slice().len() as u64;
        let answer = self.sites.ask(peer.site.clone(), SiteTopic::Courier, message).await?;
        counter!("fleet_courier_sent_bytes_total", "site" => peer.site.to_string()).increment(bytes);
        decode(&answer)
    }

    /// Commits all of `moving` in few log entries. Returns whether any was accepted. A rejected command stems from a
    /// late reply, because the state is newer.
    async fn commit(&self, moving: Vec<Moving>) -> Result<bool, Error> {
        let proposed = join_all(moving.into_iter().map(|moving| self.group.propose(moving.into()))).await;
        let mut has_settled = false;
        for outcome in proposed {
            match outcome?.accepted() {
                // Also without a change: a report may have settled the move before.
                Ok(_) => has_settled = true,
                Err(refusal) => tracing::debug!(%refusal, "late reply of another site"),
            }
        }
        Ok(has_settled)
    }

    /// Sends those of `missing_blobs` that the batch references. Returns whether any was sent.
    async fn send_blobs(
        &self,
        peer: &PeerSite,
        missing_blobs: &[Digest],
        referenced: &BTreeMap<Digest, u64>,
    ) -> Result<bool, Error> {
        let mut has_sent_blobs = false;
        let wanted = missing_blobs.iter().filter_map(|digest| referenced.get(digest).map(|length| (*digest, *length)));
        for (digest, length) in wanted.take(BLOBS_PER_BATCH_MAX) {
            let content = match self.group.read_content(Content::Blob { digest, length }).await {
                Ok(content) => content,
                Err(error) => {
                    let error = fleet_core::error::chain(&error);
                    tracing::warn!(%digest, site = %peer.site, error, "cannot read a blob for another site");
                    continue;
                }
            };
            has_sent_blobs |= self.send_blob(peer, digest, &content).await?;
        }
        Ok(has_sent_blobs)
    }

    /// Sends the rest of a blob. Returns whether the other site has the whole blob.
    async fn send_blob(&self, peer: &PeerSite, digest: Digest, content: &Payload) -> Result<bool, Error> {
        let length = content.0.len();
        let mut offset = 0;
        for _ in 0..PARTS_MAX {
            let bytes = Payload(content.0.slice(offset..(offset + CHUNK_BYTES).min(length)));
            let part = Part { digest, length: length as u64, offset: offset as u64, bytes };
            let CourierResponse::Part { have } = self.ask(peer, &CourierRequest::Part(part)).await? else {
                return Err(unexpected_response(peer));
            };
            offset =
                usize::try_from(have).ok().filter(|have| *have <= length).ok_or_else(|| unexpected_response(peer))?;
            if offset == length {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Counts a batch and its moves as in flight until dropped.
struct InFlight {
    batches: Gauge,
    moves: (Gauge, f64),
}

impl InFlight {
    fn begin(peer: &PeerSite, moves: usize) -> Self {
        let site = peer.site.to_string();
        let batches = gauge!("fleet_courier_letters_under_way", "site" => site.clone());
        let moves = (gauge!("fleet_courier_moves_under_way", "site" => site), moves as f64);
        batches.increment(1.0);
        moves.0.increment(moves.1);
        Self { batches, moves }
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.batches.decrement(1.0);
        self.moves.0.decrement(self.moves.1);
    }
}

fn unexpected_response(peer: &PeerSite) -> Error {
    Error::new(ErrorKind::Internal, format!("read the response of site {}: unexpected response", peer.site))
}
