//! Sends the entries of this node to the leader, and saves those that have to wait.

use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::client::until_led;
use fleet_protocol::pb::peer;
use fleet_protocol::status::error_of;
use fleet_site_access::{Purpose, Site, read_failed};
use futures_util::future::{BoxFuture, FutureExt, OptionFuture};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, MissedTickBehavior};

use super::backlog::{Backlog, Batch};
use super::counted::Counted;
use super::{BATCH_MAX, FORMAT, Note, STORED_WITHIN, copy_to_file, keep};

/// The row of the node's store that has the saved backlog.
const ROW: &str = "audit-backlog";
/// The row that is not empty while counts may exist only in memory.
const COUNTING_ROW: &str = "audit-counting";
/// How long a stopping node tries to deliver its last entries.
const LAST_DELIVERY: Duration = Duration::from_millis(500);
/// Interval at which counted calls are stored.
const COUNTED_EVERY: Duration = Duration::from_secs(1);
/// How long a batch is repeated before the next attempt is logged.
const SEND_RETRY_MAX: Duration = Duration::from_secs(30);
/// The pause after such an attempt.
const PAUSE: Duration = Duration::from_secs(1);

/// Sends the `notes` and the `counted` calls. When `closing` changes, it saves what it cannot deliver at once, and ends.
pub(super) async fn run(
    site: Site,
    mut notes: mpsc::Receiver<Note>,
    counted: Counted,
    mut closing: watch::Receiver<bool>,
) {
    let mut backlog = restore(&site, &counted).await;
    warn_about_lost_counts(&site);
    if let Err(error) = site.store().put_meta(COUNTING_ROW, vec![1]).await {
        tracing::warn!(error = %chain(&error), "the next start cannot tell whether the audit log has all counted calls");
    }

    send_until(&site, &mut backlog, &mut notes, &counted, &mut closing).await;

    notes.close();
    while let Some(note) = notes.recv().await {
        add(note, &mut backlog, &counted);
    }
    backlog.hold_counts(counted.entries());
    backlog.save_all_at(Instant::now());
    if save(&site, &mut backlog).await
        && let Err(error) = site.store().put_meta(COUNTING_ROW, Vec::new()).await
    {
        tracing::debug!(error = %chain(&error), "the next start will warn about the audit log without need");
    }
}

/// Warns unless the store shows that this node kept its last counts when it stopped.
fn warn_about_lost_counts(site: &Site) {
    match site.store().meta(COUNTING_ROW) {
        Ok(row) if row.as_ref().is_none_or(Vec::is_empty) => {}
        Ok(_) => {
            tracing::warn!("this node did not stop cleanly, so the audit log can lack the calls that it counted last");
        }
        Err(error) => {
            tracing::warn!(error = %chain(&error), "the audit log can lack the calls that this node counted last");
        }
    }
}

async fn send_until(
    site: &Site,
    backlog: &mut Backlog,
    notes: &mut mpsc::Receiver<Note>,
    counted: &Counted,
    closing: &mut watch::Receiver<bool>,
) {
    let mut delivery: Option<BoxFuture<'_, bool>> = None;
    let mut accepts_entries = true;
    let mut received: Vec<Note> = Vec::new();
    let mut tick = tokio::time::interval(COUNTED_EVERY);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut deadline: Option<Instant> = None;

    loop {
        if deadline.is_some() && backlog.is_empty() && notes.is_empty() {
            if !counted.has_calls() {
                return;
            }
            tick.reset_immediately();
        }

        if delivery.is_none() {
            delivery = backlog.close_first().map(|batch| deliver(site, batch, counted).boxed());
        }
        let next_save = OptionFuture::from(backlog.next_save().map(tokio::time::sleep_until));
        let must_save = tokio::select! {
            Some(is_stored) = OptionFuture::from(delivery.as_mut()) => {
                delivery = None;
                accepts_entries = is_stored;
                backlog.remove_first()
            }
            Some(()) = next_save => true,
            count = notes.recv_many(&mut received, BATCH_MAX) => {
                if count == 0 {
                    return;
                }
                received.drain(..).for_each(|note| add(note, backlog, counted));
                false
            }
            _ = tick.tick() => pass_on_counts(counted, backlog, accepts_entries),
            Ok(()) = closing.changed() => {
                deadline = Some(Instant::now() + LAST_DELIVERY);
                false
            }
            Some(()) = OptionFuture::from(deadline.map(tokio::time::sleep_until)) => return,
        };
        if must_save {
            save(site, backlog).await;
        }
    }
}

