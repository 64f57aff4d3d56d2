//! Promises 2, 4, 6 and 7 for jobs that move between sites. Messages are lost, duplicated, delayed, reordered, and
//! repeated after crashes. Still each job has one robot and one result, and when the links work again, every site knows
//! it.

use std::cell::RefCell;
use std::collections::BTreeSet;

use fleet_core::{JobId, Timestamp};
use fleet_model::command::Action;
use fleet_model::jobs::record::JobState;
use fleet_model::moves::tables::{ARRIVALS, ORIGINS, OUTBOX, REPORTS, WISHES};
use fleet_model::{jobs, moves};
use fleet_sim::random::Random;
use fleet_sim::runner::{TestSize, for_each_seed};
use fleet_store::{StateRead, StateReader, Store};

use crate::moves_world::{SITES, World};
use crate::test_site::{check_consistency, job_id};

const JOBS: u8 = 3;
/// Runs that share one store in memory.
const RUNS_PER_STORE: u64 = 25;

#[test]
fn jobs_run_once_over_faulty_links_with_even_seeds() {
    run_many(false, 0);
}

#[test]
fn jobs_run_once_over_faulty_links_with_odd_seeds() {
    run_many(false, 1);
}

#[test]
fn abandoned_moves_stay_abandoned_with_even_seeds() {
    run_many(true, 0);
}

#[test]
fn abandoned_moves_stay_abandoned_with_odd_seeds() {
    run_many(true, 1);
}

/// Runs every second seed, so that two tests share the work and can use two cores.
fn run_many(abandons: bool, half: u64) {
    let store = RefCell::new((0_u64, Store::in_memory().unwrap()));
    for_each_seed(TestSize::from_env().choose(100, 1_000, 25_000), |seed| {
        let mut shared = store.borrow_mut();
        shared.0 += 1;
        if shared.0.is_multiple_of(RUNS_PER_STORE) {
            shared.1 = Store::in_memory().unwrap();
        }
        let world = World::new(shared.1.clone(), shared.0);
        Run { world, random: Random::new(2 * seed + half), abandons, submitted: BTreeSet::new() }.run();
    });
}

struct Run {
    world: World,
    random: Random,
    abandons: bool,
    submitted: BTreeSet<JobId>,
}

impl Run {
    fn run(mut self) {
        let steps = 30 + self.random.below(60);
        for _ in 0..steps {
            self.step();
            self.check();
        }
        self.heal();
    }

    fn site(&mut self) -> usize {
        self.random.below(SITES)
    }

    fn job(&mut self) -> JobId {
        job_id(u8::try_from(self.random.below(JOBS.into())).unwrap() + 1)
    }

    fn step(&mut self) {
        let (site, other, job) = (self.site(), self.site(), self.job());
        match self.random.below(100) {
            0..=9 => self.submit(site, other),
            10..=13 => drop((site != other).then(|| self.world.begin(site, job, other))),
            14..=21 => self.world.assign(site, job),
            22..=27 => self.world.finish(site, job),
            28..=32 => self.world.recall(site, job),
            33..=34 => self.world.cancel(site, job),
            35..=36 => self.world.unable[site] ^= true,
            37..=38 if self.abandons => self.world.abandon(site, job),
            39..=41 => {
                let before = Timestamp(self.world.now + 1);
                self.world.propose(site, Action::Forget { before });
            }
            42..=59 if site != other => self.world.send(site, other),
            60..=64 => self.repeat(),
            65..=69 => self.lose(),
            _ => self.deliver(),
        }
    }

    /// Submits each job once, at one site, for this or another site.
    fn submit(&mut self, site: usize, to: usize) {
        let number = u8::try_from(self.submitted.len()).unwrap() + 1;
        if number <= JOBS {
            let job = if site == to { self.world.submit(site, number) } else { self.world.submit_to(site, number, to) };
            self.submitted.insert(job);
        }
    }

    /// Delivers a message, in any order, and maybe twice.
    fn deliver(&mut self) {
        if self.world.in_flight.is_empty() {
            return;
        }
        let index = self.random.below(self.world.in_flight.len());
        let (to, message) = self.world.in_flight[index].clone();
        if !self.random.chance(25) {
            self.world.in_flight.swap_remove(index);
        }
        self.world.deliver(to, message);
    }

