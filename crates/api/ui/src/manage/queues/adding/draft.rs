//! The posted data and its settings.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_batch::{Format, Options, Preview, Spelling};
use fleet_core::{Digest, Error, ErrorKind, JobId};
use maud::{Html, html};
use serde_json::json;

use crate::parts::form::Filled;

pub(super) const TEXT: &str = "text";
/// An uploaded file in Base64, and its name.
pub(super) const FILE: &str = "file";
pub(super) const FILE_NAME: &str = "name";
pub(super) const REFERENCE: &str = "reference";
pub(super) const WORKFLOW: &str = "workflow";
pub(super) const FORMAT: &str = "format";
pub(super) const FIRST_ROW: &str = "first-row";
pub(super) const SEPARATOR: &str = "separator";
pub(super) const ENCODING: &str = "encoding";
pub(super) const SHEET: &str = "sheet";
pub(super) const DECIMAL: &str = "decimal";
pub(super) const DATE_ORDER: &str = "date-order";
/// The fields under "More settings".
pub(super) const MORE: [&str; 8] = [WORKFLOW, FORMAT, FIRST_ROW, SEPARATOR, ENCODING, SHEET, DECIMAL, DATE_ORDER];
/// The name of the buttons, and their values.
pub(super) const INTENT: &str = "do";
pub(super) const ADD: &str = "add";
pub(super) const ADD_VALID: &str = "add-valid";
pub(super) const REMOVE_FILE: &str = "remove-file";
/// Set by the button that replaces failed jobs.
pub(super) const REPLACE_FAILED: &str = "replace-failed";
/// The ids of the choices with each answer, one in each line.
pub(super) const KEEP: &str = "keep";
pub(super) const AGAIN: &str = "again";
/// The digest of the fields that the last preview was made for, and its idempotency key.
const PREVIEWED: &str = "previewed";
const KEY: &str = "key";
/// Most cells of a table. A small workbook can expand to very many, and the node also runs jobs.
const CELLS_MAX: usize = 1_000_000;

/// The labels of the fields.
pub(super) const LABELS: Spelling = Spelling {
    format: "Format",
    first_row: "Header row",
    separator: "Separator",
    encoding: "Encoding",
    sheet: "Sheet",
    decimal: "Decimal mark",
    date_order: "Order in dates",
};

/// What the visitor asks for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Intent {
    #[default]
    Preview,
    Add,
    /// Add the valid items, although others are bad.
    AddValid,
}

