//! Each kind of trigger meets each obstacle, in random orders. Every accepted start is exactly one job, waits visibly, or was
//! discarded by its number. A refused one stays with its source, which sends it again.

use std::collections::{BTreeSet, VecDeque};

use fleet_core::limits::{EVENT_RETENTION, QUEUE_JOBS_MAX};
use fleet_core::{Digest, Timestamp};
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::events::command::Publication;
use fleet_model::events::record::EventPlace;
use fleet_model::jobs::queue;
use fleet_model::jobs::record::{JobState, StopCause};
use fleet_model::jobs::tables::JOB_INPUTS;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::{Overlap, Schedule, SchedulePlan};
use fleet_model::schedules::tables::WAITING_STARTS;
use fleet_model::site::tables::SITE;
use fleet_model::triggers::command::{PollStep, TriggerCommand};
use fleet_model::triggers::record::poll::PollWatch;
use fleet_model::triggers::record::{
    AddedFiring, FormLimits, MailWatch, SeenFile, Trigger, TriggerSource, Webhook, WebhookAuth, WebhookOptions,
};
use fleet_model::{events, schedules, since};
use fleet_store::numbered::Added;
use fleet_store::{Content, StateRead};
use proptest::prelude::{Just, ProptestConfig, Strategy, any, prop, prop_oneof, proptest};
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;

use super::{ID, NAME, TYPE, command, new_trigger, polling};
use crate::schedules::{command as schedule_command, on, plan};
use crate::test_site::{DEFINITION, TestSite, check_consistency, node_id, submission};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Event,
    Webhook,
    Form,
    File,
    Mail,
    Poll,
}

#[derive(Clone, Debug)]
enum Step {
    /// Something new arrives at the source, which then sends all that it has.
    Arrive,
    /// The leader reads the events for the schedule.
    Read,
    /// A node was killed before it got a response, so an earlier command arrives again.
    Kill(Index),
    Pause(bool),
    /// The schedule's calendar closes or opens.
    Close(bool),
    /// A deployment or an operator replaces the settings.
    Overlap(Overlap),
    FillQueue(bool),
    DeleteSchedule,
    /// Creates the schedule if it was deleted.
    Connect,
    /// Names this many starts fewer than wait.
    Discard(u64),
    EndJobs,
    FireTimers,
    /// The stored events expire.
    Expire,
}

fn any_step() -> impl Strategy<Value = Step> {
    let overlaps = vec![Overlap::Queue, Overlap::Allow, Overlap::Skip, Overlap::CancelPrevious];
    prop_oneof![
        10 => Just(Step::Arrive),
        3 => Just(Step::Read),
        4 => any::<Index>().prop_map(Step::Kill),
        4 => any::<bool>().prop_map(Step::Pause),
        2 => prop::bool::weighted(0.3).prop_map(Step::Close),
        3 => select(overlaps).prop_map(Step::Overlap),
        3 => any::<bool>().prop_map(Step::FillQueue),
        1 => Just(Step::DeleteSchedule),
        3 => Just(Step::Connect),
        1 => (0..2_u64).prop_map(Step::Discard),
        2 => Just(Step::EndJobs),
        3 => Just(Step::FireTimers),
        1 => Just(Step::Expire),
    ]
}

/// A site and the source of its starts. A start is named by a number, which is also the input of its job.
struct World {
    site: TestSite,
    kind: Kind,
    arrived: u64,
    /// The starts that the source still has.
    unsent: VecDeque<u64>,
    accepted: BTreeSet<u64>,
    discarded: BTreeSet<u64>,
    /// The commands that may arrive again.
    sent: Vec<Action>,
    is_full: bool,
}

fn input(number: u64) -> Content {
    Content::inline(number.to_string().into_bytes())
}

fn number_in(content: &Content) -> Option<u64> {
    let Content::Inline(bytes) = content else { return None };
    std::str::from_utf8(bytes.as_slice()).ok()?.parse().ok()
}

