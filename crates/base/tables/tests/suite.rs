//! Tests of the reader of tables. They form one program, which links faster than many.

mod columns;
mod csv;
mod encodings;
mod headers;
mod html;
mod html_text;
mod judges;
mod properties;
mod records;
mod workbooks;

use fleet_tables::{Error, Options, read};
use serde_json::{Value, json};

/// The names of the columns, if there are any, and then the cells of each row.
#[track_caller]
fn rows(bytes: impl AsRef<[u8]>, options: &Options) -> Value {
    let bytes = bytes.as_ref();
    match read(bytes, options) {
        Ok(table) => table
            .columns
            .iter()
            .map(|names| json!(names))
            .chain(table.rows.iter().map(|row| json!(row.cells)))
            .collect(),
        Err(error) => panic!("{error}: {}", start(bytes)),
    }
}

/// The error for a file, which must contain `cause`.
#[track_caller]
fn refusal(bytes: impl AsRef<[u8]>, options: &Options, cause: &str) -> Error {
    let bytes = bytes.as_ref();
    let Err(error) = read(bytes, options) else { panic!("expected `{cause}`, but it is read: {}", start(bytes)) };
    assert!(error.to_string().contains(cause), "expected `{cause}` in `{error}`: {}", start(bytes));
    error
}

fn start(bytes: &[u8]) -> String {
    bytes[..bytes.len().min(300)].escape_ascii().to_string()
}

fn detected() -> Options {
    Options::default()
}

fn without_header() -> Options {
    Options { header: Some(false), ..detected() }
}
