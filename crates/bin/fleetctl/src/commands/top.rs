//! `top`: shows nodes and unfinished jobs, continuously at a terminal, otherwise once.

use std::cmp::Reverse;
use std::io::{self, IsTerminal};
use std::time::Duration;

use crossterm::cursor::{Hide, MoveTo, Show};
use crossterm::execute;
use crossterm::terminal::{Clear, ClearType, EnterAlternateScreen, LeaveAlternateScreen};
use fleet_core::{Clock, Error, SystemClock};
use fleet_operations::jobs::filter::Conditions;
use fleet_operations::members::nodes;
use fleet_operations::members::nodes::views::{Node, NodeState};
use fleet_operations::members::status::STATUS;
use fleet_operations::members::status::views::Overview;
use fleet_operations::shortlist::Shortlist;
use fleet_operations::{Nothing, jobs};
use tokio::time::{MissedTickBehavior, interval};

use crate::commands::{job, node, status};
use crate::error::{Failure, internal};
use crate::progress;
use crate::render::{self, Format};
use crate::session::Session;

/// Time between two updates of the screen.
const PERIOD: Duration = Duration::from_secs(1);
/// The least number of nodes on the screen.
const NODES_MIN: usize = 3;
/// Lines of the screen besides the status, the nodes and the jobs: the time, titles and empty lines.
const OTHER_LINES: usize = 8;
/// Maximum number of jobs on the screen.
const JOBS_MAX: u32 = 20;
/// The states of a job that has not ended.
const UNFINISHED: [&str; 7] = ["queued", "assigned", "running", "waiting", "suspended", "stopping", "transferring"];

pub(crate) async fn run(session: &Session) -> Result<(), Failure> {
    if session.format == Format::Table && io::stdout().is_terminal() && !progress::is_dumb_terminal() {
        return live(session).await;
    }
    let sample = session.call(Box::pin(sample(session))).await?;
    Ok(render::data(session.format, &sample, || text(&sample, None))?)
}

/// The data of one update. It shows no progress line, which would disturb the screen.
async fn sample(session: &Session) -> Result<Overview, Error> {
    let calls = session.calls_at(None, false)?;
    let calls = || calls.clone();
    let conditions = Conditions { state: UNFINISHED.map(str::to_owned).to_vec(), ..Conditions::default() };
    let page = jobs::Page::latest(conditions, JOBS_MAX);
    let (status, nodes) =
        tokio::try_join!(STATUS.call(calls(), Nothing {}), nodes::LIST.call(calls(), Shortlist::default()))?;
    let is_led = status.site.as_ref().is_some_and(|site| site.leader.is_some());
    let jobs = if is_led { Some(jobs::LIST.call(calls(), page).await?.jobs) } else { None };
    Ok(Overview { at: SystemClock.now().to_string(), status, nodes: nodes.nodes, jobs })
}

/// The sample for a screen with `height` lines, or complete without a screen. Half of the remaining lines are for nodes.
fn text(sample: &Overview, height: Option<usize>) -> String {
    let status = status::text(&sample.status);
    let nodes_max = height.map(|height| height.saturating_sub(status.lines().count() + OTHER_LINES) / 2);
    let nodes = nodes(&sample.nodes, nodes_max.map_or(usize::MAX, |nodes_max| nodes_max.max(NODES_MIN)));
    let jobs = sample.jobs.as_deref().map_or_else(
        || "The site has no leader, so its jobs are unknown. Run `fleetctl doctor`.".to_owned(),
        job::table,
    );
    format!("{}\n\n{status}\n\n{nodes}\n\n{jobs}", sample.at)
}

/// A table of at most `nodes_max` nodes: those with a problem first, then the busiest ones.
fn nodes(nodes: &[Node], nodes_max: usize) -> String {
    if nodes.len() <= nodes_max {
        return node::table(nodes);
    }
    let mut shown = nodes.to_vec();
    shown.sort_by_key(|node| (node.state == NodeState::Alive, Reverse(node.slots_busy)));
    shown.truncate(nodes_max);
    format!("{}\n{} more nodes: run `fleetctl node list`", node::table(&shown), nodes.len() - nodes_max)
}

