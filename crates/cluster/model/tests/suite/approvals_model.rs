//! Approvals against a simple model: random questions, decisions, times and ends of jobs give equal results.

use std::collections::BTreeMap;

use fleet_core::{Fence, JobId, Timestamp};
use fleet_model::approvals;
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::jobs::command::Next;
use fleet_model::jobs::record::JournalRecord;
use proptest::prelude::{ProptestConfig, Strategy, any, prop, prop_oneof, proptest};
use proptest::sample::select;

use crate::approvals::{asks, check_approvals, decide, request};
use crate::children::{leaves, records};
use crate::test_site::{TestSite, check_consistency, complete};

const JOBS: usize = 2;
const PATHS: [&str; 3] = ["/do/0/a", "/do/1/b", "/do/2/c"];

/// The time of each level, and the interval of reminders, milliseconds.
type Plan = (Vec<Option<u64>>, Option<u64>);

#[derive(Clone, Debug)]
enum Step {
    Ask { job: usize, path: usize, plan: Plan },
    Decide { job: usize, path: usize, is_granted: bool, is_override: bool },
    Leave { job: usize, path: usize },
    Fire { after_ms: u64 },
    End { job: usize },
}

fn any_step() -> impl Strategy<Value = Step> {
    let place = || (0..JOBS, 0..PATHS.len());
    let length = || prop::option::of(select(vec![1_u64, 50, 200]));
    let plan = (prop::collection::vec(length(), 1..4), length());
    prop_oneof![
        6 => (place(), plan).prop_map(|((job, path), plan)| Step::Ask { job, path, plan }),
        4 => (place(), any::<bool>(), prop::bool::weighted(0.2))
            .prop_map(|((job, path), is_granted, is_override)| Step::Decide { job, path, is_granted, is_override }),
        2 => place().prop_map(|(job, path)| Step::Leave { job, path }),
        4 => select(vec![0_u64, 40, 100, 500]).prop_map(|after_ms| Step::Fire { after_ms }),
        1 => (0..JOBS).prop_map(|job| Step::End { job }),
    ]
}

/// An approval in the model.
struct Asked {
    plan: Plan,
    state: &'static str,
    is_override: bool,
    level: usize,
    due: Option<u64>,
    remind_at: Option<u64>,
}

impl Asked {
    fn new(plan: Plan, now: u64) -> Self {
        let mut asked = Self { plan, state: "open", is_override: false, level: 0, due: None, remind_at: None };
        asked.ask(0, now);
        asked
    }

    fn ask(&mut self, level: usize, now: u64) {
        self.level = level;
        self.due = self.plan.0[level].map(|length| now + length);
        self.remind_at = self.plan.1.map(|length| now + length);
    }

    fn pass_time(&mut self, now: u64) {
        if self.due.is_some_and(|due| due <= now) {
            match self.level + 1 < self.plan.0.len() {
                true => self.ask(self.level + 1, now),
                false => self.state = "expired",
            }
        } else if self.remind_at.is_some_and(|at| at <= now) {
            self.remind_at = self.plan.1.map(|length| now + length);
        }
    }
}

/// A job that keeps its robot.
struct Asking {
    id: JobId,
    fence: Fence,
    length: u32,
    has_ended: bool,
}

struct World {
    site: TestSite,
    jobs: Vec<Asking>,
    model: BTreeMap<(usize, usize), Asked>,
}

impl World {
    fn new() -> Self {
        let mut site = TestSite::new();
        let mut start = |number: usize| {
            let id = site.submit(u8::try_from(number).unwrap());
            let fence = site.assign(id, 1, 1);
            Asking { id, fence, length: 0, has_ended: false }
        };
        let jobs = (1..=JOBS).map(&mut start).collect();
        Self { site, jobs, model: BTreeMap::new() }
    }

