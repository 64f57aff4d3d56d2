//! `listen`: waits for events and consumes matching ones in order.
//!
//! [`Machine::listeners`] returns the waiting tasks and how far each has read. The driver passes them the later events
//! that match, one at a time, and reports how far it has read the others. With `foreach`, the task continues to listen
//! only after the tasks for the previous event have ended. In the meantime, events remain in the site's log.
//!
//! Where the DSL leaves it open (see `docs/reference/language.md`): once a job has consumed an event, tasks that start later do
//! not receive it. With `foreach`, the output contains the output of the tasks for each event.

use std::collections::BTreeSet;

use fleet_journal::notice::{BEFORE_REQUESTS, is_of_requests};

use super::super::TaskMilestone;
use super::super::command::EffectPath;
use super::super::event::ErrorObject;
use super::super::filter::{self, Filter, Keys};
use super::super::lifecycle::is_task_event;
use super::super::plan::{BlockId, Builder, Shape};
use super::super::repetition::Safety;
use super::super::report::{LossySource, TaskState};
use super::super::state::{Activation, ActivationId, Listening, Running, Sequence};
use super::super::variables::Stage;
use super::super::{Listener, Machine, fault};
use crate::cloud_event::CloudEvent;
use crate::dsl::event::{ConsumptionStrategy, EventFilter, SubscriptionIterator, Until as UntilDefinition};
use crate::dsl::listen::{Listen as Definition, ReadAs};
use crate::expr::template::to_text;
use crate::expr::{Template, VALUE_BYTES_MAX, Val};

/// A compiled `listen`.
#[derive(Debug)]
pub(in super::super) struct Listen {
    /// Equal for tasks with equal filters.
    digest: String,
    to: Strategy,
    until: Option<Until>,
    read: ReadAs,
    pub(in super::super) each: Option<Each>,
}

/// The events to accept.
#[derive(Debug)]
struct Strategy {
    /// An empty list accepts every event.
    filters: Vec<Filter>,
    /// Whether every filter must match an event. Otherwise one event for any filter is sufficient.
    wants_all: bool,
}

/// An additional condition for ending.
#[derive(Debug)]
enum Until {
    /// When this condition holds for the consumed events.
    Condition(Template),
    /// When these events have been received.
    Consumed(Strategy),
}

/// The tasks for each event.
#[derive(Debug)]
pub(in super::super) struct Each {
    pub(in super::super) item: String,
    pub(in super::super) at: String,
    /// The tasks; `None` if the list is empty.
    block: Option<BlockId>,
    output: Shape,
    export: Shape,
}

/// The filter that an event matches.
struct Choice {
    /// Whether it is a filter of `until`.
    ends: bool,
    filter: usize,
    keys: Keys,
}

pub(super) fn compile<'a>(builder: &mut Builder<'a>, pointer: &str, definition: &'a Definition) -> Option<Listen> {
    let (to, until) = match &definition.to {
        ConsumptionStrategy::Any { until: Some(until), .. } => {
            let until = match &**until {
                UntilDefinition::Condition(text) => {
                    Until::Condition(builder.expression(Stage::TaskBody, pointer, text)?)
                }
                UntilDefinition::Consumed(strategy) => Until::Consumed(compile_strategy(builder, pointer, strategy)?),
            };
            (&definition.to, Some(until))
        }
        to => (to, None),
    };
    let to = compile_strategy(builder, pointer, to)?;
    let each = definition.foreach.as_ref().map(|each| compile_each(builder, pointer, each));
    let filters = builder
        .workflow
        .source
        .pointer(&format!("{pointer}/listen/to"))
        .map_or(pointer.to_owned(), ToString::to_string);
    let digest = fleet_core::Digest::of(filters.as_bytes()).to_string();
    Some(Listen { digest, to, until, read: definition.read, each })
}

fn compile_strategy(builder: &mut Builder<'_>, pointer: &str, strategy: &ConsumptionStrategy) -> Option<Strategy> {
    let mut compile =
        |filters: &[EventFilter]| filters.iter().map(|each| filter::compile(builder, pointer, each)).collect();
    let filters: Option<Vec<Filter>> = match strategy {
        ConsumptionStrategy::All(filters) | ConsumptionStrategy::Any { filters, .. } => compile(filters),
        ConsumptionStrategy::One(one) => compile(std::slice::from_ref(one)),
    };
    Some(Strategy { filters: filters?, wants_all: matches!(strategy, ConsumptionStrategy::All(_)) })
}

