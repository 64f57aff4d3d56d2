//! The flags for the scope of a key or user.

use clap::Args;
use fleet_protocol::scope::Scope;

/// The objects to which a role applies.
#[derive(Debug, Args)]
#[group(id = "scope")]
pub(crate) struct ScopeFlags {
    /// Limit the role to workflows and jobs in these namespaces
    #[arg(long, value_delimiter = ',', value_name = "NAMES")]
    namespaces: Vec<String>,
    /// Limit the role to these queues and their jobs
    #[arg(long, value_delimiter = ',', value_name = "NAMES")]
    queues: Vec<String>,
    /// Limit the role to these sites
    #[arg(long, value_delimiter = ',', value_name = "NAMES")]
    sites: Vec<String>,
}

impl ScopeFlags {
    /// The scope; `None` without flags.
    pub(super) fn given(self) -> Option<Scope> {
        let Self { namespaces, queues, sites } = self;
        Some(Scope { namespaces, queues, sites }).filter(|scope| !scope.is_unlimited())
    }
}
