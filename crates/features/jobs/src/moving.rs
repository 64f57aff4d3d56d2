//! Describes jobs that move to another site or are there: the age of the information, the reason for a delay, and the next
//! step if one is needed.

use std::time::Duration;

use fleet_core::time::ago;
use fleet_core::{JobId, Timestamp};
use fleet_model::jobs::record::JobState;
use fleet_model::moves::record::{Move, MoveWish};
use fleet_node::ports::KnownSite;

/// The time after which a move over a link is reported as slow.
const SLOW_AFTER: Duration = Duration::from_secs(60);

/// The reason why `job`, moved by `moved`, is in its state at `now`. `known` is the status of the other site, and `said` is
/// the reason in the job's row.
pub(super) fn why(job: JobId, moved: &Move, known: Option<&KnownSite>, said: &str, now: Timestamp) -> String {
    let site = &moved.to.site;
    if moved.mirror.as_ref().is_some_and(|mirror| mirror.standing.state.is_ended()) {
        return said.to_owned();
    }
    let Some(known) = known.filter(|known| known.group == moved.to.group) else {
        return format!(
            "{said}; that site is no longer part of the fleet, or was founded again. If it is lost permanently, run \
             `fleetctl outbox abandon {job}` to queue the job here"
        );
    };
    let heard = known.heard_at.map(|at| ago(at, now));
    let is_cancelled = moved.mirror.is_some() && moved.wish == Some(MoveWish::Cancel);
    let is_slow = now.saturating_since(moved.since) >= SLOW_AFTER;
    let said = if is_cancelled { format!("{said}, cancellation requested") } else { said.to_owned() };
    match (&moved.mirror, known.is_linked, heard) {
        (Some(_), true, _) if known.is_leaderless => {
            format!("{said}; {site} has no leader, and this status may be old")
        }
        (None, true, _) if known.is_leaderless => {
            format!("{said}, which has no leader; {} when one is elected", goes(moved.wish))
        }
        (Some(mirror), true, _) if is_cancelled && is_slow && mirror.standing.state != JobState::Stopping => format!(
            "{said}; {site} has not confirmed the cancellation. If this persists, one of the two sites was recovered: \
             check with `fleetctl job get {job} --site {site}`. If the job is not there, run \
             `fleetctl outbox abandon {job}` to end it here"
        ),
        (Some(_), true, _) => said,
        (Some(_), false, Some(heard)) => {
            format!("{said}; status as of {heard}, the last contact with {site}")
        }
        (Some(_), false, None) => format!("{said}; {site} is disconnected"),
        (None, false, heard) => {
            let heard = heard.map_or("never contacted".to_owned(), |heard| format!("last contact {heard}"));
            format!("{said} ({heard}); {} when the site is connected", goes(moved.wish))
        }
        (None, true, _) if is_slow => format!(
            "{said}, which is connected but has not responded: it is full, is short of disk space, or had settled the \
             move before one of the two sites was recovered. Run `fleetctl doctor` there. \
             Check with `fleetctl job get {job} --site {site}`. If the job is not there, \
             run `fleetctl outbox abandon {job}` to queue it here"
        ),
        (None, true, _) => said,
    }
}

