//! Grants.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::described_by;
use crate::output::{all, text};

/// Shares events, a queue, a secret or a workflow.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Grant>)]
pub struct Grant {
    pub kind: String,
    pub name: String,
    /// For events that a team emits, its namespace. `null` for the events of callers without a scope.
    pub from: Option<String>,
    /// The namespace that receives it; `null` if a site does.
    pub to: Option<String>,
    pub to_site: Option<String>,
}

impl Grant {
    /// Who receives it, for people.
    pub fn grantee(&self) -> String {
        match &self.to_site {
            Some(site) => format!("site {site}"),
            None => format!("namespace {}", self.to.as_deref().unwrap_or_default()),
        }
    }
}

impl From<&v1::Grant> for Grant {
    fn from(grant: &v1::Grant) -> Self {
        Self {
            kind: grant.kind.clone(),
            name: grant.name.clone(),
            from: text(&grant.from),
            to: text(&grant.to),
            to_site: text(&grant.to_site),
        }
    }
}

/// The grants of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListGrantsResponse>)]
pub struct Grants {
    pub grants: Vec<Grant>,
}

impl From<&v1::ListGrantsResponse> for Grants {
    fn from(response: &v1::ListGrantsResponse) -> Self {
        Self { grants: all(&response.grants) }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn grant_has_these_keys() {
        let grant = v1::Grant {
            kind: "workflow".into(),
            name: "shop/pay".into(),
            to_site: "plant".into(),
            ..v1::Grant::default()
        };
        let expected = json!({ "kind": "workflow", "name": "shop/pay", "from": null, "to": null, "toSite": "plant" });
        assert_eq!(json!(Grant::from(&grant)), expected);
    }
}
