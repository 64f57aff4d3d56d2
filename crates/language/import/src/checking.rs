//! All problems of a workflow file, found without a fleet.

use fleet_schedule::{Recurrence, quartz_note};
use fleet_workflow::dsl::schedule::Schedule;
use fleet_workflow::{Problem, Severity, Workflow, source};

/// The problems of `file`, which include those of its cron expression.
pub fn problems(file: &[u8]) -> Vec<Problem> {
    match crate::parse(file) {
        Ok(parsed) => {
            let schedule = schedule_problem(file, &parsed.workflow).into_iter().collect();
            [parsed.warnings, parsed.notes, schedule].concat()
        }
        Err(problems) => problems,
    }
}

/// The problem of the `schedule` in `file`, which has the valid `workflow`.
pub fn schedule_problem(file: &[u8], workflow: &Workflow) -> Option<Problem> {
    let Some(Schedule::Cron(expression)) = &workflow.schedule else { return None };
    let zone = workflow.document.fleet.schedule.zone.as_deref().unwrap_or_default();
    let (severity, message) = match Recurrence::cron(expression, zone) {
        Ok(_) => (Severity::Warning, quartz_note(expression)?),
        Err(error) => (Severity::Error, error.to_string()),
    };
    let tree = source::parse(file).ok()?;
    let position = tree.root.get("schedule")?.get("cron")?.position;
    Some(Problem {
        pointer: "/schedule/cron".to_owned(),
        line: position.line,
        column: position.column,
        message,
        severity,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weekdays_of_quartz_get_a_warning() {
        let file = "document: {dsl: 1.0.3, namespace: a, name: b, version: 1.0.0}\ndo: [{s: {set: {x: 1}}}]\n\
                    schedule: {cron: '0 0 9 ? * 2-6 *'}";
        let found = problems(file.as_bytes());
        assert!(found.iter().all(|problem| problem.severity == Severity::Warning), "{found:?}");
        assert!(found.iter().any(|problem| problem.line == 3 && problem.message.contains("`MON-FRI`")), "{found:?}");
    }

    #[test]
    fn invalid_cron_expression_has_a_position() {
        let found = |cron: &str| {
            let document = "document: {dsl: 1.0.3, namespace: a, name: b, version: 1.0.0}";
            let file = format!("{document}\ndo: [{{s: {{set: {{x: 1}}}}}}]\nschedule:\n  cron: '{cron}'\n");
            problems(file.as_bytes()).into_iter().find(|problem| problem.severity == Severity::Error)
        };
        assert_eq!(found("0 9 * * *"), None);
        let problem = found("0 25 * * *").expect("an hour has a limit");
        assert_eq!((problem.line, problem.column, problem.pointer.as_str()), (4, 9, "/schedule/cron"));
        assert!(problem.message.contains("`25` in the hour field"), "{}", problem.message);
    }
}