    /// Appends one record to the journal of a job that has not ended.
    fn record(&mut self, job: usize, record: JournalRecord) {
        let asking = &mut self.jobs[job];
        self.site.must(records(asking.id, asking.fence, asking.length, vec![record], Next::Continue));
        asking.length += 1;
    }

    fn take(&mut self, step: &Step) {
        match step {
            Step::Ask { job, .. } | Step::Leave { job, .. } if self.jobs[*job].has_ended => {}
            Step::Ask { job, path, plan } => {
                let asked = request(self.jobs[*job].id, PATHS[*path], &plan.0, plan.1);
                self.record(*job, asks(&asked));
                let now = self.site.now.0;
                let known = self.model.get(&(*job, *path)).map(|known| known.state);
                if matches!(known, None | Some("withdrawn")) {
                    self.model.insert((*job, *path), Asked::new(plan.clone(), now));
                }
            }
            Step::Leave { job, path } => {
                self.record(*job, leaves(JobId::of_child(self.jobs[*job].id, PATHS[*path])));
                if let Some(known) = self.model.get_mut(&(*job, *path)).filter(|known| known.state == "open") {
                    known.state = "withdrawn";
                }
            }
            Step::Decide { job, path, is_granted, is_override } => self.decide(*job, *path, *is_granted, *is_override),
            Step::Fire { after_ms } => {
                self.site.now = Timestamp(self.site.now.0 + after_ms);
                self.site.must(Action::FireTimers);
                for ((job, _), known) in self.model.iter_mut().filter(|(_, known)| known.state == "open") {
                    match self.jobs[*job].has_ended {
                        true => known.state = "withdrawn",
                        false => known.pass_time(self.site.now.0),
                    }
                }
            }
            Step::End { job } => {
                let asking = &mut self.jobs[*job];
                if !asking.has_ended {
                    self.site.must(records(asking.id, asking.fence, asking.length, Vec::new(), complete()));
                    asking.has_ended = true;
                }
            }
        }
    }

    fn decide(&mut self, job: usize, path: usize, is_granted: bool, is_override: bool) {
        let approval = JobId::of_child(self.jobs[job].id, PATHS[path]);
        let outcome = self.site.propose(decide(approval, is_granted, is_override)).outcome;
        let wanted = if is_granted { "granted" } else { "denied" };
        let refused = |state: &str| Outcome::Refused(Refusal::ApprovalResolved { approval, state: state.to_owned() });
        let expected = match self.model.get_mut(&(job, path)) {
            None => Outcome::Refused(Refusal::ApprovalUnknown(approval)),
            Some(known) if known.state == "open" && self.jobs[job].has_ended => refused("withdrawn"),
            Some(known) if known.state == "open" => {
                (known.state, known.is_override) = (wanted, is_override);
                Outcome::Done
            }
            Some(known) if known.state == wanted && (known.is_override || !is_override) => Outcome::Unchanged,
            Some(known) => refused(known.state),
        };
        assert_eq!(outcome, expected);
    }

    fn compare(&self) {
        let reader = self.site.reader();
        for ((job, path), known) in &self.model {
            let id = JobId::of_child(self.jobs[*job].id, PATHS[*path]);
            let row = approvals::approval(&reader, id).unwrap().unwrap();
            let (due, remind_at) = (row.due.map(|due| due.0), row.remind_at.map(|at| at.0));
            let expected = (known.state, known.level, known.due, known.remind_at);
            assert_eq!((row.state(), row.level as usize, due, remind_at), expected, "{row:?}");
        }
        check_consistency(&reader);
        // The approvals of an ended job are withdrawn by the next command that fires timers.
        let is_settled =
            |((job, _), known): (&(usize, usize), &Asked)| known.state != "open" || !self.jobs[*job].has_ended;
        if self.model.iter().all(is_settled) {
            check_approvals(&reader);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn approvals_match_a_simple_model(steps in prop::collection::vec(any_step(), 1..80)) {
        let mut world = World::new();
        for step in &steps {
            world.take(step);
            world.compare();
        }
    }
}