pub(super) fn compile_each<'a>(builder: &mut Builder<'a>, pointer: &str, each: &'a SubscriptionIterator) -> Each {
    builder.with_locals(&[each.item.as_str(), each.at.as_str()], |builder| {
        let block = (!each.tasks.is_empty()).then(|| builder.block(&each.tasks));
        let (output, export) = builder.output_and_export(pointer, each.output.as_ref(), each.export.as_ref());
        Each { item: each.item.clone(), at: each.at.clone(), block, output, export }
    })
}

impl Strategy {
    /// Whether the strategy is complete after these filters have matched an event.
    fn is_met(&self, taken: &BTreeSet<usize>) -> bool {
        if self.wants_all { taken.len() >= self.filters.len() } else { !taken.is_empty() }
    }
}

impl Listen {
    /// The types of all events that it may accept; `None` if they cannot be listed.
    fn types(&self) -> Option<BTreeSet<String>> {
        let until = match &self.until {
            Some(Until::Consumed(strategy)) => Some(strategy),
            _ => None,
        };
        let strategies = [Some(&self.to), until];
        let mut types = BTreeSet::new();
        for strategy in strategies.into_iter().flatten() {
            if strategy.filters.is_empty() && !strategy.wants_all {
                return None;
            }
            for filter in &strategy.filters {
                types.insert(filter.type_name()?.to_owned());
            }
        }
        Some(types)
    }
}

/// The part of an event that the workflow receives.
fn read_as(read: ReadAs, event: &Val) -> Val {
    let data = || event.get("data").or_else(|| event.get("data_base64")).cloned().unwrap_or_default();
    match read {
        ReadAs::Data => data(),
        ReadAs::Envelope => event.clone(),
        ReadAs::Raw => Val::text(to_text(&data())),
    }
}

impl Machine {
    pub(super) fn start_listen(&mut self, id: ActivationId, plan: &Listen) -> Result<(), ErrorObject> {
        self.activation_mut(id)?.running = Running::Listen(Box::default());
        if self.receives_requests(self.activation(id)?) {
            self.listening_mut(id)?.read = BEFORE_REQUESTS;
        }
        if plan.types().is_some_and(|types| types.iter().any(|name| TaskMilestone::of_type(name).is_some())) {
            self.report(id, |report| report.lossy_source = Some(LossySource::TaskEvents));
        }
        if plan.to.wants_all && plan.to.filters.is_empty() {
            self.finish(id, Val::from_items([]));
            return Ok(());
        }

        if self.begin_listening(id, plan.each.is_some())? {
            self.touch(id, TaskState::Waiting);
        }
        Ok(())
    }

    /// Whether the task `id` must listen. An event or message is consumed only once, so a retry gets those of the earlier attempt.
    pub(super) fn begin_listening(&mut self, id: ActivationId, has_each: bool) -> Result<bool, ErrorObject> {
        let path = EffectPath(self.activation(id)?.path.clone());
        Ok(has_each || !self.remembers(id) || self.begin_run(id, Safety::Question, &path))
    }

    /// The tasks that are waiting for events, in the order of their start. For each of them, the driver passes on the
    /// matching events ([`Machine::wants`]) after the last one read, in order, as [`Event::EventReceived`]. It reports
    /// how far it has read the others as [`Event::EventsRead`].
    ///
    /// [`Event::EventReceived`]: super::super::event::Event::EventReceived
    /// [`Event::EventsRead`]: super::super::event::Event::EventsRead
    pub fn listeners(&self) -> Vec<Listener> {
        let listener = |activation: &Activation| match (&activation.running, self.listen_plan(activation)) {
            (Running::Listen(listening), Some(plan))
                if !listening.is_at_work && !self.is_ended() && !self.is_resting(activation) =>
            {
                Some(Listener { path: EffectPath(activation.path.clone()), read: listening.read, types: plan.types() })
            }
            _ => None,
        };
        self.state.activations.values().filter_map(|activation| listener(activation)).collect()
    }

    /// Whether any task of the workflow may listen for task events.
    pub(in super::super) fn may_receive_task_events(&self) -> bool {
        let is_about_tasks = |name: &String| TaskMilestone::of_type(name).is_some();
        self.workflow.tasks.iter().any(|task| match &task.kind {
            super::Kind::Listen(plan) => plan.types().is_none_or(|types| types.iter().any(is_about_tasks)),
            _ => false,
        })
    }

