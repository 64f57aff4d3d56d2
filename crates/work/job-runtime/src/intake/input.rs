//! Checks an input against the schema of its workflow before a job exists. The job checks it again.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_store::Payload;
use fleet_workflow::machine::{INTERPRETER_VERSION, on_big_stack};

use super::{Intake, refused};
use crate::InterpreterPort;

/// Every definition with a schema contains this key.
const SCHEMA_KEY: &[u8] = br#""schema""#;
/// Most checks at once. A schema can take arbitrarily long, and a check cannot be stopped.
pub(super) const CHECKS_AT_ONCE: usize = 2;

impl Intake {
    /// Why a job of `definition` would fail with `input` before its first task, if its schema says so.
    ///
    /// # Errors
    /// `Unavailable` if the check takes longer than `within`.
    pub async fn input_problem(
        &self,
        definition: &Payload,
        input: &Payload,
        within: Duration,
    ) -> Result<Option<String>, Error> {
        let may_have_schema = definition.as_slice().windows(SCHEMA_KEY.len()).any(|part| part == SCHEMA_KEY);
        if !may_have_schema {
            return Ok(None);
        }

        let interpreter = self.interpreter.clone();
        let definition = definition.clone();
        let input = input.clone();
        let checked = async {
            let permit =
                Arc::clone(&self.checks).acquire_owned().await.map_err(|source| failed().with_source(source))?;
            let check = tokio::task::spawn_blocking(move || {
                // The check keeps its permit after a timeout, because it still occupies a thread.
                let _permit = permit;
                check_input(&interpreter, &definition, &input)
            });
            check.await.map_err(|source| failed().with_source(source))?
        };

        match tokio::time::timeout(within, checked).await {
            Ok(result) => result,
            Err(_) => {
                Err(Error::new(ErrorKind::Unavailable, "the check of the input against its schema takes too long"))
            }
        }
    }
}

/// The blocking part of [`Intake::input_problem`].
fn check_input(interpreter: &InterpreterPort, definition: &Payload, input: &Payload) -> Result<Option<String>, Error> {
    let compiled = interpreter.compile(definition.as_slice(), INTERPRETER_VERSION);
    let workflow = compiled.map_err(|error| refused(error.detail.unwrap_or_default()))?;
    if !workflow.has_input_schema() {
        return Ok(None);
    }

    let input = match serde_json::from_slice(input.as_slice()) {
        Ok(input) => input,
        Err(error) => return Ok(Some(format!("it cannot be read: {error}"))),
    };
    on_big_stack(|| workflow.input_problem(&input)).map_err(|source| failed().with_source(source))
}

fn failed() -> Error {
    Error::new(ErrorKind::Internal, "check an input against its schema")
}

#[cfg(test)]
mod tests {
    use fleet_core::SiteName;
    use serde_json::{Value, json};

    use super::*;

    async fn problem(schema: Value, input: &'static str) -> Option<String> {
        let definition = json!({
            "document": { "dsl": "1.0.3", "namespace": "a", "name": "b", "version": "1.0.0" },
            "input": { "schema": schema },
            "do": [{ "s": { "set": { "x": 1 } } }],
        });
        let (definition, intake) =
            (definition.to_string(), Intake::new(SiteName::default(), InterpreterPort::default()));
        intake
            .input_problem(&Payload::from(definition.into_bytes()), &Payload::from(input), Duration::from_secs(60))
            .await
            .expect("it is checked")
    }

    #[tokio::test]
    async fn input_is_checked_against_the_workflows_own_schema() {
        let own = json!({ "document": { "type": "object", "required": ["customer"] } });
        assert!(problem(own.clone(), "{}").await.is_some_and(|problem| problem.contains("customer")));
        assert_eq!(problem(own, r#"{"customer": 1}"#).await, None);
        assert_eq!(problem(json!({ "resource": { "endpoint": "https://a.example/schema" } }), "{}").await, None);
    }
}
