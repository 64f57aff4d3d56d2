//! `call: list.filter` and the other [functions for lists](crate::lists).
//!
//! A function, tool server or connector with the same name takes precedence.

use serde_json::{Map, Value};

use crate::dsl::feature::Feature;
use crate::dsl::fields::Fields;
use crate::dsl::reader::Reader;
use crate::dsl::value::object;
use crate::expr::Val;
use crate::lists::{ListError, ListFunction};

/// A call of one of them.
#[derive(Clone, Debug, PartialEq)]
pub struct ListCall {
    /// The function.
    pub function: &'static ListFunction,
    /// Its arguments.
    pub arguments: Map<String, Value>,
}

pub(super) fn read(function: &'static ListFunction, fields: &mut Fields<'_>, reader: &mut Reader) -> Option<ListCall> {
    reader.requires_interpreter(Feature::Lists);
    fields.required("with", reader, |place, reader| {
        let arguments = object(place, reader)?;
        let names: Vec<&str> = arguments.keys().map(String::as_str).collect();
        if let Err(error) = function.check_names(&names).and_then(|()| try_without_rows(function, &arguments)) {
            reader.problem(place, format!("`{}`: {error}", function.call));
        }
        Some(ListCall { function, arguments })
    })
}

/// Finds the mistakes in `arguments` if only their lists have expressions, so that no earlier task acts in vain.
fn try_without_rows(function: &ListFunction, arguments: &Map<String, Value>) -> Result<(), ListError> {
    let mut literal = arguments.clone();
    for list in ["rows", "other"] {
        literal.entry(list).and_modify(|rows| *rows = Value::Array(Vec::new()));
    }
    let literal = Value::Object(literal);
    if literal.to_string().contains("${") { Ok(()) } else { function.apply(&Val::from(literal)).map(drop) }
}