fn add(note: Note, backlog: &mut Backlog, counted: &Counted) {
    if backlog.has_room() { backlog.add(note, Instant::now()) } else { counted.lose(&note.0) }
}

/// Moves the `counted` calls into the backlog, unless earlier ones still wait. Returns whether the disk is outdated.
fn pass_on_counts(counted: &Counted, backlog: &mut Backlog, accepts_entries: bool) -> bool {
    // A leader that has refused entries is not asked again only for their gap.
    if backlog.has_counts() || !accepts_entries && !counted.has_calls() {
        return backlog.hold_counts(counted.entries());
    }

    let counts = counted.take();
    counts.iter().for_each(copy_to_file);
    backlog.add_counts(counts, Instant::now())
}

async fn restore(site: &Site, counted: &Counted) -> Backlog {
    let start: u64 = rand::random();
    let decode = |saved: Vec<u8>| Backlog::restored(start, &saved);
    match site.store().meta(ROW).map_err(read_failed).and_then(|saved| saved.map(decode).transpose()) {
        Ok(None) => Backlog::new(start),
        Ok(Some((backlog, counts))) => {
            counts.into_iter().for_each(|entry| counted.add(entry));
            backlog
        }
        Err(error) => {
            tracing::warn!(error = %chain(&error), "the waiting entries of the audit log cannot be read");
            counted.note_gap(1);
            let mut backlog = Backlog::new(start);
            backlog.hold_counts(counted.entries());
            save(site, &mut backlog).await;
            backlog
        }
    }
}

/// Returns whether the disk has the `backlog`.
async fn save(site: &Site, backlog: &mut Backlog) -> bool {
    let saving = async {
        let bytes = backlog.bytes_to_save(Instant::now())?;
        let written = site.store().put_meta(ROW, bytes).await;
        written.map_err(|source| Error::new(ErrorKind::Unavailable, "write to the store").with_source(source))
    };
    let saved = saving.await;
    if let Err(error) = &saved {
        tracing::warn!(error = %chain(error), "a restart can lose or repeat the waiting entries of the audit log");
    }
    saved.is_ok()
}

/// Sends `batch` until the leader has stored or refused it, and returns whether it is stored. If this node stops, the batch
/// waits for its next start.
async fn deliver(site: &Site, batch: Batch, counted: &Counted) -> bool {
    loop {
        match until_led(SEND_RETRY_MAX, || send(site, &batch)).await {
            Ok(()) => return true,
            Err(_) if site.group().status().borrow().is_stopped() => std::future::pending().await,
            Err(error) if error.kind.is_retryable() => {
                tracing::warn!(error = %chain(&error), "entries of the audit log wait for the leader");
                tokio::time::sleep(PAUSE).await;
            }
            Err(error) => {
                let entries = batch.entries.len();
                tracing::warn!(error = %chain(&error), entries, "entries of the audit log are lost");
                batch.entries.iter().for_each(|entry| counted.lose(entry));
                return false;
            }
        }
    }
}

async fn send(site: &Site, Batch { start, number, entries }: &Batch) -> Result<(), Error> {
    let node = site.group().node();
    if site.group().serving_term().is_some() {
        return keep(site, node, (*start, *number), entries.clone()).await;
    }
    let no_leader = || Error::new(ErrorKind::Unavailable, format!("site {} has no leader", site.name()));
    let leader = site.other_leader().ok_or_else(no_leader)?;
    let entries = FORMAT.encode(entries)?;
    let mut request = tonic::Request::new(peer::AuditBatch { batch: *number, entries, start: *start });
    request.set_timeout(STORED_WITHIN);
    let sent = site.peers().client(leader, Purpose::Forward)?.keep_audit(request).await;
    sent.map(drop).map_err(|status| error_of(&status))
}
