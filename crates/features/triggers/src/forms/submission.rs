//! One request to a form: its limits, its files and its job.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::Request;
use axum::http::StatusCode;
use fleet_contracts::cloud::Attributes;
use fleet_core::limits::INPUT_BYTES_MAX;
use fleet_core::upload::Upload;
use fleet_core::{Clock, Digest, Error, JobId, site_clock};
use fleet_http_server::forms::{FormLayout, FormRefusal, OpenForm, Posted, PostedFile, Submission};
use fleet_http_server::hooks::permits::{Holder, Permit};
use fleet_model::jobs;
use fleet_model::triggers::record::{FormLimits, Trigger};
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use serde_json::{Map, Value, json};

use super::shares::Origin;
use super::{Forms, posted};
use crate::deliveries::Delivery;
use crate::firing::event_key;

/// The time for a browser to send its files.
const RECEIVE_TIME_MAX: Duration = Duration::from_secs(300);
const BUSY_PAUSE: Duration = Duration::from_secs(10);
/// One address may use this part of a form's submissions.
const ADDRESS_SHARES: u32 = 5;

pub(super) struct FormRequest<'a> {
    pub(super) forms: &'a Forms,
    pub(super) trigger: Trigger,
    pub(super) limits: FormLimits,
    /// An empty report about the trigger.
    pub(super) about: v1::FireTriggerRequest,
    pub(super) layout: Arc<FormLayout>,
    pub(super) client: Option<IpAddr>,
    /// Held while the files are in memory.
    pub(super) permit: Option<Permit<'a>>,
}

impl OpenForm for FormRequest<'_> {
    fn layout(&self) -> &FormLayout {
        &self.layout
    }

    fn bytes_max(&self) -> u64 {
        self.limits.bytes_max
    }

    fn new_visit(&self) -> String {
        format!("{:032x}", rand::random::<u128>())
    }

    fn receive(&mut self, request: Request) -> BoxFuture<'_, Result<Posted, FormRefusal>> {
        self.permit = self.forms.receiving.take(Holder::Stranger(self.client));
        Box::pin(async move {
            if self.permit.is_none() {
                return Err(self.busy("the node receives too many submissions at once", BUSY_PAUSE));
            }
            let reading = posted::read(request, &self.layout, self.limits.bytes_max);
            let read = tokio::time::timeout(RECEIVE_TIME_MAX, reading).await.unwrap_or(Err(FormRefusal::Unreadable));
            let (status, reason) = match read {
                Ok(posted) => return Ok(posted),
                Err(FormRefusal::TooLarge) => (StatusCode::PAYLOAD_TOO_LARGE, "the submission is too large"),
                Err(_) => (StatusCode::BAD_REQUEST, "the submission is incomplete, too slow or not from this form"),
            };
            self.record_refusal(status, reason);
            read
        })
    }

    fn prepare(&self, visit: &str, mut values: Map<String, Value>, files: Vec<PostedFile>) -> Submission {
        values.retain(|key, _| !self.layout.files.contains_key(key));
        let files: Vec<_> = files.into_iter().map(|file| (Digest::of(&file.content), file)).collect();
        let described: Value =
            files.iter().map(|(digest, file)| json!([file.key, file.name, digest.to_string()])).collect();
        let id = Digest::of(json!([visit, values, described]).to_string().as_bytes()).to_string();
        let job = self.job_of(&id);

        let mut uploads = Vec::new();
        for (digest, PostedFile { key, name, content }) in files {
            let upload = Upload { job, digest, size: content.len() as u64, name };
            let is_list = self.layout.files.get(&key).is_some_and(|field| field.is_list);
            match values.entry(key).or_insert_with(|| json!([])) {
                Value::Array(items) if is_list => items.push(upload.to_string().into()),
                value => *value = upload.to_string().into(),
            }
            uploads.push((upload, content));
        }
        Submission { id, input: values.into(), files: uploads }
    }

    fn record_refusal(&self, status: StatusCode, reason: &'static str) {
        self.forms.webhooks.record_refusal(&self.about, status, reason);
    }

    fn submit(&self, submission: Submission) -> BoxFuture<'_, Result<(), FormRefusal>> {
        self.start_once(submission).boxed()
    }
}

