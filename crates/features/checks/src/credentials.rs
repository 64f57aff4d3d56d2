//! Finds the credentials and certificates that end soon and do not renew themselves. Pure.
//!
//! `status`, `doctor` and the alert `CredentialExpiring` all use these findings. Any reader sees them, so they name no keys.

use std::time::Duration;

use fleet_core::{SiteName, Timestamp};
use fleet_protocol::check::Check;
use fleet_protocol::pb::v1;
use fleet_trust::authority::{ROOT_END_ADVICE, site_end_advice};

/// The name of the check.
pub const CHECK: &str = "credentials";
const NOTICE_DAYS: u64 = 30;
/// The time before an end in which it is reported.
const NOTICE: Duration = Duration::from_secs(NOTICE_DAYS * 86_400);

/// The kinds of credentials.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The certificate of an operator, such as `admin.json`.
    Admin,
    /// An API key.
    ApiKey,
    /// The fleet's root.
    Root,
    /// The authority of a later site. It renews itself two years before its end, but only over a link.
    SiteAuthority,
    /// A certificate that a setting names.
    File,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Self; 5] = [Self::Admin, Self::ApiKey, Self::Root, Self::SiteAuthority, Self::File];

    /// Its name in metrics and alerts.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Admin => "admin",
            Self::ApiKey => "api-key",
            Self::Root => "root",
            Self::SiteAuthority => "site-authority",
            Self::File => "file",
        }
    }
}

/// A certificate that a setting names.
#[derive(Clone, Debug)]
pub struct CertificateFile {
    /// The setting.
    pub setting: &'static str,
    /// The start and the end of its validity, or why they are unknown.
    pub validity: Result<(Timestamp, Timestamp), String>,
}

/// The credentials that a node knows.
#[derive(Clone, Debug)]
pub struct Facts {
    /// The site's API keys, and the certificates of operators.
    pub keys: Vec<v1::Key>,
    /// The end of the fleet's root.
    pub root_end: Timestamp,
    /// The ends of the authorities of sites.
    pub authorities: Vec<(SiteName, Timestamp)>,
    /// The certificates in the node's settings.
    pub files: Vec<CertificateFile>,
    /// The time that judges certificates.
    pub now: Timestamp,
}

/// Credentials that need an operator.
#[derive(Clone, Debug)]
pub struct Finding {
    /// Their kind.
    pub kind: Kind,
    /// Their number.
    pub count: usize,
    /// The warning about them.
    pub check: Check,
}

impl Facts {
    /// All findings.
    pub fn findings(&self) -> Vec<Finding> {
        let admin_advice = "Run `fleetd issue-credential` on a voter, or `fleetctl key rotate ID`, and replace all copies. \
                            `fleetctl key list` shows the ids, and `fleetctl key revoke ID` ends an unused one.";
        let key_advice = "Find it with `fleetctl key list`. Run `fleetctl key rotate ID`, or `fleetctl key revoke ID` if it is unused.";
        let mut findings = Vec::new();
        findings.extend(self.of_keys(Kind::Admin, "an admin credential", admin_advice));
        findings.extend(self.of_keys(Kind::ApiKey, "an API key", key_advice));
        findings.extend(self.of_end(Kind::Root, "the fleet's root certificate", self.root_end, ROOT_END_ADVICE));

        for (site, end) in &self.authorities {
            let advice = if *end < self.now {
                site_end_advice(site)
            } else {
                format!(
                    "Connect {site} to the first site for an hour. Without a link, it needs `fleetd certify-site {site}`."
                )
            };
            findings.extend(self.of_end(Kind::SiteAuthority, &format!("the authority of site {site}"), *end, &advice));
        }
        findings.extend(self.files.iter().filter_map(|file| self.of_file(file)));
        findings
    }

    /// The finding about `subject`, if its `end` is near or over.
    fn of_end(&self, kind: Kind, subject: &str, end: Timestamp, next_step: &str) -> Option<Finding> {
        let verb = if end < self.now { "expired" } else { "expires" };
        let check = Check::warn(CHECK, format!("{subject} {verb} at {end}"), next_step);
        (end <= self.now.saturating_add(NOTICE)).then_some(Finding { kind, count: 1, check })
    }

    /// One finding for all keys of `kind` that need an operator.
    fn of_keys(&self, kind: Kind, subject: &str, next_step: &str) -> Option<Finding> {
        let of_kind = self.keys.iter().filter(|key| (key.kind == "certificate") == (kind == Kind::Admin));
        let unrevoked: Vec<&v1::Key> = of_kind.filter(|key| key.state != "revoked").collect();
        let is_replaced =
            |key: &v1::Key| unrevoked.iter().any(|other| other.name == key.name && other.expires_ms > key.expires_ms);
        let due = unrevoked.iter().filter(|key| self.is_due(kind, key) && !is_replaced(key));
        let ends: Vec<Timestamp> = due.map(|key| Timestamp(key.expires_ms)).collect();

        let mut finding = self.of_end(kind, subject, *ends.iter().min()?, next_step)?;
        finding.count = ends.len();
        if ends.len() > 1 {
            finding.check.detail =
                format!("{}, and {} more within {NOTICE_DAYS} days", finding.check.detail, ends.len() - 1);
        }
        Some(finding)
    }

