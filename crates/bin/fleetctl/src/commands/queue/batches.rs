//! `queue batches`, `queue rows` and `queue download`: what has become of the rows of the files that were added.

use std::path::{Path, PathBuf};

use clap::Args;
use fleet_operations::input::Text;
use fleet_operations::queues::batches::views::{Batch, BatchRow, first_fields};
use fleet_operations::queues::batches::{self, Download, FileFormat, Listing, Rows, Selection};
use fleet_operations::words;
use fleet_workflow::validate::credential::is_credential;
use serde_json::json;

use super::Target;
use crate::commands::job::files::write_new;
use crate::error::{Failure, invalid};
use crate::render::{self, Format};
use crate::session::Session;
use crate::table::Column;

const BATCH_COLUMNS: [Column; 4] =
    [Column::whole("BATCH"), Column::name("FILE"), Column::whole("ADDED UTC").hidden(1), Column::text("ROWS")];
const ROW_COLUMNS: [Column; 5] = [
    Column::whole("LINE"),
    Column::text("VALUES"),
    Column::whole("STATE"),
    Column::whole("JOB").hidden(1),
    Column::text("RESULT"),
];

/// Flags of `queue batches`.
#[derive(Args, Debug)]
pub(crate) struct ListFlags {
    #[command(flatten)]
    target: Target,
    /// Page to show, as printed below the previous page [default: the first page]
    #[arg(long, value_name = "NEXT")]
    page: Option<String>,
}

#[derive(Args, Debug)]
struct SelectionFlags {
    /// Id of the batch, as `queue batches` lists it
    #[arg(long, value_name = "ID", default_value = batches::LATEST)]
    batch: String,
    /// Only the rows that have failed or were refused
    #[arg(long)]
    failed: bool,
}

impl SelectionFlags {
    fn of_queue(self, queue: String) -> Selection {
        Selection { queue, batch: self.batch, failed: self.failed }
    }
}

/// Flags of `queue rows`.
#[derive(Args, Debug)]
pub(crate) struct RowsFlags {
    #[command(flatten)]
    list: ListFlags,
    #[command(flatten)]
    selection: SelectionFlags,
    /// Maximum number of rows, 1 to 1000
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1000))]
    limit: u32,
}

/// Flags of `queue download`.
#[derive(Args, Debug)]
pub(crate) struct DownloadFlags {
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    selection: SelectionFlags,
    /// New file that ends in .xlsx, .csv or .jsonl [default: named after the original; xlsx for a table]
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Accept a file that is not whole, because rows have not ended, have expired or were not received
    #[arg(long)]
    partial: bool,
}

pub(super) async fn list(session: &Session, ListFlags { target, page }: ListFlags) -> Result<(), Failure> {
    let listing = Listing { queue: target.which.queue, page: Text(page.unwrap_or_default()) };
    let found = session.run(batches::LIST, target.site.as_deref(), listing).await?;
    let cells = |batch: &Batch| {
        vec![batch.batch_id.clone(), batch.file.clone(), render::minute(batch.created_at.as_deref()), batch.summary()]
    };
    render::data(session.format, &found, || render::columns(&BATCH_COLUMNS, found.batches.iter().map(cells)))?;

    if let Some(next) = found.next.filter(|_| session.format == Format::Table) {
        render::say(&format!("More batches: add `--page {next}`"));
    }
    Ok(())
}

pub(super) async fn rows(session: &Session, flags: RowsFlags) -> Result<(), Failure> {
    let ListFlags { target, page } = flags.list;
    let selection = flags.selection.of_queue(target.which.queue);
    let wanted = Rows { selection, limit: Some(flags.limit), page: Text(page.unwrap_or_default()) };
    let found = session.run(batches::ROWS, target.site.as_deref(), wanted).await?;
    let cells = |row: &BatchRow| {
        let output = (!row.output.is_null()).then(|| row.output.to_string());
        vec![
            row.line.to_string(),
            first_fields(&row.cells, is_credential).join(", "),
            words::state(&row.state),
            row.job_id.clone().unwrap_or_default(),
            row.error.clone().or(output).unwrap_or_default(),
        ]
    };
    render::data(session.format, &found, || render::columns(&ROW_COLUMNS, found.rows.iter().map(cells)))?;

    if session.format == Format::Table {
        render::say(&render::one_line(&format!("{}: {}", found.batch.file, found.batch.summary())));
        if let Some(next) = found.next {
            render::say(&format!("More rows: add `--batch {} --page {next}`", found.batch.batch_id));
        }
    }
    Ok(())
}

pub(super) async fn download(session: &Session, flags: DownloadFlags) -> Result<(), Failure> {
    let DownloadFlags { target, selection, file, partial } = flags;
    let format_of = |file: &Path| FileFormat::named(&file.extension().unwrap_or_default().to_string_lossy());
    let format = file.as_deref().map(format_of).transpose()?;
    let wanted = Download { selection: selection.of_queue(target.which.queue), format, partial };
    let found = session.run(batches::DOWNLOAD, target.site.as_deref(), wanted).await?;

    // An existing file may have the user's corrections.
    let path = file.unwrap_or_else(|| found.name.into());
    let file = path.display().to_string();
    write_new(&path, &found.content).map_err(|source| {
        invalid(format!("write {file}")).with_source(source).with_next_step("Choose another name with `--file`.")
    })?;

    if let Some(gap) = &found.gap {
        render::say(&format!("warning: the file is not whole: {gap}"));
    }
    let view = json!({ "file": file, "rows": found.rows, "gap": found.gap });
    let noun = if found.rows == 1 { "row" } else { "rows" };
    Ok(render::data(session.format, &view, || render::one_line(&format!("Wrote {} {noun} to {file}.", found.rows)))?)
}
