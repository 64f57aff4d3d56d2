//! Watches the credentials that do not renew themselves, for `status`, `doctor` and the alert. Also starts the tasks that
//! replace them at the request of the data directory's owner.

use std::path::Path;
use std::time::Duration;

use fleet_checks::credentials;
use fleet_checks::credentials::{CertificateFile, Facts, Kind};
use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind};
use fleet_gateway::Gateway;
use fleet_protocol::SiteFacts;
use fleet_protocol::check::Check;
use fleet_protocol::identity::RootFacts;
use fleet_site_access::keeper::site_certificate;
use fleet_site_access::next_beat;
use fleet_trust::authority::validity_in_pem;
use metrics::gauge;

use super::{Parts, RunInputs};
use crate::daemon::Process;
use crate::daemon::identity::{owner, unrecorded_credentials};

const LOOK_EVERY: Duration = Duration::from_secs(5);

pub(super) fn install(gateway: &mut Gateway, inputs: &RunInputs, parts: &Parts) {
    let data_dir = inputs.directory.path();
    gateway.spawn(owner::mailbox::serve(parts.clone(), data_dir.to_owned()));
    gateway.spawn(unrecorded_credentials::run(parts.clone(), data_dir.to_owned()));

    // The first `status` must not lack a warning.
    publish(parts, &inputs.process);
    let (parts, process) = (parts.clone(), inputs.process.clone());
    gateway.spawn(async move {
        loop {
            next_beat(LOOK_EVERY).await;
            publish(&parts, &process);
        }
    });
}

fn publish(parts: &Parts, process: &Process) {
    let checks = match facts(parts, process) {
        Ok(facts) => {
            let findings = facts.findings();
            for kind in Kind::ALL {
                let count: usize = findings.iter().filter(|found| found.kind == kind).map(|found| found.count).sum();
                gauge!("fleet_credentials_expiring", "kind" => kind.as_str()).set(count as f64);
            }
            credentials::checks(findings)
        }
        Err(error) => {
            let detail = format!("they were not checked: {}", chain(&error));
            vec![Check::warn(credentials::CHECK, detail, "Check the disk of the data directory.")]
        }
    };
    parts.standing.set_credential_checks(checks.into_iter().map(|check| check.at(&parts.identity.name)).collect());
}

fn facts(parts: &Parts, process: &Process) -> Result<Facts, Error> {
    let (state, now) = (parts.site.reader()?, parts.trust.now());
    // Only the registry has the current certificates of other sites.
    let mut certificates = if parts.identity.keeps_registry() {
        parts.site.roster()?.other_sites.iter().map(|(_, record)| record.authority.clone()).collect()
    } else {
        vec![site_certificate(&state)?]
    };
    certificates.retain(|certificate| !certificate.as_slice().is_empty());
    let authorities = certificates.iter().map(|certificate| SiteFacts::read(&certificate.as_slice().into()));

    let configured = {
        let settings = process.settings.borrow();
        let server = settings.http_tls.as_ref().map(|(file, _)| ("node.http-tls.certificate", file.clone()));
        let client = settings.tls.client.as_ref().map(|files| ("robot.tls.certificate", files.certificate.clone()));
        server.into_iter().chain(client)
    };

    Ok(Facts {
        keys: fleet_accounts::known_keys(&state, now)?,
        root_end: RootFacts::read(&parts.tls.trust.root)?.not_after,
        authorities: authorities
            .map(|facts| facts.map(|facts| (facts.site, facts.not_after)))
            .collect::<Result<_, _>>()?,
        files: configured.map(|(setting, file)| certificate_file(setting, &file)).collect(),
        now,
    })
}

fn certificate_file(setting: &'static str, file: &Path) -> CertificateFile {
    let failed = |source| Error::new(ErrorKind::InvalidInput, "read the file").with_source(source);
    let validity = std::fs::read(file).map_err(failed).and_then(|pem| validity_in_pem(&pem));
    CertificateFile { setting, validity: validity.map_err(|error| chain(&error)) }
}