/// Updates the screen until Ctrl-C, then restores the terminal.
async fn live(session: &Session) -> Result<(), Failure> {
    let _screen = Screen::open()?;
    let mut tick = interval(PERIOD);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut last = None;
    loop {
        tokio::select! {
            stop = tokio::signal::ctrl_c() => {
                return stop.map_err(|source| internal("listen for Ctrl-C", source).into());
            }
            _ = tick.tick() => {}
        }
        let notice = tokio::select! {
            stop = tokio::signal::ctrl_c() => {
                return stop.map_err(|source| internal("listen for Ctrl-C", source).into());
            }
            sample = Box::pin(sample(session)) => match sample {
                Ok(sample) => {
                    last = Some(sample);
                    String::new()
                }
                Err(error) => format!("update failed: {error}\n\n"),
            },
        };
        let (width, height) =
            crossterm::terminal::size().map_or((80, 24), |(width, height)| (usize::from(width), usize::from(height)));
        let text = last.as_ref().map(|sample| text(sample, Some(height))).unwrap_or_default();
        draw(&fitting(&format!("{notice}{text}"), width, height))?;
    }
}

/// The part of `text` that fits the screen.
fn fitting(text: &str, width: usize, height: usize) -> String {
    let lines = text.lines().take(height.saturating_sub(1));
    lines.map(|line| line.chars().take(width).collect::<String>()).collect::<Vec<_>>().join("\n")
}

fn draw(text: &str) -> Result<(), Error> {
    execute!(io::stdout(), MoveTo(0, 0), Clear(ClearType::All)).map_err(|source| internal("draw", source))?;
    render::line(text)
}

/// The terminal's alternate screen. Dropping it restores the normal one.
struct Screen;

impl Screen {
    fn open() -> Result<Self, Error> {
        execute!(io::stdout(), EnterAlternateScreen, Hide).map_err(|source| internal("open the screen", source))?;
        Ok(Self)
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        let _ = execute!(io::stdout(), Show, LeaveAlternateScreen);
    }
}

#[cfg(test)]
mod tests {
    use fleet_operations::jobs::views::Job;
    use fleet_operations::members::status::views::Status;
    use fleet_protocol::pb::v1;

    use super::*;

    #[test]
    fn leaderless_site_shows_its_nodes() {
        let nodes = vec![Node { name: "p07-1".to_owned(), state: NodeState::Down, ..Node::default() }];
        let sample = Overview { at: String::new(), status: Status::default(), nodes, jobs: None };
        let text = super::text(&sample, None);
        assert!(text.contains("none known") && text.contains("p07-1") && text.contains("fleetctl doctor"), "{text}");
        let value = serde_json::to_value(&sample).unwrap();
        assert!(value["jobs"].is_null(), "unknown, which differs from none");
    }

    #[test]
    fn large_fleet_leaves_room_for_jobs() {
        let node = |number: u32| Node {
            name: format!("node-{number}"),
            state: if number == 150 { NodeState::Down } else { NodeState::Alive },
            slots_busy: u32::from(number == 160),
            ..Node::default()
        };
        let job = Job::from(&v1::Job { workflow: "test/busy:1.0.0".to_owned(), ..v1::Job::default() });
        let nodes = (0..200).map(node).collect();
        let sample = Overview { at: String::new(), status: Status::default(), nodes, jobs: Some(vec![job]) };
        for (width, height) in [(80, 24), (160, 50)] {
            let text = fitting(&super::text(&sample, Some(height)), width, height);
            for part in ["node-150", "node-160", "more nodes", "test/busy"] {
                assert!(text.contains(part), "{part} is missing at {width}x{height}:\n{text}");
            }
        }
        assert!(super::text(&sample, None).contains("node-199"), "without a screen, all nodes are shown");
    }
}
