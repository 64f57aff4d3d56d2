//! Bounds a site's report: similar robots are combined.

use std::collections::BTreeMap;

use super::frame::{FRAME_BYTES_MAX, Frame, SiteReport};
use crate::decisions::placement::HOST_CAPABILITY;
use crate::ports::RobotOffer;

/// Most robots reported individually.
pub(super) const ROBOTS_MAX: usize = 64;
/// Most nodes in a report.
const NODES_MAX: usize = 8;
/// Leaves space for the frame's own bytes.
const REPORT_BYTES_MAX: usize = FRAME_BYTES_MAX - 16;

/// Shortens `report` to fit into a frame. If there are more than `ROBOTS_MAX` robots or too much text, robots with
/// equal tags and capabilities are combined into one without a name. If that is not enough, allowed hosts are omitted;
/// a job may then arrive for which no host is allowed, and returns. Finally, robots with the fewest slots are omitted.
pub fn bounded(mut report: SiteReport) -> SiteReport {
    report.nodes.truncate(NODES_MAX);
    report.names.truncate(NODES_MAX);
    if report.robots.len() > ROBOTS_MAX || length(&report) > REPORT_BYTES_MAX {
        report.robots = combined(report.robots);
    }
    if length(&report) > REPORT_BYTES_MAX {
        for robot in &mut report.robots {
            robot.capabilities.retain(|word| !word.starts_with(HOST_CAPABILITY));
        }
        report.robots = combined(report.robots);
    }
    report.robots.truncate(ROBOTS_MAX);
    while !report.robots.is_empty() && length(&report) > REPORT_BYTES_MAX {
        report.robots.pop();
    }
    report
}

/// Combines similar robots; those with the most slots first.
fn combined(robots: Vec<RobotOffer>) -> Vec<RobotOffer> {
    let mut slots = BTreeMap::<_, u32>::new();
    for robot in robots {
        let sum = slots.entry((robot.tags, robot.capabilities)).or_default();
        *sum = sum.saturating_add(robot.slots);
    }
    let offer = |((tags, capabilities), slots)| RobotOffer { node: String::new(), tags, capabilities, slots };
    let mut offers: Vec<_> = slots.into_iter().map(offer).collect();
    offers.sort_by_key(|offer| std::cmp::Reverse(offer.slots));
    offers
}

fn length(report: &SiteReport) -> usize {
    postcard::to_vec(&(Frame::Report(report.clone()), &report.names)).map_or(usize::MAX, |bytes| bytes.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn robots(count: usize, tag: impl Fn(usize) -> String) -> Vec<RobotOffer> {
        let robot = |number| RobotOffer {
            node: format!("robot-{number}"),
            tags: vec![tag(number)],
            capabilities: vec!["shell".to_owned()],
            slots: 2,
        };
        (0..count).map(robot).collect()
    }

    #[test]
    fn similar_robots_are_combined_if_there_are_many() {
        let few = SiteReport { robots: robots(64, |_| "press".to_owned()), ..SiteReport::default() };
        assert_eq!(bounded(few.clone()), few);
        let many = SiteReport { robots: robots(500, |n| format!("hall-{}", n % 2)), ..SiteReport::default() };
        let offers = bounded(many).robots;
        assert_eq!(offers.iter().map(|offer| offer.slots).collect::<Vec<_>>(), [500, 500]);
    }

    #[test]
    fn hosts_are_omitted_if_there_are_too_many() {
        let hosts = |robot: &mut RobotOffer, number: usize| {
            robot.capabilities = (0..64).map(|host| format!("http:{host}.{number:0>60}.example")).collect();
            robot.capabilities.push("http".to_owned());
        };
        let mut robots = robots(20, |_| "press".to_owned());
        robots.iter_mut().enumerate().for_each(|(number, robot)| hosts(robot, number));
        let report = bounded(SiteReport { robots, ..SiteReport::default() });
        let told: Vec<_> = report.robots.iter().map(|robot| (robot.slots, robot.capabilities.as_slice())).collect();
        assert_eq!(told, [(40, ["http".to_owned()].as_slice())], "without hosts it may allow any");
    }

    #[test]
    fn report_of_a_large_site_fits_into_a_frame() {
        let robots = robots(3_000, |n| format!("{n:060}"));
        let report = bounded(SiteReport { robots, ..SiteReport::default() });
        assert!(!report.robots.is_empty());
        assert!(Frame::Report(report).encode().is_ok());
        let wordy = RobotOffer {
            node: "n".repeat(63),
            tags: (0..64).map(|n| format!("{n:063}")).collect(),
            capabilities: (0..200).map(|n| format!("{n:063}")).collect(),
            slots: 1,
        };
        let wordy = SiteReport { robots: vec![wordy], ..SiteReport::default() };
        assert!(Frame::Report(bounded(wordy)).encode().is_ok());
    }
}
