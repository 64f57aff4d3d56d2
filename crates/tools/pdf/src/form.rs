//! Reads and fills forms.
//!
//! A [`field`] has a value, and each of its widgets has a picture of that value. Many viewers and all printers show
//! only the picture. So `fill` checks each [`value`], stores it, and draws its [`picture`] in a [`typeface`] that has
//! its characters. To [`flatten`] a form, the pictures become content of their pages.

mod field;
mod flatten;
mod picture;
mod typeface;
mod typeset;
mod value;
mod writer;

use std::collections::BTreeMap;
use std::path::PathBuf;

use fleet_tool_server::Failure;
use fleet_tool_server::files::disk::refuse;
use lopdf::Permissions;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::layers::Layers;
use super::node::Node;
use super::source::Source;
use super::widget::Kind;
use super::{save, with_source};
use field::Field;
use typeface::Typefaces;
use value::Entry;
use writer::Writer;

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Fill {
    /// The PDF file with the form.
    path: PathBuf,
    /// The values by the names of their fields, which `pdf.fields` lists. A check box takes true or false.
    values: BTreeMap<String, Value>,
    /// The new file.
    to: PathBuf,
    /// Whether to print the values onto the pages and remove the fields. Default: false.
    #[serde(default)]
    flatten: bool,
    /// A TrueType or OpenType file for letters outside Western Europe. Default: a common font of the system.
    font: Option<PathBuf>,
    /// The password that opens the file. The new file has the same.
    password: Option<String>,
}

pub(super) fn describe(source: &Source) -> Result<Value, Failure> {
    let mut values = Map::new();
    let mut described = Vec::new();
    for field in field::list(source)? {
        let value = field.value();
        let first = values.entry(&field.name).or_insert_with(|| value.clone());
        if *first != value {
            return Err(source.refuse(&format!(
                "several fields are named `{}`, with the values {first} and {value}; read them with `pdf.text`",
                field.name
            )));
        }
        described.push(field.describe());
    }
    Ok(json!({"values": values, "fields": described}))
}

pub(super) fn fill(Fill { path, values, to, flatten, font, password }: Fill) -> Result<Value, Failure> {
    // A repeated call would find no form, and report a failure after a success.
    if flatten && path.canonicalize().is_ok_and(|path| to.canonicalize().is_ok_and(|to| to == path)) {
        return Err(refuse("fill", &path, "flattening would destroy the form; set `to` to another file"));
    }
    let file = with_source(path.clone(), password, move |source| {
        let fields = field::list(source)?;
        let typefaces = Typefaces::new(font.as_deref())?;
        let bytes =
            write(source, &fields, &values, typefaces, flatten).map_err(|reason| refuse("fill", &path, reason))?;
        Ok((bytes, source.pages.len()))
    })?;
    save(&to, file)
}

fn write(
    source: &Source,
    fields: &[Field<'_>],
    values: &BTreeMap<String, Value>,
    typefaces: Typefaces,
    flatten: bool,
) -> Result<Vec<u8>, String> {
    check_protection(source, fields)?;
    if let Some(unknown) = values.keys().find(|name| fields.iter().all(|field| field.name != **name)) {
        let names: Vec<_> = fields.iter().map(|field| format!("`{}`", field.name)).collect();
        return Err(format!("it has no field `{unknown}`; `pdf.fields` lists them: {:.500}", names.join(", ")));
    }
    check_calculated(fields, values)?;
    let (mut writer, layers) = (Writer::new(source, typefaces), Layers::new(Node::catalog(&source.document)));
    for field in fields {
        let written = match values.get(&field.name) {
            Some(value) if flatten && !value.is_null() && !field.is_printed(&layers) => {
                Err("is hidden or only for the screen, so flattening would drop its value; omit it or `flatten`"
                    .to_owned())
            }
            Some(value) => Entry::check(field, value).and_then(|entry| writer.set(field, &entry)),
            None => writer.refresh(field),
        };
        written.map_err(|reason| format!("the field `{}` {reason}", field.name))?;
    }
    writer.finish(flatten.then_some(fields))
}

fn check_protection(source: &Source, fields: &[Field<'_>]) -> Result<(), String> {
    if fields.iter().any(|field| field.kind == Kind::Signature && field.node.inherited("V").exists()) {
        return Err("it is signed, and a change would break the signature; fill the form before it is signed".into());
    }
    let allows = |permissions: Permissions| permissions.intersects(Permissions::FILLABLE | Permissions::ANNOTABLE);
    if source.document.encryption_state.as_ref().is_some_and(|state| !allows(state.permissions())) {
        return Err("its author does not permit filling it; ask for a copy without this restriction".into());
    }
    Ok(())
}

/// The scripts of a form do not run, so a field that they calculate would keep its old value.
fn check_calculated(fields: &[Field<'_>], values: &BTreeMap<String, Value>) -> Result<(), String> {
    let outdated = fields.iter().filter(|field| field.is_calculated() && !values.contains_key(&field.name));
    let names: Vec<String> = outdated.map(|field| format!("`{}`", field.name)).collect();
    if names.is_empty() || values.is_empty() {
        return Ok(());
    }
    Err(format!(
        "its scripts do not run here; add the fields that they calculate to `values`: {:.500}",
        names.join(", ")
    ))
}
