//! Shows the site's time and patience, and carries out an operator's decisions about them.

use std::time::Duration;

use fleet_core::timing::Timing;
use fleet_core::{Error, ErrorKind, site_clock};
use fleet_model::command::Action;
use fleet_model::time::command::PatienceCommand;
use fleet_model::{jobs, time};
use fleet_protocol::pb::v1;
use fleet_replication::timekeeper::{TOLERANCE, is_possible};
use fleet_site_access::site_time::TimeFacts;
use fleet_site_access::{Site, read_failed};

/// Longest time until the log has a confirmed time.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(8);
/// Time between two looks at the log meanwhile.
const CONFIRM_POLL: Duration = Duration::from_millis(100);

/// The time and patience in the state of this node.
pub(crate) fn status(site: &Site) -> Result<v1::SiteTiming, Error> {
    let state = site.reader()?;
    let facts = TimeFacts::read(site, &state)?;
    let patience = time::patience(&state).map_err(read_failed)?.factor;
    Ok(v1::SiteTiming {
        site: site.name().to_owned(),
        time_ms: facts.time.0,
        probation_from_ms: facts.probation_from.unwrap_or_default().0,
        wrong_clocks_ms: facts.wrong_clocks.into_iter().collect(),
        counted_ms: facts.timeline.counted_ms,
        patience,
        lease_ms: u64::try_from(Timing::LAN.scaled(patience).robot_lease.as_millis()).unwrap_or(u64::MAX),
    })
}

/// Makes the site believe this leader's wall clock, and waits until the log has followed.
pub(crate) async fn confirm_time(site: &Site) -> Result<v1::SiteTiming, Error> {
    site.current_reader().await?;
    let own = site_clock().machine_reading();
    if !is_possible(own) {
        let message = format!("cannot confirm the time: the leader's clock shows {}, which is impossible", own.time);
        return Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step("Set the clock of the leader."));
    }
    if !site.group().confirm_time() {
        let message = format!("cannot confirm the time: most voters disagree with the leader's clock, {}", own.time);
        return Err(Error::new(ErrorKind::FailedPrecondition, message)
            .with_next_step("Correct the clocks that are wrong. The site then follows them by itself."));
    }

    let settling = async {
        while !is_settled(site)? {
            tokio::time::sleep(CONFIRM_POLL).await;
        }
        Ok::<_, Error>(())
    };
    let timed_out = |_| {
        Error::new(ErrorKind::DeadlineExceeded, "the site has not stored the confirmed time yet")
            .with_next_step("Run `fleetctl site time` to see whether it has since.")
    };
    tokio::time::timeout(CONFIRM_TIMEOUT, settling).await.map_err(timed_out)??;
    tracing::info!(time = %own.time, "an operator has confirmed the site's time");
    status(site)
}

fn is_settled(site: &Site) -> Result<bool, Error> {
    let state = site.reader()?;
    let facts = TimeFacts::read(site, &state)?;
    let latest = jobs::site(&state).map_err(read_failed)?.latest;
    Ok(facts.probation_from.is_none() && facts.own_lead_ms == 0 && latest <= facts.time.saturating_add(TOLERANCE))
}

/// Sets the patience, on the leader.
pub(crate) async fn set_patience(site: &Site, factor: u32) -> Result<v1::SiteTiming, Error> {
    if !(1..=Timing::PATIENCE_MAX).contains(&factor) {
        let message = format!("cannot set the patience to {factor}: it must be from 1 to {}", Timing::PATIENCE_MAX);
        return Err(Error::new(ErrorKind::InvalidInput, message));
    }

    let state = site.current_reader().await?;
    let known = time::patience(&state).map_err(read_failed)?;
    drop(state);
    if known.factor != factor {
        site.propose(Action::Patience(PatienceCommand::Set { factor, changes: known.changes })).await?;
        tracing::info!(factor, "the site's patience has changed");
    }

    let timing = status(site)?;
    if timing.patience != factor {
        let message = format!("cannot set the patience: another request has just set it to {}", timing.patience);
        return Err(Error::new(ErrorKind::Conflict, message));
    }
    Ok(timing)
}

#[cfg(test)]
mod tests {
    use fleet_site_fixtures::{assert_refused, site};

    use super::*;

    #[tokio::test]
    async fn patience_from_1_to_30_multiplies_the_lease() {
        let site = site().await;
        for factor in [0, 31] {
            assert_refused(set_patience(&site, factor).await, ErrorKind::InvalidInput, "must be from 1 to 30");
        }
        for (factor, lease_ms) in [(30, 60_000), (30, 60_000), (1, 2_000)] {
            let timing = set_patience(&site, factor).await.unwrap();
            assert_eq!((timing.patience, timing.lease_ms), (factor, lease_ms));
        }
    }
}
