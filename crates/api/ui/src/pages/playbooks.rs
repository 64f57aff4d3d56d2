//! The playbooks that come with Fleet, as cards on the page of workflows.

use fleet_operations::members::nodes;
use fleet_operations::workflows;
use fleet_operations::workflows::views::DeployedWorkflows;
use maud::{Html, html};
use serde_json::{Map, Value, json};

use super::workflow;
use crate::action::{Action, Decide, Look, Outcome};
use crate::parts::{self, notice};
use crate::visit::Visit;

/// Workflow, description and file.
const PLAYBOOKS: [[&str; 3]; 7] = [
    [
        "fleet/restart",
        "Restarts a node that runs out of memory.",
        include_str!("../../../../../config/playbooks/restart.yaml"),
    ],
    ["fleet/drain", "Drains a node while it is unhealthy.", include_str!("../../../../../config/playbooks/drain.yaml")],
    [
        "fleet/free-disk",
        "Archives logs when a disk is almost full.",
        include_str!("../../../../../config/playbooks/free-disk.yaml"),
    ],
    [
        "fleet/scale",
        "Resumes spare nodes when jobs pile up.",
        include_str!("../../../../../config/playbooks/scale.yaml"),
    ],
    [
        "fleet/maintenance",
        "Drains, restarts and checks the node that you name.",
        include_str!("../../../../../config/playbooks/maintenance.yaml"),
    ],
    [
        "fleet/daily-report",
        "Sends the figures of the last day at 07:00 UTC.",
        include_str!("../../../../../config/playbooks/daily-report.yaml"),
    ],
    ["fleet/backup", "Backs up the site at 02:00 UTC.", include_str!("../../../../../config/playbooks/backup.yaml")],
];

const INSTALL: Action = Action {
    fixable: &["playbook"],
    prepare: file,
    ..Action::new(
        "playbook_install",
        &Decide(workflows::DEPLOY, return_or_warn),
        ["Install", "Install the playbook", "The playbook is installed"],
    )
};
pub(super) const ACTIONS: [Action; 1] = [INSTALL];

/// Replaces the name of a playbook by its file.
fn file(input: &mut Map<String, Value>) {
    let name = input.remove("playbook").unwrap_or_default();
    if let Some([.., file]) = PLAYBOOKS.iter().find(|[other, ..]| name == *other) {
        input.insert("files".to_owned(), json!([file]));
    }
}

/// Returns to the cards, unless a part of the deployment is missing.
fn return_or_warn(_: &Visit, deployed: &DeployedWorkflows) -> Outcome {
    let mut warnings: Vec<String> = Vec::new();
    for playbook in &deployed.workflows {
        let errors = playbook.schedule_error.iter().chain(&playbook.start_error);
        warnings.extend(errors.map(|error| format!("it may not start by itself: {error}")));
        warnings.extend_from_slice(&playbook.warnings);
    }

    if warnings.is_empty() { Outcome::Back } else { Outcome::Shown(notice::warnings(&warnings)) }
}

/// The cards, for visitors who operate the fleet.
pub(super) fn sheet(visit: &Visit, is_deployed: impl Fn(&str) -> bool) -> Html {
    if !visit.may(&nodes::DRAIN) {
        return html! {};
    }
    let cards = html! {
        p.quiet { "Playbooks operate the fleet with the rights of the person who installs them. You can edit them afterwards." }
        div.cards {
            @for [name, description, _] in PLAYBOOKS {
                article.card {
                    h3 { (name) }
                    p.quiet { (description) }
                    @if is_deployed(name) {
                        a.button href=(workflow::address(visit, name)) { "Show" }
                    } @else {
                        (INSTALL.button(visit, &[("playbook", name)], Look::Plain))
                    }
                }
            }
        }
    };
    parts::sheet("Playbooks", cards)
}