fn goes(wish: Option<MoveWish>) -> &'static str {
    match wish {
        None => "sent",
        Some(MoveWish::Recall) => "recalled",
        Some(MoveWish::Cancel) => "cancelled",
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::GroupId;
    use fleet_model::moves::record::{Mirror, PeerSite, ReportedState, Serial};

    use super::*;

    const HOUR_MS: u64 = 3_600_000;

    fn moved(mirror: Option<JobState>) -> Move {
        let mirror = mirror.map(|state| Mirror {
            number: 1,
            priority: 10,
            created_at: Timestamp(0),
            standing: ReportedState { state, ..ReportedState::queued() },
            heard: None,
            ended_here: None,
        });
        let to = PeerSite { group: GroupId::from_bytes([7; 16]), site: "plant-07".parse().unwrap() };
        Move { to, number: Serial::default(), generation: 1, since: Timestamp(0), wish: None, mirror }
    }

    fn known(is_linked: bool, heard_at: Option<Timestamp>) -> KnownSite {
        let group = GroupId::from_bytes([7; 16]);
        KnownSite {
            group,
            is_linked,
            through: None,
            is_leaderless: false,
            obstacle: None,
            heard_at,
            robots: Vec::new(),
        }
    }

    fn told(moved: &Move, other: Option<&KnownSite>, now_ms: u64) -> String {
        why(JobId::default(), moved, other, "goes to site plant-07", Timestamp(now_ms))
    }

    #[test]
    fn leaderless_site_is_named_without_a_next_step() {
        let leaderless = KnownSite { is_leaderless: true, ..known(true, Some(Timestamp(0))) };
        let waits = told(&moved(None), Some(&leaderless), HOUR_MS);
        assert_eq!(waits, "goes to site plant-07, which has no leader; sent when one is elected");
        let runs = told(&moved(Some(JobState::Running)), Some(&leaderless), HOUR_MS);
        assert!(runs.ends_with("; plant-07 has no leader, and this status may be old"), "{runs}");
        let cancelled = Move { wish: Some(MoveWish::Cancel), ..moved(Some(JobState::Running)) };
        let text = told(&cancelled, Some(&known(true, None)), 59_000);
        assert_eq!(text, "goes to site plant-07, cancellation requested", "the request is visible");
    }

    #[test]
    fn unconfirmed_cancellation_names_the_abandon_command() {
        let told = |state| {
            let cancelled = Move { wish: Some(MoveWish::Cancel), ..moved(Some(state)) };
            told(&cancelled, Some(&known(true, None)), HOUR_MS)
        };
        let text = told(JobState::Queued);
        assert!(text.contains(&format!("`fleetctl outbox abandon {}` to end it here", JobId::default())), "{text}");
        assert!(!told(JobState::Stopping).contains("abandon"), "its robot is still stopping");
    }

    #[test]
    fn job_waiting_for_a_link_shows_the_last_contact() {
        let away = known(false, Some(Timestamp(0)));
        let text = told(&moved(None), Some(&away), 3 * HOUR_MS);
        assert_eq!(text, "goes to site plant-07 (last contact 3 h ago); sent when the site is connected");
        let recalled = Move { wish: Some(MoveWish::Recall), ..moved(None) };
        assert!(told(&recalled, Some(&away), HOUR_MS).ends_with("recalled when the site is connected"));
        assert!(told(&moved(None), Some(&known(false, None)), HOUR_MS).contains("never contacted"));
    }

    #[test]
    fn unanswered_move_names_the_abandon_command() {
        let linked = known(true, Some(Timestamp(0)));
        assert_eq!(told(&moved(None), Some(&linked), 59_000), "goes to site plant-07", "it may be in transit");
        let text = told(&moved(None), Some(&linked), 60_000);
        let id = JobId::default();
        for part in
            ["disk space", "recovered", &format!("job get {id} --site plant-07"), &format!("outbox abandon {id}")]
        {
            assert!(text.contains(part), "{text}");
        }
        let anew = KnownSite { group: GroupId::from_bytes([8; 16]), ..linked };
        for other in [None, Some(&anew)] {
            assert!(told(&moved(None), other, 0).contains(&format!("outbox abandon {id}")));
            assert!(told(&moved(Some(JobState::Running)), other, 0).contains("outbox abandon"));
            assert_eq!(
                told(&moved(Some(JobState::Failed)), other, 0),
                "goes to site plant-07",
                "an ended job needs no action"
            );
        }
    }

    #[test]
    fn status_age_is_shown_for_unfinished_jobs_only() {
        let away = known(false, Some(Timestamp(0)));
        let text = told(&moved(Some(JobState::Running)), Some(&away), 3 * HOUR_MS);
        assert!(text.ends_with("status as of 3 h ago, the last contact with plant-07"), "{text}");
        for (state, known) in [(JobState::Completed, away), (JobState::Running, known(true, None))] {
            assert_eq!(told(&moved(Some(state)), Some(&known), HOUR_MS), "goes to site plant-07");
        }
    }
}
