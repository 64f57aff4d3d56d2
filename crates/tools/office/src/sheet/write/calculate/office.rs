//! Lets LibreOffice calculate the formulas that the library refuses, and those that depend on them.
//!
//! It gets a [copy](super::office_copy) with only the cells. Nothing but results is taken from what it saves.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use fleet_tables::area::Position;
use fleet_tool_support::platform::{find_program, private_folder};
use fleet_tool_support::program;

use super::engine::Outcome;
use super::office_copy::{CellCopy, PROBE_SHEET};
use super::results::{Cells, Saved};
use crate::ooxml::package::Package;
use crate::ooxml::xml::Element;
use crate::sheet::write::strings::{Strings, decoded};
use crate::sheet::write::workbook::Workbook;
use crate::sheet::write::worksheet;

/// The time for each of at most two runs. Both must fit into the time for the whole file.
const TIME_MAX: Duration = Duration::from_secs(120);
const OUTPUT_BYTES_MAX: usize = 4 << 10;
/// Its settings: calculate everything, in American English, and never run a macro or follow a link.
const SETTINGS: &str = include_str!("office.xcu");
/// Of its own errors, only this one has a meaning in Excel: an argument is not valid. It saves the others as `#VALUE!` or `#N/A`.
const INVALID_ARGUMENT: &str = "502";

/// Replaces the refused results in `outcome`. Returns their number.
pub(super) fn complete(book: &Workbook, outcome: &mut Outcome) -> Result<usize, String> {
    if outcome.refused.is_empty() {
        return Ok(0);
    }
    let causes = &outcome.causes;
    let program = ["soffice", "libreoffice"].into_iter().find_map(find_program).ok_or_else(|| {
        format!(
            "{causes}change that, install LibreOffice on the robot, or calculate the workbook in a spreadsheet program"
        )
    })?;
    let results = calculate(program, book, outcome).map_err(|reason| {
        format!("{causes}{reason}; change that, or calculate the workbook in a spreadsheet program")
    })?;

    let count: usize = results.values().map(BTreeMap::len).sum();
    for (sheet, cells) in results {
        outcome.cells.entry(sheet).or_default().extend(cells);
    }
    Ok(count)
}

fn calculate(program: PathBuf, book: &Workbook, outcome: &Outcome) -> Result<Cells, String> {
    let copy = CellCopy::of(book, outcome)?;
    let folder = private_folder("fleet-sheet-").map_err(unusable)?;
    let office = Office { program, folder: folder.path() };
    office.prepare(&copy.bytes).map_err(unusable)?;

    let bytes = office.convert("xlsx")?;
    let saved = Workbook::open(Package::open(&bytes, "xlsx")?)?;
    let probes = results(&saved, PROBE_SHEET, |_| true)?;
    let is_unknown = |result: &Saved| matches!(result, Saved::Error(error) if error == "#NAME?");
    if let Some((name, _)) = copy.functions.iter().zip(&probes).find(|(_, (_, result))| is_unknown(result)) {
        return Err(format!("LibreOffice does not have the function {name}"));
    }
    if probes.len() != copy.functions.len() {
        return Err("LibreOffice does not say which functions it has".to_owned());
    }

    let mut cells = Cells::new();
    for (sheet, wanted) in &copy.open {
        let name = &book.sheets[*sheet].name;
        let found = results(&saved, name, |at| wanted.contains(&at))?;
        // `#NAME?` may mean that LibreOffice cannot read the formula, unless the file has that result already.
        let earlier = results(book, name, |at| found.get(&at).is_some_and(is_unknown))?;
        let unusable = |at: &&Position| {
            found.get(at).is_none_or(|result| is_unknown(result) && !earlier.get(at).is_some_and(is_unknown))
        };
        if let Some(at) = wanted.iter().find(unusable) {
            return Err(format!("LibreOffice has no result for {name}!{at}"));
        }
        cells.insert(*sheet, found);
    }
    if cells.values().flat_map(|cells| cells.values()).any(|result| matches!(result, Saved::Error(_))) {
        check_errors(&String::from_utf8_lossy(&office.convert("fods")?))?;
    }
    Ok(cells)
}

/// Refuses a flat OpenDocument `file` with an error that Excel does not have, such as that of a circular reference.
fn check_errors(file: &str) -> Result<(), String> {
    let own_sheets = file.split(&format!("<table:table table:name=\"{PROBE_SHEET}\"")).next().unwrap_or(file);
    let mut codes = own_sheets.split("<text:p>Err:").skip(1).filter_map(|rest| rest.get(..3));
    match codes.find(|code| *code != INVALID_ARGUMENT) {
        Some("522" | "523") => Err("LibreOffice finds a circular reference".to_owned()),
        Some(code) => Err(format!("LibreOffice gives its error {code}")),
        None => Ok(()),
    }
}

/// The values of the `wanted` cells of the sheet `name`.
fn results(
    book: &Workbook,
    name: &str,
    is_wanted: impl Fn(Position) -> bool,
) -> Result<BTreeMap<Position, Saved>, String> {
    let sheet = book
        .sheets
        .iter()
        .find(|sheet| sheet.name == name)
        .ok_or_else(|| format!("LibreOffice has lost the sheet `{name}`"))?;
    let strings = Strings::load(book)?;
    let mut found = BTreeMap::new();
    worksheet::stream(&book.package.read(&sheet.part)?, |row| {
        for (&column, cell) in &row.cells {
            let at = Position { row: row.number, column };
            if is_wanted(at) {
                found.extend(result(cell, &strings)?.map(|result| (at, result)));
            }
        }
        Ok(())
    })?;
    Ok(found)
}

fn result(cell: &Element, strings: &Strings) -> Result<Option<Saved>, String> {
    let text = strings.value(cell);
    Ok(match cell.attribute("t").as_deref() {
        Some("s" | "inlineStr") => Some(Saved::text(text)?),
        Some("str") => Some(Saved::text(decoded(&text))?),
        Some("b") => Some(Saved::Bool(text == "1")),
        Some("e") => Some(Saved::Error(text)),
        _ => text.parse().ok().filter(|number: &f64| number.is_finite()).map(Saved::Number),
    })
}

fn unusable(error: std::io::Error) -> String {
    format!("LibreOffice cannot be run ({error})")
}

/// The program, with a profile and a workbook in a folder of its own.
struct Office<'a> {
    program: PathBuf,
    folder: &'a Path,
}

impl Office<'_> {
    fn prepare(&self, workbook: &[u8]) -> std::io::Result<()> {
        let user = self.folder.join("profile/user");
        fs::create_dir_all(&user)?;
        fs::write(user.join("registrymodifications.xcu"), SETTINGS)?;
        fs::write(self.folder.join("book.xlsx"), workbook)
    }

    /// The calculated workbook in `format`.
    fn convert(&self, format: &str) -> Result<Vec<u8>, String> {
        let profile = url::Url::from_file_path(self.folder.join("profile"))
            .map_err(|()| "the temporary folder has no address")?;
        let mut command = Command::new(&self.program);
        command.arg(format!("-env:UserInstallation={profile}"));
        command.args(["--headless", "--norestore", "--convert-to", format, "--outdir", "saved", "book.xlsx"]);
        command.current_dir(self.folder).env("LC_ALL", "C.UTF-8").env("HOME", self.folder);

        let ended = program::run(&mut command, "", TIME_MAX, OUTPUT_BYTES_MAX).map_err(unusable)?;
        let saved = fs::read(self.folder.join("saved/book").with_extension(format));
        saved.map_err(|_| format!("LibreOffice has saved nothing; it may lack Calc ({:.300})", ended.errors.trim()))
    }
}
