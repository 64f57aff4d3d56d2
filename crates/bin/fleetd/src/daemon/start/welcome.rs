//! The welcome text for the founder of a fleet: the credential, a join token and the join command. Founders of later
//! sites do not get it.

use fleet_core::{Digest, Error};
use fleet_members::create_token;
use fleet_protocol::pb::v1::CreateTokenRequest;
use fleet_trust::identity::DataDir;

use super::parts::{Parts, admin_file};
use crate::config::Settings;
use crate::daemon::identity::founding_data::Foundation;
use crate::daemon::tasks::own_address::{LOOPBACK_PROBLEM, LOOPBACK_REMEDY, is_unreachable};
use crate::terminal::say;

/// Number of machines that the first token admits.
const FIRST_JOINERS_MAX: u32 = 9;
/// The next step for a founder that listens only on loopback.
const LISTEN_REMEDY: &str =
    "To add other machines, start fleetd with another address in `--listen`, and in `--advertise` if that is set.";

/// Greets the founder of a fleet once, regardless of restarts and of the credential file. A failure is logged, and
/// the next start tries again. A development fleet has no credential; its nodes print their web address at every start.
pub(crate) async fn greet(parts: &Parts, settings: &Settings, directory: &DataDir) {
    let identity = &parts.identity;
    tracing::info!(
        node = %identity.name,
        site = %identity.site,
        listen = %settings.listen,
        http = %settings.http,
        "ready for work"
    );
    let address = parts.membership.address();
    if is_unreachable(address, settings.listen) {
        tracing::warn!(%address, next = LOOPBACK_REMEDY, "{LOOPBACK_PROBLEM}");
    }
    if identity.dev {
        say(format_args!("The web UI is at http://{}/", settings.http));
    }
    if !Foundation::is_kept(directory) || parts.site.group().serving_term().is_none() {
        return;
    }
    // Only the root signs operators' credentials, so only the first site issues them.
    let is_written = identity.dev || !identity.keeps_registry() || admin_file(directory).exists();
    let greeted = if is_written { Ok(()) } else { write_welcome(parts, settings, directory).await };
    if let Err(error) = greeted.and_then(|()| Foundation::forget(directory)) {
        tracing::warn!(error = fleet_core::error::chain(&error), "the founding was not completed; restart fleetd");
    }
}

async fn write_welcome(parts: &Parts, settings: &Settings, directory: &DataDir) -> Result<(), Error> {
    let identity = &parts.identity;
    let authority = parts.trust.authority(&parts.site.reader()?)?;
    let (credential, facts) = authority.issue_credential(vec![identity.advertise.clone()], parts.trust.now())?;
    fleet_accounts::note_certificate(&parts.site, &facts.serial, "admin.json", facts.not_after).await?;
    let root = Digest::of(authority.root());
    let request_of_token = CreateTokenRequest { uses: FIRST_JOINERS_MAX, ..CreateTokenRequest::default() };
    let token = create_token(&parts.site, identity, root, request_of_token).await?.token;
    let path = admin_file(directory);
    credential.write(&path)?;
    tell(&path.display().to_string(), &identity.advertise, &token);
    if parts.membership.address().ip().is_loopback() {
        say(format_args!("Warning: that command works only on this machine, because {LOOPBACK_PROBLEM}."));
        say(if settings.listen.ip().is_loopback() { LISTEN_REMEDY } else { LOOPBACK_REMEDY });
    }
    Ok(())
}

fn tell(path: &str, advertise: &str, token: &str) {
    say("The fleet is ready. Its first credential, with full access, is in");
    say(format_args!("  {path}"));
    say("Copy it to ~/.config/fleet/credential.json on the machine where you run fleetctl.");
    say("`fleetctl open` then opens the web UI in a browser.");
    say(format_args!(
        "To add a machine, run this command there; the token admits {FIRST_JOINERS_MAX} machines within an hour:"
    ));
    say(format_args!("  fleetd join --seed {advertise} --token {token}"));
    // systemd sets it for its units.
    if std::env::var_os("STATE_DIRECTORY").is_some() {
        say(
            "With systemd, write these lines to /etc/fleet/fleetd.env instead, and run `systemctl enable --now fleetd`:",
        );
        say(format_args!("  FLEET_SEEDS={advertise}"));
        say(format_args!("  FLEET_TOKEN={token}"));
    }
}
