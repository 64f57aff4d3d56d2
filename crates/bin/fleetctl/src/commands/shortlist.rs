//! The flags that shorten `node list`, `site list` and `doctor`.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use fleet_operations::input::Text;
use fleet_operations::shortlist::Shortlist;

/// The flags.
#[derive(Args, Debug)]
#[group(skip)]
pub(crate) struct Flags {
    /// Show only rows with this text in their name, state, role, node, tags, platform or version [default: all rows]
    #[arg(long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    search: Option<String>,
    /// Show only rows that need attention
    #[arg(long)]
    problems: bool,
}

impl From<Flags> for Shortlist {
    fn from(Flags { search, problems }: Flags) -> Self {
        Self { search: Text(search.unwrap_or_default()), problems }
    }
}
