//! The groups of commands in `fleetctl --help`. clap itself has only one list.

use clap::Command;

/// The headings with their commands. The first group is for beginners.
const GROUPS: [(&str, &[&str]); 7] = [
    ("Common commands", &["init", "run", "submit", "job", "status", "open"]),
    (
        "Workflow commands",
        &[
            "validate",
            "test",
            "explain",
            "schema",
            "workflow",
            "secret",
            "variable",
            "connection",
            "connector",
            "state",
            "graph",
            "contracts",
        ],
    ),
    (
        "Automation commands",
        &[
            "apply",
            "export",
            "schedule",
            "trigger",
            "queue",
            "deadletter",
            "approval",
            "event",
            "streams",
            "service",
            "breaker",
        ],
    ),
    (
        "Monitoring commands",
        &["doctor", "top", "health", "logs", "perf", "report", "alert", "notify", "announce", "incident"],
    ),
    (
        "Node and site commands",
        &["node", "site", "token", "outbox", "config", "bootstrap", "checklist", "maintenance", "backup", "store"],
    ),
    ("Access commands", &["whoami", "user", "key", "role", "policy", "grant", "audit"]),
    ("Other commands", &["mcp", "support-bundle", "version", "completion"]),
];

/// `command` with a help that lists its commands in groups.
pub(super) fn with_grouped_help(command: Command) -> Command {
    let (header, literal) = (command.get_styles().get_header(), command.get_styles().get_literal());
    let width = command.get_subcommands().map(|one| one.get_name().len()).max().unwrap_or_default();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in GROUPS {
        template.push_str(&format!("\n{header}{heading}:{header:#}\n"));
        for one in names.iter().filter_map(|name| command.find_subcommand(name)) {
            let (name, about) = (one.get_name(), one.get_about().map(ToString::to_string).unwrap_or_default());
            template.push_str(&format!("  {literal}{name:width$}{literal:#}  {about}\n"));
        }
    }
    template.push_str(&format!("\n{header}Options:{header:#}\n{{options}}{{after-help}}"));
    command.help_template(template)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn every_command_is_in_exactly_one_group() {
        let command = Cli::command();
        let mut all: Vec<&str> = command.get_subcommands().map(Command::get_name).collect();
        let mut grouped = GROUPS.map(|(_, names)| names).concat();
        all.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, all);
        assert!(GROUPS[0].1.len() == 6 && GROUPS.iter().all(|(_, names)| names.len() <= 12));
    }
}