    /// Whether the listener at `path` would accept this event now.
    pub fn wants(&self, path: &EffectPath, position: u64, event: &CloudEvent) -> bool {
        crate::expr::begin_event();
        let event = Val::from(&event.to_json());
        self.listener_at(path, position).is_some_and(|id| self.choose(id, position, &event).is_some())
    }

    fn listen_plan(&self, activation: &Activation) -> Option<&Listen> {
        match &self.workflow.tasks[activation.task].kind {
            super::Kind::Listen(plan) => Some(plan),
            _ => None,
        }
    }

    /// The task that is waiting at `path` and has not read up to `position` yet.
    pub(in super::super) fn listener_at(&self, path: &EffectPath, position: u64) -> Option<ActivationId> {
        let waits = |activation: &Activation| match &activation.running {
            Running::Listen(listening) => {
                !listening.is_at_work
                    && listening.read < position
                    && is_of_requests(listening.read) == is_of_requests(position)
            }
            _ => false,
        };
        let mut found = self.state.activations.iter().filter(|(_, activation)| activation.path == path.0);
        found.find(|(_, activation)| waits(activation)).map(|(id, _)| *id)
    }

    pub(super) fn listening_mut(&mut self, id: ActivationId) -> Result<&mut Listening, ErrorObject> {
        match &mut self.activation_mut(id)?.running {
            Running::Listen(listening) => Ok(listening),
            _ => Err(fault::runtime("the task does not listen")),
        }
    }

    /// The filter that an event matches, or the error of one that fails for it.
    fn choose(&self, id: ActivationId, position: u64, event: &Val) -> Option<Result<Choice, ErrorObject>> {
        let activation = self.state.activations.get(&id)?;
        let (Running::Listen(listening), Some(plan)) = (&activation.running, self.listen_plan(activation)) else {
            return None;
        };
        // An event that was consumed before this task started is ignored. Activation numbers show the order. A request has
        // only one receiver, even among tasks that wait at the same time.
        if self.state.consumed.get(&position).is_some_and(|next| *next <= id || is_of_requests(position))
            && !self.is_event_unread(activation, position)
        {
            return None;
        }
        let fit = |strategy: &Strategy, taken: &BTreeSet<usize>, ends: bool| {
            if strategy.filters.is_empty() {
                return Some(Ok(Choice { ends, filter: 0, keys: listening.keys.clone() }));
            }
            let open = |place: &usize| !strategy.wants_all || !taken.contains(place);
            (0..strategy.filters.len()).filter(open).find_map(|filter| {
                let keys = self.fits(id, &strategy.filters[filter], event, &listening.keys).transpose()?;
                Some(keys.map(|keys| Choice { ends, filter, keys }))
            })
        };
        let end = match &plan.until {
            Some(Until::Consumed(strategy)) => fit(strategy, &listening.until_taken, true),
            _ => None,
        };
        end.or_else(|| fit(&plan.to, &listening.taken, false))
    }

    /// Passes an event to the listener at `path`.
    pub(in super::super) fn receive(&mut self, path: &EffectPath, position: u64, event: &CloudEvent) {
        let Some(id) = self.listener_at(path, position) else { return };
        let json = event.to_json();
        let event = Val::from(&json);
        let choice = self.choose(id, position, &event);
        self.read_to(path, position);
        let choice = match choice {
            Some(Ok(choice)) => choice,
            Some(Err(error)) => return self.fault(id, error),
            None => return,
        };
        let next = self.state.next_activation;
        self.state.consumed.entry(position).or_insert(next);
        self.note_receiver(id, position);
        self.warn_of_rounded_value(id, &json);
        self.check_event_order(id, position);
        if is_task_event(&json) {
            self.report(id, |report| report.lossy_source = Some(LossySource::TaskEvents));
        }
        if let Err(error) = self.consume(id, choice, &event) {
            self.fault(id, error);
        }
    }

    /// Records how far the listener at `path` has read.
    pub(in super::super) fn read_to(&mut self, path: &EffectPath, position: u64) {
        let Some(id) = self.listener_at(path, position) else { return };
        if let Ok(listening) = self.listening_mut(id) {
            listening.read = position;
        }
        if let Some(filters) = self.filters_of(id) {
            let read = self.state.read_by_filters.entry(filters).or_default();
            *read = position.max(*read);
        }
    }

