//! Runs the effects that name a connection.

use fleet_effect_api::{EffectContext, EffectReport};
use fleet_workflow::dsl::call::connection::CONNECTED_SERVERS;
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::effect::tool::ToolRequest;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use fleet_workflow::machine::secret::ConnectionUse;

use super::{Effects, not_allowed, while_allowed};
use crate::connections::{Opened, OperationCall, Passage};
use crate::secrets::Mask;

impl Effects {
    /// Runs an `effect` that has its secrets, and adds the credential to `mask`.
    pub(super) async fn run_connected(
        &self,
        context: EffectContext,
        effect: &Effect,
        used: &ConnectionUse,
        mask: &mut Mask,
    ) -> EffectReport {
        let Some(source) = &self.inner.connections else {
            return failed(ErrorObject::standard(
                "configuration",
                404,
                "no fleet here",
                "there are no connections here",
            ));
        };
        let mut opened = match in_time(&context, Opened::new(&**source, context.job, &used.name, mask)).await {
            Ok(opened) => opened,
            Err(report) => return *report,
        };
        if let Effect::Tool(request) = effect
            && !CONNECTED_SERVERS.contains(&request.server.as_str())
        {
            return self.run_operation(context, request, used, opened).await;
        }

        let mut passage = Passage::new(&opened, context.deadline, self.inner.http_timeout);
        let report = Box::pin(self.run_with_renewal(&context, effect, &mut opened, &mut passage)).await;
        passage.leave().await;
        report
    }

    /// Runs `effect`, and once more with a new token if the server refuses the old one.
    async fn run_with_renewal(
        &self,
        context: &EffectContext,
        effect: &Effect,
        opened: &mut Opened<'_>,
        passage: &mut Passage<'_>,
    ) -> EffectReport {
        let report = self.run_at_gate(context, effect, opened, passage).await;
        match &report.outcome {
            Ok(Outcome::Ok(_)) => opened.report(None).await,
            Ok(Outcome::Err(error)) if self.inner.allowed.contains("http") => {
                Box::pin(opened.report_if_confirmed(error, &self.inner.http, context)).await;
            }
            _ => {}
        }

        if may_act_before_refusal(effect)
            || !matches!(&report.outcome, Ok(Outcome::Err(error)) if opened.needs_renewal(error))
        {
            return report;
        }
        if let Err(report) = in_time(context, opened.renew()).await {
            return *report;
        }

        let mut report = self.run_at_gate(context, effect, opened, passage).await;
        if let Ok(Outcome::Err(error)) = &mut report.outcome {
            opened.explain(error);
        }
        report
    }

    /// Runs `effect` when it is its turn, and again as long as the server throttles it.
    async fn run_at_gate(
        &self,
        context: &EffectContext,
        effect: &Effect,
        opened: &Opened<'_>,
        passage: &mut Passage<'_>,
    ) -> EffectReport {
        loop {
            if let Err(report) = in_time(context, passage.enter()).await {
                return *report;
            }
            let report = passage.stay(self.run_through(context, effect, opened)).await;
            let (Effect::Http(request), Ok(Outcome::Err(error))) = (effect, &report.outcome) else { return report };
            let Some(asked_ms) = error.response.as_ref().map(|response| response.retry_after_ms) else { return report };

            // After 503, a write may have happened, which its workflow must learn.
            let is_throttled =
                error.status == 429 || error.status == 503 && asked_ms.is_some() && request.method == "GET";
            if !is_throttled || may_act_before_refusal(effect) {
                return report;
            }
            match while_allowed(context.clone(), None, passage.throttle(asked_ms)).await {
                Ok(true) => {}
                Ok(false) => return report,
                Err(stop) => return stop.report(),
            }
        }
    }

    async fn run_through(&self, context: &EffectContext, effect: &Effect, opened: &Opened<'_>) -> EffectReport {
        match opened.connection.apply(effect) {
            Ok(effect) => Box::pin(self.run_open(context.clone(), &effect, opened.mask)).await,
            Err(error) => failed(error),
        }
    }

    async fn run_operation(
        &self,
        context: EffectContext,
        request: &ToolRequest,
        used: &ConnectionUse,
        opened: Opened<'_>,
    ) -> EffectReport {
        if !self.inner.allowed.contains("http") {
            return failed(not_allowed("http"));
        }
        let http = self.inner.http.for_effect(&context);
        let mut call = OperationCall {
            http: &http,
            passage: Passage::new(&opened, context.deadline, self.inner.http_timeout),
            opened,
            key: context.idempotency_key(),
            deadline: self.call_deadline(&context, None),
            has_timeout: context.deadline.is_some(),
            may_use_files: used.may_use_files && self.inner.has_files,
            interpreter: context.interpreter,
            has_sent_credential: false,
            memory: self.inner.responses.for_call(context.job),
            warning: None,
        };
        // The call watches its deadline itself, because only it knows whether the outcome is then unknown.
        let mut result = match while_allowed(context, None, Box::pin(call.run(request))).await {
            Ok(result) => result,
            Err(stop) => return stop.report(),
        };

        call.passage.leave().await;
        if call.has_sent_credential {
            call.opened.report(result.as_ref().err()).await;
        }
        if let Err(error) = &mut result {
            call.opened.explain(error);
        }
        let warning = call.warning.filter(|_| result.is_ok());
        let mut report = result.map_or_else(failed, |output| EffectReport::of(Outcome::Ok(output)));
        report.warnings.extend(warning);
        report.memory = call.memory.share().await;
        report
    }
}

/// Whether a refusal of `effect` may follow a redirect, so that the first server has already acted.
fn may_act_before_refusal(effect: &Effect) -> bool {
    matches!(effect, Effect::Http(request) if request.redirect && request.method != "GET")
}

/// The result of `work`, or the report with which the effect ends.
async fn in_time<T>(
    context: &EffectContext,
    work: impl Future<Output = Result<T, ErrorObject>>,
) -> Result<T, Box<EffectReport>> {
    let result = while_allowed(context.clone(), context.deadline, work).await;
    result.map_err(|stop| Box::new(stop.report()))?.map_err(|error| Box::new(failed(error)))
}

fn failed(error: ErrorObject) -> EffectReport {
    EffectReport::of(Outcome::Err(error))
}
