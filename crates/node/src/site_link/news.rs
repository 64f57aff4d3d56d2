//! What a site tells others about its direct links, so that they know these sites without links of their own. Pure.
//!
//! A [`NewsBoard`] numbers its changes, and keeps only the latest of each kind and site. A reader's [`Hearsay`] remembers the last
//! number, also while its link is down. So it gets each change at most once, and nothing while nothing changes.
//!
//! Invariants: hearsay is not told again, so it cannot circle. It has no addresses, so it cannot redirect a dial.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, SiteName};
use fleet_store::Payload;
use serde::{Deserialize, Serialize};

use super::frame::{Frame, SiteReport};

/// Most sites of a board, including those that were removed from the fleet.
const SITES_MAX: usize = 2 * fleet_model::sites::SITES_MAX;
/// Most changes in one message, which then fits even if all are reports of the largest size.
const CHANGES_MAX: usize = 200;
/// Most messages for the news of one board, also while it changes.
pub const NEWS_PAGES_MAX: usize = 4 * SITES_MAX / CHANGES_MAX;
/// The number of linked sites whose news a node reads.
pub const INFORMANTS: usize = 4;

/// The shortest time between two readings of one board. It grows with the number of `sites`, as the changes do.
pub fn reading_pause(sites: usize) -> Duration {
    Duration::from_millis(30 * sites as u64).max(Duration::from_millis(250))
}

/// A position in the changes of one board.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewsCursor {
    board: u64,
    change: u64,
}

/// The changes after a cursor.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct News {
    changes: Vec<(SiteName, Change)>,
    cursor: NewsCursor,
    /// Whether further changes follow.
    pub has_more: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Change {
    Link(bool),
    /// An encoded [`Frame::Report`].
    Report(Payload),
}

#[derive(Debug, Default)]
struct Entry {
    is_linked: bool,
    link_change: u64,
    report: Arc<SiteReport>,
    report_change: u64,
}

/// The links of a site, with their changes.
#[derive(Debug)]
pub struct NewsBoard {
    latest: NewsCursor,
    entries: BTreeMap<SiteName, Entry>,
}

impl NewsBoard {
    /// An empty board with a random `id`.
    pub fn new(id: u64) -> Self {
        Self { latest: NewsCursor { board: id, change: 0 }, entries: BTreeMap::new() }
    }

    /// Records the `linked` sites with their reports, and returns whether that is news.
    pub fn update(&mut self, linked: &BTreeMap<SiteName, Arc<SiteReport>>) -> bool {
        let before = self.latest;
        let added = linked.keys().filter(|site| !self.entries.contains_key(*site)).count();
        if self.entries.len() + added > SITES_MAX {
            *self = Self::new(before.board.wrapping_add(1));
        }

        for (site, report) in linked {
            let entry = self.entries.entry(site.clone()).or_default();
            let told = &entry.report;
            if (told.leader, told.hub, told.obstacle, &told.names, &told.robots)
                != (report.leader, report.hub, report.obstacle, &report.names, &report.robots)
            {
                self.latest.change += 1;
                entry.report_change = self.latest.change;
                entry.report = Arc::clone(report);
            }
        }
        for (site, entry) in &mut self.entries {
            if entry.is_linked != linked.contains_key(site) {
                self.latest.change += 1;
                entry.link_change = self.latest.change;
                entry.is_linked = !entry.is_linked;
            }
        }
        self.latest != before
    }

    /// The changes after `cursor`, or all if it belongs to another board.
    ///
    /// # Errors
    /// `Internal` if a report does not fit into a frame.
    pub fn since(&self, cursor: NewsCursor) -> Result<News, Error> {
        let known = if cursor.board == self.latest.board { cursor.change } else { 0 };
        let entries = self.entries.iter();
        let all =
            entries.flat_map(|(site, entry)| [entry.link_change, entry.report_change].map(|at| (at, site, entry)));
        let mut unknown: Vec<_> = all.filter(|(number, ..)| *number > known).collect();
        unknown.sort_unstable_by_key(|(number, ..)| *number);

        let cursor = NewsCursor { change: known, ..self.latest };
        let mut news = News { changes: Vec::new(), cursor, has_more: unknown.len() > CHANGES_MAX };
        for (number, site, entry) in unknown.into_iter().take(CHANGES_MAX) {
            let change = if number == entry.link_change {
                Change::Link(entry.is_linked)
            } else {
                let report = SiteReport { nodes: Vec::new(), ..SiteReport::clone(&entry.report) };
                Change::Report(Payload(Frame::Report(report).encode()?))
            };
            news.changes.push((site.clone(), change));
            news.cursor.change = number;
        }
        Ok(news)
    }
}

