//! Jobs that other jobs start (`run: workflow`): the file comes from the catalog and is checked like a submitted one.

use fleet_core::{Error, JobId, limits};
use fleet_model::jobs::record::ChildJob;
use fleet_store::{Content, Payload};
use fleet_workflow::machine::effect::WorkflowRequest;

use super::{Intake, refused};

impl Intake {
    /// The job `job`, which runs the workflow in `file` with the input of `request`.
    ///
    /// # Errors
    /// `InvalidInput` or `Unsupported` as for a submit; also if the workflow belongs to another site, because child
    /// jobs stay at the site of their parent.
    pub(crate) async fn child(&self, file: Vec<u8>, job: JobId, request: WorkflowRequest) -> Result<ChildJob, Error> {
        self.heavily(file.len(), move |intake| intake.read_child(&file, job, &request)).await
    }

    fn read_child(&self, file: &[u8], job: JobId, request: &WorkflowRequest) -> Result<ChildJob, Error> {
        let definition = self.definition(file)?;
        let settings = &definition.settings;
        if let Some(other) = settings.site.as_deref().filter(|site| *site != self.site.as_str()) {
            let own = &self.site;
            return Err(refused(format!("{} runs at site {other}, but its parent job at site {own}", definition.name)));
        }
        let input = request.input.to_string().into_bytes();
        let bounds = [
            ("its input has", input.len(), limits::INPUT_BYTES_MAX),
            (
                "its input and its definition have",
                input.len() + definition.json.as_slice().len(),
                limits::CHILD_BYTES_MAX,
            ),
        ];
        if let Some((what, length, bound)) = bounds.into_iter().find(|(_, length, bound)| length > bound) {
            return Err(refused(format!("{what} {length} bytes, at most {bound} are allowed")));
        }
        Ok(ChildJob {
            job,
            spec: self.spec(&definition, &[])?,
            priority: settings.priority,
            input: Content::Inline(Payload::from(input)),
            definition: Content::Inline(definition.json.clone()),
            is_awaited: request.awaits,
        })
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::SiteName;
    use serde_json::json;

    use super::*;
    use crate::InterpreterPort;

    const FILE: &str = "document: {dsl: '1.0.3', namespace: a, name: b, version: '1.2.0', \
                        metadata: {fleet: {tags: [gpu], site: plant}}}\ndo: [{s: {run: {shell: {command: ls}}}}]";

    async fn child(site: &str, input: serde_json::Value) -> Result<ChildJob, Error> {
        let intake = Intake::new(site.parse::<SiteName>().unwrap(), InterpreterPort::default());
        let (namespace, name) = ("a".to_owned(), "b".to_owned());
        let request = WorkflowRequest { namespace, name, version: None, input, awaits: true };
        intake.child(FILE.as_bytes().to_vec(), JobId::default(), request).await
    }

    #[tokio::test]
    async fn child_job_uses_its_own_requirements_and_stays_at_its_site() {
        let found = child("plant", json!({"n": 1})).await.expect("it is valid");
        assert_eq!((found.spec.tags, found.spec.capabilities), (vec!["gpu".to_owned()], vec!["shell".to_owned()]));
        assert_eq!(found.input, Content::inline(r#"{"n":1}"#));
        let refused = child("office", json!({})).await.expect_err("it belongs to another site");
        assert!(refused.message.contains("runs at site plant"), "{refused}");
        let large = child("plant", json!("x".repeat(limits::INPUT_BYTES_MAX))).await.expect_err("it is too large");
        assert!(large.message.contains("its input has"), "{large}");
    }
}
