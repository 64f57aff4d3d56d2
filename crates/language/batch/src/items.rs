//! The checked items of some data, one after the other.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::io::BufRead;

use fleet_core::Error;
use fleet_core::limits::{INPUT_BYTES_MAX, REFERENCE_BYTES_MAX};
use fleet_tables::annotations::{Annotations, NOTATION, ROW, UNREAD};
use fleet_tables::notation::number;
use serde_json::{Value, json};

use crate::entry::shown;
use crate::source::{self, Content, Layout, Record, Records};
use crate::{Entry, Item, Options, Problem, Refusal, Schema, cell, notation};

const CONVERTED: &str = "a spreadsheet program has converted the values of this file; check its dates, or use xlsx";
/// Stored references have this spelling too, so another one would repeat their jobs.
const ZERO_FRACTION: &str = "a reference such as 5.0 differs from 5, so both get a job; write references as text";

/// A record after the checks that need no other record.
struct Reading {
    cells: Value,
    annotations: Annotations,
    input: Result<Value, Vec<Problem>>,
    reference: Option<Result<String, Problem>>,
}

/// Yields an [`Entry`] for each item. After an error, the rest of the data cannot be read.
pub struct Items<'a> {
    records: Records<'a>,
    layout: Layout,
    options: &'a Options,
    schema: Option<&'a Schema>,
    /// For each reference so far, the line and the hash of its first item.
    references: Option<HashMap<String, (u64, u64)>>,
    hasher: RandomState,
    late_warnings: Vec<String>,
    /// The line of each downloaded row so far, by the name of its original.
    corrected: HashMap<String, u64>,
    new_rows: u64,
}

impl<'a> Items<'a> {
    /// Begins to read `data`. Without a `schema`, cells are not converted and inputs are not validated.
    ///
    /// # Errors
    /// If the data is empty, damaged, too large or ambiguous.
    pub fn read(data: impl BufRead + 'a, options: &'a Options, schema: Option<&'a Schema>) -> Result<Self, Error> {
        let (mut layout, records) = source::open(data, options)?;
        if let Some(columns) = &mut layout.columns {
            let mut header = columns.drain(..).map(|name| (name, Value::Null)).collect();
            Annotations::take(&mut header);
            columns.extend(header.into_iter().map(|(name, _)| name));
        }
        Ok(Self {
            records,
            layout,
            options,
            schema,
            references: Some(HashMap::new()),
            hasher: RandomState::new(),
            late_warnings: Vec::new(),
            corrected: HashMap::new(),
            new_rows: 0,
        })
    }

    /// How the data is understood.
    pub fn layout(&self) -> &Layout {
        &self.layout
    }

    /// The warnings that are not in the [`Layout`], because only the items that were read since then have shown them.
    pub fn late_warnings(&self) -> &[String] {
        &self.late_warnings
    }

    /// The same items without the search for repeated references, whose memory would grow with an endless stream.
    #[must_use]
    pub fn endless(self) -> Self {
        Self { references: None, ..self }
    }

    /// The number of valid and bad items so far, without downloaded rows.
    pub fn new_rows(&self) -> u64 {
        self.new_rows
    }

    fn warn_once(&mut self, warning: String) {
        if !self.late_warnings.contains(&warning) {
            self.late_warnings.push(warning);
        }
    }

    fn reading(&mut self, content: Content) -> Reading {
        let field = self.options.reference_field.as_deref();
        match content {
            Content::Bad(problems, mut cells) => {
                let unread = cells.shift_remove_entry(UNREAD);
                let mut annotations = Annotations::take(&mut cells);
                // A row with too few values lacks the last columns, although the file has them.
                if annotations.has_lost_original {
                    annotations.problem = None;
                }
                cells.extend(unread);
                Reading { cells: cells.into(), annotations, input: Err(problems), reference: None }
            }
            Content::Json(mut cells) => {
                let annotations = Annotations::take_from_item(&mut cells);
                let problems = self.schema.map(|schema| schema.problems(&cells)).unwrap_or_default();
                let reference = field.map(|field| reference(field, cells.get(field), ToString::to_string));
                let number = field.and_then(|field| cells.get(field)).filter(|value| value.is_f64());
                if number.is_some_and(|number| number.to_string().strip_suffix(".0").is_some()) {
                    self.warn_once(ZERO_FRACTION.to_owned());
                }
                let input = if problems.is_empty() { Ok(cells.clone()) } else { Err(problems) };
                Reading { cells, annotations, input, reference }
            }
            Content::Row(mut row) => {
                let annotations = Annotations::take(&mut row.cells);
                let options = notation::apply(&annotations.notation, self.options);
                // The reference is the cell as it is written, so a change of the schema does not change it.
                let reference = field.map(|field| reference(field, row.cells.get(field), number::as_text));
                let input =
                    self.schema.map_or_else(|| Ok(row.cells.clone().into()), |schema| schema.convert(&row, &options));
                let note = notation::note(&row, input.as_ref().ok(), &options);
                row.cells.extend((!note.is_empty()).then(|| (NOTATION.to_owned(), note.into())));
                Reading { cells: row.cells.into(), annotations, input, reference }
            }
        }
    }