/// A reader's copy of a board.
#[derive(Debug, Default)]
pub struct Hearsay {
    cursor: NewsCursor,
    sites: BTreeMap<SiteName, (bool, Option<Arc<SiteReport>>)>,
}

impl Hearsay {
    /// The position of this copy.
    pub fn cursor(&self) -> NewsCursor {
        self.cursor
    }

    /// Applies the `news` after [`Self::cursor`].
    ///
    /// # Errors
    /// `InvalidInput` for a malformed report, or too many sites.
    pub fn take(&mut self, news: News) -> Result<(), Error> {
        if news.cursor.board != self.cursor.board {
            *self = Self::default();
        }
        for (site, change) in news.changes {
            if self.sites.len() >= SITES_MAX && !self.sites.contains_key(&site) {
                let message = format!("read the news of another site: they name more than {SITES_MAX} sites");
                return Err(Error::new(ErrorKind::InvalidInput, message));
            }
            let (is_linked, report) = self.sites.entry(site).or_default();
            match change {
                Change::Link(is_up) => *is_linked = is_up,
                Change::Report(frame) => {
                    *report = Some(Arc::new(SiteReport { nodes: Vec::new(), ..SiteReport::decode(frame.as_slice())? }));
                }
            }
        }
        self.cursor = news.cursor;
        Ok(())
    }

    /// The sites to which the board's site has links, with their reports.
    pub fn linked(&self) -> impl Iterator<Item = (&SiteName, &Arc<SiteReport>)> {
        self.sites
            .iter()
            .filter_map(|(site, (is_linked, report))| Some((site, report.as_ref().filter(|_| *is_linked)?)))
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::{NodeId, Timestamp};

    use super::*;
    use crate::ports::SiteObstacle;

    fn links(numbers: std::ops::Range<usize>, at: u64) -> BTreeMap<SiteName, Arc<SiteReport>> {
        let leader = Some(NodeId::from_bytes([1; 16]));
        let report = Arc::new(SiteReport { leader, at: Timestamp(at), ..SiteReport::default() });
        numbers.map(|number| (format!("shop-{number}").parse().unwrap(), Arc::clone(&report))).collect()
    }

    /// Returns the number of changes.
    fn read(board: &NewsBoard, hearsay: &mut Hearsay) -> usize {
        let news = board.since(hearsay.cursor()).unwrap();
        hearsay.take(news.clone()).unwrap();
        news.changes.len() + if news.has_more { read(board, hearsay) } else { 0 }
    }

    #[test]
    fn reader_gets_each_change_once() {
        let mut board = NewsBoard::new(7);
        let mut hearsay = Hearsay::default();
        for (linked, changes) in
            [(links(0..500, 1), 1_000), (links(0..500, 2), 0), (links(3..501, 3), 5), (links(0..501, 4), 3)]
        {
            assert_eq!(board.update(&linked), changes > 0);
            assert_eq!(read(&board, &mut hearsay), changes);
            assert!(hearsay.linked().map(|(site, _)| site).eq(linked.keys()));
        }
    }

    #[test]
    fn new_or_full_board_replaces_the_copy() {
        let mut board = NewsBoard::new(7);
        let mut hearsay = Hearsay::default();
        for start in [0, 1_000, 2_000] {
            let linked = links(start..start + 1_000, 1);
            board.update(&linked);
            read(&board, &mut hearsay);
            assert!(hearsay.linked().map(|(site, _)| site).eq(linked.keys()));
        }
        read(&NewsBoard::new(99), &mut hearsay);
        assert_eq!(hearsay.linked().count(), 0);
    }

    #[test]
    fn hub_passes_on_each_change_of_an_obstacle() {
        let mut board = NewsBoard::new(7);
        let mut hearsay = Hearsay::default();
        for obstacle in [Some(SiteObstacle::Held), Some(SiteObstacle::DiskFull), None] {
            let report = Arc::new(SiteReport { obstacle, ..SiteReport::default() });
            assert!(board.update(&BTreeMap::from([("shop".parse().unwrap(), report)])));

            read(&board, &mut hearsay);
            assert_eq!(hearsay.linked().next().unwrap().1.obstacle, obstacle);
        }
    }
}