fn source_of(kind: Kind) -> TriggerSource {
    match kind {
        Kind::Event | Kind::File => new_trigger().source,
        Kind::Form => TriggerSource::Form(FormLimits { bytes_max: 1, per_hour: 1 }),
        Kind::Mail => TriggerSource::Mail(MailWatch::default()),
        Kind::Webhook => TriggerSource::Webhook(Webhook {
            methods: Vec::new(),
            auth: WebhookAuth::None,
            body_bytes_max: 1,
            waits: false,
            delivery_header: String::new(),
            options: WebhookOptions::default(),
        }),
        Kind::Poll => TriggerSource::Poll(Box::new(PollWatch {
            source: submission(1).spec,
            item_key: ".".to_owned(),
            check_every_ms: 1,
            includes_existing: true,
            remember_ms: 1,
        })),
    }
}

impl World {
    fn new(kind: Kind) -> Self {
        let mut world = Self {
            site: TestSite::new(),
            kind,
            arrived: 0,
            unsent: VecDeque::new(),
            accepted: BTreeSet::new(),
            discarded: BTreeSet::new(),
            sent: Vec::new(),
            is_full: false,
        };
        world.site.must(Action::Gate { version: since::WAITING_STARTS });
        world.connect(true);
        if kind == Kind::Poll {
            world.site.must(polling::step(1, PollStep::Begin));
        }
        world
    }

    fn schedule(&self) -> Option<Schedule> {
        schedules::schedule(&self.site.reader(), NAME).unwrap()
    }

    fn put_schedule(&mut self, id: u128, plan: SchedulePlan) {
        self.site.must(schedule_command(ScheduleCommand::Put {
            name: NAME.to_owned(),
            id,
            plan,
            definition: Content::inline(DEFINITION),
            next: None,
            is_new: false,
            is_deployed: false,
            added: Added::default(),
        }));
    }

    fn change_plan(&mut self, change: impl FnOnce(&mut SchedulePlan)) {
        if let Some(mut schedule) = self.schedule() {
            change(&mut schedule.plan);
            self.put_schedule(schedule.id, schedule.plan);
        }
    }

    /// Creates a schedule with a new id, and gives it to the trigger.
    fn connect(&mut self, is_new: bool) {
        let id = u128::from(self.site.index) << 64;
        self.put_schedule(id, plan(on(&[TYPE]), Overlap::Queue));

        let name = NAME.to_owned();
        let trigger = Trigger { source: source_of(self.kind), schedule: Some(id), ..new_trigger() };
        let definition = Some(Content::inline(DEFINITION));
        let put = match self.kind {
            Kind::Event => return,
            Kind::Poll => TriggerCommand::PutPolling { name, trigger, is_new, definition },
            _ => TriggerCommand::Put { name, trigger, is_new },
        };
        self.site.must(command(put));
    }

    /// The command with which `node` reports the start `number`.
    fn report(&self, number: u64, node: u8) -> Action {
        let name = NAME.to_owned();
        let digest = Digest::of(&number.to_be_bytes());
        // Only senders name their events. The other sources recognize a start without its event.
        let is_named = matches!(self.kind, Kind::Event | Kind::Webhook | Kind::Form);
        let key = if is_named { digest } else { Digest::of(format!("{}/{node}", self.site.index).as_bytes()) };
        let publication = Publication { type_name: TYPE.to_owned(), key, content: input(number) };
        let cursor = |number: u64| if number == 0 { String::new() } else { number.to_string() };

        match self.kind {
            Kind::Event => Action::Publish(Box::new(publication)),
            Kind::Poll => polling::step(1, PollStep::Fire { item: digest, publication, input: input(number) }),
            Kind::Mail => {
                let from = Digest::of(cursor(number - 1).as_bytes());
                let event = Some((publication, Some(input(number))));
                command(TriggerCommand::Advance { name, id: ID, from, to: cursor(number), event })
            }
            Kind::Webhook | Kind::Form | Kind::File => {
                let file = (!is_named).then_some((node_id(node), digest, SeenFile { bytes: 1, modified_ms: 1 }));
                let added = Added(AddedFiring {
                    fingerprint: file.map(|_| digest.0.to_vec()).unwrap_or_default(),
                    has_copy: false,
                });
                command(TriggerCommand::Fire { name, id: ID, publication, input: Some(input(number)), file, added })
            }
        }
    }

