//! Starts and ends the pause of the site. It is a document, which the state machine reads.

use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, Timestamp, site_clock};
use fleet_model::maintenance::pause;
use fleet_model::maintenance::record::{PAUSE_KEY, Pause};
use fleet_protocol::pb::v1;
use fleet_replication::Remembered;
use fleet_site_access::documents::{Changes, Document, Stored};
use fleet_site_access::{Site, documents, next_beat, read_failed};
use fleet_store::StateReader;
use serde::{Deserialize, Serialize};

/// Most days of a pause, so that a typing error does not stop a site for years.
const DAYS_MAX: u64 = 30;
/// Most characters of a reason.
const REASON_CHARACTERS_MAX: usize = 500;
/// Interval at which the gauge is set.
const WATCH_EVERY: Duration = Duration::from_secs(1);

#[derive(Deserialize, Serialize)]
#[serde(transparent)]
struct PauseDocument(Pause);

impl Document for PauseDocument {
    const KIND: &'static str = PAUSE_KEY.0;
}

fn read(state: &StateReader) -> Result<Option<Stored<PauseDocument>>, Error> {
    documents::get(state, PAUSE_KEY.1)
}

/// The pause in the state of this node.
pub(crate) fn status(site: &Site) -> Result<v1::SitePause, Error> {
    let none = v1::SitePause { site: site.name().to_owned(), ..v1::SitePause::default() };
    Ok(match pause::at(&site.reader()?, site_clock().due_until()).map_err(read_failed)? {
        Some(Pause { since, until, reason }) => v1::SitePause { since_ms: since.0, until_ms: until.0, reason, ..none },
        None => none,
    })
}

/// Starts or changes the pause, on the leader.
pub(crate) async fn start(site: &Site, request: v1::StartPauseRequest) -> Result<v1::SitePause, Error> {
    let known = read(&site.current_reader().await?)?;
    let pause = plan(&request, known.as_ref().map(|known| &known.value.0), site_clock().now())
        .map_err(|problem| Error::new(ErrorKind::InvalidInput, format!("cannot pause the site: {problem}")))?;
    let (until, mut changes) = (pause.until, Changes::default());
    changes.put(PAUSE_KEY.1, known.as_ref(), &PauseDocument(pause))?;
    changes.commit(site).await?;
    tracing::info!(%until, "the site is paused for maintenance");
    status(site)
}

/// The pause after `request`. One that lasts keeps its start, and its reason unless there is a new one.
fn plan(request: &v1::StartPauseRequest, known: Option<&Pause>, now: Timestamp) -> Result<Pause, String> {
    let until = match (request.until_ms, request.duration_ms) {
        (Some(until), None) => Timestamp(until),
        (None, Some(duration)) => now.saturating_add(Duration::from_millis(duration)),
        _ => return Err("give either its end or its duration".to_owned()),
    };
    if until <= now {
        return Err(format!("its end, {until}, is not in the future"));
    }
    if until.saturating_since(now) > Duration::from_secs(DAYS_MAX * 24 * 3_600) {
        return Err(format!("a pause lasts at most {DAYS_MAX} days"));
    }
    let reason = request.reason.split_whitespace().collect::<Vec<_>>().join(" ");
    if reason.chars().count() > REASON_CHARACTERS_MAX {
        return Err(format!("the reason has more than {REASON_CHARACTERS_MAX} characters"));
    }
    Ok(match known.filter(|known| known.lasts_at(now)) {
        Some(known) if reason.is_empty() => Pause { until, ..known.clone() },
        Some(known) => Pause { since: known.since, until, reason },
        None => Pause { since: now, until, reason },
    })
}

/// Ends the pause, on the leader.
pub(crate) async fn end(site: &Site) -> Result<v1::SitePause, Error> {
    delete_if(site, |_| true).await?;
    status(site)
}

