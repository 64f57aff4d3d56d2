//! Compiles every data schema of a file once, so that an invalid schema, or one that refers to another document, is
//! reported when the file is checked and not when a job needs it.

use fleet_core::text::cut;

use crate::dsl::reader::Reader;

/// Maximum length of an error message of the schema compiler, in bytes.
const MESSAGE_BYTES_MAX: usize = 300;

/// Reports every schema that does not compile. Nothing is fetched.
pub(super) fn check(reader: &mut Reader) {
    for found in std::mem::take(&mut reader.schemas) {
        if let Err(error) = jsonschema::options().offline().build(&found.document) {
            let why = error.masked().to_string();
            let place = error.instance_path().to_string();
            let place = if place.is_empty() { String::new() } else { format!(" (at {place} of the schema)") };
            let message = format!("not a valid JSON Schema: {}{place}", cut(&why, MESSAGE_BYTES_MAX));
            reader.problem_at(found.pointer, found.position, message);
        }
    }
}
