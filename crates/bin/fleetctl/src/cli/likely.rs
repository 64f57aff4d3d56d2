//! Leads from a word that is no command, such as `deploy`, to the command with this purpose. Pure.
//!
//! These words are no aliases, so they stay free for new commands.

use std::ffi::OsString;

use clap::Command;
use clap::error::{ContextKind, ErrorKind};

/// Words of other tools, and the commands that people mean by them.
const PURPOSES: &[(&[&str], &[&str])] = &[
    (&["deploy", "publish", "push", "upload"], &["workflow deploy", "service deploy"]),
    (&["retry", "rerun", "replay", "continue"], &["job retry", "deadletter retry"]),
    (&["login", "signin", "sign-in", "auth"], &["open", "whoami"]),
    (&["ui", "web", "dashboard", "designer"], &["open"]),
    (&["cancel", "kill", "abort", "terminate"], &["job cancel"]),
    (&["stop"], &["job cancel", "node stop"]),
    (&["ls", "list", "ps", "history"], &["job list", "workflow list"]),
    (&["get", "show", "describe", "inspect"], &["job get", "workflow get"]),
    (&["start", "exec", "execute"], &["submit", "run"]),
    (&["new", "create"], &["init"]),
    (&["check", "lint"], &["validate", "doctor"]),
    (&["dry-run", "mock"], &["test"]),
    (&["approve"], &["approval grant"]),
    (&["reject"], &["approval deny"]),
    (&["cron"], &["schedule create"]),
    (&["webhook"], &["trigger create"]),
    (&["dlq", "dead-letter", "dead-letters"], &["deadletter list"]),
    (&["robot", "robots", "machines", "workers"], &["node list"]),
    (&["info", "cluster"], &["status"]),
];

/// Verbs of other tools, and those of `fleetctl` for the same purpose.
const VERBS: &[(&[&str], &[&str])] = &[
    (&["ls"], &["list"]),
    (&["get", "show", "describe", "inspect", "status"], &["get", "show"]),
    (&["rm", "remove", "delete"], &["delete", "remove", "revoke"]),
    (&["add", "new", "create", "apply"], &["create", "deploy", "set"]),
    (&["edit", "update"], &["set", "deploy"]),
    (&["kill", "stop", "abort"], &["cancel"]),
    (&["rerun", "continue"], &["retry"]),
    (&["approve"], &["grant"]),
    (&["reject"], &["deny"]),
];

/// A better error than clap's `error` about `arguments`, if they have a likely word in the place of a command.
pub(super) fn explained(root: &Command, arguments: &[OsString], error: &clap::Error) -> Option<clap::Error> {
    let word = error.get(ContextKind::InvalidSubcommand).filter(|_| error.kind() == ErrorKind::InvalidSubcommand)?;
    let word = word.to_string();
    let mut before = arguments.iter().skip(1).take_while(|argument| **argument != *word);
    let noun = before.find_map(|argument| root.find_subcommand(argument).filter(|noun| noun.get_name() != "help"));
    let (given, meant) = match noun {
        Some(noun) => (format!("{} {word}", noun.get_name()), verbs(noun, &word)),
        None => (word.clone(), commands(root, &word)),
    };
    let meant: Vec<String> = meant.iter().map(|command| format!("`fleetctl {command}`")).collect();
    let message = format!("there is no command `{given}`\nnext:  Use {}.\n", meant.join(" or "));
    (!meant.is_empty()).then(|| clap::Error::raw(ErrorKind::InvalidSubcommand, message))
}

fn look_up(table: &[(&[&str], &'static [&'static str])], word: &str) -> &'static [&'static str] {
    table.iter().find(|(words, _)| words.contains(&word)).map_or(&[], |(_, meant)| meant)
}

/// The commands that `word` may mean: by its purpose, as the plural of a noun, or as the verb of some nouns.
fn commands(root: &Command, word: &str) -> Vec<String> {
    if let known @ [_, ..] = look_up(PURPOSES, word) {
        return known.iter().map(|command| (*command).to_owned()).collect();
    }
    let with = |noun: &Command, verb: &str| noun.find_subcommand(verb).map(|_| format!("{} {verb}", noun.get_name()));
    match word.strip_suffix('s').and_then(|singular| root.find_subcommand(singular)) {
        Some(noun) => vec![with(noun, "list").unwrap_or_else(|| noun.get_name().to_owned())],
        None => root
            .get_subcommands()
            .filter(|noun| noun.get_name() != "help")
            .filter_map(|noun| with(noun, word))
            .collect(),
    }
}

/// The command of `noun` that the verb `word` may mean.
fn verbs(noun: &Command, word: &str) -> Vec<String> {
    let verb = look_up(VERBS, word).iter().find(|verb| **verb != word && noun.find_subcommand(verb).is_some());
    Vec::from_iter(verb.map(|verb| format!("{} {verb}", noun.get_name())))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn likely_words_are_free_and_lead_to_real_commands() {
        let root = Cli::command();
        for (words, commands) in PURPOSES {
            assert!(words.iter().all(|word| root.find_subcommand(word).is_none()), "{words:?}");
            for command in *commands {
                assert!(
                    command.split(' ').try_fold(&root, |one, name| one.find_subcommand(name)).is_some(),
                    "{command}"
                );
            }
        }
    }
}
