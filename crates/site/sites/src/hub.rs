//! What a site does for the sites that link to it: it tells them about its other links, and forwards their tunnels.
//!
//! Every site does this, so a hub is only a site with many links. It stores nothing for a tunnel, and cannot read it.
//! A reader that has all news is told once that there are more, and then asks for them when it likes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_core::encoding::Format;
use fleet_core::{Error, ErrorKind, SiteName};
use fleet_node::ports::{SiteTopic, Sites};
use fleet_node::site_link::{NewsBoard, NewsCursor, SiteLink, SiteReport};
use fleet_store::Payload;
use serde::{Deserialize, Serialize};

use super::links::SiteLinks;
use super::tunnel::Segment;

pub(super) const FORMAT: Format = Format::extensible("a message of a hub", 1);

/// A request of the topic [`SiteTopic::Hub`].
#[derive(Serialize, Deserialize)]
pub(super) enum Request {
    /// For the news after this cursor.
    News(NewsCursor),
    /// The sender has further news.
    Announcement,
    /// To pass a segment to this site.
    Forward(SiteName, Segment),
}

impl Request {
    pub(super) fn encode(&self) -> Result<Payload, Error> {
        Ok(FORMAT.encode(self)?.into())
    }
}

/// The news of this node, and the sites that have read all of them.
pub(super) struct Publisher {
    board: NewsBoard,
    readers: BTreeSet<SiteName>,
}

impl Publisher {
    pub(super) fn new() -> Self {
        Self { board: NewsBoard::new(rand::random()), readers: BTreeSet::new() }
    }

    /// Records the `linked` sites, and returns the readers that need an announcement.
    pub(super) fn update(&mut self, linked: &BTreeMap<SiteName, Arc<SiteReport>>) -> BTreeSet<SiteName> {
        if self.board.update(linked) { std::mem::take(&mut self.readers) } else { BTreeSet::new() }
    }
}

/// Announces news over `link`. Like every call, this closes a dead link within seconds.
pub(super) fn announce(link: SiteLink) {
    // The task ends with the call, at the latest with the link.
    tokio::spawn(async move {
        let announced = async { link.ask(SiteTopic::Hub, Request::Announcement.encode()?).await };
        if let Err(error) = announced.await {
            tracing::debug!(%error, "news were not announced; the other site reads them later");
        }
    });
}

/// Responds to a request of `from`.
pub(super) async fn answer(links: &SiteLinks, from: SiteName, message: &Payload) -> Result<Payload, Error> {
    match FORMAT.decode(message.as_slice())? {
        Request::Announcement => {
            if let Some(reading) = links.table().readings.get_mut(&from) {
                reading.is_outdated = true;
            }
            links.shared.events.send_replace(());
            Ok(Payload::default())
        }
        _ if !links.shared.settings.may_be_hub => {
            Err(Error::new(ErrorKind::PermissionDenied, format!("site {} has `sites.hub: false`", links.own())))
        }
        Request::News(cursor) => {
            let mut publisher = links.shared.publisher.lock();
            publisher.readers.insert(from);
            Ok(FORMAT.encode(&publisher.board.since(cursor)?)?.into())
        }
        Request::Forward(to, segment) => {
            let forwarded = FORMAT.encode(&(from, segment))?;
            links.ask(to, SiteTopic::Tunnel, forwarded.into()).await
        }
    }
}