impl FormRequest<'_> {
    fn job_of(&self, id: &str) -> JobId {
        self.trigger.submitted_job(event_key(&self.trigger, id))
    }

    async fn start_once(&self, submission: Submission) -> Result<(), FormRefusal> {
        if submission.input.to_string().len() > INPUT_BYTES_MAX {
            self.record_refusal(StatusCode::PAYLOAD_TOO_LARGE, "the values are too large for the input of a job");
            return Err(FormRefusal::TooLarge);
        }
        let started = match self.exists(self.job_of(&submission.id)).await {
            Ok(true) => Ok(()),
            Ok(false) => {
                self.count()?;
                self.start(submission).await
            }
            Err(error) => Err(error),
        };
        let Err(error) = started else { return Ok(()) };
        Err(self.forms.failed(&self.about, &self.trigger, &error).await)
    }

    /// Whether this node knows `job`. That only saves work: the leader recognizes every repeat.
    async fn exists(&self, job: JobId) -> Result<bool, Error> {
        let state = self.forms.webhooks.hooks.site.whole_state()?;
        state.read(|state| Ok(jobs::job(state, job).map_err(read_failed)?.is_some())).await
    }

    /// Counts a submission. The address comes first, so that its refused ones take nothing from others.
    fn count(&self) -> Result<(), FormRefusal> {
        let per_hour = self.limits.per_hour;
        let form = format!("{}/{per_hour}", self.trigger.id);
        let address = format!("{form}/{:?}", self.client);
        let share = per_hour.div_ceil(ADDRESS_SHARES).max(2);
        for (rates, key, limit, reason) in [
            (&self.forms.address_rates, address, share, "one address has used its share of `--per-hour`"),
            (&self.forms.form_rates, form, per_hour, "the form has reached its limit `--per-hour`"),
        ] {
            let taken = rates.take_hourly(&key, limit, Instant::now());
            if !taken.is_allowed {
                return Err(self.busy(reason, taken.next_after));
            }
        }
        Ok(())
    }

    fn busy(&self, reason: &str, pause: Duration) -> FormRefusal {
        self.forms.webhooks.record_refusal(&self.about, StatusCode::TOO_MANY_REQUESTS, reason);
        FormRefusal::Busy(pause)
    }

    async fn store(&self, files: Vec<(Upload, Vec<u8>)>) -> Result<(), Error> {
        let Forms { uploads, shares, .. } = self.forms;
        let origin = Origin { form: self.trigger.id, client: self.client };
        if !files.is_empty() {
            shares.lock().admit(origin, uploads.room(), |job| uploads.space_of(job))?;
        }

        for (upload, content) in files {
            let kept = uploads.keep(&upload, content).await;
            // This node may have the file after an error too.
            shares.lock().add(upload.job, origin);
            kept?;
        }
        Ok(())
    }

    async fn start(&self, Submission { id, input, files }: Submission) -> Result<(), Error> {
        self.store(files).await?;

        let attributes = Attributes {
            id: id.clone(),
            source: format!("/triggers/{}", self.about.name),
            type_name: self.trigger.event_type.clone(),
            time: site_clock().now().to_string(),
            subject: None,
        };
        let event = json!(attributes.with(json!({ "body": input }))).to_string().into_bytes();
        let webhooks = &self.forms.webhooks;
        let fired = webhooks.hooks.report(&v1::FireTriggerRequest { event, ..self.about.clone() }).await?;
        webhooks.record(&self.about, Delivery::accepted(JobId::from_slice(&fired.job_id), &id, ""));
        Ok(())
    }
}
