//! Reads the news of the best linked sites: when a link opens, and after an announcement.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, SiteName};
use fleet_node::ports::SiteTopic;
use fleet_node::site_link::{INFORMANTS, NEWS_PAGES_MAX, News, SiteLink, reading_pause};
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::time::{Instant, sleep_until};

use super::hub::{FORMAT, Request};
use super::links::SiteLinks;

/// The interval of readings without an announcement, which may have been refused.
const READ_EVERY: Duration = Duration::from_secs(300);
/// The pause after a failed reading.
const RETRY_AFTER: Duration = Duration::from_secs(2);
/// Most sites whose news are kept, so that they need not be read again when a link returns.
const KEPT_MAX: usize = 2 * INFORMANTS;

/// Reads until it is dropped.
pub(super) async fn run(links: SiteLinks) {
    let mut events = links.shared.events.subscribe();
    let mut running = FuturesUnordered::new();
    let mut busy = BTreeSet::new();
    loop {
        let now = Instant::now();
        let mut next_at = None;
        for (due, site, number, link) in schedule(&links, &busy, now) {
            if due <= now {
                busy.insert(site.clone());
                running.push(read(&links, site, number, link));
            } else {
                next_at = Some(due.min(next_at.unwrap_or(due)));
            }
        }
        tokio::select! {
            Some(site) = running.next() => drop(busy.remove(&site)),
            _ = events.changed() => {}
            () = sleep_until(next_at.unwrap_or(now)), if next_at.is_some() => {}
        }
    }
}

/// When to read each informant that is not `busy`, and over which link.
fn schedule(links: &SiteLinks, busy: &BTreeSet<SiteName>, now: Instant) -> Vec<(Instant, SiteName, u64, SiteLink)> {
    let table = &mut *links.table();
    if table.readings.len() > KEPT_MAX {
        table.readings.retain(|site, _| table.informants.contains(site) || busy.contains(site));
    }

    let pause = reading_pause(table.heard.0.len());
    let next = table.informants.iter().filter(|site| !busy.contains(*site)).filter_map(|site| {
        let (number, held) = table.best(site)?;
        let current = table.readings.get(site).filter(|reading| reading.link == Some(number));
        let due = current.and_then(|last| Some(last.began_at? + if last.is_outdated { pause } else { READ_EVERY }));
        Some((due.unwrap_or(now), site.clone(), number, held.link.clone()))
    });
    next.collect()
}

async fn read(links: &SiteLinks, site: SiteName, number: u64, link: SiteLink) -> SiteName {
    if let Err(error) = read_to_end(links, &site, number, &link).await {
        tracing::debug!(%site, %error, "cannot read the news of another site");
        links.table().readings.entry(site.clone()).or_default().is_outdated = true;
        tokio::time::sleep(RETRY_AFTER).await;
    }
    links.plan_again();
    site
}

async fn read_to_end(links: &SiteLinks, site: &SiteName, number: u64, link: &SiteLink) -> Result<(), Error> {
    for _ in 0..NEWS_PAGES_MAX {
        let cursor = {
            let mut table = links.table();
            let reading = table.readings.entry(site.clone()).or_default();
            reading.began_at = Some(Instant::now());
            reading.is_outdated = false;
            reading.hearsay.cursor()
        };
        let answer = link.ask(SiteTopic::Hub, Request::News(cursor).encode()?).await?;
        let news: News = FORMAT.decode(answer.as_slice())?;
        let has_more = news.has_more;

        let mut table = links.table();
        let reading = table.readings.entry(site.clone()).or_default();
        reading.hearsay.take(news)?;
        if !has_more {
            reading.link = Some(number);
            return Ok(());
        }
    }
    Err(Error::new(ErrorKind::InvalidInput, "they do not end"))
}
