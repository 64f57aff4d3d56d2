//! The polls of one trigger: each runs the source, waits for its list, and starts a job for each new item.
//!
//! If a job cannot start now, the poll stays open, and the same list is processed again.

use std::time::Duration;

use fleet_contracts::cloud::{Attributes, ItemData};
use fleet_core::error::chain;
use fleet_core::limits::PURGED_ROWS_PER_ENTRY_MAX;
use fleet_core::{Clock, Digest, Error, ErrorKind, JobId, site_clock};
use fleet_protocol::pb::v1;
use fleet_replication::command::{Action, Outcome, PollStep, Publication, TriggerCommand};
use fleet_site_access::ending::until_ended;
use fleet_site_access::{check_reserve, read_failed};
use fleet_store::StateRead;
use fleet_store::record::poll::{POLLED_ITEMS_MAX, PollWatch};
use fleet_store::record::{Ending, Schedule, Trigger};
use fleet_store::state::listing::listed;
use fleet_store::state::tables::POLLED_ITEMS;
use fleet_store::state::{jobs, triggers};
use fleet_workflow::machine::event::{ErrorObject, Event};
use fleet_workflow::machine::on_big_stack;
use serde_json::json;
use tokio::sync::Semaphore;

use super::doubts::Doubts;
use super::listing::{Changes, Item, Listing};
use crate::firing::{ERROR_CHARACTERS_MAX, check, published, starts_directly};
use crate::{Hooks, own_schedule, report_about};

/// A source that takes longer is reported, and still awaited.
const SOURCE_LATE_AFTER: Duration = Duration::from_secs(60);
/// The longest pause before an interrupted poll continues.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(30);
/// Lists that are compared at the same time. The leader needs the other processors.
static COMPARISONS: Semaphore = Semaphore::const_new(1);

/// Polls until the task is dropped.
pub(super) async fn repeat(hooks: Hooks, name: String, trigger: Trigger) {
    let Some(watch) = trigger.poll() else { return };
    let interval = Duration::from_millis(watch.check_every_ms);
    loop {
        let poll = Poll { hooks: &hooks, name: &name, trigger: &trigger, watch, number: 0 };
        let Err(error) = poll.run().await else {
            tokio::time::sleep(interval).await;
            continue;
        };

        let next_step = error.next_step.as_ref().map(|step| format!(". {step}")).unwrap_or_default();
        let error = Some(format!("{}{next_step}", chain(&error)));
        let report = v1::FireTriggerRequest { error, ..report_about(&name, &trigger) };
        if let Err(error) = hooks.clone().fire_here(report).await {
            tracing::warn!(trigger = name, error = %chain(&error), "the error of a poll was not recorded");
        }
        tokio::time::sleep(interval.min(RETRY_PAUSE_MAX)).await;
    }
}

struct Poll<'a> {
    hooks: &'a Hooks,
    name: &'a str,
    trigger: &'a Trigger,
    watch: &'a PollWatch,
    number: u64,
}

