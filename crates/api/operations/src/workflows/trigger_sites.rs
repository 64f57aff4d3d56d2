//! Chooses and asks the sites that may have the trigger of a start. It is normal that some are offline.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;

use super::start::if_present;
use crate::calls::Calls;
use crate::triggers;
use crate::triggers::views::Trigger;

/// How long a deployment waits for other sites.
const OTHER_SITES_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TriggerSite {
    Called,
    Other(String),
    /// It is known to be offline, so it is not asked.
    Silent(String),
}

impl TriggerSite {
    /// The sites for a trigger with these `declared` ones. An empty name is from a start without `site`, which a folder may
    /// have applied at each of the `listed` sites. Pure.
    pub(super) fn all(declared: &[String], listed: &[v1::Site], called: Option<&str>) -> BTreeSet<Self> {
        let called = called.or_else(|| listed.iter().find(|site| site.own).map(|site| site.name.as_str()));
        let is_anywhere = declared.iter().any(String::is_empty);
        let names = declared.iter().chain(listed.iter().filter(|_| is_anywhere).map(|site| &site.name));
        names
            .filter_map(|name| match listed.iter().find(|site| site.name == *name).map(|site| site.state.as_str()) {
                _ if name.is_empty() || called == Some(name.as_str()) => Some(Self::Called),
                Some("removed") => None,
                Some("silent") => Some(Self::Silent(name.clone())),
                _ => Some(Self::Other(name.clone())),
            })
            .collect()
    }

    pub(super) fn calls(&self, called: &Calls) -> Result<Calls, Error> {
        match self {
            Self::Called => Ok(called.clone()),
            Self::Other(site) | Self::Silent(site) => called.clone().at_site(site),
        }
    }

    /// Reads the trigger `name` with the `calls` to this site.
    pub(super) async fn read(&self, calls: &Calls, name: &str) -> Result<Option<Trigger>, Error> {
        let ask = || triggers::GET.call(calls.clone(), triggers::Which { trigger: name.to_owned() });
        // The text is always the same, because the consent to a plan includes its warnings.
        let offline = || Error::new(ErrorKind::Unavailable, "the site does not respond");
        match self {
            Self::Called => if_present(ask().await),
            Self::Silent(_) => Err(offline()),
            Self::Other(_) => match tokio::time::timeout(OTHER_SITES_TIMEOUT, ask()).await {
                Ok(Err(error)) if error.kind.is_retryable() => Err(offline()),
                Ok(answer) => if_present(answer),
                Err(elapsed) => Err(offline().with_source(elapsed)),
            },
        }
    }
}
