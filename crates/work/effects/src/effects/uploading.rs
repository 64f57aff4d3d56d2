//! Runs a call that reads or mentions uploaded files.

use fleet_core::upload::Upload;
use fleet_effect_api::{EffectContext, EffectReport};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Outcome, ProcessWarning};

use super::{Effects, while_allowed};
use crate::functions;
use crate::secrets::unserved;
use crate::uploads::{LocalCopy, sends_reference};

/// Most uploads in one call.
const UPLOADS_MAX: usize = 100;

impl Effects {
    pub(super) async fn run_with_uploads(
        &self,
        context: EffectContext,
        effect: &Effect,
        uploads: Vec<Upload>,
    ) -> EffectReport {
        let deadline = self.call_deadline(&context, None);
        let copies = match while_allowed(context.clone(), Some(deadline), self.fetch_uploads(&context, uploads)).await {
            Ok(Ok(copies)) => copies,
            Ok(Err(error)) => return EffectReport::of(Outcome::Err(error)),
            Err(stop) => return stop.report(),
        };

        let has_unsent = sends_reference(effect);
        let mut effect = effect.clone();
        copies.iter().for_each(|copy| copy.insert_into(&mut effect));
        let mut report = Box::pin(self.open_and_run(context, &effect)).await;

        for copy in copies {
            if let (Err(error), Ok(outcome @ Outcome::Ok(_))) = (copy.finish().await, &mut report.outcome) {
                *outcome = Outcome::Err(error);
            }
        }

        if matches!(report.outcome, Ok(Outcome::Ok(_))) && has_unsent {
            report.warnings.push(ProcessWarning::UnsentUpload);
        }
        report
    }

    async fn fetch_uploads(
        &self,
        context: &EffectContext,
        uploads: Vec<Upload>,
    ) -> Result<Vec<LocalCopy>, ErrorObject> {
        if uploads.len() > UPLOADS_MAX {
            let detail = format!("one call can read at most {UPLOADS_MAX} uploads");
            return Err(ErrorObject::standard("validation", 400, "too many uploads", detail));
        }

        let job = context.job;
        let local = self.inner.resources.local.at(context.workplace.as_deref());
        let mut copies = Vec::new();
        for upload in uploads {
            // A child or a retry may run another workflow of the namespace, so its author must be one who may deploy there.
            if let Some(guard) = self.inner.guard.as_ref().filter(|_| upload.job != job) {
                guard.check(job).await.map_err(|error| unserved("upload", &upload.name, &error))?;
            }
            let content = functions::read_upload(self.inner.functions.as_ref(), job, &upload).await?;
            copies.push(LocalCopy::write(upload, content, local.clone()).await?);
        }
        Ok(copies)
    }
}
