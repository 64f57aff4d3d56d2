//! `support-bundle`: writes the state of a site to one archive.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use fleet_operations::diagnostics::support;
use fleet_operations::{Nothing, diagnostics};
use fleet_protocol::text::size;
use serde_json::json;

use crate::error::{Failure, invalid};
use crate::render;
use crate::session::Session;

/// Flags of `support-bundle`.
#[derive(Args, Debug)]
#[command(after_help = "Example:\n  fleetctl support-bundle -f support.tar.gz")]
pub(crate) struct Flags {
    /// The archive to write; an existing .tar.gz file is replaced
    #[arg(long, short, default_value = "fleet-support.tar.gz")]
    file: PathBuf,
    /// Site to collect [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    if flags.file.is_file() && flags.file.extension().is_none_or(|ending| ending != "gz" && ending != "tgz") {
        let error = invalid(format!("{} exists and is no .tar.gz file", flags.file.display()));
        return Err(error.with_next_step("Choose another name with --file.").into());
    }
    let calls = session.calls_at(flags.site.as_deref(), true)?;
    let bundle = session.call(diagnostics::SUPPORT_BUNDLE.call(calls, Nothing {})).await?;
    let (archive, file) = (support::bundle_archive(&bundle)?, flags.file.display().to_string());
    save(&flags.file, &archive).map_err(|source| invalid(format!("write {file}")).with_source(source))?;
    let names: Vec<&str> = bundle.files.iter().map(|file| file.name.as_str()).collect();
    let view = json!({ "file": file, "bytes": archive.len(), "files": names, "missing": bundle.missing });
    Ok(render::data(session.format, &view, || {
        let written = format!("Wrote {} files to {file} ({}).", names.len(), size(archive.len() as u64));
        let missing = bundle.missing.iter().map(|part| format!("Missing: {}: {}", part.name, part.reason));
        std::iter::once(written).chain(missing).map(|line| render::one_line(&line)).collect::<Vec<_>>().join("\n")
    })?)
}

/// Replaces a regular file in one step, by one that only its owner can read. Devices and pipes are written directly.
fn save(path: &Path, content: &[u8]) -> io::Result<()> {
    if path.symlink_metadata().is_ok_and(|metadata| !metadata.is_file()) {
        return std::fs::write(path, content);
    }
    let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut temporary = tempfile::Builder::new().make_in(directory, fleet_os::private::create_new)?;
    temporary.write_all(content)?;
    temporary.persist(path)?;
    Ok(())
}