    /// Loses one message, or all messages to a site, as in a crash.
    fn lose(&mut self) {
        let index = self.random.below(self.world.in_flight.len());
        if self.random.chance(70) {
            if index < self.world.in_flight.len() {
                self.world.in_flight.swap_remove(index);
            }
        } else {
            let site = self.site();
            self.world.in_flight.retain(|(to, _)| *to != site);
        }
    }

    /// Commits an earlier command again, as a proposer does that did not learn its outcome.
    fn repeat(&mut self) {
        if let Some((site, command)) = self.random.pick(&self.world.committed).cloned() {
            self.world.commit(site, command);
        }
    }

    fn check(&mut self) {
        let readers: Vec<StateReader> = (0..SITES).map(|site| self.world.reader(site)).collect();
        for job in self.submitted.clone() {
            let row = |site: usize| Some((site, jobs::job(&readers[site], job).unwrap()?));
            let rows: Vec<_> = (0..SITES).filter_map(row).collect();
            let here: Vec<_> = rows.iter().filter(|(_, row)| row.state != JobState::Transferring).collect();
            if !self.world.may_double {
                assert!(here.len() <= 1, "{job} is at {} sites: {here:?}", here.len());
                if let Some((site, state)) = self.world.ended.get(&job) {
                    let lives = here.iter().find(|(_, row)| !row.state.is_ended());
                    assert!(lives.is_none(), "{job} ended as {state} at {site} and runs again: {lives:?}");
                } else {
                    assert!(!rows.is_empty(), "{job} is nowhere");
                }
            }
            for (site, row) in &here {
                if row.state.is_ended() {
                    self.world.ended.entry(job).or_insert((*site, row.state));
                }
            }
            self.check_mirrors(&readers, job);
        }
    }

    /// An ended mirror shows the real result.
    fn check_mirrors(&self, readers: &[StateReader], job: JobId) {
        for (site, reader) in readers.iter().enumerate() {
            let Some((moved, mirror)) = moves::mirror(reader, job).unwrap() else { continue };
            if !mirror.standing.state.is_ended() {
                continue;
            }
            let target = self.world.site_of(moved.to.group);
            if let Some(row) = jobs::job(&readers[target], job).unwrap() {
                assert_eq!(row.state, mirror.standing.state, "{job}: the mirror at {site} and the job at {target}");
                let ending = |reader: &StateReader| jobs::ending(reader, job).unwrap();
                assert_eq!(ending(reader), ending(&readers[target]), "{job}: its result");
            }
            if !self.world.may_double {
                assert_eq!(self.world.ended.get(&job), Some(&(target, mirror.standing.state)));
            }
        }
    }

    /// All links work again: every job ends, and no pending message or record is left.
    fn heal(&mut self) {
        self.world.unable = [false; SITES];
        for _ in 0..3 {
            self.world.exchange_until_quiet();
            for job in self.submitted.clone() {
                for site in 0..SITES {
                    self.world.assign(site, job);
                    self.world.finish(site, job);
                }
            }
            self.check();
        }
        self.world.exchange_until_quiet();
        self.check();
        for site in 0..SITES {
            let reader = self.world.reader(site);
            check_consistency(&reader);
            assert!(reader.scan(&OUTBOX, &(), None, 9).unwrap().is_empty(), "moves wait at {site}");
            assert!(reader.scan(&WISHES, &(), None, 9).unwrap().is_empty(), "wishes wait at {site}");
            assert!(reader.scan(&REPORTS, &(), None, 9).unwrap().is_empty(), "reports wait at {site}");
            assert!(reader.scan(&ORIGINS, &(), None, 9).unwrap().is_empty(), "origins are kept at {site}");
            assert!(reader.scan(&ARRIVALS, &(), None, 9).unwrap().is_empty(), "decisions are kept at {site}");
        }
        for job in &self.submitted {
            assert!(self.world.ended.contains_key(job), "{job} never ended");
            for site in 0..SITES {
                let seen = self.world.seen(site, *job);
                assert!(seen.is_none_or(JobState::is_ended), "{job} is {seen:?} at {site}");
            }
        }
    }
}
