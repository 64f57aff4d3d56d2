//! The effects of a workflow that is written as code: a turn of the workflow function, or a run of a step's function.
//!
//! Each of them has everything that the job has done so far, so any robot can start a process for it. That past is shared
//! among the effects, and is no part of their JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use fleet_core::Digest;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::Redacted;
use crate::dsl::call::code::CodeCall;
use crate::expr::Val;
use crate::machine::event::ErrorObject;

/// The status of an error of the robot's process, such as a crash. The code itself has not raised it.
pub const PROCESS_STATUS: u16 = 503;

/// A turn or a step.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CodeRequest {
    /// The name of the step whose function runs; `None` for a turn.
    pub step: Option<String>,
    /// The attempt of the step, from 1.
    pub attempt: u32,
    /// Whether the step must not run again after its process was lost.
    pub once: bool,
    /// How long the step's function may run, milliseconds.
    pub limit_ms: Option<u64>,
    /// The workflow's secrets by name. Only a step receives them.
    pub secrets: Redacted<Value>,
    /// What the job has done so far.
    #[serde(skip)]
    pub past: Past,
}

/// What a job has done so far. Cheap to clone.
#[derive(Clone, Default)]
pub struct Past {
    /// The code.
    pub program: Arc<CodeProgram>,
    /// The beginning of the job.
    pub start: Arc<Start>,
    /// The requests of all completed turns.
    pub asked: Chain<Asked>,
    /// The ended steps, in the order of their end.
    pub results: Chain<Ended>,
    /// How many of `results` the completed turns have received.
    pub seen: usize,
    /// The steps that the code has left, by name.
    pub left: Arc<BTreeMap<String, Left>>,
}

/// The journal determines the past, so it never distinguishes two effects of a job.
impl PartialEq for Past {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl fmt::Debug for Past {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Past({} requests, {} results)", self.asked.len(), self.results.len())
    }
}

/// The code of a workflow.
#[derive(Debug)]
pub struct CodeProgram {
    /// Its files and needs.
    pub call: CodeCall,
    /// The workflow function: `namespace/name`.
    pub workflow: String,
    /// Equal for programs that behave the same.
    pub digest: Digest,
}

impl CodeProgram {
    /// The function `workflow` in the files of `call`.
    pub fn new(call: CodeCall, workflow: String) -> Self {
        let CodeCall { language, main, files, image, .. } = &call;
        let digest =
            Digest::of(serde_json::json!([language.as_str(), main, files, image, workflow]).to_string().as_bytes());
        Self { call, workflow, digest }
    }
}

impl Default for CodeProgram {
    fn default() -> Self {
        Self::new(CodeCall::default(), String::new())
    }
}

/// The values with which the workflow function begins. They are the same in a job that continues another one.
#[derive(Debug, Default)]
pub struct Start {
    /// The id of the first job.
    pub id: String,
    /// When it began, milliseconds since the epoch.
    pub started_ms: u64,
    /// The time for which a schedule has started it.
    pub scheduled_ms: Option<u64>,
    /// The version of the job's own workflow.
    pub version: String,
    /// Its input.
    pub input: Val,
}

/// A request in the journal.
#[derive(Debug, Deserialize)]
pub struct Asked {
    /// The name of its step.
    pub name: String,
    /// The file and line where the code has made it.
    pub at: String,
    /// Equal for equal requests.
    pub digest: String,
}

/// A step that has ended.
#[derive(Debug)]
pub struct Ended {
    /// Its name.
    pub name: String,
    /// When, milliseconds since the epoch.
    pub at_ms: u64,
    /// Its result or error.
    pub outcome: Result<Val, ErrorObject>,
}

/// The result of a turn in the journal. It is `null` if the code only continues to wait. The error of a turn has the name of a
/// step as its `instance` if it is the error of that step.
#[derive(Debug, Serialize, Deserialize)]
#[serde(untagged, deny_unknown_fields)]
pub enum Turn {
    /// The workflow function waits.
    Requests {
        /// New requests, each with the members of [`Asked`].
        requests: Vec<Map<String, Value>>,
        /// The changes of [`Past::left`]. `None`: the code waits for the step again.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        left: BTreeMap<String, Option<Left>>,
    },
    /// The workflow function has returned.
    Output {
        /// Its value.
        output: Value,
    },
    /// The workflow function continues as a new job.
    Successor {
        /// The input of that job.
        input: Value,
        /// The steps whose results the function has not read.
        unread: BTreeSet<String>,
    },
}

/// With more listeners of one kind, a delivery that has opened a further one goes on until the kind changes between events and
/// requests. Each new delivery would compare all pages with all listeners again.
pub const ORDERED_LISTENERS_MAX: usize = 64;

/// How the code has left a step without reading its result. The event of such a listener stays available for later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Left {
    /// It has lost a race.
    Lost,
    /// It has lost a race among listeners. It takes no event until the next one, so it cannot overtake their earlier events.
    Resting,
    /// The code has cancelled it.
    Cancelled,
}

/// A list that only grows. Clones share their items, so a clone takes constant time.
pub struct Chain<T>(Option<Arc<Link<T>>>);

struct Link<T> {
    item: T,
    length: usize,
    earlier: Chain<T>,
}

impl<T> Chain<T> {
    /// The number of items.
    pub fn len(&self) -> usize {
        self.0.as_ref().map_or(0, |link| link.length)
    }

    /// Whether it has no items.
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Adds an item at the end.
    pub fn push(&mut self, item: T) {
        let length = self.len() + 1;
        self.0 = Some(Arc::new(Link { item, length, earlier: Self(self.0.take()) }));
    }

    /// The items after the first `count`, in order.
    pub fn since(&self, count: usize) -> Vec<&T> {
        let links = std::iter::successors(self.0.as_deref(), |link| link.earlier.0.as_deref());
        let mut items: Vec<&T> = links.take_while(|link| link.length > count).map(|link| &link.item).collect();
        items.reverse();
        items
    }
}

impl<T> Default for Chain<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T> Clone for Chain<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

/// A loop, because recursion would overflow the stack for a long list.
impl<T> Drop for Chain<T> {
    fn drop(&mut self) {
        while let Some(mut link) = self.0.take().and_then(Arc::into_inner) {
            self.0 = link.earlier.0.take();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Chain;

    #[test]
    fn clone_of_a_long_chain_keeps_its_length() {
        let mut chain = Chain::default();
        (0..1_000_000).for_each(|number| chain.push(number));
        let earlier = chain.clone();
        chain.push(-1);
        assert_eq!(chain.since(999_999), [&999_999, &-1]);
        drop(chain);
        assert_eq!(earlier.since(999_998), [&999_998, &999_999]);
    }
}
