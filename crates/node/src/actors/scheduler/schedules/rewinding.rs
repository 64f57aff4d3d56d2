//! Finds the schedules that wait for a time that is too far away, and gives them their next tick again.
//!
//! Each leader does that once, and again whenever the site's time is set back.

use std::sync::Arc;

use fleet_core::Clock;
use fleet_model::command::Action;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::{jobs, schedules, time};

use super::RETRY_AFTER;
use crate::Error;
use crate::decisions::schedules::earlier_tick;
use crate::ports::Group;

/// Schedules that are checked without a pause.
const PAGE: usize = 50;

/// Checks all schedules, until that has succeeded.
pub(super) async fn run(group: Arc<dyn Group>, clock: Arc<dyn Clock>) {
    while let Err(error) = rewind_all(&*group, &*clock).await {
        tracing::warn!(error = %fleet_core::error::chain(&error), "cannot check the next ticks of schedules");
        tokio::time::sleep(RETRY_AFTER).await;
    }
}

async fn rewind_all(group: &dyn Group, clock: &dyn Clock) -> Result<(), Error> {
    let mut after = None;
    loop {
        let (commands, last) = check_page(group, clock, after.as_deref())?;
        for command in commands {
            // A refusal means that the schedule has changed since, and so has a current tick.
            group.propose(Action::Schedule(Box::new(command))).await?;
        }
        if last.is_none() {
            return Ok(());
        }
        after = last;
        tokio::task::yield_now().await;
    }
}

/// The commands for the schedules after the name `after`, and the last name among them.
fn check_page(
    group: &dyn Group,
    clock: &dyn Clock,
    after: Option<&str>,
) -> Result<(Vec<ScheduleCommand>, Option<String>), Error> {
    let failed = |error| Error::store("read the schedules")(error);
    let reader = group.reader()?;
    if time::timeline(&reader).map_err(failed)?.is_none() {
        return Ok((Vec::new(), None));
    }

    let now = clock.now().max(jobs::site(&reader).map_err(failed)?.latest);
    let page = schedules::list(&reader, after, PAGE).map_err(failed)?;
    let mut commands = Vec::new();
    for (name, schedule) in &page {
        match earlier_tick(schedule, now) {
            Ok(None) => {}
            Ok(Some(to)) => {
                tracing::info!(schedule = %name, next = %to, "a schedule continues after the time was set back");
                commands.push(ScheduleCommand::Rewind { name: name.clone(), id: schedule.id, from: schedule.next, to });
            }
            Err(error) => tracing::warn!(schedule = %name, %error, "cannot find the next tick of a schedule"),
        }
    }
    Ok((commands, page.into_iter().next_back().map(|(name, _)| name)))
}
