//! The other sites that a site trusts with its secrets, and those that may send it jobs and calls. Pure.

use std::collections::BTreeSet;

use fleet_core::{InvalidSiteName, SiteName};
use fleet_model::jobs::record::{Author, Authorship, JobPrincipal};

/// Some or all sites.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum SiteSet {
    /// All sites.
    #[default]
    All,
    /// The sites with these names.
    Only(BTreeSet<SiteName>),
}

impl SiteSet {
    /// The sites in `names`, where `*` stands for all.
    ///
    /// # Errors
    /// The problem of a malformed name.
    pub fn parse(names: &[String]) -> Result<Self, InvalidSiteName> {
        match names {
            [only] if only == "*" => Ok(Self::All),
            _ => names.iter().map(|name| name.parse()).collect::<Result<_, _>>().map(Self::Only),
        }
    }

    fn has(&self, site: &SiteName) -> bool {
        match self {
            Self::All => true,
            Self::Only(sites) => sites.contains(site),
        }
    }
}

/// The rules of one site. The default trusts and admits all sites.
#[derive(Clone, Debug, Default)]
pub struct SiteRules {
    /// The site.
    pub own: SiteName,
    /// The first site of the fleet.
    pub first: SiteName,
    /// The other sites whose definitions get secrets here.
    pub trusted: SiteSet,
    /// The other sites that may send any job, and calls of their clients. The rest need grants.
    pub admitted: SiteSet,
}

impl SiteRules {
    /// Whether definitions from `site` get secrets here.
    pub fn trusts(&self, site: &SiteName) -> bool {
        *site == self.own || self.trusted.has(site)
    }

    /// Whether `site` may send any job, and calls of its clients.
    pub fn admits(&self, site: &SiteName) -> bool {
        self.admitted.has(site)
    }

    /// Whether some other site than the first one is admitted.
    pub fn admits_branches(&self) -> bool {
        match &self.admitted {
            SiteSet::All => true,
            SiteSet::Only(sites) => sites.iter().any(|site| *site != self.first && *site != self.own),
        }
    }

    /// The principal here of a job that `site` has sent with the principal `named`. The job of a trusted site without a
    /// principal keeps the rights of its release.
    pub fn principal(&self, site: &SiteName, named: Option<JobPrincipal>) -> Authorship {
        let is_trusted = self.trusts(site);
        let unnamed = || (!is_trusted).then(|| JobPrincipal::new("a client".to_owned(), Author::default()));
        let Some(named) = named.or_else(unnamed) else {
            return Authorship::Unrecorded;
        };
        let name = site.name_of_client(&named.name);
        Authorship::Recorded(JobPrincipal { name, may_use_secrets: named.may_use_secrets && is_trusted, ..named })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_trusted_site_can_grant_secrets() {
        let rules = SiteRules { trusted: SiteSet::parse(&["hq".to_owned()]).unwrap(), ..SiteRules::default() };
        for (site, named, expected) in [
            ("hq", Some(true), Some(true)),
            ("hq", Some(false), Some(false)),
            ("hq", None, None),
            ("edge", Some(true), Some(false)),
            ("edge", None, Some(false)),
        ] {
            let named = named.map(|may_use_secrets| JobPrincipal {
                name: "ann".to_owned(),
                may_use_secrets,
                ..JobPrincipal::default()
            });
            let principal = rules.principal(&site.parse().unwrap(), named);
            assert_eq!(principal.recorded().map(|principal| principal.may_use_secrets), expected, "{site}");
        }
        assert!(SiteSet::parse(&["*".to_owned(), "hq".to_owned()]).is_err());
    }
}