    /// Sends the starts of the source in order, until one is refused.
    fn send(&mut self) {
        while let Some(number) = self.unsent.front().copied() {
            let report = self.report(number, 1);
            if matches!(self.site.propose(report.clone()).outcome, Outcome::Refused(_)) {
                return;
            }
            self.unsent.pop_front();
            self.sent.extend([report, self.report(number, 2)]);

            // Anybody may publish an event. It is a start only if a schedule waits for it.
            let is_awaited = self.schedule().is_some_and(|schedule| schedule.plan.is_open(self.site.now));
            if self.kind != Kind::Event || is_awaited {
                self.accepted.insert(number);
            }
        }
    }

    /// The events that the schedule has not read, with their places.
    fn unread(&self) -> Vec<(EventPlace, Content)> {
        let Some(schedule) = self.schedule() else { return Vec::new() };
        let types = BTreeSet::from([TYPE.to_owned()]);
        let events = events::after(&self.site.reader(), Some(&types), schedule.read.0, 1_000).unwrap();
        events.into_iter().map(|(place, event)| (EventPlace(place), event.content)).collect()
    }

    fn read(&mut self) {
        let jobs = self.unread();
        let Some((schedule, upto)) = self.schedule().zip(jobs.last().map(|(place, _)| *place)) else { return };
        let events =
            ScheduleCommand::Events { name: NAME.to_owned(), id: schedule.id, from: schedule.read, upto, jobs };
        self.site.must(schedule_command(events.clone()));
        self.sent.push(schedule_command(events));
    }

    fn waiting(&self) -> Vec<u64> {
        let reader = self.site.reader();
        let Some((schedule, backlog)) = self.schedule().zip(schedules::backlog(&reader, NAME).unwrap()) else {
            return Vec::new();
        };
        let rows = reader.scan(&WAITING_STARTS, &schedule.id, Some(&(schedule.id, backlog.after)), 1_000).unwrap();
        assert_eq!(backlog.count, rows.len() as u64, "the schedule shows how many wait");
        rows.iter().filter_map(|(_, start)| number_in(&start.input)).collect()
    }

    fn with_jobs(&self) -> Vec<u64> {
        let inputs = self.site.reader().scan(&JOB_INPUTS, &(), None, 1_000).unwrap();
        inputs.iter().filter_map(|(_, input)| number_in(input)).collect()
    }

    fn fill_queue(&mut self, is_full: bool) {
        if std::mem::replace(&mut self.is_full, is_full) == is_full {
            return;
        }
        let mut row = self.site.row();
        let queued = &mut row.counters.jobs[usize::from(JobState::Queued.number())];
        *queued = if is_full { *queued + QUEUE_JOBS_MAX } else { *queued - QUEUE_JOBS_MAX };
        self.site.store.apply(self.site.group, move |state| state.put(&SITE, &(), &row)).wait().unwrap();
    }

    fn end_jobs(&mut self) {
        for job in schedules::running(&self.site.reader(), NAME, 1_000).unwrap() {
            self.site.must(Action::Stop { job, cause: StopCause::Cancel });
        }
    }

    fn delete_schedule(&mut self) {
        let waiting = self.waiting().len() as u64;
        let delete = schedule_command(ScheduleCommand::Delete { name: NAME.to_owned(), only_deployed: false });
        if waiting > 0 {
            assert_eq!(self.site.refused(delete), Refusal::StartsWaiting { schedule: NAME.to_owned(), count: waiting });
        } else {
            self.site.propose(delete);
        }
    }

    fn discard(&mut self, fewer: u64) {
        let waiting = self.waiting();
        let Some(count) = (waiting.len() as u64).checked_sub(fewer).filter(|_| !waiting.is_empty()) else { return };
        let discard = schedule_command(ScheduleCommand::Discard { name: NAME.to_owned(), count });
        if fewer > 0 {
            self.site.refused(discard);
        } else {
            self.site.must(discard);
            self.discarded.extend(waiting);
        }
    }

