//! `service`: deploys long-running services, shows them, and changes them.

mod beside;
pub(crate) mod files;
mod showing;
mod waiting;

use std::time::Duration;

use clap::builder::NonEmptyStringValueParser as NotEmpty;
use clap::{Args, Subcommand};
use fleet_core::Error;
use fleet_operations::Operation;
use fleet_operations::input::Text;
use fleet_operations::services::views::{ServicePlan, ServicePlans};
use fleet_operations::services::{self, Policies, Removal, Rollback, Scale, Which};

use self::files::{DeployFlags, SharedFlags, ValidateFlags};
use super::confirm;
use crate::error::{Failure, report};
use crate::input::parse_duration;
use crate::render;
use crate::session::Session;

const EXAMPLES: &str = "\
A service is named NAMESPACE/NAME, or NAME if only one namespace has it.

Examples:
  fleetctl service deploy compose.yaml
  fleetctl service deploy compose.yaml production.yaml
  fleetctl service deploy --service web --image shop/web:1.2.3
  fleetctl service scale web=5
  fleetctl service logs -f web
  fleetctl service rollback web";

/// Flags of `service`.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Flags {
    #[command(subcommand)]
    pub(super) command: Command,
    /// Site of the services [default: the site of the endpoint]
    #[arg(long, global = true)]
    site: Option<String>,
}

/// Commands of `service`.
#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Deploy a Compose file, or a new image of one service; exit code 1 if a version does not work
    Deploy(DeployFlags),
    /// Deploy the services of a deployment-manifest.json, in its order
    DeployAll {
        /// The manifest
        #[arg(long, value_name = "FILE")]
        manifest: String,
        #[command(flatten)]
        shared: SharedFlags,
    },
    /// Check files without a fleet, or the health of what runs; exit code 1 if a service is not healthy
    Validate(ValidateFlags),
    /// List the services
    #[command(alias = "ls")]
    List {
        /// Only the services of this namespace
        #[arg(long, value_parser = NotEmpty::new())]
        namespace: Option<String>,
        /// Only those that are not as they should be
        #[arg(long)]
        unhealthy: bool,
    },
    /// Show a service with its replicas and what happened to it
    #[command(aliases = ["ps", "inspect"])]
    Get(Named),
    /// Print the Compose file of the current version of a service
    File(Named),
    /// Print the output of the replicas of a service
    Logs {
        #[command(flatten)]
        named: Named,
        /// Keep printing new lines
        #[arg(short, long)]
        follow: bool,
        /// Begin this number of lines before the end
        #[arg(long, default_value_t = 100, value_name = "LINES")]
        tail: u32,
        /// Begin with the oldest line that the nodes have
        #[arg(long, conflicts_with = "tail")]
        all: bool,
    },
    /// Set the number of replicas
    Scale {
        /// A service with its number, such as web=5
        #[arg(required = true, value_name = "SERVICE=REPLICAS", value_parser = parse_count)]
        counts: Vec<(String, u32)>,
        #[command(flatten)]
        wait: WaitFlags,
    },
    /// Replace all replicas with new ones, one after another
    Restart {
        /// Names of the services
        #[arg(required = true, value_parser = NotEmpty::new())]
        services: Vec<String>,
        #[command(flatten)]
        wait: WaitFlags,
    },
    /// List the deployments of a service
    History(Named),
    /// Bring an earlier version back, without canary and waits
    Rollback {
        #[command(flatten)]
        named: Named,
        /// Number of a version, an image, or its tag [default: the last version that worked]
        #[arg(long, alias = "to", value_name = "VERSION|TAG", value_parser = NotEmpty::new())]
        target_version: Option<String>,
        #[command(flatten)]
        wait: WaitFlags,
    },
    /// Continue a rollout after its canary
    Promote {
        #[command(flatten)]
        named: Named,
        #[command(flatten)]
        wait: WaitFlags,
    },
    /// Let the load decide the number of replicas
    Autoscale {
        /// File with a policy for each service, such as scaling-policies.json
        #[arg(required_unless_present = "off")]
        file: Option<String>,
        /// End the policy of this service; can be repeated
        #[arg(long, value_name = "SERVICE", value_parser = NotEmpty::new())]
        off: Vec<String>,
    },
    /// Stop all replicas and delete the service; its volumes stay
    #[command(alias = "rm")]
    Remove {
        /// Names of the services
        #[arg(required = true, value_parser = NotEmpty::new())]
        services: Vec<String>,
        /// Let its volumes begin on any node next time, also empty, such as after the loss of their node; deletes no data
        #[arg(long)]
        forget_volumes: bool,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        wait: WaitFlags,
    },
}

