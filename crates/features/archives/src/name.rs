//! The file names of archives: `SITE_TIME_GROUP_ORIGIN.fleetbackup`. Pure.

use std::fmt;

use data_encoding::HEXLOWER;
use fleet_core::{GroupId, SiteName, Timestamp};

/// The end of every name.
pub(crate) const EXTENSION: &str = ".fleetbackup";

/// Why an archive was created.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin {
    /// The leader stored it at a time of its schedule.
    Scheduled,
    /// The leader stored it on request.
    Requested,
    /// A client fetched and stored it. Nodes never delete it.
    Exported,
}

impl Origin {
    /// Its word in names and JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Scheduled => "scheduled",
            Self::Requested => "requested",
            Self::Exported => "exported",
        }
    }
}

/// The name of an archive. Names are ordered by time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ArchiveName {
    /// Such as `20261120T083000.250Z`.
    time: String,
    site: SiteName,
    /// The end of the group's id. It separates sites of different fleets that have the same name.
    group: String,
    origin: Origin,
}

impl ArchiveName {
    /// The name for a backup of `site`, whose group is `group`, at the time `at`.
    pub fn new(site: SiteName, group: GroupId, at: Timestamp, origin: Origin) -> Self {
        let group = HEXLOWER.encode(&group.as_bytes()[12..]);
        Self { time: compact(at), site, group, origin }
    }

    /// The name in `text`; `None` for any other file.
    pub fn parse(text: &str) -> Option<Self> {
        let parts: Vec<&str> = text.strip_suffix(EXTENSION)?.split('_').collect();
        let [site, time, group, origin] = parts[..] else { return None };
        let origins = [Origin::Scheduled, Origin::Requested, Origin::Exported];
        let origin = origins.into_iter().find(|known| known.as_str() == origin)?;
        let is_time = time.replace(|c: char| c.is_ascii_digit(), "0") == "00000000T000000.000Z";
        let is_group = group.len() == 8 && group.bytes().all(|byte| byte.is_ascii_hexdigit());
        let name = Self { time: time.to_owned(), site: site.parse().ok()?, group: group.to_owned(), origin };
        (is_time && is_group).then_some(name)
    }

    /// The site.
    pub fn site(&self) -> &SiteName {
        &self.site
    }

    /// Why it was created.
    pub fn origin(&self) -> Origin {
        self.origin
    }

    /// Whether it has a later time than `time`.
    pub fn is_after(&self, time: Timestamp) -> bool {
        self.time > compact(time)
    }

    /// Whether both are of the same site of the same fleet.
    pub fn is_of_same_site(&self, other: &Self) -> bool {
        (&self.site, &self.group) == (&other.site, &other.group)
    }
}

/// `time` as a part of a name.
fn compact(time: Timestamp) -> String {
    time.to_string().replace(['-', ':'], "")
}

impl fmt::Display for ArchiveName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}_{}_{}{EXTENSION}", self.site, self.time, self.group, self.origin.as_str())
    }
}
