//! Jobs of queues: a request and the rules of its queue become a job with terms.

use std::time::Duration;

use fleet_core::{Error, Timestamp};
use fleet_model::queues::record::{DEFAULT_QUEUE, QueueRules, Terms};
use fleet_node::JobRequest;
use fleet_node::decisions::queue_key::{KeyError, QueueKey};
use fleet_protocol::pb::v1;

use super::{Definition, Intake, check_file, check_sizes, refused};

impl Intake {
    /// The jobs that `requests` describe, in their order. All run the workflow in `file`, in one queue with `rules`.
    ///
    /// # Errors
    /// As [`Self::take`] for the file. Each request has its own result.
    pub async fn take_queued(
        &self,
        file: Vec<u8>,
        requests: Vec<v1::SubmitRequest>,
        rules: QueueRules,
        now: Timestamp,
    ) -> Result<Vec<Result<(JobRequest, Terms), Error>>, Error> {
        let bytes = file.len() + requests.iter().map(|request| request.input.len()).sum::<usize>();
        self.heavily(bytes, move |intake| {
            check_file(&file)?;
            let definition = intake.definition(&file)?;
            let key = rules.key.as_deref().map(QueueKey::new).transpose().map_err(without_key)?;
            Ok(requests.iter().map(|one| intake.queued(&definition, one, &rules, key.as_ref(), now)).collect())
        })
        .await
    }

    fn queued(
        &self,
        definition: &Definition,
        request: &v1::SubmitRequest,
        rules: &QueueRules,
        key: Option<&QueueKey>,
        now: Timestamp,
    ) -> Result<(JobRequest, Terms), Error> {
        check_sizes(request)?;
        let mut job = self.job(definition, request, rules.priority.or(definition.settings.priority))?;
        if let Some(site) = job.site.as_ref().filter(|site| **site != self.site) {
            let has_own_terms = request.deadline_ms > 0 || request.not_before_ms > 0 || !request.reference.is_empty();
            if request.queue.is_empty() && has_own_terms {
                let message = format!("a job with a deadline, a start time or a reference cannot move to site {site}");
                return Err(refused(message)
                    .with_next_step(format!("Submit it at site {site}, with `--endpoint`."))
                    .with_next_step_without_flags(format!("Submit it at site {site}.")));
            }
            let message = format!("the job must run at site {site}, but its queue is at site {}", self.site);
            return Err(refused(message)
                .with_next_step(format!("Use a queue of site {site}, with `--endpoint`."))
                .with_next_step_without_flags(format!("Use a queue of site {site}.")));
        }
        if !definition.has_on_disconnect {
            job.spec.finish_within_ms = rules.lease_ms;
        }
        let key = key.map(|key| key.of(job.input.as_slice(), now)).transpose();
        let key = key.map_err(|error| key_refusal(error, rules, &job.spec.workflow.namespace))?.flatten();
        let terms = terms(request, rules, key, now)?;
        Ok((job, terms))
    }
}

fn without_key(error: KeyError) -> Error {
    refused(error.to_string())
}

/// The refusal of a job of `namespace`. It hides a key that describes the workflow of another namespace.
fn key_refusal(error: KeyError, rules: &QueueRules, namespace: &str) -> Error {
    let is_foreign = rules.workflow.as_ref().is_some_and(|workflow| workflow.split('/').next() != Some(namespace));
    if is_foreign && matches!(error, KeyError::Expression { .. }) {
        let message = format!("the key of the queue is for a workflow outside `{namespace}`, and fails for this input");
        return refused(message).with_next_step("Use another queue, or ask its owner which input it needs.");
    }
    without_key(error)
}

fn terms(request: &v1::SubmitRequest, rules: &QueueRules, key: Option<String>, now: Timestamp) -> Result<Terms, Error> {
    let time = |milliseconds: u64| (milliseconds > 0).then_some(Timestamp(milliseconds));
    let not_before = time(request.not_before_ms);
    let end_by = time(request.deadline_ms);

    let earliest_start = not_before.map_or(now, |start| start.max(now));
    if let Some(end) = end_by
        && end <= earliest_start
    {
        return Err(refused(format!("the deadline {end} is not after the earliest start, {earliest_start}")));
    }
    let start_by = rules.start_within_ms.map(|within| earliest_start.saturating_add(Duration::from_millis(within)));

    let queue = if request.queue.is_empty() { DEFAULT_QUEUE } else { request.queue.as_str() };
    let reference = (!request.reference.is_empty()).then(|| request.reference.clone());
    Ok(Terms {
        queue: queue.to_owned(),
        reference,
        key,
        retries: rules.retries,
        not_before,
        start_by,
        end_by,
        run_max_ms: rules.run_max_ms,
        schedule: None,
    })
}

#[cfg(test)]
mod tests {
    use fleet_core::{ErrorKind, JobId, SiteName, limits};
    use fleet_model::queues::record::Retries;

    use super::*;
    use crate::InterpreterPort;

    const NOW: Timestamp = Timestamp(1_000_000);

    fn file(settings: &str) -> Vec<u8> {
        format!(
            "document: {{dsl: '1.0.3', namespace: a, name: b, version: '1.0.0', metadata: {{fleet: {{{settings}}}}}}}\n\
             do: [{{s: {{set: {{x: 1}}}}}}]"
        )
        .into_bytes()
    }

    fn item(input: &str) -> v1::SubmitRequest {
        v1::SubmitRequest {
            job_id: JobId::generate().as_bytes().to_vec(),
            input: input.as_bytes().to_vec(),
            queue: "orders".to_owned(),
            ..v1::SubmitRequest::default()
        }
    }

