//! `policy`: quotas and time windows of namespaces.

use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};
use fleet_operations::Nothing;
use fleet_operations::accounts::policies::views::Policy;
use fleet_operations::accounts::policies::{self, Limits, Which};

use crate::error::Failure;
use crate::input::{milliseconds, parse_priority, parse_rate, read_flag};
use crate::render;
use crate::session::Session;

/// Commands of `policy`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create or replace a policy; jobs that it does not allow stay queued
    #[command(group = ArgGroup::new("limits").required(true).multiple(true))]
    Set {
        #[command(flatten)]
        jobs: Jobs,
        /// Most jobs of the namespace that start in a period, such as 100/h
        #[arg(long, group = "limits", value_parser = parse_rate, value_name = "N/PERIOD")]
        quota: Option<(u32, Duration)>,
        /// Days and hours on which jobs start, as for schedules: JSON or `@FILE`
        #[arg(long, group = "limits", value_name = "JSON")]
        calendar: Option<String>,
        /// Most jobs of the namespace that robots and external workers run at the same time
        #[arg(long, group = "limits", value_name = "COUNT")]
        slots: Option<u32>,
        /// Highest priority with which the jobs compete: 0 to 20, or low, normal, high, critical
        #[arg(long, group = "limits", value_parser = parse_priority, value_name = "PRIORITY")]
        max_priority: Option<u32>,
        /// Start no such job
        #[arg(long, group = "limits", conflicts_with_all = ["quota", "calendar", "slots", "max_priority", "allow"])]
        deny: bool,
        /// Exempt the namespace from the policy for all namespaces
        #[arg(long, group = "limits", conflicts_with_all = ["quota", "calendar", "slots", "max_priority"])]
        allow: bool,
    },
    /// List the policies, with the starts in the current period
    List,
    /// Delete a policy
    Delete(Jobs),
}

/// The jobs of a policy.
#[derive(Debug, Args)]
pub(crate) struct Jobs {
    /// Namespace of the jobs; '*' for each one without its own policy
    namespace: String,
    /// Only jobs that need this: shell, script, container, file, kafka, http, secret, tool, or one such as tool:NAME
    #[arg(long, default_value = "*")]
    capability: String,
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Set { jobs: Jobs { namespace, capability }, quota, calendar, slots, max_priority, deny, allow: _ } => {
            let (quota, period) = if deny { Some((0, Duration::from_secs(1))) } else { quota }.unzip();
            let unchecked_calendar = calendar.map(|calendar| read_flag("calendar", "", &calendar)).transpose()?;
            let (which, period_ms) = (Which { namespace, capability }, period.map(milliseconds));
            let limits = Limits { which, quota, period_ms, calendar: None, unchecked_calendar, slots, max_priority };
            let policy = session.run(policies::SET, None, limits).await?;
            render::data(session.format, &policy, || table(std::slice::from_ref(&policy)))?;
            for warning in &policy.warnings {
                render::say(&format!("Warning: {warning}"));
            }
        }
        Command::List => {
            let found = session.run(policies::LIST, None, Nothing {}).await?;
            render::data(session.format, &found, || table(&found.policies))?;
        }
        Command::Delete(Jobs { namespace, capability }) => {
            let policy = session.run(policies::DELETE, None, Which { namespace, capability }).await?;
            render::data(session.format, &policy, String::new)?;
            render::say(&format!(
                "Deleted the policy for namespace {} and capability {}.",
                policy.namespace, policy.capability
            ));
        }
    }
    Ok(())
}

fn table(policies: &[Policy]) -> String {
    let rows = policies.iter().map(|policy| {
        let quota = match policy.quota {
            None => "unlimited".to_owned(),
            Some(0) => "denied".to_owned(),
            Some(count) => format!("{count} per {}", render::duration(policy.period_ms.unwrap_or_default())),
        };
        let started: Vec<String> = policy.started.iter().map(|(name, count)| format!("{name} {count}")).collect();
        let [slots, priority] =
            [policy.slots, policy.max_priority].map(|max| max.map(|max| max.to_string()).unwrap_or_default());
        let calendar = if policy.calendar.is_null() { String::new() } else { policy.calendar.to_string() };
        vec![policy.namespace.clone(), policy.capability.clone(), quota, started.join(", "), slots, priority, calendar]
    });
    render::table(&["NAMESPACE", "CAPABILITY", "QUOTA", "STARTED", "SLOTS", "MAX PRIORITY", "CALENDAR"], rows)
}
