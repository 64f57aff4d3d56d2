//! `call: asyncapi`: the first effect reads the channel's description from the document. Then one effect sends the
//! message, or a series of effects receives messages.
//!
//! If each message has tasks or decides whether to continue, messages are received one at a time, so that no unwanted
//! message is taken. Otherwise they are received in batches. Messages are acknowledged only after their record is in
//! the journal: by the next effect that receives, by the effect that ends the subscription, or, with `foreach`, by an
//! effect before the tasks.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use super::super::command::OnLost;
use super::super::effect::{Effect, HttpOutput, HttpRequest, Redacted, ResourcePart, ResourceRequest};
use super::super::event::ErrorObject;
use super::super::message::{MessageRequest, MessageStep};
use super::super::plan::{Builder, Delay, optional};
use super::super::report::LossySource;
use super::super::state::{ActivationId, Listening, Purpose, Running, Subscription, SubscriptionPhase};
use super::super::variables::Stage;
use super::super::{Machine, fault};
use super::http::{Endpoint, Pairs, Policy, compile_endpoint, compile_policy};
use super::listen::{Each, compile_each};
use crate::asyncapi::{Channel, Protocol, Query, Target};
use crate::dsl::call::asyncapi::{
    AsyncApiAction, AsyncApiCall, AsyncApiSubscription, AsyncApiTarget, Consume, uses_jetstream,
};
use crate::expr::{Template, VALUE_BYTES_MAX, VALUE_DEPTH_MAX, Val};

/// Maximum number of messages that one effect receives.
const MESSAGES_PER_EFFECT_MAX: u64 = 100;

/// A call of a message channel.
#[derive(Debug)]
pub(in super::super) struct AsyncApi {
    document: Endpoint,
    target: Template,
    is_channel: bool,
    server: Option<Template>,
    variables: Option<Pairs>,
    protocol: Option<Protocol>,
    authentication: Option<Policy>,
    uses_jetstream: bool,
    action: Action,
}

#[derive(Debug)]
enum Action {
    Send { payload: Option<Template>, headers: Option<Pairs> },
    Receive(Box<Receive>),
}

/// The messages to receive.
#[derive(Debug)]
struct Receive {
    filter: Option<Template>,
    during: Option<Delay>,
    lasts: Lasts,
    each: Option<Each>,
}

/// When the subscription ends. Conditions are evaluated on the consumed messages.
#[derive(Debug)]
enum Lasts {
    Amount(u64),
    While(Template),
    Until(Template),
}

impl AsyncApi {
    /// The tasks for each message.
    pub(in super::super) fn each(&self) -> Option<&Each> {
        match &self.action {
            Action::Receive(receive) => receive.each.as_ref(),
            Action::Send { .. } => None,
        }
    }
}

pub(super) fn compile<'a>(
    builder: &mut Builder<'a>,
    pointer: &str,
    call: &'a AsyncApiCall,
    metadata: &serde_json::Map<String, Value>,
) -> Option<AsyncApi> {
    let (is_channel, target) = match &call.target {
        AsyncApiTarget::Channel(name) => (true, name),
        AsyncApiTarget::Operation(name) => (false, name),
    };
    let object = |builder: &mut Builder<'a>, members: &serde_json::Map<String, Value>| {
        builder.value(pointer, &Value::Object(members.clone()))
    };
    let (server, variables) = match &call.server {
        Some(server) => {
            (Some(builder.text(pointer, &server.name)?), Some(Pairs::Expression(object(builder, &server.variables)?)))
        }
        None => (None, None),
    };
    let action = match &call.action {
        AsyncApiAction::Message { payload, headers } => Action::Send {
            payload: optional(payload.as_ref(), |payload| object(builder, payload))?,
            headers: optional(headers.as_ref(), |headers| object(builder, headers))?.map(Pairs::Expression),
        },
        AsyncApiAction::Subscription(subscription) => {
            Action::Receive(Box::new(compile_subscription(builder, pointer, subscription)?))
        }
    };
    Some(AsyncApi {
        document: compile_endpoint(builder, pointer, &call.document.endpoint)?,
        target: builder.text(pointer, target)?,
        is_channel,
        server,
        variables,
        protocol: call.protocol.as_deref().and_then(Protocol::of).map(|(protocol, _)| protocol),
        authentication: optional(call.authentication.as_ref(), |reference| {
            compile_policy(builder, pointer, reference)
        })?,
        uses_jetstream: uses_jetstream(metadata),
        action,
    })
}