impl Intent {
    /// Whether data with this `preview` is added.
    pub(super) fn allows(self, preview: &Preview) -> bool {
        self == Self::AddValid || self == Self::Add && preview.refused == 0
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct RowsForm {
    filled: Filled,
    intent: Intent,
    /// Whether the visitor wanted to add data that differs from the preview.
    pub(super) is_outdated: bool,
}

impl RowsForm {
    pub(super) fn new(mut filled: Filled) -> Self {
        // Browsers send each line break of a field as CRLF.
        filled.entry(TEXT.to_owned()).and_modify(|text| *text = text.replace("\r\n", "\n"));
        let mut draft = Self { filled, ..Self::default() };
        if draft.field(INTENT) == REMOVE_FILE {
            draft.filled.clear();
        }
        let asked = match draft.field(INTENT) {
            ADD => Intent::Add,
            ADD_VALID => Intent::AddValid,
            _ => Intent::Preview,
        };
        let digest = Digest::of(json!(draft.entered().collect::<Vec<_>>()).to_string().as_bytes()).to_string();
        if draft.field(PREVIEWED) == digest && !draft.key().is_empty() {
            return Self { intent: asked, ..draft };
        }
        draft.filled.extend([(PREVIEWED.to_owned(), digest), (KEY.to_owned(), JobId::generate().to_string())]);
        Self { is_outdated: asked != Intent::Preview, ..draft }
    }

    /// The names and texts of all fields that determine the jobs.
    fn entered(&self) -> impl Iterator<Item = (&str, &str)> {
        [TEXT, FILE, FILE_NAME, REFERENCE].into_iter().chain(MORE).map(|name| (name, self.field(name)))
    }

    pub(super) fn field(&self, name: &str) -> &str {
        self.filled.get(name).map_or("", String::as_str)
    }

    /// A field that is not empty, without surrounding spaces.
    pub(super) fn setting(&self, name: &str) -> Option<String> {
        Some(self.field(name).trim().to_owned()).filter(|text| !text.is_empty())
    }

    /// The choices with the `answer` [`KEEP`] or [`AGAIN`].
    pub(super) fn answers(&self, answer: &str) -> Vec<String> {
        self.field(answer).lines().filter(|id| !id.is_empty()).map(str::to_owned).collect()
    }

    /// A button that adds the `answer` to the choice `id`.
    pub(super) fn answer_button(&self, answer: &str, id: &str, label: &str) -> Html {
        html! { button name=(answer) value={ (self.field(answer)) "\n" (id) } { (label) } }
    }

    pub(super) fn intent(&self) -> Intent {
        self.intent
    }

    pub(super) fn key(&self) -> &str {
        self.field(KEY)
    }

    pub(super) fn has_file(&self) -> bool {
        !self.field(FILE).is_empty()
    }

    pub(super) fn has_data(&self) -> bool {
        self.has_file() || !self.field(TEXT).is_empty()
    }

    pub(super) fn data(&self) -> Result<Vec<u8>, Error> {
        if !self.has_file() {
            return Ok(self.field(TEXT).into());
        }
        let damaged =
            |_| Error::new(ErrorKind::InvalidInput, "the upload is damaged").with_next_step("Choose the file again.");
        STANDARD.decode(self.field(FILE)).map_err(damaged)
    }

    pub(super) fn options(&self) -> Result<Options, Error> {
        let wrong = |label: &str| Error::new(ErrorKind::InvalidInput, format!("the setting `{label}` is not valid"));
        let first_row = self.setting(FIRST_ROW).map(|row| row.parse().map_err(|_| wrong(LABELS.first_row)));
        let format = self.setting(FORMAT).map(|format| format.parse().map_err(|_| wrong(LABELS.format)));
        Ok(Options {
            format: format.transpose()?,
            // People paste cells more often than JSON strings.
            likely_format: Format::of_file(self.field(FILE_NAME)).or(Some(Format::Table)),
            first_row: first_row.transpose()?,
            separator: self.setting(SEPARATOR),
            // The browser has decoded pasted text already.
            encoding: self.setting(ENCODING).filter(|_| self.has_file()),
            sheet: self.setting(SHEET),
            decimal: self.field(DECIMAL).chars().next(),
            date_order: self.field(DATE_ORDER).parse().ok(),
            reference_field: Some(self.field(REFERENCE).to_owned()).filter(|field| !field.is_empty()),
            cells_max: Some(CELLS_MAX),
            spelling: LABELS,
        })
    }

    /// The fields of the form that have no control.
    pub(super) fn hidden_fields(&self) -> Html {
        self.hidden([FILE, FILE_NAME, PREVIEWED, KEY].into_iter())
    }

    /// All fields, for the next step.
    pub(super) fn repeated(&self) -> Html {
        self.hidden(self.entered().map(|(name, _)| name).chain([PREVIEWED, KEY, INTENT, REPLACE_FAILED, KEEP, AGAIN]))
    }

    fn hidden<'a>(&self, names: impl Iterator<Item = &'a str>) -> Html {
        html! { @for name in names { input type="hidden" name=(name) value=(self.field(name)); } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_previewed_data_is_added() {
        let post = |earlier: &RowsForm, changes: &[(&str, &str)]| {
            let changes = changes.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned()));
            RowsForm::new(earlier.filled.clone().into_iter().chain(changes).collect())
        };
        let previewed = post(&RowsForm::default(), &[(TEXT, "a\r\n1"), (INTENT, ADD)]);
        assert_eq!(previewed.intent(), Intent::Preview);
        let same = post(&previewed, &[(INTENT, ADD)]);
        assert_eq!((same.intent(), same.key()), (Intent::Add, previewed.key()));
        for change in [(TEXT, "a\n2"), (REFERENCE, "a"), (DECIMAL, ",")] {
            let changed = post(&same, &[change]);
            assert!(changed.intent() == Intent::Preview && changed.is_outdated && changed.key() != same.key());
        }
    }
}
