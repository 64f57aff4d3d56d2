//! The findings of `report`, from the figures of a site. Pure.

use fleet_protocol::check::Check;
use fleet_protocol::pb::v1;

const SUCCESS_PERCENT_MIN: f64 = 95.0;
const AVAILABILITY_PERCENT_MIN: f64 = 99.0;
const SLOTS_PERCENT_MAX: f64 = 80.0;
const QUEUE_AVERAGE_MAX: f64 = 100.0;
const DAYS_UNTIL_FULL_MIN: u64 = 30;

/// The problems in the `total` of a period and in the forecast for the `disks`, then those that the `nodes` have now.
pub fn findings(total: &v1::ReportPeriod, disks: &[v1::DiskForecast], nodes: &[v1::NodeHealth]) -> Vec<Check> {
    let mut findings = Vec::new();
    let mut warn = |name, node, detail: String, next_step| findings.push(Check::warn(name, detail, next_step).at(node));
    if let Some(percent) = total.success_percent.filter(|percent| *percent < SUCCESS_PERCENT_MIN) {
        warn("jobs", "", format!("{percent} % of the jobs completed"), "Run `fleetctl job list --failed`.");
    }
    if let Some(percent) = total.availability_percent.filter(|percent| *percent <= AVAILABILITY_PERCENT_MIN) {
        warn("availability", "", format!("nodes were online {percent} % of the time"), "Run `fleetctl node list`.");
    }
    if let Some(percent) = total.slots_percent.filter(|percent| *percent > SLOTS_PERCENT_MAX) {
        warn("slots", "", format!("{percent} % of the slots were in use"), "Add a node, or raise `robot.slots`.");
    }
    if total.queue_average > QUEUE_AVERAGE_MAX {
        warn("queue", "", format!("{} jobs were queued on average", total.queue_average), "Run `fleetctl queue list`.");
    }
    for disk in disks {
        if let Some(days) = disk.days_until_full.filter(|days| *days < DAYS_UNTIL_FULL_MIN) {
            let next_step = "Enlarge the disk, or lower `jobs.keep-count` and `files.keep-days`.";
            warn("disk growth", &disk.node, format!("the disk is full in less than {} days", days + 1), next_step);
        }
    }
    findings.extend(nodes.iter().flat_map(|node| &node.checks).map(Check::from).filter(|check| !check.is_ok()));
    findings
}
