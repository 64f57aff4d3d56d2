//! `version`: prints the version of this program, or those of all nodes.

use fleet_core::ErrorKind;
use fleet_operations::maintenance::views::NodeVersion;
use fleet_operations::members::status::views::Version;
use fleet_operations::{Nothing, maintenance};

use crate::error::Failure;
use crate::render::{self, Format};
use crate::session::Session;

const VERSION: &str = env!("CARGO_PKG_VERSION");

pub(crate) fn run(format: Format) -> Result<(), Failure> {
    Ok(render::data(format, &Version { version: VERSION.to_owned() }, || format!("fleetctl {VERSION}"))?)
}

pub(crate) async fn of_all_nodes(session: &Session) -> Result<(), Failure> {
    let versions = session.run(maintenance::VERSION, None, Nothing {}).await?;
    let header = ["SITE", "NODE", "STATE", "VERSION", "COMMANDS", "GATE"];
    render::data(session.format, &versions, || render::table(&header, versions.nodes.iter().map(row)))?;
    if session.format == Format::Table {
        render::say(&format!("This is fleetctl {VERSION}."));
    }
    if versions.mixed {
        render::say("The nodes run different versions. A site offers new functions when all its nodes are upgraded.");
    }
    for site in &versions.unreached {
        render::say(&render::one_line(&format!("Site {} did not report: {}", site.site, site.error)));
    }
    if versions.unreached.is_empty() { Ok(()) } else { Err(Failure::Printed(ErrorKind::Unavailable)) }
}

fn row(node: &NodeVersion) -> Vec<String> {
    let number = |version: Option<u32>| version.map_or_else(|| "?".to_owned(), |version| version.to_string());
    let texts = [&node.site, &node.node, node.state.as_str(), &node.version].map(str::to_owned);
    texts.into_iter().chain([number(node.command_version), number(node.gate)]).collect()
}
