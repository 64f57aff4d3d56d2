//! Simulated clients: they submit, read, cancel, pause, resume, drain, recall and abandon, and repeat each request
//! until its result is known.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use fleet_core::invariant::Invariant;
use fleet_core::{JobId, NodeId, Timestamp};
use fleet_model::command::{Action, Outcome};
use fleet_model::jobs::record::{CommandId, StopCause};
use fleet_model::moves::command::Moving;
use fleet_model::moves::record::PeerSite;
use fleet_sim::Random;

use crate::judge::{Law, Violation, broken};
use crate::message::{Operation, Told};
use crate::world::Site;
use crate::{retries, workflows};

/// How often a client repeats a request. A submit or a decision is repeated until it gets a response.
const TRIES_MAX: u32 = 12;

/// An open request.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) operation: Operation,
    /// The site that receives it.
    pub(crate) site: usize,
    /// The machine that receives it next.
    pub(crate) machine: usize,
    tries: u32,
}

/// A job that a client wants to run.
#[derive(Clone, Debug)]
pub(crate) struct Wanted {
    pub(crate) workflow: usize,
    priority: u8,
    /// The site of the client.
    pub(crate) site: usize,
    /// The target site, if it is another one.
    to: Option<PeerSite>,
    /// How long a robot may continue it while disconnected, if it may.
    finish_within_ms: Option<u64>,
    /// The only site with robots for it, if there is one.
    pub(crate) tagged_for: Option<usize>,
}

/// All clients.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    sites: Vec<(PeerSite, Range<usize>)>,
    requests: BTreeMap<u64, Request>,
    numbers: u64,
    pub(crate) wanted: BTreeMap<JobId, Wanted>,
    pub(crate) accepted: BTreeSet<JobId>,
    paused: BTreeSet<JobId>,
    /// The job that was last submitted for another site.
    sent_last: Option<JobId>,
    /// Whether workflows may wait for times; not if wall clocks are wrong by hours.
    may_wait: bool,
    /// Most jobs of a simulation.
    jobs_max: usize,
    /// Whether clients only submit.
    pub(crate) only_submits: bool,
}

fn is_submit(operation: &Operation) -> bool {
    matches!(
        operation,
        Operation::Change(_, Action::Submit(_) | Action::Queue(_) | Action::Moving(Moving::SubmitTo { .. }))
    )
}

impl Clients {
    /// Clients of these sites.
    pub(crate) fn new(may_wait: bool, jobs_max: usize, sites: Vec<(PeerSite, Range<usize>)>) -> Self {
        Self { may_wait, jobs_max, sites, ..Self::default() }
    }

    /// Creates a random request and returns its number.
    pub(crate) fn start_operation(&mut self, random: &mut Random, nodes: &[(usize, NodeId)]) -> Option<u64> {
        if self.only_submits {
            return self.submit(random);
        }
        match random.below(100) {
            0..47 => self.submit(random),
            47..54 => self.stop(random, StopCause::Cancel),
            54..60 => self.stop(random, StopCause::Pause),
            60..66 => {
                let job = pick(random, self.paused.iter())?;
                let site = self.wanted.get(&job)?.site;
                Some(self.begin_change(random, site, Action::Resume { job }))
            }
            66..76 => self.take_back(random, |job| Moving::Recall { job, generation: 1 }),
            76..79 => self.take_back(random, |job| Moving::Abandon { job, generation: 1 }),
            79..94 => {
                let job = pick(random, self.accepted.iter())?;
                let site = self.wanted.get(&job)?.site;
                Some(self.begin(random, site, Operation::Read(job)))
            }
            94..97 => {
                let (site, node) = *random.pick(nodes)?;
                Some(self.begin_change(random, site, Action::DrainNode { node, deadline: Some(Timestamp(0)) }))
            }
            _ => {
                let (site, node) = *random.pick(nodes)?;
                Some(self.begin_change(random, site, Action::UndrainNode { node }))
            }
        }
    }

    /// Starts `operation` at any machine of `site` and returns its number.
    fn begin(&mut self, random: &mut Random, site: usize, operation: Operation) -> u64 {
        self.numbers += 1;
        let machine = any(random, &self.sites[site].1);
        self.requests.insert(self.numbers, Request { operation, site, machine, tries: 0 });
        self.numbers
    }

    /// Starts a change at any machine of `site` and returns its number.
    pub(crate) fn begin_change(&mut self, random: &mut Random, site: usize, action: Action) -> u64 {
        let id = CommandId(u128::from(random.bits()) << 64 | u128::from(random.bits()));
        self.begin(random, site, Operation::Change(id, action))
    }

    /// Submits a new job, or repeats an earlier submit with the same key and sometimes with other content.
    fn submit(&mut self, random: &mut Random) -> Option<u64> {
        if random.chance(10)
            && let Some(job) = pick(random, self.wanted.keys())
        {
            let mut wanted = self.wanted.get(&job)?.clone();
            wanted.priority += u8::from(random.chance(30));
            return Some(self.submit_as(random, job, &wanted));
        }
        if self.wanted.len() >= self.jobs_max {
            return None;
        }
        let site = random.below(self.sites.len());
        let own = &self.sites[site].0;
        let job = JobId::from_idempotency_key(&own.site, "sim", &format!("key-{}", self.wanted.len()));
        let count = if self.may_wait { workflows::all().len() } else { workflows::WAITING_FROM };
        let other = (0..self.sites.len()).find(|other| *other != site);
        let workflow = random.below(count);
        let (to, tagged_for) = match random.below(100) {
            // The jobs of a queue stay at its site.
            _ if workflow == workflows::FLAKY => (None, None),
            0..40 => (other.map(|other| self.sites[other].0.clone()), None),
            40..65 => (None, other),
            65..75 => (None, Some(site)),
            _ => (None, None),
        };
        let wanted = Wanted {
            workflow,
            priority: if random.chance(50) { 5 } else { 10 },
            site,
            to,
            finish_within_ms: random.chance(35).then(|| 300 + random.below(6_000) as u64),
            tagged_for,
        };
        self.wanted.insert(job, wanted.clone());
        Some(self.submit_as(random, job, &wanted))
    }