    /// An API key for a month or less is meant to end. Nobody misses one that has been expired for a month.
    fn is_due(&self, kind: Kind, key: &v1::Key) -> bool {
        let end = Timestamp(key.expires_ms);
        let is_temporary = end.saturating_since(Timestamp(key.created_ms)) <= NOTICE + Duration::from_secs(86_400);
        let is_forgotten = end.saturating_add(NOTICE) < self.now;
        end <= self.now.saturating_add(NOTICE) && (kind == Kind::Admin || !(is_temporary || is_forgotten))
    }

    /// Tools such as certbot renew a short certificate after two thirds of its life, so only its last quarter is reported.
    fn of_file(&self, file: &CertificateFile) -> Option<Finding> {
        let subject = format!("the certificate in `{}`", file.setting);
        let next_step = "Replace the file. The node uses the new one without a restart.";
        match &file.validity {
            Ok((start, end)) if end.saturating_since(self.now) > end.saturating_since(*start) / 4 => None,
            Ok((_, end)) => self.of_end(Kind::File, &subject, *end, next_step),
            Err(error) => {
                let check = Check::warn(CHECK, format!("{subject} was not checked: {error}"), next_step);
                Some(Finding { kind: Kind::File, count: 1, check })
            }
        }
    }
}

/// The warnings of `findings`, or one check that is ok.
pub fn checks(findings: Vec<Finding>) -> Vec<Check> {
    if findings.is_empty() {
        return vec![Check::ok(CHECK, format!("none needs a replacement within {NOTICE_DAYS} days"))];
    }
    findings.into_iter().map(|finding| finding.check).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(number: u64) -> Timestamp {
        Timestamp(number * 86_400_000)
    }

    fn key(kind: &str, name: &str, created_day: u64, end_day: u64) -> v1::Key {
        let (created_ms, expires_ms) = (day(created_day).0, day(end_day).0);
        v1::Key {
            kind: kind.into(),
            name: name.into(),
            created_ms,
            expires_ms,
            state: "valid".into(),
            ..v1::Key::default()
        }
    }

    fn on_day(today: u64, keys: &[v1::Key]) -> Facts {
        Facts { keys: keys.to_vec(), root_end: day(7_300), authorities: Vec::new(), files: Vec::new(), now: day(today) }
    }

    fn found(facts: &Facts) -> Vec<(Kind, usize)> {
        facts.findings().iter().map(|finding| (finding.kind, finding.count)).collect()
    }

    #[test]
    fn admin_credential_warns_until_it_is_replaced() {
        let first = key("certificate", "admin.json", 0, 365);
        for (today, warns) in [(334, false), (335, true), (366, true), (900, true)] {
            assert_eq!(found(&on_day(today, std::slice::from_ref(&first))) == [(Kind::Admin, 1)], warns, "day {today}");
        }

        let second = key("certificate", "admin.json", 340, 705);
        assert_eq!(found(&on_day(341, &[first.clone(), second.clone()])), []);
        let revoked = v1::Key { state: "revoked".into(), ..second };
        assert_eq!(found(&on_day(341, &[first.clone(), revoked])), [(Kind::Admin, 1)]);
        assert_eq!(found(&on_day(341, &[first, key("key", "admin.json", 340, 705)])), [(Kind::Admin, 1)]);
    }

    #[test]
    fn only_lasting_api_keys_warn_and_stay_unnamed() {
        let keys = [key("key", "shop", 0, 90), key("key", "bank", 5, 95), key("key", "trial", 60, 90)];
        assert_eq!(found(&on_day(59, &keys)), []);
        assert_eq!(found(&on_day(70, &keys)), [(Kind::ApiKey, 2)]);
        assert_eq!(found(&on_day(126, &keys)), []);

        let detail = &on_day(91, &keys).findings()[0].check.detail;
        assert_eq!(detail, "an API key expired at 1970-04-01T00:00:00.000Z, and 1 more within 30 days");
    }

    #[test]
    fn root_and_authorities_warn_a_month_ahead() {
        let authorities = vec![("plant".parse().unwrap(), day(1_825))];
        let at = |today| Facts { authorities: authorities.clone(), ..on_day(today, &[]) };
        assert_eq!(found(&at(1_794)), []);
        assert_eq!(found(&at(1_795)), [(Kind::SiteAuthority, 1)]);
        assert_eq!(found(&at(7_270)), [(Kind::Root, 1), (Kind::SiteAuthority, 1)]);
        assert!(at(1_795).findings()[0].check.next_step.contains("fleetd certify-site plant"));
    }

    #[test]
    fn file_warns_after_its_tool_should_have_renewed_it() {
        let warns = |validity, today| {
            let files = vec![CertificateFile { setting: "node.http-tls.certificate", validity }];
            found(&Facts { files, ..on_day(today, &[]) }) == [(Kind::File, 1)]
        };
        assert!(!warns(Ok((day(0), day(365))), 334) && warns(Ok((day(0), day(365))), 335));
        assert!(!warns(Ok((day(0), day(90))), 61) && warns(Ok((day(0), day(90))), 68));
        assert!(warns(Err("it is missing".to_owned()), 0));
    }
}
