//! Warns about concurrent `listen` tasks that may handle a later event before an earlier one.

use std::collections::BTreeMap;

use crate::dsl::call::Call;
use crate::dsl::event::ConsumptionStrategy;
use crate::dsl::listen::Listen;
use crate::dsl::reader::Reader;
use crate::dsl::task::{Task, TaskKind};
use crate::dsl::{Workflow, collect_task};
use crate::machine::effect::code::ORDERED_LISTENERS_MAX;
use crate::problem::Severity;
use crate::source::Node;

/// The `listen` tasks in a task, including those of the functions that it calls.
#[derive(Clone, Copy)]
struct Listeners {
    /// How many can wait at the same time.
    at_once: usize,
    /// Whether one of them pauses between two events.
    has_pause: bool,
}

struct Search<'a> {
    workflow: &'a Workflow,
    /// By the pointer of the task, so that each function is visited once.
    visited: BTreeMap<&'a str, Listeners>,
    /// Each with the pointer of its task.
    warnings: Vec<(&'a str, String)>,
}

/// `workflow` must be valid, so that no function calls itself.
pub(super) fn check(root: &Node, workflow: &Workflow, reader: &mut Reader) {
    let tasks = workflow.callable_tasks();
    if !tasks.iter().any(|task| matches!(task.kind, TaskKind::Listen(_))) {
        return;
    }

    let mut search = Search { workflow, visited: BTreeMap::new(), warnings: Vec::new() };
    // Inner tasks come first, which keeps the recursion shallow.
    for task in tasks.into_iter().rev() {
        search.visit(task);
    }
    for (pointer, message) in search.warnings {
        reader.note(pointer.to_owned(), root.at(pointer).unwrap_or(root).position, Severity::Warning, message);
    }
}

impl<'a> Search<'a> {
    fn visit(&mut self, task: &'a Task) -> Listeners {
        if let Some(known) = self.visited.get(task.pointer.as_str()) {
            return *known;
        }

        let parts: Vec<Listeners> = parts_of(self.workflow, task).into_iter().map(|part| self.visit(part)).collect();
        let largest = parts.iter().map(|part| part.at_once).max().unwrap_or_default();
        let has_pause = parts.iter().any(|part| part.has_pause)
            || matches!(&task.kind, TaskKind::Listen(listen) if pauses(task, listen));
        let at_once = match &task.kind {
            TaskKind::Listen(_) => largest.max(1),
            TaskKind::Fork(_) => parts.iter().map(|part| part.at_once).fold(0, usize::saturating_add),
            TaskKind::For(each) => largest.saturating_mul(each.parallel.unwrap_or(1)),
            _ => largest,
        };

        if largest <= ORDERED_LISTENERS_MAX && at_once > ORDERED_LISTENERS_MAX {
            let message = format!(
                "up to {at_once} tasks listen at once here, so they may receive events out of order; if the order \
                 matters, run at most {ORDERED_LISTENERS_MAX} in parallel"
            );
            self.warnings.push((task.pointer.as_str(), message));
        }
        if matches!(task.kind, TaskKind::Fork(_)) && has_pause && at_once > largest {
            let message = "a `listen` takes no event while its `foreach` runs, so another branch may handle a later \
                           event first; if the order matters, use one `listen` for all these events";
            self.warnings.push((task.pointer.as_str(), message.to_owned()));
        }

        let listeners = Listeners { at_once, has_pause };
        self.visited.insert(task.pointer.as_str(), listeners);
        listeners
    }
}

/// The tasks directly inside `task`, or the function of the file that it calls.
fn parts_of<'a>(workflow: &'a Workflow, task: &'a Task) -> Vec<&'a Task> {
    match &task.kind {
        TaskKind::Call(Call::Function(call)) => workflow.components.functions.get(&call.function).into_iter().collect(),
        kind => kind.task_lists().into_iter().flatten().map(|(_, inner)| inner).collect(),
    }
}

/// Whether the `listen` of `task` takes several events, and its `foreach` may wait for something.
fn pauses(task: &Task, listen: &Listen) -> bool {
    let takes_several = match &listen.to {
        ConsumptionStrategy::All(filters) => filters.len() > 1,
        ConsumptionStrategy::Any { until, .. } => until.is_some(),
        ConsumptionStrategy::One(_) => false,
    };

    let mut tasks = Vec::new();
    collect_task(task, &mut tasks);
    takes_several && tasks.iter().skip(1).any(|inner| !is_immediate(&inner.kind))
}

/// Whether a task waits for nothing but its inner tasks.
fn is_immediate(kind: &TaskKind) -> bool {
    matches!(
        kind,
        TaskKind::Call(Call::List(_))
            | TaskKind::Do(_)
            | TaskKind::For(_)
            | TaskKind::Fork(_)
            | TaskKind::Raise(_)
            | TaskKind::Set(_)
            | TaskKind::Switch(_)
    )
}
