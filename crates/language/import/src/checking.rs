//! All problems of a workflow file, found without a fleet.

use std::sync::Arc;

use fleet_schedule::{Recurrence, quartz_note};
use fleet_workflow::dsl::schedule::Schedule;
use fleet_workflow::machine::{CompiledWorkflow, on_big_stack};
use fleet_workflow::source::{self, Position};
use fleet_workflow::{Problem, Severity, Workflow};

use crate::finding;

const START: Position = Position { line: 1, column: 1 };

/// The problems of `file`, which include those of its cron expression and those that only the compiler finds.
pub fn problems(file: &[u8]) -> Vec<Problem> {
    match crate::parse(file) {
        Ok(parsed) => {
            let schedule = schedule_problem(file, &parsed.workflow).into_iter().collect();
            [parsed.warnings, parsed.notes, schedule, compile_problems(file, parsed.workflow)].concat()
        }
        Err(problems) => problems,
    }
}

/// Why `workflow` does not compile.
fn compile_problems(file: &[u8], workflow: Workflow) -> Vec<Problem> {
    // The compiler would only repeat the warnings about these features.
    if !fleet_workflow::unsupported(&workflow).is_empty() {
        return Vec::new();
    }

    let errors = match on_big_stack(|| CompiledWorkflow::compile(Arc::new(workflow)).err()) {
        Ok(None) => return Vec::new(),
        Ok(Some(errors)) => errors,
        Err(error) => return vec![finding::error("", START, format!("cannot start the compiler: {error}"))],
    };

    let position_of = position_lookup(file);
    errors.iter().map(|error| finding::error(&error.pointer, position_of(&error.pointer), &error.message)).collect()
}

/// The problem of the `schedule` in `file`, which has the valid `workflow`.
pub fn schedule_problem(file: &[u8], workflow: &Workflow) -> Option<Problem> {
    let Some(Schedule::Cron(expression)) = &workflow.schedule else { return None };
    let zone = workflow.document.fleet.schedule.zone.as_deref().unwrap_or_default();
    let (severity, message) = match Recurrence::cron(expression, zone) {
        Ok(_) => (Severity::Warning, quartz_note(expression)?),
        Err(error) => (Severity::Error, error.to_string()),
    };
    let pointer = "/schedule/cron";
    let position_of = position_lookup(file);
    Some(Problem { severity, ..finding::error(pointer, position_of(pointer), message) })
}

/// Finds pointers in `file`. The parts of a converted workflow are not in it, so they get its start.
fn position_lookup(file: &[u8]) -> impl Fn(&str) -> Position {
    let tree = source::parse(file).ok();
    move |pointer| tree.as_ref().and_then(|tree| tree.root.at(pointer)).map_or(START, |node| node.position)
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

    #[test]
    fn schedule_outside_the_file_keeps_its_problem() {
        let converted = "document: {dsl: 1.0.3, namespace: a, name: b, version: 1.0.0}\ndo: [{s: {set: {x: 1}}}]\n\
                         schedule: {cron: '0 25 * * *'}";
        let workflow = crate::parse(converted.as_bytes()).unwrap().workflow;
        for original in ["nodes: {}", "{"] {
            let problem = schedule_problem(original.as_bytes(), &workflow).expect("an hour has a limit");
            assert_eq!((problem.severity, problem.line, problem.column), (Severity::Error, 1, 1));
        }
    }

    #[test]
    fn error_of_the_compiler_has_a_position() {
        let file = "document: {dsl: 1.0.3, namespace: a, name: b, version: 1.0.0}\ndo:\n\
                    - one: {run: {shell: {command: ls}}}\n\
                    - two: {run: {shell: {command: dir}}, metadata: {fleet: {shell: cmd}}}";
        let problem = problems(file.as_bytes()).pop().expect("no robot has both shells");
        assert_eq!((problem.severity, problem.line, problem.pointer.as_str()), (Severity::Error, 4, "/do/1/two"));
    }
}
