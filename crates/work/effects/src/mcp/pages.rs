//! Reads all pages of a list, so that a workflow does not take the first one for everything.

use fleet_effect_api::EffectReport;
use fleet_workflow::machine::effect::call::McpRequest;
use fleet_workflow::machine::event::Outcome;
use serde_json::{Value, json};

/// A server that sends more pages probably repeats itself.
const PAGES_MAX: usize = 100;

/// The report of `request`, which `call` sends once. The lists in all its pages are joined.
pub(crate) async fn with_all_pages<F: Future<Output = EffectReport>>(
    request: &McpRequest,
    call: impl Fn(McpRequest) -> F,
) -> EffectReport {
    let mut report = call(request.clone()).await;
    let Ok(Outcome::Ok(Value::Object(all))) = &mut report.outcome else { return report };
    if !request.method.ends_with("/list") {
        return report;
    }

    for _ in 1..PAGES_MAX {
        let Some(Value::String(cursor)) = all.shift_remove("nextCursor").filter(|cursor| cursor != "") else {
            return report;
        };
        let parameters = request.parameters.map(|parameters| {
            let mut parameters = parameters.as_ref().and_then(Value::as_object).cloned().unwrap_or_default();
            parameters.insert("cursor".to_owned(), json!(cursor));
            Some(Value::Object(parameters))
        });
        let next = call(McpRequest { parameters, ..request.clone() }).await;
        let Ok(Outcome::Ok(Value::Object(page))) = next.outcome else { return next };
        for (name, value) in page {
            match (all.get_mut(&name), value) {
                (Some(Value::Array(items)), Value::Array(more)) => items.extend(more),
                (_, value) => drop(all.insert(name, value)),
            }
        }
    }
    let why = format!("the list has {PAGES_MAX} pages or more");
    EffectReport::of(Outcome::Err(super::failed(&request.method, &why)))
}

#[cfg(test)]
mod tests {
    use fleet_workflow::machine::effect::call::McpTransport;

    use super::*;

    async fn listed(next_after: fn(&str) -> Option<&'static str>) -> Outcome {
        let transport = McpTransport::Stdio {
            command: String::new(),
            arguments: Vec::new().into(),
            environment: Vec::new().into(),
        };
        let request = McpRequest {
            protocol_version: String::new(),
            client: None,
            method: "tools/list".to_owned(),
            parameters: None.into(),
            timeout_ms: None,
            transport,
        };
        let call = |request: McpRequest| async move {
            let parameters = request.parameters.expose().clone().unwrap_or_default();
            let cursor = parameters["cursor"].as_str().unwrap_or("a");
            EffectReport::of(Outcome::Ok(json!({"tools": [cursor], "nextCursor": next_after(cursor)})))
        };
        with_all_pages(&request, call).await.outcome.expect("nothing interrupts it")
    }

    #[tokio::test]
    async fn list_has_the_items_of_all_pages() {
        let all = listed(|cursor| (cursor == "a").then_some("b")).await;
        assert_eq!(all, Outcome::Ok(json!({"tools": ["a", "b"]})));
        assert!(matches!(listed(|_| Some("a")).await, Outcome::Err(_)), "the server repeats its page");
    }
}