/// One service, as an argument or as the flag that runbooks use.
#[derive(Args, Debug)]
#[group(required = true, multiple = false)]
pub(super) struct Named {
    /// Name of the service
    #[arg(value_name = "SERVICE", value_parser = NotEmpty::new())]
    name: Option<String>,
    /// The same as a flag
    #[arg(long, value_parser = NotEmpty::new())]
    service: Option<String>,
}

impl Named {
    fn which(self) -> Which {
        Which { service: Text(self.name.or(self.service).unwrap_or_default()) }
    }
}

/// How a command waits for its result.
#[derive(Args, Debug)]
pub(super) struct WaitFlags {
    /// Return when the change is stored, without waiting for the replicas
    #[arg(short, long)]
    detach: bool,
    /// Stop waiting after this time, such as 5m, with exit code 4; the change continues
    #[arg(long, conflicts_with = "detach", value_parser = parse_duration, value_name = "DURATION")]
    timeout: Option<Duration>,
}

fn parse_count(text: &str) -> Result<(String, u32), String> {
    let count = text.split_once('=').and_then(|(name, count)| Some((name.to_owned(), count.parse().ok()?)));
    count
        .filter(|(name, _)| !name.is_empty())
        .ok_or_else(|| "expected a service and a number, such as web=5".to_owned())
}

/// The session and the site of a command.
#[derive(Clone, Copy)]
struct At<'a> {
    session: &'a Session,
    site: Option<&'a str>,
}

impl At<'_> {
    async fn run<Input, Output: 'static>(
        self,
        operation: Operation<Input, Output>,
        input: Input,
    ) -> Result<Output, Error> {
        self.session.run(operation, self.site, input).await
    }

    /// Runs `operation` for each input, and waits for those that were accepted. One that is refused does not stop the others.
    async fn change<Input>(
        self,
        operation: Operation<Input, ServicePlan>,
        inputs: impl IntoIterator<Item = Input>,
        wait: &WaitFlags,
    ) -> Result<(), Failure> {
        waiting::advise()?;
        let (mut services, mut refused) = (Vec::new(), None);
        for input in inputs {
            match self.run(operation, input).await {
                Ok(plan) => services.push(plan),
                Err(error) => {
                    refused = Some(error.kind);
                    _ = report(&error.into());
                }
            }
        }
        if !services.is_empty() {
            waiting::follow(self, ServicePlans { services, notices: Vec::new() }, wait).await?;
        }
        refused.map_or(Ok(()), |kind| Err(Failure::Printed(kind)))
    }
}

pub(crate) async fn run(session: &Session, Flags { command, site }: Flags) -> Result<(), Failure> {
    let at = At { session, site: site.as_deref() };
    let which = |name: &String| Which::from(name.as_str());
    match command {
        Command::Deploy(flags) => files::deploy(at, flags).await,
        Command::DeployAll { manifest, shared } => files::deploy(at, DeployFlags::of_manifest(manifest, shared)).await,
        Command::Validate(flags) => showing::validate(at, &flags.services).await,
        Command::List { namespace, unhealthy } => showing::list(at, namespace, unhealthy).await,
        Command::Get(named) => showing::get(at, named.which()).await,
        Command::File(named) => showing::file(at, named.which()).await,
        Command::History(named) => showing::history(at, named.which()).await,
        Command::Logs { named, follow, tail, all } => {
            showing::logs(at, named.which(), (!all).then_some(tail), follow).await
        }
        Command::Scale { counts, wait } => {
            let inputs = counts.iter().map(|(name, replicas)| Scale { which: which(name), replicas: *replicas });
            at.change(services::SCALE, inputs, &wait).await
        }
        Command::Restart { services, wait } => at.change(services::RESTART, services.iter().map(which), &wait).await,
        Command::Rollback { named, target_version, wait } => {
            let input = Rollback { which: named.which(), target_version: target_version.map(Text) };
            at.change(services::ROLLBACK, [input], &wait).await
        }
        Command::Promote { named, wait } => at.change(services::PROMOTE, [named.which()], &wait).await,
        Command::Autoscale { file, off } => {
            let policies = Policies { file: file.as_deref().map(files::read).transpose()?, file_name: file, off };
            let scaled = at.run(services::AUTOSCALE, policies).await?;
            scaled.notices.iter().for_each(|notice| render::say(&format!("notice: {notice}")));
            let rows =
                scaled.services.iter().cloned().map(|one| {
                    vec![one.service, one.wanted.to_string(), one.scaling.unwrap_or_else(|| "none".to_owned())]
                });
            Ok(render::data(session.format, &scaled, || render::wrapped(&["SERVICE", "REPLICAS", "POLICY"], rows))?)
        }
        Command::Remove { services, forget_volumes, yes, wait } => {
            confirm(yes, &format!("Stop and delete {}?", render::one_line(&services.join(", "))))?;
            at.change(
                services::REMOVE,
                services.iter().map(|name| Removal { which: which(name), forget_volumes }),
                &wait,
            )
            .await
        }
    }
}