async fn delete_if(site: &Site, is_meant: impl Fn(&Pause) -> bool) -> Result<(), Error> {
    let Some(known) = read(&site.current_reader().await?)?.filter(|known| is_meant(&known.value.0)) else {
        return Ok(());
    };
    let mut changes = Changes::default();
    changes.delete(&known);
    changes.commit(site).await?;
    tracing::info!("the pause for maintenance has ended");
    Ok(())
}

/// Sets the gauge of the pause. The leader deletes an expired pause, so that it does not return if a clock is set back.
pub(crate) async fn watch_pause(site: Site) {
    let mut remembered = Remembered::default();
    loop {
        let read = || pause::stored(&site.reader()?).map_err(read_failed);
        if let Ok(stored) = remembered.get(site.group().applied_index(), read) {
            let now = site_clock().due_until();
            let lasts = stored.map(|pause| pause.lasts_at(now));
            metrics::gauge!("fleet_maintenance_paused").set(u8::from(lasts == Some(true)));
            if lasts == Some(false)
                && site.group().serving_term().is_some()
                && let Err(error) = delete_if(&site, |pause| !pause.lasts_at(now)).await
            {
                tracing::debug!(%error, "the expired pause was not deleted");
            }
        }
        next_beat(WATCH_EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    use fleet_site_fixtures::{assert_refused, site};

    use super::*;

    const NOW: Timestamp = Timestamp(1_000);
    const DAY_MS: u64 = 86_400_000;

    fn request(until_ms: Option<u64>, duration_ms: Option<u64>, reason: &str) -> v1::StartPauseRequest {
        v1::StartPauseRequest { reason: reason.to_owned(), until_ms, duration_ms }
    }

    fn pause(since_ms: u64, until_ms: u64, reason: &str) -> Pause {
        Pause { since: Timestamp(since_ms), until: Timestamp(until_ms), reason: reason.to_owned() }
    }

    #[test]
    fn pause_needs_one_end_within_30_days() {
        for (request, part) in [
            (request(None, None, ""), "either its end or its duration"),
            (request(Some(2_000), Some(1), ""), "either its end or its duration"),
            (request(Some(NOW.0), None, ""), "not in the future"),
            (request(None, Some(0), ""), "not in the future"),
            (request(None, Some(30 * DAY_MS + 1), ""), "at most 30 days"),
            (request(None, Some(u64::MAX), ""), "at most 30 days"),
            (request(None, Some(1), &"ü".repeat(501)), "more than 500 characters"),
        ] {
            let problem = plan(&request, None, NOW).expect_err(part);
            assert!(problem.contains(part), "{part}: {problem}");
        }
        assert!(plan(&request(None, Some(30 * DAY_MS), &"ü".repeat(500)), None, NOW).is_ok());
    }

    #[test]
    fn only_a_lasting_pause_keeps_its_start_and_reason() {
        let lasting = pause(10, 5_000, "disks");
        let expired = pause(10, 20, "disks");
        for (known, reason, expected) in [
            (None, " new\n disks ", pause(NOW.0, 3_000, "new disks")),
            (Some(&lasting), " ", pause(10, 3_000, "disks")),
            (Some(&lasting), "cables", pause(10, 3_000, "cables")),
            (Some(&expired), "", pause(NOW.0, 3_000, "")),
        ] {
            assert_eq!(plan(&request(None, Some(2_000), reason), known, NOW), Ok(expected));
        }
    }

    #[tokio::test]
    async fn pause_is_shown_until_it_is_ended() {
        let site = site().await;
        let too_long = start(&site, request(None, Some(31 * DAY_MS), "")).await;
        assert_refused(too_long, ErrorKind::InvalidInput, "cannot pause the site: a pause lasts at most 30 days");

        let started = start(&site, request(None, Some(DAY_MS), "disks")).await.unwrap();
        assert_eq!((started.until_ms - started.since_ms, started.reason.as_str()), (DAY_MS, "disks"));
        assert_eq!(status(&site).unwrap(), started);

        let none = v1::SitePause { site: site.name().to_owned(), ..Default::default() };
        assert_eq!(end(&site).await.unwrap(), none);
        assert_eq!(end(&site).await.unwrap(), none, "a repeat succeeds");
    }
}