    fn expire(&mut self) {
        self.site.now = self.site.now.saturating_add(EVENT_RETENTION * 2);
        let key = Digest::of(format!("other {}", self.site.index).as_bytes());
        let other = Publication { type_name: "other".to_owned(), key, content: Content::inline("{}") };
        self.site.must(Action::Publish(Box::new(other)));
        let log = events::log(&self.site.reader()).unwrap();
        assert_eq!(log.first, log.last);

        // The id of a delivery counts only while its event is stored.
        if matches!(self.kind, Kind::Event | Kind::Webhook | Kind::Form) {
            self.sent.clear();
        }
    }

    fn take(&mut self, step: &Step) {
        // A leader reads an event within milliseconds, so before a day has passed or an operator acts on it.
        if matches!(step, Step::Read | Step::Close(_) | Step::DeleteSchedule | Step::Expire) {
            self.read();
        }
        match step {
            Step::Arrive => {
                self.arrived += 1;
                self.unsent.push_back(self.arrived);
                self.send();
            }
            Step::Kill(which) if !self.sent.is_empty() => drop(self.site.propose(which.get(&self.sent).clone())),
            Step::Pause(is_paused) => {
                let pause = ScheduleCommand::Pause {
                    name: NAME.to_owned(),
                    is_paused: *is_paused,
                    next: None,
                    added: Default::default(),
                };
                self.site.propose(schedule_command(pause));
            }
            Step::Close(is_closed) => self.change_plan(|plan| plan.starts_at = is_closed.then_some(Timestamp(1 << 50))),
            Step::Overlap(overlap) => self.change_plan(|plan| plan.overlap = *overlap),
            Step::FillQueue(is_full) => self.fill_queue(*is_full),
            Step::DeleteSchedule => self.delete_schedule(),
            Step::Connect if self.schedule().is_none() => self.connect(false),
            Step::Discard(fewer) => self.discard(*fewer),
            Step::EndJobs => self.end_jobs(),
            Step::FireTimers => drop(self.site.must(Action::FireTimers)),
            Step::Expire => self.expire(),
            Step::Read | Step::Kill(_) | Step::Connect => {}
        }
    }

    /// Each accepted start is in exactly one place, and no other start is anywhere.
    fn check(&self, step: &Step) {
        let unread = self.unread();
        let unread = unread.iter().filter_map(|(_, content)| number_in(content));
        let mut found = [self.with_jobs(), self.waiting()].concat();
        found.extend(unread.filter(|number| self.accepted.contains(number)));
        found.extend(&self.discarded);
        found.sort_unstable();
        assert_eq!(found, Vec::from_iter(self.accepted.iter().copied()), "{:?} after {step:?}", self.kind);
    }

    /// Removes all obstacles. From then on, timers fire only when the state asks for it, as on a leader.
    fn heal(&mut self) {
        for step in [Step::Connect, Step::Close(false), Step::Pause(false), Step::FillQueue(false)] {
            self.take(&step);
        }
        self.site.now.0 += 60_000;
        for _ in 0..=2 * self.arrived {
            self.end_jobs();
            self.send();
            self.read();
            if queue::next_timer(&self.site.reader()).unwrap().is_some_and(|due| due <= self.site.now) {
                self.site.must(Action::FireTimers);
            }
        }
    }
}

/// A fixed seed, unless `FLEET_SEED` names another one.
fn config() -> ProptestConfig {
    let seed = std::env::var("FLEET_SEED").ok().and_then(|text| text.parse().ok()).unwrap_or(1);
    ProptestConfig { cases: 32, rng_seed: RngSeed::Fixed(seed), failure_persistence: None, ..ProptestConfig::default() }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn accepted_start_is_one_job_or_waits_visibly(steps in prop::collection::vec(any_step(), 20..70)) {
        for kind in [Kind::Event, Kind::Webhook, Kind::Form, Kind::File, Kind::Mail, Kind::Poll] {
            let mut world = World::new(kind);
            for step in &steps {
                world.take(step);
                world.check(step);
            }

            world.heal();
            world.check(&Step::EndJobs);
            assert_eq!((world.waiting(), world.unread().len(), world.unsent.len()), (Vec::new(), 0, 0), "{kind:?}");
            check_consistency(&world.site.reader());
        }
    }
}