    fn submit_as(&mut self, random: &mut Random, job: JobId, wanted: &Wanted) -> u64 {
        let site = self.sites[wanted.site].0.site.clone();
        let mut submission = Box::new(workflows::submission(job, wanted.workflow, wanted.priority, site));
        submission.spec.tags = wanted.tagged_for.map(|site| self.sites[site].0.site.to_string()).into_iter().collect();
        submission.spec.finish_within_ms = wanted.finish_within_ms;
        if wanted.to.is_some() {
            self.sent_last = Some(job);
        }
        let action = match wanted.to.clone() {
            None if wanted.workflow == workflows::FLAKY => retries::submit(*submission, self.may_wait),
            None => Action::Submit(submission),
            Some(to) => Moving::SubmitTo { submission, to, because: String::new() }.into(),
        };
        self.begin_change(random, wanted.site, action)
    }

    fn stop(&mut self, random: &mut Random, cause: StopCause) -> Option<u64> {
        let job = pick(random, self.wanted.keys())?;
        if cause == StopCause::Pause {
            self.paused.insert(job);
        }
        let site = self.wanted.get(&job)?.site;
        Some(self.begin_change(random, site, Action::Stop { job, cause }))
    }

    /// Recalls a job that moved to another site, or abandons its move.
    fn take_back(&mut self, random: &mut Random, ask: impl FnOnce(JobId) -> Moving) -> Option<u64> {
        let gone = self.wanted.iter().filter(|(_, wanted)| wanted.to.is_some()).map(|(job, _)| job);
        // The last one may still be in transit.
        let job = if random.chance(60) { self.sent_last? } else { pick(random, gone)? };
        let site = self.wanted.get(&job)?.site;
        let moving = ask(job);
        if matches!(moving, Moving::Recall { .. }) {
            // It returns paused.
            self.paused.insert(job);
        }
        Some(self.begin_change(random, site, moving.into()))
    }

    /// Drops all requests for pauses and drains.
    pub(crate) fn give_up_stops(&mut self) {
        self.requests.retain(|_, request| {
            let is_pause = |action: &Action| matches!(action, Action::Stop { cause: StopCause::Pause, .. });
            let stops = |action: &Action| is_pause(action) || matches!(action, Action::DrainNode { .. });
            !matches!(&request.operation, Operation::Change(_, action) if stops(action))
        });
    }

    /// The requests that resume all paused jobs.
    pub(crate) fn resumes(&self) -> Vec<(usize, Action)> {
        let site = |job: &JobId| self.wanted.get(job).map(|wanted| wanted.site);
        self.paused.iter().filter_map(|job| Some((site(job)?, Action::Resume { job: *job }))).collect()
    }

    /// The request to send now; `None` if it has a response or was given up.
    pub(crate) fn try_again(&mut self, random: &mut Random, number: u64) -> Option<Request> {
        let request = self.requests.get_mut(&number)?;
        request.tries += 1;
        let must_arrive =
            is_submit(&request.operation) || matches!(request.operation, Operation::Change(_, Action::Approval(_)));
        if request.tries > TRIES_MAX && !must_arrive {
            self.requests.remove(&number);
            return None;
        }
        if request.tries > 1 {
            request.machine = any(random, &self.sites[request.site].1);
        }
        Some(request.clone())
    }

    /// Handles the response to a request. Returns the request if it must be sent to another node at once.
    pub(crate) fn told(
        &mut self,
        sites: &[Site],
        number: u64,
        told: &Told,
        machine_of: impl Fn(NodeId) -> Option<usize>,
    ) -> Result<Option<Request>, Violation> {
        let Some(request) = self.requests.get_mut(&number) else { return Ok(None) };
        match told {
            Told::NotHere(Some(leader)) => {
                let Some(machine) = machine_of(*leader).filter(|machine| *machine != request.machine) else {
                    return Ok(None);
                };
                request.machine = machine;
                Ok(Some(request.clone()))
            }
            Told::NotHere(None) | Told::Unknown => Ok(None),
            Told::Found(is_found) => {
                let request = self.requests.remove(&number);
                match request.map(|request| request.operation) {
                    Some(Operation::Read(job)) if !is_found => broken(
                        Law::Promise(Invariant::DurableAccept),
                        format!("job {job} was accepted, but a leader does not know it"),
                    ),
                    _ => Ok(None),
                }
            }
            Told::Outcome(outcome) => {
                let site = request.site;
                self.requests.remove(&number);
                if let Outcome::Submitted { job, .. } | Outcome::Assigned { job, .. } = outcome {
                    sites[site].judge.accepted(*job)?;
                    self.accepted.insert(*job);
                }
                Ok(None)
            }
        }
    }

    /// Number of submits without a response.
    pub(crate) fn open_submits(&self) -> usize {
        self.requests.values().filter(|request| is_submit(&request.operation)).count()
    }
}

fn pick<'a>(random: &mut Random, jobs: impl Iterator<Item = &'a JobId>) -> Option<JobId> {
    random.pick(&jobs.copied().collect::<Vec<_>>()).copied()
}

fn any(random: &mut Random, machines: &Range<usize>) -> usize {
    machines.start + random.below(machines.len())
}
