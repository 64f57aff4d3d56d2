//! The polls of one trigger: each runs the source, waits for its list, and starts a job for each new item.
//!
//! If the schedule refuses an item, the poll stays open, and the same list is processed again. The cursor moves only after the whole
//! list was accepted.
//!
//! The items that a source has at first start no jobs. With a cursor, they may fill many pages. So polls follow each other at once, until
//! a page is shorter than the one before it.

use std::time::Duration;

use fleet_contracts::cloud::{Attributes, ItemData};
use fleet_core::error::chain;
use fleet_core::limits::PURGED_ROWS_PER_ENTRY_MAX;
use fleet_core::{Clock, Digest, Error, ErrorKind, JobId, site_clock};
use fleet_model::command::{Action, Outcome};
use fleet_model::events::command::Publication;
use fleet_model::jobs::listing::listed;
use fleet_model::jobs::record::Ending;
use fleet_model::schedules::record::{Overlap, Schedule};
use fleet_model::triggers::command::{PollStep, TriggerCommand};
use fleet_model::triggers::record::Trigger;
use fleet_model::triggers::record::poll::{POLLED_ITEMS_MAX, PollPosition, PollWatch};
use fleet_model::triggers::tables::POLLED_ITEMS;
use fleet_model::{jobs, triggers};
use fleet_protocol::pb::v1;
use fleet_site_access::ending::until_ended;
use fleet_site_access::{check_reserve, not_found, read_failed};
use fleet_store::StateRead;
use fleet_workflow::machine::event::{ErrorObject, Event};
use fleet_workflow::machine::on_big_stack;
use serde_json::json;
use tokio::sync::Semaphore;

use super::doubts::Doubts;
use super::listing::{Changes, Item, Listing};
use crate::firing::{ERROR_CHARACTERS_MAX, check, published, starts_can_wait};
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
    let mut last_page = None;
    loop {
        let poll =
            Poll { hooks: &hooks, name: &name, trigger: &trigger, watch, number: 0, last_page: last_page.take() };
        let error = match poll.run().await {
            Ok(Next::FurtherPage { after_items }) => {
                last_page = Some(after_items);
                continue;
            }
            Ok(Next::AfterInterval) => {
                tokio::time::sleep(interval).await;
                continue;
            }
            Err(error) => error,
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

/// When the next poll begins.
enum Next {
    AfterInterval,
    /// At once, because this one has returned a page with this many existing items.
    FurtherPage {
        after_items: usize,
    },
}

struct Poll<'a> {
    hooks: &'a Hooks,
    name: &'a str,
    trigger: &'a Trigger,
    watch: &'a PollWatch,
    number: u64,
    /// The number of existing items on the page that it follows at once.
    last_page: Option<usize>,
}

impl Poll<'_> {
    /// Completes the open poll, or else the next one.
    async fn run(mut self) -> Result<Next, Error> {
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
        let doubts = self.doubts().await?;
        let is_complete = compared.as_ref().is_ok_and(|changes| changes.problem.is_empty());
        if doubts.has_changed_state && !is_complete {
            self.keep_error(
                "it has changed the state, but not all its items were accepted; if it keeps a cursor there, set that back \
                 with `fleetctl state set`",
            )
            .await?;
        }
        match compared {
            Ok(changes) => self.process(changes, doubts, progress.has_listed).await,
            Err(problem) => self.end(false, &problem).await.map(|()| Next::AfterInterval),
        }
    }

    /// Starts the jobs of a list, moves the position, and closes the poll.
    async fn process(&self, mut changes: Changes, doubts: Doubts, has_listed: bool) -> Result<Next, Error> {
        let position = self.position()?;
        let spec = jobs::spec(&self.hooks.site.reader()?, self.source_job()).map_err(read_failed)?;
        let source = spec.map_or(self.watch.source.definition, |spec| spec.definition);
        let cut_source = Digest::from_slice(&position.cut_source);
        // While all lists were cut, another source may show old items for the first time.
        let is_existing = !self.watch.includes_existing && (!has_listed || cut_source.is_some_and(|cut| cut != source));
        let page_items = changes.new.len();
        if is_existing {
            self.count_as_existing(&mut changes).await?;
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
                return self.end(true, &problem).await.map(|()| Next::AfterInterval);
            }
            self.fire(item).await?;
        }

        let has_cursor = changes.cursor.is_some();
        let is_still_cut = doubts.is_cut() && (is_existing || cut_source.is_some());
        let next_cut = Some(source).filter(|_| is_still_cut);
        let cursor = changes.cursor.filter(|_| changes.problem.is_empty()).unwrap_or_else(|| position.cursor.clone());
        let has_moved = cursor != position.cursor;
        if has_moved || next_cut != cut_source && starts_can_wait(&self.hooks.site.reader()?)? {
            self.propose(PollStep::Advance { cursor, cut_source: next_cut }).await?;
        }

        let may_be_full = has_moved && page_items >= self.last_page.unwrap_or(1).max(1);
        let has_further_pages = is_existing && has_cursor && (doubts.is_cut() || may_be_full);
        let problems: Vec<String> =
            doubts.problem().into_iter().chain([changes.problem]).filter(|text| !text.is_empty()).collect();
        self.end(!has_further_pages, &problems.join("; ")).await?;
        Ok(if has_further_pages && has_moved && page_items > 0 {
            Next::FurtherPage { after_items: page_items }
        } else {
            Next::AfterInterval
        })
    }

    /// Lets the new items start no jobs. After the first poll, some of them may have arrived since the trigger's creation.
    async fn count_as_existing(&self, changes: &mut Changes) -> Result<(), Error> {
        let count = changes.new.len();
        if self.number > 1 && count > 0 && self.last_page.is_none() {
            self.keep_error(&format!(
                "earlier polls had no complete list, so {count} of its items count as existing and get no job; submit those \
                 that are newer than the trigger"
            ))
            .await?;
        }
        changes.returned.extend(changes.new.drain(..).map(|item| item.digest));
        Ok(())
    }

    fn position(&self) -> Result<PollPosition, Error> {
        triggers::poll_position(&self.hooks.site.reader()?, self.trigger.id).map_err(read_failed)
    }

    /// Records a `problem` that later polls do not clear. The first ones stay, because they tell where a loss began.
    async fn keep_error(&self, problem: &str) -> Result<(), Error> {
        let earlier = self.position()?.lasting_error;
        let new = format!("source job {}: {problem}", self.source_job());
        let has_room = earlier.len() < ERROR_CHARACTERS_MAX && !earlier.contains(&new);
        if !has_room || !starts_can_wait(&self.hooks.site.reader()?)? {
            return Ok(());
        }

        let error = match earlier.as_str() {
            "" => format!("{new}; then clear this error with `fleetctl trigger enable {}`", self.name),
            _ => format!("{earlier}; {new}"),
        };
        self.propose(PollStep::KeepError(error)).await.map(drop)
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
            let current = fleet_model::jobs::chains::current(&reader, job).map_err(read_failed)?;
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

    /// The schedule of the trigger, if it takes an item now.
    fn ready_schedule(&self) -> Result<Schedule, Error> {
        check_reserve(&self.hooks.site, self.hooks.reserve_bytes)?;
        let reader = self.hooks.site.reader()?;
        let schedule = own_schedule(&reader, self.name, self.trigger)?;
        check(&reader, self.name, self.trigger, schedule.as_ref())?;
        schedule.ok_or_else(|| not_found("schedule", self.name))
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
            Outcome::Published { place } if schedule.plan.overlap != Overlap::Drop => self.hooks.check_started(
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
