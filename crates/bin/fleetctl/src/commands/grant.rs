//! `grant`: what a site shares with teams and with other sites.

use clap::{ArgGroup, Args, Subcommand};
use fleet_operations::Nothing;
use fleet_operations::accounts::grants::views::Grant;
use fleet_operations::accounts::grants::{self, Which};

use crate::error::Failure;
use crate::render;
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  fleetctl grant add secret bank --to shop
  fleetctl grant add event order.paid --from billing --to shop
  fleetctl grant add workflow shop/report --to-site '*'";

/// Commands of `grant`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Share events, a queue, a secret or a workflow with a namespace or another site
    #[command(after_help = EXAMPLES)]
    Add(GrantFlags),
    /// List the grants
    List {
        /// Site that has the grants [default: the site of the called node]
        #[arg(long, value_name = "NAME")]
        site: Option<String>,
    },
    /// Delete a grant; give it as it was added
    Delete(GrantFlags),
}

/// The parts of a grant.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("grantee").required(true))]
pub(crate) struct GrantFlags {
    /// What it shares
    #[arg(value_parser = ["event", "queue", "secret", "workflow"])]
    kind: String,
    /// Type of the events, or name of the queue, secret or workflow; '*' for all
    name: String,
    /// Namespace of the team that emits the events, or '*' [default: callers without a scope]
    #[arg(long, value_name = "NAMESPACE")]
    from: Option<String>,
    /// Namespace that receives the events, the queue or the secret, or '*'
    #[arg(long, group = "grantee", value_name = "NAMESPACE")]
    to: Option<String>,
    /// Site that may send jobs of the workflow or subscribe to the events, or '*'
    #[arg(long, group = "grantee", value_name = "NAME")]
    to_site: Option<String>,
    /// Site that has the grant [default: the site of the called node]
    #[arg(long, value_name = "NAME")]
    site: Option<String>,
}

impl GrantFlags {
    fn which(&self) -> Which {
        let [from, to, to_site] = [&self.from, &self.to, &self.to_site].map(|name| name.clone().unwrap_or_default());
        Which { kind: self.kind.clone(), name: self.name.clone(), from, to, to_site }
    }
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Add(flags) => {
            let grant = session.run(grants::ADD, flags.site.as_deref(), flags.which()).await?;
            render::data(session.format, &grant, || table(std::slice::from_ref(&grant)))?;
        }
        Command::List { site } => {
            let found = session.run(grants::LIST, site.as_deref(), Nothing {}).await?;
            render::data(session.format, &found, || table(&found.grants))?;
        }
        Command::Delete(flags) => {
            let grant = session.run(grants::DELETE, flags.site.as_deref(), flags.which()).await?;
            render::data(session.format, &grant, String::new)?;
            render::say(&format!(
                "Deleted the grant of {} {} to {}.",
                grant.kind,
                render::one_line(&grant.name),
                grant.grantee()
            ));
        }
    }
    Ok(())
}

fn table(grants: &[Grant]) -> String {
    let row = |grant: &Grant| {
        vec![grant.kind.clone(), grant.name.clone(), grant.from.clone().unwrap_or_default(), grant.grantee()]
    };
    render::table(&["KIND", "NAME", "FROM", "TO"], grants.iter().map(row))
}
