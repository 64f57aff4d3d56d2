//! `connector`: the files that describe the operations of online services.

use clap::Subcommand;
use fleet_core::{Error, text};
use fleet_operations::Nothing;
use fleet_operations::secrets::connections::views::Connector as Deployed;
use fleet_operations::secrets::connections::{self, ConnectorFile};
use fleet_workflow::connector::{Connector, FILE_BYTES_MAX};

use super::confirm;
use super::connection::{AtSite, Named};
use crate::error::{Failure, invalid};
use crate::input::read_bounded;
use crate::render;
use crate::session::Session;

/// Commands of `connector`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Deploy a connector; jobs that were accepted before keep their version
    Deploy {
        /// Its file, YAML or JSON; `-` reads standard input
        #[arg(value_name = "FILE|-")]
        file: String,
        /// Namespace whose connections may have it as their type
        #[arg(long, value_name = "NAME")]
        namespace: String,
        #[command(flatten)]
        at: AtSite,
    },
    /// List the deployed connectors
    List(AtSite),
    /// Print the file of a deployed connector
    Get(Named),
    /// Delete a connector that no connection uses
    Delete {
        #[command(flatten)]
        named: Named,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Deploy { file, namespace, at } => {
            let (_, file) = read(&file)?;
            let deployed =
                session.run(connections::DEPLOY, at.site.as_deref(), ConnectorFile { namespace, file }).await?;
            render::data(session.format, &deployed, || table(std::slice::from_ref(&deployed)))?;
        }
        Command::List(at) => {
            let found = session.run(connections::CONNECTORS, at.site.as_deref(), Nothing {}).await?;
            render::data(session.format, &found, || table(&found.connectors))?;
        }
        Command::Get(Named { name, at }) => {
            let found = session.run(connections::CONNECTOR, at.site.as_deref(), name).await?;
            render::file(session.format, &found, found.file.as_deref().unwrap_or_default())?;
        }
        Command::Delete { named: Named { name, at }, yes } => {
            confirm(yes, &format!("Delete all versions of the connector {}?", render::one_line(&name.full_name())))?;
            let deleted = session.run(connections::WITHDRAW, at.site.as_deref(), name).await?;
            render::data(session.format, &deleted, String::new)?;
            render::say(&format!("Deleted the connector {}/{}.", deleted.namespace, deleted.name));
        }
    }
    Ok(())
}

/// The checked connector at `path`, and its text.
pub(super) fn read(path: &str) -> Result<(Connector, String), Error> {
    // The site checks the exact limit, after UTF-16 is decoded.
    let bytes = read_bounded(path, 2 * FILE_BYTES_MAX + 2, "connector")?;
    let text = text::decode(&bytes).map_err(|error| invalid(format!("{path}: {error}")))?.to_string();
    let connector = Connector::check(text.as_bytes()).map_err(|error| invalid(format!("{path}, {error}")))?;
    Ok((connector, text))
}

fn table(connectors: &[Deployed]) -> String {
    let row = |one: &Deployed| {
        let name = format!("{}/{}", one.namespace, one.name);
        vec![name, one.version.to_string(), render::minute(one.deployed_at.as_deref()), one.operations.join(", ")]
    };
    render::table(&["NAME", "VERSION", "DEPLOYED", "OPERATIONS"], connectors.iter().map(row))
}
