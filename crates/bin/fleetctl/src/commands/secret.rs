//! `secret`: the secrets that sites store for their jobs.

pub(super) mod value;

use clap::{Args, Subcommand};
use fleet_core::{Error, SiteName};
use fleet_operations::Nothing;
use fleet_operations::secrets::views::{Secret, Secrets};
use fleet_operations::secrets::{self, NewSecret, NewValue, Which};

use self::value::ValueFlags;
use super::confirm;
use crate::error::{Failure, invalid, report};
use crate::render;
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  fleetctl secret set db-password --namespace shop       Ask for the value
  fleetctl secret set tls-key --from-file key.pem
  pass show crm | fleetctl secret set crm --site plant-07 --site plant-08";

/// Commands of `secret`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Store a secret; its value comes from a prompt, standard input or a file
    #[command(after_help = EXAMPLES)]
    Set {
        /// Name of the secret, as workflows write it in `use.secrets`
        name: String,
        #[command(flatten)]
        value: ValueFlags,
        /// Namespace whose jobs may use it, or '*'; can be repeated [default: no change; a new one is for no team]
        #[arg(long = "namespace", alias = "namespaces", value_delimiter = ',', value_name = "NAME")]
        namespaces: Vec<String>,
        #[command(flatten)]
        sites: Sites,
    },
    /// List the stored secrets and the robots that may use them, without their values
    List(Sites),
    /// Replace the value of an existing secret; the next call of every job uses it
    Rotate {
        /// Name of the secret
        name: String,
        #[command(flatten)]
        value: ValueFlags,
        #[command(flatten)]
        sites: Sites,
    },
    /// Delete a secret
    Delete {
        /// Name of the secret
        name: String,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        sites: Sites,
    },
}

/// The sites of a command.
#[derive(Debug, Args)]
pub(crate) struct Sites {
    /// Site that stores the secret; can be repeated [default: the site of the called node]
    #[arg(long = "site", alias = "sites", value_delimiter = ',', value_name = "NAME")]
    names: Vec<String>,
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Set { name, value, namespaces, sites } => {
            let new =
                NewSecret { new: NewValue { value: value.read(&name)?.into(), which: Which { name } }, namespaces };
            let set = async |site: Option<&str>| {
                let secret = session.run(secrets::SET, site, new.clone()).await?;
                if new.namespaces.is_empty() && secret.namespaces == ["*"] {
                    let site = &secret.site;
                    render::say(&format!(
                        "All namespaces of site {site} may use this secret. Limit it with `--namespace`."
                    ));
                }
                Ok(warned_of_change(secret))
            };
            at_each(session, sites, set).await
        }
        Command::Rotate { name, value, sites } => {
            let new = NewValue { value: value.read(&name)?.into(), which: Which { name } };
            at_each(session, sites, async |site| {
                Ok(warned_of_change(session.run(secrets::ROTATE, site, new.clone()).await?))
            })
            .await
        }
        Command::List(sites) => {
            let list =
                async |site: Option<&str>| Ok(warned(session.run(secrets::LIST, site, Nothing {}).await?.secrets));
            at_each(session, sites, list).await
        }
        Command::Delete { name, yes, sites } => {
            confirm(yes, &format!("Delete the secret {}? Jobs that need it will fail.", render::one_line(&name)))?;
            let delete = async |site: Option<&str>| {
                let secret = session.run(secrets::DELETE, site, Which { name: name.clone() }).await?;
                render::say(&format!("Deleted the secret {} at site {}.", secret.name, secret.site));
                Ok(vec![secret])
            };
            at_each(session, sites, delete).await
        }
    }
}

/// Warns about each of the `secrets` that no robot may use or that some may hide, and returns them.
fn warned(secrets: Vec<Secret>) -> Vec<Secret> {
    for warning in secrets.iter().filter_map(Secret::hiding_warning).chain(Secret::unanswered_warning(&secrets)) {
        render::say(&format!("warning: {warning}."));
    }
    for Secret { name, site, .. } in secrets.iter().filter(|secret| secret.is_unusable()) {
        render::say(&format!("warning: no robot of site {site} may use `{name}`, so jobs that need it stay queued."));
    }
    if secrets.iter().any(Secret::is_unusable) {
        render::say("Add the name to `robot.allow.secrets` in a node's fleetd.yaml, and run `fleetctl config reload`.");
    }
    secrets
}

/// The same for a `secret` with a new value, which also affects services.
fn warned_of_change(secret: Secret) -> Vec<Secret> {
    for warning in &secret.change_warnings {
        render::say(&format!("warning: {warning}."));
    }
    warned(vec![secret])
}

/// Runs `call` at each site and prints the returned secrets. A site that fails does not stop the others.
async fn at_each(
    session: &Session,
    Sites { mut names }: Sites,
    call: impl AsyncFn(Option<&str>) -> Result<Vec<Secret>, Error>,
) -> Result<(), Failure> {
    if names.is_empty() {
        return Ok(print(session, call(None).await?)?);
    }
    names.sort();
    names.dedup();
    // A malformed name must change no site.
    names.iter().try_for_each(|site| site.parse::<SiteName>().map(drop)).map_err(invalid)?;
    let (mut secrets, mut failed, mut kind) = (Vec::new(), Vec::new(), None);
    for site in &names {
        match call(Some(site)).await {
            Ok(found) => secrets.extend(found),
            Err(error) => {
                kind = Some(error.kind);
                failed.push(format!("--site {site}"));
                _ = report(&at_site(site, error).into());
            }
        }
    }
    if failed.len() < names.len() {
        print(session, secrets)?;
        if !failed.is_empty() {
            render::say(&format!("Not all sites succeeded. Repeat the command with `{}`.", failed.join(" ")));
        }
    }
    kind.map_or(Ok(()), |kind| Err(Failure::Printed(kind)))
}

/// `error` with the name of its site.
fn at_site(site: &str, mut error: Error) -> Error {
    if !error.message.contains(&format!("site {site}")) {
        error.message = format!("site {site}: {}", error.message);
    }
    error
}

fn print(session: &Session, secrets: Vec<Secret>) -> Result<(), Error> {
    let found = Secrets { secrets };
    let rows = found.secrets.iter().cloned().map(|secret| {
        let (changed, robots) = (render::minute(secret.changed_at.as_deref()), secret.robots_text());
        let namespaces = secret.namespaces_text();
        vec![secret.name, secret.site, namespaces, changed, robots]
    });
    render::data(session.format, &found, || render::table(&["NAME", "SITE", "NAMESPACES", "CHANGED", "ROBOTS"], rows))
}
