//! Variables.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::output::descriptions::described_by;
use crate::output::{document, time};

/// A plain setting of a namespace.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Variable>)]
pub struct Variable {
    pub namespace: String,
    pub name: String,
    /// A text or any other JSON value.
    pub value: Value,
    pub created_at: Option<String>,
    pub changed_at: Option<String>,
}

impl Variable {
    /// The value for people: a text without quotes, and anything else as JSON.
    pub fn text(&self) -> String {
        self.value.as_str().map_or_else(|| self.value.to_string(), str::to_owned)
    }
}

impl From<&v1::Variable> for Variable {
    fn from(variable: &v1::Variable) -> Self {
        Self {
            namespace: variable.namespace.clone(),
            name: variable.name.clone(),
            value: document(variable.value.as_bytes()),
            created_at: time(variable.created_ms),
            changed_at: time(variable.changed_ms),
        }
    }
}

/// The variables of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Variables {
    /// By namespace and name.
    pub variables: Vec<Variable>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variable_has_these_keys() {
        let variable = Variable::from(&v1::Variable { value: "[1]".to_owned(), ..v1::Variable::default() });
        let expected = r#"{"namespace":"","name":"","value":[1],"createdAt":null,"changedAt":null}"#;
        assert_eq!(serde_json::to_string(&variable).unwrap(), expected);
    }
}