impl Poll<'_> {
    /// Completes the open poll, or else the next one.
    async fn run(mut self) -> Result<(), Error> {
        let progress =
            triggers::poll_progress(&self.hooks.site.current_reader().await?, self.trigger.id).map_err(read_failed)?;
        self.number = progress.number + u64::from(!progress.is_open);
        if !progress.is_open {
            self.ready_schedule()?;
            self.propose(PollStep::Begin).await?;
        }

        let compared = match self.output().await? {
            Ok(output) => self.compare(output).await?,
            Err(problem) => Err(problem),
        };
        let mut changes = match compared {
            Ok(changes) => changes,
            Err(problem) => return self.end(false, &problem).await,
        };
        let doubt = self.doubts().await?.problem();
        if !progress.has_listed && !self.watch.includes_existing {
            changes.returned.extend(changes.new.drain(..).map(|item| item.digest));
        }

        self.note(PollStep::Forget, &changes.forgotten).await?;
        self.note(PollStep::Missing, &changes.missing).await?;
        self.note(PollStep::Listed, &changes.returned).await?;
        for item in changes.new {
            // Only a later list can free room.
            if triggers::poll_progress(&self.hooks.site.reader()?, self.trigger.id).map_err(read_failed)?.items
                >= POLLED_ITEMS_MAX
            {
                let problem =
                    format!("new items start no jobs, because {POLLED_ITEMS_MAX} are remembered; shorten `--remember`");
                return self.end(true, &problem).await;
            }
            self.fire(item).await?;
        }

        let problems: Vec<String> =
            doubt.into_iter().chain([changes.problem]).filter(|text| !text.is_empty()).collect();
        self.end(true, &problems.join("; ")).await
    }

    async fn doubts(&self) -> Result<Doubts, Error> {
        let site = &self.hooks.site;
        let mut doubts = Doubts::default();
        let mut unread = vec![(self.source_job(), 0)];
        while let Some((job, position)) = unread.pop() {
            let record = jobs::journal(&site.reader()?, job, position, 1).map_err(read_failed)?.pop();
            let Some(record) = record else { continue };
            let event = serde_json::from_slice(&site.read(record.event).await?).map_err(|source| {
                Error::new(ErrorKind::Internal, "read the journal of a source").with_source(source)
            })?;

            doubts.add(&event);
            unread.push((job, position + 1));
            if let Event::ChildEnded { job: child, .. } = &event {
                unread.extend(child.parse().ok().map(|child| (child, 0)));
            }
            tokio::task::yield_now().await;
        }
        Ok(doubts)
    }

    fn source_job(&self) -> JobId {
        JobId::of_tick(self.trigger.id, self.number)
    }

    /// Waits for the output of the source. The inner error says why it has ended without one.
    async fn output(&self) -> Result<Result<Vec<u8>, String>, Error> {
        let Hooks { site, node, .. } = self.hooks;
        let job = self.source_job();
        let state = || {
            let reader = site.reader()?;
            let current = fleet_store::state::chains::current(&reader, job).map_err(read_failed)?;
            Ok::<_, Error>(listed(&reader, current).map_err(read_failed)?.map(|row| (current, row.state())))
        };
        if state()?.is_some() {
            until_ended(site, node, job, SOURCE_LATE_AFTER).await?;
        }

        let Some((job, state)) = state()? else {
            return Ok(Err("it was deleted before its list was processed".to_owned()));
        };
        if !state.is_ended() {
            let error = Error::new(ErrorKind::DeadlineExceeded, format!("source job {job} is still {state}"));
            return Err(error.with_next_step("The next poll begins when it ends or is cancelled."));
        }

        let ending = jobs::ending(&site.reader()?, job).map_err(read_failed)?;
        Ok(match ending {
            Some(Ending::Output(output)) => Ok(site.read(output).await?),
            Some(Ending::Error(error)) => {
                let error = serde_json::from_slice::<ErrorObject>(&site.read(error).await?).ok();
                let detail = error.and_then(|error| error.detail.or(error.title));
                Err(detail.map_or_else(|| state.to_string(), |detail| format!("{state}: {detail}")))
            }
            None => Err(state.to_string()),
        })
    }

    /// The inner error says why the `output` is of no use.
    async fn compare(&self, output: Vec<u8>) -> Result<Result<Changes, String>, Error> {
        let failed = || Error::new(ErrorKind::Internal, "compare the list of a poll");
        let turn = COMPARISONS.acquire().await;
        let state = self.hooks.site.reader()?;
        let trigger = self.trigger.id;
        let watch = self.watch.clone();

        let compared = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            let limit = usize::try_from(POLLED_ITEMS_MAX).unwrap_or(usize::MAX);
            let rows = state.scan(&POLLED_ITEMS, &trigger, None, limit).map_err(read_failed)?;
            let remembered = rows.into_iter().map(|((_, digest), item)| (digest, item)).collect();
            let begun_ms = triggers::poll_progress(&state, trigger).map_err(read_failed)?.begun_ms;

            let listing = on_big_stack(|| Listing::read(&output, &watch.item_key, site_clock().now()));
            let listing = listing.map_err(|source| failed().with_source(source))?;
            Ok(listing.map(|listing| listing.compare(remembered, begun_ms.saturating_sub(watch.remember_ms))))
        });
        compared.await.map_err(|source| failed().with_source(source))?
    }

    /// The schedule of the trigger, if it can start a job now.
    fn ready_schedule(&self) -> Result<Schedule, Error> {
        check_reserve(&self.hooks.site, self.hooks.reserve_bytes)?;
        let schedule = own_schedule(&self.hooks.site.reader()?, self.name, self.trigger)?;
        check(self.name, self.trigger, schedule.as_ref())?;

        schedule.filter(|schedule| starts_directly(schedule, self.trigger)).ok_or_else(|| {
            Error::new(ErrorKind::FailedPrecondition, "its schedule was deleted or waits for other events")
                .with_next_step(format!("Run `fleetctl trigger set {} --workflow WORKFLOW`.", self.name))
        })
    }

    async fn fire(&self, item: Item) -> Result<(), Error> {
        let schedule = self.ready_schedule()?;
        let attributes = Attributes {
            id: format!("{}-{}", self.source_job(), item.digest),
            source: format!("/triggers/{}", self.name),
            type_name: self.trigger.event_type.clone(),
            time: site_clock().now().to_string(),
            subject: None,
        };
        let event = json!(attributes.with(ItemData { key: item.key }));
        let event = published(self.name, event.as_object().cloned().unwrap_or_default(), 0, true)?;
        let publication = Publication {
            type_name: self.trigger.event_type.clone(),
            // The remembered item prevents a repeat. An event whose job was skipped must not.
            key: Digest(rand::random()),
            content: self.hooks.store_event(self.name, Some(&schedule), event).await?,
        };

        let input = self.hooks.site.store_content(item.json.into_bytes().into()).await?;
        match self.propose(PollStep::Fire { item: item.digest, publication, input }).await? {
            Outcome::Published { place } => self.hooks.check_started(
                &report_about(self.name, self.trigger),
                place,
                JobId::of_tick(schedule.id, place.0),
            ),
            _ => Ok(()),
        }
    }

    async fn note(&self, step: fn(Vec<Digest>) -> PollStep, items: &[Digest]) -> Result<(), Error> {
        for part in items.chunks(PURGED_ROWS_PER_ENTRY_MAX) {
            self.propose(step(part.to_vec())).await?;
        }
        Ok(())
    }

    async fn end(&self, has_listed: bool, problem: &str) -> Result<(), Error> {
        let error = match problem {
            "" => String::new(),
            _ => format!("source job {}: {problem}", self.source_job()).chars().take(ERROR_CHARACTERS_MAX).collect(),
        };
        self.propose(PollStep::End { has_listed, error }).await.map(drop)
    }

    async fn propose(&self, step: PollStep) -> Result<Outcome, Error> {
        let command =
            TriggerCommand::Poll { name: self.name.to_owned(), id: self.trigger.id, number: self.number, step };
        self.hooks.site.propose(Action::Trigger(Box::new(command))).await
    }
}