fn compile_subscription<'a>(
    builder: &mut Builder<'a>,
    pointer: &str,
    subscription: &'a AsyncApiSubscription,
) -> Option<Receive> {
    let stage = Stage::TaskBody;
    Some(Receive {
        filter: optional(subscription.filter.as_ref(), |filter| builder.expression(stage, pointer, filter))?,
        during: optional(subscription.during.as_ref(), |during| builder.delay(stage, pointer, during))?,
        lasts: match &subscription.consume {
            Consume::Amount(amount) => Lasts::Amount(*amount),
            Consume::While(condition) => Lasts::While(builder.expression(stage, pointer, condition)?),
            Consume::Until(condition) => Lasts::Until(builder.expression(stage, pointer, condition)?),
        },
        each: subscription.foreach.as_ref().map(|each| compile_each(builder, pointer, each)),
    })
}

impl Machine {
    pub(super) fn start_asyncapi(&mut self, id: ActivationId, plan: &AsyncApi) -> Result<(), ErrorObject> {
        let text = |template: &Template| self.evaluate_text(id, template);
        let target = text(&plan.target)?;
        let variables = self.evaluate_pairs(id, plan.variables.as_ref(), "variables")?;
        let query = Query {
            target: if plan.is_channel { Target::Channel(target) } else { Target::Operation(target) },
            sends: matches!(plan.action, Action::Send { .. }),
            server: plan.server.as_ref().map(text).transpose()?,
            variables: variables.into_iter().collect::<BTreeMap<_, _>>(),
            protocol: plan.protocol.filter(|protocol| plan.server.is_none() || *protocol == Protocol::Kafka),
        };
        let effect = self.make_effect(|machine| {
            let (uri, authentication) = machine.evaluate_http_endpoint(id, &plan.document)?;
            let part = ResourcePart::AsyncApiChannel(Box::new(query.clone()));
            Ok(Effect::Resource(ResourceRequest { uri: uri.into(), authentication, part }))
        })?;
        // A computed variable may choose the host of the server.
        if plan.variables.as_ref().is_none_or(Pairs::is_constant) {
            self.note_document(id, &effect);
        }
        // Reading the document again is harmless, even if the call itself must not be repeated.
        self.start_effect_at(id, "/document", Purpose::Resource, OnLost::Retry, effect);
        Ok(())
    }

    /// Continues when the channel has been read or a step of the subscription has ended.
    pub(in super::super) fn continue_with_messages(
        &mut self,
        id: ActivationId,
        plan: &AsyncApi,
        part: &Value,
    ) -> Result<(), ErrorObject> {
        if let Running::Listen(_) = self.activation(id)?.running {
            return self.step_done(id, plan, part);
        }
        let mut channel = Channel::deserialize(part)
            .map_err(|error| fault::runtime(format!("the description of the channel cannot be read: {error}")))?;
        if plan.uses_jetstream {
            channel = channel.with_jetstream().map_err(fault::configuration)?;
        }
        let Action::Receive(receive) = &plan.action else { return self.send_message(id, plan, &channel) };
        if !channel.keeps_messages() {
            self.report(id, |report| report.lossy_source = Some(LossySource::Subscription));
        }

        let due_ms = receive.during.as_ref().map(|during| self.due_ms(id, during)).transpose()?;
        let subscription = Subscription { channel, due_ms, steps: 0, phase: SubscriptionPhase::Receiving };
        let listening = Listening { subscription: Some(subscription), ..Listening::default() };
        self.activation_mut(id)?.running = Running::Listen(Box::new(listening));
        if self.begin_listening(id, receive.each.is_some())? {
            self.receive_messages(id, plan, receive)?;
        }
        Ok(())
    }

