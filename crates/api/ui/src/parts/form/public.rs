//! The fields of a public form. Unlike other forms, it has files, and shows all errors at once beside their fields.

use fleet_core::upload::Upload;
use fleet_http_server::forms::{FileField, FormLayout};
use maud::{Html, html};
use serde_json::{Map, Value};

use super::field::{Field, Kind};
use super::{ERROR, Filled, Form, render};
use crate::parts::text;

/// The names of the fields are this and the JSON pointers of their values. A file field has only its key as its name.
const PREFIX: &str = "data";
const REQUIRED: &str = "A value is required.";

/// The fields with their texts and errors.
pub(crate) struct PublicFields<'a> {
    form: Form<'a>,
    layout: &'a FormLayout,
    filled: Filled,
    /// The errors that belong to no field.
    pub(crate) other_errors: Vec<String>,
    /// The keys of the fields whose files must be chosen again. No page can fill them.
    pub(crate) sent_files: Vec<String>,
}

impl<'a> PublicFields<'a> {
    /// The fields with the `posted` texts, or else with their defaults.
    pub(crate) fn new(layout: &'a FormLayout, posted: Option<Filled>) -> Self {
        let form = Form::new(&layout.schema, PREFIX, "Data");
        let mut filled = posted.unwrap_or_else(|| form.filled(&Value::Null));
        filled.retain(|name, _| name.starts_with(PREFIX));
        Self { form, layout, filled, other_errors: Vec::new(), sent_files: Vec::new() }
    }

    fn members(&self) -> &[Field<'a>] {
        if let Kind::Group(fields) = &self.form.root.kind { fields } else { &[] }
    }

    /// The values of the valid fields, without files. The others get an error.
    pub(crate) fn read(&mut self) -> Map<String, Value> {
        let mut values = Map::new();
        let mut errors = Vec::new();
        for field in self.members().iter().filter(|field| !self.layout.files.contains_key(field.key)) {
            match field.read(&self.filled) {
                Ok(Value::Null) => {}
                Ok(value) if names_upload(&value) => {
                    errors.push((format!("{ERROR}{}", field.name), "This text is not allowed.".to_owned()));
                }
                Ok(value) => drop(values.insert(field.key.to_owned(), value)),
                Err(_) => errors.extend(field.leaves().into_iter().filter_map(|leaf| {
                    let reason = leaf.read(&self.filled).err()?.reason;
                    Some((format!("{ERROR}{}", leaf.name), format!("{}.", text::capital(&reason))))
                })),
            }
        }
        self.filled.extend(errors);
        values
    }

    /// Puts `problem` beside the field of the value at `pointer`, unless that has an error. `None` means a missing value.
    pub(crate) fn refuse(&mut self, pointer: &str, problem: Option<String>) {
        let place = format!("{PREFIX}{pointer}/");
        let problem = problem.unwrap_or_else(|| REQUIRED.to_owned());
        if !pointer.is_empty() && self.filled.keys().any(|name| name.starts_with(&format!("{ERROR}{place}"))) {
            return;
        }

        let mut fields = self.form.root.leaves().into_iter().chain(self.members());
        match fields.find(|field| place.starts_with(&format!("{}/", field.name))).map(|field| field.name.clone()) {
            Some(name) => {
                self.filled.entry(format!("{ERROR}{name}")).or_insert(problem);
            }
            None => self.other_errors.push(problem),
        }
    }

    pub(crate) fn has_errors(&self) -> bool {
        !self.other_errors.is_empty() || self.filled.keys().any(|name| name.starts_with(ERROR))
    }

    /// `limits` is the hint of the file fields.
    pub(crate) fn render(&self, limits: &str) -> Html {
        let mut number = 0;
        html! {
            @for (index, field) in self.members().iter().enumerate() {
                @match self.layout.files.get(field.key) {
                    Some(file) => { (self.render_file(field, file, &format!("file-{index}"), limits)) }
                    None => { (render(field, "field", &mut number, &self.filled)) }
                }
            }
        }
    }

    fn render_file(&self, field: &Field<'_>, file: &FileField, id: &str, limits: &str) -> Html {
        let error = self.filled.get(&format!("{ERROR}{}", field.name));
        let was_sent = self.sent_files.iter().any(|key| key == field.key);
        html! {
            div.field {
                label for=(id) { (text::name(&field.label)) @if field.is_required { span.quiet aria-hidden="true" { " (required)" } } }
                input #(id) type="file" name=(field.key) accept=[&file.media_type] multiple[file.is_list]
                    required[field.is_required || was_sent] aria-describedby={ (id) "-hint" } aria-invalid=[error.map(|_| "true")];
                div #{ (id) "-hint" } {
                    @if let Some(error) = error { p.refusal role="alert" { (error) } }
                    @else if was_sent { p.warning { "Please choose the file again." } }
                    p.hint { @if let Some(about) = field.schema["description"].as_str() { (about) " " } (limits) }
                }
            }
        }
    }
}

/// Whether a typed `value` would pass for an uploaded file.
pub(crate) fn names_upload(value: &Value) -> bool {
    match value {
        Value::String(text) => Upload::parse(text).is_some(),
        Value::Array(items) => items.iter().any(names_upload),
        Value::Object(members) => members.values().any(names_upload),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::{Digest, JobId};
    use serde_json::json;

    use super::*;

    #[test]
    fn typed_reference_is_found_at_any_depth() {
        let upload = Upload { job: JobId::generate(), digest: Digest::of(b"a"), size: 1, name: "a.pdf".to_owned() };
        assert!(names_upload(&json!({ "notes": [1, upload.to_string()] })));
        assert!(!names_upload(&json!({ "notes": ["upload: tomorrow"] })));
    }
}
