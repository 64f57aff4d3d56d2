//! `call: fleet/NAME`: a built-in function, with which a playbook operates the fleet.
//!
//! The call is that of a tool whose server is the node itself. Only the node knows which functions exist.

use super::tool::ToolCall;
use crate::dsl::feature::Feature;
use crate::dsl::fields::Fields;
use crate::dsl::reader::{Place, Reader};
use crate::dsl::value::object;

pub use fleet_core::names::PLAYBOOKS_NAMESPACE;

/// The prefix of built-in functions, and their server in a [`ToolCall`]. No other server can have this name.
pub const FUNCTIONS_SERVER: &str = "fleet/";

/// Reads the call of `name`. `None` if it names no built-in function.
pub(super) fn read(place: &Place<'_>, name: &str, fields: &mut Fields<'_>, reader: &mut Reader) -> Option<ToolCall> {
    // These characters belong to functions of catalogs and files.
    let function = name.strip_prefix(FUNCTIONS_SERVER).filter(|function| !function.contains(['@', ':']))?;
    reader.requires_interpreter(Feature::BuiltInFunctions);
    if !reader.is_playbook {
        let rule = format!("only workflows of the namespace `{PLAYBOOKS_NAMESPACE}` may call built-in functions");
        reader.problem(place, format!("{rule}; set `document.namespace: {PLAYBOOKS_NAMESPACE}`"));
    }
    let arguments = fields.optional("with", reader, object).unwrap_or_default();
    Some(ToolCall::new(FUNCTIONS_SERVER, function, arguments))
}
