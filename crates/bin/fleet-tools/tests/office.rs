//! Tests of the servers `sheet`, `pdf`, `email` and `sql` with LibreOffice and real mail and database servers.

mod daemon;
mod email;
mod email_exchange;
mod email_oauth;
mod email_poll;
mod libreoffice;
mod ocr;
mod pdf;
mod sheet;
mod sheet_read;
mod sql;
mod sql_tls;
mod transfer;
mod word;
mod workbook_append;
mod workbook_cells;
mod workbook_formulas;
mod workbook_judges;
mod workbook_results;
mod workbook_rows;
mod xlsx;
mod xml;

use std::path::Path;

use serde_json::Value;

use crate::client::{Client, program};

/// Starts a server whose relative paths are in `folder`.
fn client(server: &str, folder: &Path) -> Client {
    Client::start_with(server, program().current_dir(folder))
}

/// The members of two objects. `null` in the second removes a member.
fn with(base: &Value, more: Value) -> Value {
    let members = [base, &more].into_iter().flat_map(|object| object.as_object().expect("an object").clone());
    let mut members: serde_json::Map<String, Value> = members.collect();
    members.retain(|_, value| !value.is_null());
    Value::Object(members)
}

/// The member `key` of each item.
fn each(items: &Value, key: &str) -> Value {
    items.as_array().expect("a list").iter().map(|item| item[key].clone()).collect()
}