    fn send_message(&mut self, id: ActivationId, plan: &AsyncApi, channel: &Channel) -> Result<(), ErrorObject> {
        let Action::Send { payload, headers } = &plan.action else { return Ok(()) };
        let effect = self.make_effect(|machine| {
            let body = payload.as_ref().map(|payload| machine.evaluate_body(id, payload)).transpose()?;
            let body = body.map(|body| body.to_json());
            let headers = machine.evaluate_pairs(id, headers.as_ref(), "headers")?;
            let message = (body.as_ref().unwrap_or(&Value::Null), headers.as_slice());
            let address = channel.address(Some(message)).map_err(fault::configuration)?;
            if channel.protocol == Protocol::Http {
                return Ok(Effect::Http(HttpRequest {
                    files: Default::default(),
                    method: channel.method.clone().unwrap_or_else(|| "POST".to_owned()),
                    uri: address.into(),
                    headers: headers.into(),
                    query: Redacted::default(),
                    body: body.into(),
                    output: HttpOutput::Content,
                    redirect: false,
                    authentication: machine.evaluate_policy_of(id, plan.authentication.as_ref())?,
                }));
            }
            if channel.protocol == Protocol::WebSocket && !headers.is_empty() {
                return Err(fault::configuration("a message over WebSocket has no `headers`"));
            }
            let step = MessageStep::Send { payload: body.into(), headers: headers.into() };
            machine.message_request(id, plan, channel, address, step)
        })?;
        self.start_effect(id, effect);
        Ok(())
    }

    fn message_request(
        &self,
        id: ActivationId,
        plan: &AsyncApi,
        channel: &Channel,
        address: String,
        step: MessageStep,
    ) -> Result<Effect, ErrorObject> {
        let has_paths = channel.protocol.has_paths();
        let (server, address) = if has_paths { (address, String::new()) } else { (channel.server.clone(), address) };
        Ok(Effect::Message(Box::new(MessageRequest {
            protocol: channel.protocol,
            server,
            address,
            exchange: channel.exchange.clone(),
            bindings: channel.bindings.clone(),
            authentication: self.evaluate_policy_of(id, plan.authentication.as_ref())?,
            step,
        })))
    }

    /// Requests the next messages, or ends if no more are wanted.
    fn receive_messages(&mut self, id: ActivationId, plan: &AsyncApi, receive: &Receive) -> Result<(), ErrorObject> {
        let now_ms = self.state.now_ms;
        let listening = self.listening_mut(id)?;
        let consumed = listening.items.as_items().map_or(0, <[Val]>::len) as u64;
        let until_ms = listening.subscription.as_ref().and_then(|subscription| subscription.due_ms);
        let count_max = match &receive.lasts {
            Lasts::Amount(amount) if receive.each.is_some() => amount.saturating_sub(consumed).min(1),
            Lasts::Amount(amount) => amount.saturating_sub(consumed).min(MESSAGES_PER_EFFECT_MAX),
            Lasts::While(_) => 1,
            Lasts::Until(condition) => u64::from(!self.holds(id, condition)?),
        };
        if count_max == 0 || until_ms.is_some_and(|until_ms| until_ms <= now_ms) {
            return self.end_subscription(id, plan);
        }
        let subscription = self.activation(id)?.path.clone();
        let step = MessageStep::Receive { subscription, count_max, until_ms };
        self.take_step(id, plan, SubscriptionPhase::Receiving, step)
    }

    /// Evaluates a condition on the consumed messages.
    fn holds(&mut self, id: ActivationId, condition: &Template) -> Result<bool, ErrorObject> {
        let items = self.listening_mut(id)?.items.clone();
        self.is_met_for(id, condition, &items)
    }

    fn take_step(
        &mut self,
        id: ActivationId,
        plan: &AsyncApi,
        phase: SubscriptionPhase,
        step: MessageStep,
    ) -> Result<(), ErrorObject> {
        let Some(subscription) = &mut self.listening_mut(id)?.subscription else { return Ok(()) };
        let below = format!("/messages/{}", subscription.steps);
        subscription.steps += 1;
        subscription.phase = phase;
        let channel = subscription.channel.clone();
        let address = channel.address(None).map_err(fault::configuration)?;
        let effect =
            self.make_effect(|machine| machine.message_request(id, plan, &channel, address.clone(), step.clone()))?;
        let on_lost = match phase {
            // The setting of the whole workflow is only for changes.
            SubscriptionPhase::Receiving => {
                self.workflow.tasks[self.activation(id)?.task].chosen_on_lost.unwrap_or_default()
            }
            _ => OnLost::Retry,
        };
        self.start_effect_at(id, &below, Purpose::Resource, on_lost, effect);
        Ok(())
    }