    /// The site has deleted events up to `position`. The listener at `path` has missed none that an equal one has read.
    pub(in super::super) fn note_gap(&mut self, path: &EffectPath, position: u64) {
        let Some(id) = self.listener_at(path, position) else { return };
        let read = self.filters_of(id).and_then(|filters| self.state.read_by_filters.get(&filters));
        if read.is_none_or(|read| *read < position) {
            self.report(id, |report| report.has_gap = true);
        }
    }

    fn filters_of(&self, id: ActivationId) -> Option<String> {
        Some(self.listen_plan(self.state.activations.get(&id)?)?.digest.clone())
    }

    fn consume(&mut self, id: ActivationId, choice: Choice, event: &Val) -> Result<(), ErrorObject> {
        let workflow = std::sync::Arc::clone(&self.workflow);
        let super::Kind::Listen(plan) = &workflow.tasks[self.activation(id)?.task].kind else { return Ok(()) };
        self.touch(id, TaskState::Waiting);
        let listening = self.listening_mut(id)?;
        listening.keys = choice.keys;
        if choice.ends {
            listening.until_taken.insert(choice.filter);
            if matches!(&plan.until, Some(Until::Consumed(strategy)) if strategy.is_met(&listening.until_taken)) {
                self.end_listen(id, plan.each.is_some())?;
            }
            return Ok(());
        }
        listening.taken.insert(choice.filter);
        let item = read_as(plan.read, event);
        listening.items.push(item.clone());
        if listening.items.bytes() > VALUE_BYTES_MAX {
            return Err(fault::runtime(format!("the events consumed take more than {VALUE_BYTES_MAX} bytes")));
        }
        let is_met = plan.to.is_met(&listening.taken);
        let items = listening.items.clone();
        let is_over = match &plan.until {
            None => is_met,
            Some(Until::Condition(condition)) => self.is_met_for(id, condition, &items)?,
            Some(Until::Consumed(_)) => false,
        };
        drop(items);
        self.listening_mut(id)?.is_over = is_over;
        match &plan.each {
            Some(each) => self.begin_item(id, each, item),
            None if is_over => self.end_listen(id, false),
            None => Ok(()),
        }
    }

    /// Ends the task with the consumed events, or with the outputs of the tasks for each of them.
    pub(super) fn end_listen(&mut self, id: ActivationId, has_each: bool) -> Result<(), ErrorObject> {
        let listening = self.listening_mut(id)?;
        let output = if has_each { &mut listening.outputs } else { &mut listening.items };
        let output = std::mem::take(output);
        self.finish(id, output);
        Ok(())
    }

    /// Starts the tasks for the last consumed event or message.
    pub(super) fn begin_item(&mut self, id: ActivationId, each: &Each, item: Val) -> Result<(), ErrorObject> {
        let activation = self.activation_mut(id)?;
        let (input, path) = (activation.input.clone(), activation.path.clone());
        let listening = self.listening_mut(id)?;
        listening.is_at_work = true;
        let Some(block) = each.block else {
            self.item_done(id, item, false);
            return Ok(());
        };
        let path = format!("{path}/foreach/{}/do", listening.index());
        listening.sequence = Sequence { block, path, visits: Vec::new() };
        self.touch(id, TaskState::Running);
        self.enter_place(Some(id), 0, input);
        Ok(())
    }

    /// Continues after the tasks for an event have ended. `exited` means that the task should stop listening.
    pub(super) fn item_done(&mut self, id: ActivationId, output: Val, exited: bool) {
        if let Err(error) = self.end_item(id, &output, exited) {
            self.fault(id, error);
        }
    }

    fn end_item(&mut self, id: ActivationId, output: &Val, exited: bool) -> Result<(), ErrorObject> {
        let workflow = std::sync::Arc::clone(&self.workflow);
        let kind = &workflow.tasks[self.activation(id)?.task].kind;
        let Some(each) = kind.each() else { return Ok(()) };
        let output = self.shape(id, &each.output, &each.export, output)?;
        let listening = self.listening_mut(id)?;
        listening.is_at_work = false;
        listening.outputs.push(output);
        if listening.outputs.bytes() > VALUE_BYTES_MAX {
            return Err(fault::runtime(format!("the outputs take more than {VALUE_BYTES_MAX} bytes")));
        }
        if let super::Kind::AsyncApi(plan) = kind {
            return self.message_done(id, plan, exited);
        }
        if listening.is_over || exited {
            return self.end_listen(id, true);
        }
        self.touch(id, TaskState::Waiting);
        Ok(())
    }
}