    fn check(&mut self, Record { line, content }: Record) -> Entry {
        let Reading { cells, annotations, input, reference } = self.reading(content);
        let restored =
            |column: &String| format!("numbers in `{column}` have got their original form back, such as leading zeros");
        let converted = annotations.is_converted.then(|| CONVERTED.to_owned());
        for warning in converted.into_iter().chain(annotations.restored.iter().map(restored)) {
            self.warn_once(warning);
        }

        let is_new = annotations.row.is_empty() && !annotations.has_lost_original;
        self.new_rows += u64::from(is_new);

        let cells = Some(cells).filter(|cells| cells.to_string().len() <= INPUT_BYTES_MAX);
        let input = annotations.problem.map_or(input, |problem| Err(vec![Problem::of_item(problem)]));
        let problems = match (input, reference.unwrap_or(Ok(String::new()))) {
            (Ok(input), Ok(reference)) => {
                let item = Item { line, input, reference, cells: None, corrects: annotations.row };
                match self.admit(&item) {
                    Ok(()) => return Ok(Item { cells: cells.filter(|cells| *cells != item.input), ..item }),
                    Err(problem) => vec![problem],
                }
            }
            (Ok(_), Err(problem)) => vec![problem],
            (Err(mut problems), reference) => {
                let further = reference.err().filter(|new| problems.iter().all(|known| known.field != new.field));
                problems.extend(further);
                problems
            }
        };
        let cells =
            cells.unwrap_or_else(|| json!({ UNREAD: format!("see {} {line} of the original", self.layout.unit) }));
        Err(Refusal { line, problems, cells: is_new.then(|| Box::new(cells)) })
    }

    /// Refuses an item that is too large, or that would be lost because a different one has its reference or its original.
    fn admit(&mut self, item: &Item) -> Result<(), Problem> {
        if !item.corrects.is_empty()
            && let Some(other) = self.corrected.insert(item.corrects.clone(), item.line)
        {
            let message = format!("{} {other} has the same value; empty it to add a new row", self.layout.unit);
            return Err(Problem::of_field(ROW, message));
        }
        let bytes = item.input.to_string().len();
        if bytes > INPUT_BYTES_MAX {
            return Err(Problem::of_item(format!("the item has {bytes} bytes, at most {INPUT_BYTES_MAX} are allowed")));
        }
        if let (Some(references), Some(field)) = (&mut self.references, &self.options.reference_field) {
            let hash = self.hasher.hash_one(&item.input);
            let (first, first_hash) = *references.entry(item.reference.clone()).or_insert((item.line, hash));
            if first_hash != hash {
                let (unit, reference) = (self.layout.unit, shown(&item.reference));
                let message = format!("{unit} {first} has the same reference, {reference}, but other values");
                return Err(Problem::of_field(field, message));
            }
        }
        Ok(())
    }
}

impl Iterator for Items<'_> {
    type Item = Result<Entry, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(self.records.next()?.map(|record| self.check(record)))
    }
}

/// The reference in the `value` of `field`.
fn reference(
    field: &str,
    value: Option<&Value>,
    text_of_number: fn(&serde_json::Number) -> String,
) -> Result<String, Problem> {
    let text = match value {
        None => Err("the reference is missing, because the item has no such field".to_owned()),
        Some(value) if cell::is_empty(value) => Err("the reference is empty".to_owned()),
        Some(Value::String(text)) if text.len() > REFERENCE_BYTES_MAX => {
            Err(format!("the reference has {} bytes, at most {REFERENCE_BYTES_MAX} are allowed", text.len()))
        }
        Some(Value::String(text)) => Ok(text.clone()),
        Some(Value::Number(number)) => Ok(text_of_number(number)),
        Some(_) => Err("the reference must be text or a number".to_owned()),
    };
    text.map_err(|message| Problem::of_field(field, message))
}