    async fn take(
        settings: &str,
        rules: QueueRules,
        requests: Vec<v1::SubmitRequest>,
    ) -> Vec<Result<(JobRequest, Terms), Error>> {
        let intake = Intake::new(SiteName::default(), InterpreterPort::default());
        intake.take_queued(file(settings), requests, rules, NOW).await.expect("the file is valid")
    }

    async fn take_one(settings: &str, rules: QueueRules, request: v1::SubmitRequest) -> (JobRequest, Terms) {
        take(settings, rules, vec![request]).await.remove(0).expect("the request is valid")
    }

    #[tokio::test]
    async fn terms_come_from_request_and_rules() {
        let retries = Retries { max: 2, ..Retries::default() };
        let rules = QueueRules {
            retries,
            key: Some("${ .customer }".to_owned()),
            start_within_ms: Some(500),
            run_max_ms: Some(700),
            ..QueueRules::default()
        };
        let reference = "order-7".to_owned();
        let request = v1::SubmitRequest {
            reference: reference.clone(),
            not_before_ms: NOW.0 + 10,
            deadline_ms: NOW.0 + 9_000,
            ..item(r#"{"customer": 12}"#)
        };
        let (_, terms) = take_one("", rules.clone(), request).await;
        let expected = Terms {
            queue: "orders".to_owned(),
            reference: Some(reference),
            key: Some("12".to_owned()),
            retries,
            not_before: Some(Timestamp(NOW.0 + 10)),
            start_by: Some(Timestamp(NOW.0 + 510)),
            end_by: Some(Timestamp(NOW.0 + 9_000)),
            run_max_ms: Some(700),
            schedule: None,
        };
        assert_eq!(terms, expected);
        let plain = v1::SubmitRequest { queue: String::new(), ..item("{}") };
        let (_, terms) = take_one("", rules, plain).await;
        let expected = Terms {
            queue: DEFAULT_QUEUE.to_owned(),
            retries,
            start_by: Some(Timestamp(NOW.0 + 500)),
            run_max_ms: Some(700),
            ..Terms::default()
        };
        assert_eq!(terms, expected);
    }

    #[tokio::test]
    async fn rules_apply_where_request_and_workflow_set_nothing() {
        let rules = QueueRules { priority: Some(7), lease_ms: Some(90), ..QueueRules::default() };
        let (job, _) = take_one("priority: 15", rules.clone(), item("")).await;
        assert_eq!((job.priority, job.spec.finish_within_ms), (7, Some(90)));
        let asked = v1::SubmitRequest { priority: Some(3), ..item("") };
        let (job, _) = take_one("onDisconnect: stop", rules, asked).await;
        assert_eq!((job.priority, job.spec.finish_within_ms), (3, None));
        let (job, _) = take_one("priority: 15", QueueRules::default(), item("")).await;
        assert_eq!(job.priority, 15);
    }

    #[tokio::test]
    async fn refusal_hides_the_key_of_another_namespace() {
        for (workflow, is_shown) in [("a/pay", true), ("ab/pay", false)] {
            let rules = QueueRules {
                workflow: Some(workflow.to_owned()),
                key: Some(".iban".to_owned()),
                ..QueueRules::default()
            };
            let error = take("", rules, vec![item("[1]")]).await.remove(0).expect_err("a list has no members");
            assert_eq!(error.message.contains("iban"), is_shown, "{error}");
        }
    }

    #[tokio::test]
    async fn bad_item_does_not_affect_others() {
        let rules = QueueRules { key: Some(".customer | ascii_downcase".to_owned()), ..QueueRules::default() };
        let good = r#"{"customer": "Ada"}"#;
        let requests = vec![
            item(good),
            item("{"),
            item(r#"{"customer": 7}"#),
            item(&format!(r#"{{"customer": "{}"}}"#, "x".repeat(limits::REFERENCE_BYTES_MAX + 1))),
            v1::SubmitRequest { reference: "x".repeat(limits::REFERENCE_BYTES_MAX + 1), ..item(good) },
            v1::SubmitRequest { not_before_ms: NOW.0 + 9, deadline_ms: NOW.0 + 9, ..item(good) },
            v1::SubmitRequest { deadline_ms: NOW.0 - 9, ..item(good) },
            v1::SubmitRequest { site: "plant".to_owned(), ..item(good) },
            item(good),
        ];
        let results = take("", rules, requests).await;
        let parts = [
            None,
            Some("not JSON"),
            Some("the key of the queue, `.customer | ascii_downcase`"),
            Some("the value of the queue's key has 257 bytes"),
            Some("the reference has 257 bytes"),
            Some("the deadline"),
            Some("the deadline"),
            Some("must run at site plant"),
            None,
        ];
        assert_eq!(results.len(), parts.len());
        for (result, part) in results.into_iter().zip(parts) {
            match (result, part) {
                (Ok((_, terms)), None) => assert_eq!(terms.key.as_deref(), Some("ada")),
                (Err(error), Some(part)) => {
                    assert_eq!(error.kind, ErrorKind::InvalidInput, "{error}");
                    assert!(error.message.contains(part), "{part} is missing in {error}");
                }
                (result, part) => panic!("{part:?}: {result:?}"),
            }
        }
    }

    #[tokio::test]
    async fn remote_job_with_a_deadline_is_refused_for_its_deadline() {
        let request =
            v1::SubmitRequest { site: "plant".to_owned(), queue: String::new(), deadline_ms: NOW.0 + 9, ..item("{}") };
        let error = take("", QueueRules::default(), vec![request]).await.remove(0).unwrap_err();
        assert_eq!(error.kind, ErrorKind::InvalidInput);
        assert!(error.message.contains("a deadline") && !error.message.contains("queue"), "{error}");
    }
}