    fn step_done(&mut self, id: ActivationId, plan: &AsyncApi, part: &Value) -> Result<(), ErrorObject> {
        let Action::Receive(receive) = &plan.action else { return Ok(()) };
        let Some(subscription) = &self.listening_mut(id)?.subscription else { return Ok(()) };
        let acknowledges = subscription.channel.protocol.acknowledges();
        match subscription.phase {
            SubscriptionPhase::Ending => return self.end_listen(id, receive.each.is_some()),
            SubscriptionPhase::Acknowledging => return self.begin_message(id, receive),
            SubscriptionPhase::Receiving => {}
        }
        if !self.consume_messages(id, receive, part)? {
            return self.receive_messages(id, plan, receive);
        }
        if receive.each.is_none() {
            return self.message_done(id, plan, false);
        }
        if acknowledges {
            let step = MessageStep::Acknowledge { subscription: self.activation(id)?.path.clone(), ends: false };
            return self.take_step(id, plan, SubscriptionPhase::Acknowledging, step);
        }
        self.begin_message(id, receive)
    }

    /// Adds the received messages that match the filter. Returns whether there are any.
    fn consume_messages(&mut self, id: ActivationId, receive: &Receive, part: &Value) -> Result<bool, ErrorObject> {
        let mut has_any = false;
        for message in part.as_array().into_iter().flatten() {
            let message = Val::from(message);
            if message.depth() > VALUE_DEPTH_MAX {
                return Err(fault::runtime(format!("a message is nested deeper than {VALUE_DEPTH_MAX} levels")));
            }
            let is_match =
                match receive.filter.as_ref().map_or(Ok(true), |filter| self.is_met_for(id, filter, &message)) {
                    Ok(is_match) => is_match,
                    Err(error) if self.is_strict() => return Err(error),
                    Err(_) => {
                        self.report(id, |report| *report.filter_failures.get_or_insert(0) += 1);
                        false
                    }
                };
            if is_match {
                has_any = true;
                self.listening_mut(id)?.items.push(message);
            }
        }
        if self.listening_mut(id)?.items.bytes() > VALUE_BYTES_MAX {
            return Err(fault::runtime(format!("the messages consumed take more than {VALUE_BYTES_MAX} bytes")));
        }
        Ok(has_any)
    }

    fn begin_message(&mut self, id: ActivationId, receive: &Receive) -> Result<(), ErrorObject> {
        let last = self.listening_mut(id)?.items.as_items().and_then(|items| items.last().cloned());
        match (&receive.each, last) {
            (Some(each), Some(message)) => self.begin_item(id, each, message),
            _ => Ok(()),
        }
    }

    /// Continues after all received messages have been processed. `exited` means that no more are wanted.
    pub(super) fn message_done(&mut self, id: ActivationId, plan: &AsyncApi, exited: bool) -> Result<(), ErrorObject> {
        let Action::Receive(receive) = &plan.action else { return Ok(()) };
        let goes_on = match &receive.lasts {
            _ if exited => false,
            Lasts::While(condition) => self.holds(id, condition)?,
            Lasts::Amount(_) | Lasts::Until(_) => true,
        };
        if goes_on { self.receive_messages(id, plan, receive) } else { self.end_subscription(id, plan) }
    }

    /// Ends the subscription, also at the server if it knows the subscription.
    fn end_subscription(&mut self, id: ActivationId, plan: &AsyncApi) -> Result<(), ErrorObject> {
        let subscription = &self.listening_mut(id)?.subscription;
        if subscription.as_ref().is_none_or(|subscription| subscription.steps == 0) {
            return self.end_listen(id, plan.each().is_some());
        }
        let step = MessageStep::Acknowledge { subscription: self.activation(id)?.path.clone(), ends: true };
        self.take_step(id, plan, SubscriptionPhase::Ending, step)
    }
}
