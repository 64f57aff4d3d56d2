//! The line that an editor shows for each common field.

use serde_json::Value;

/// The name of the object's definition, the key, and the help.
#[rustfmt::skip]
const HELP: &[(&str, &str, &str)] = &[
    ("workflow", "document", "The name and version of the workflow, and Fleet's settings for it."),
    ("workflow", "input", "The schema and the transformation of the job's input."),
    ("workflow", "use", "Secrets, functions, retry policies and other parts that tasks refer to by name."),
    ("workflow", "do", "The tasks, in order. The output of each task replaces the data for the next one."),
    ("workflow", "timeout", "The time limit of the whole job, such as {after: 2h}."),
    ("workflow", "output", "The schema and the transformation of the job's output."),
    ("workflow", "schedule", "When the deployed workflow starts jobs, such as {cron: '0 9 * * MON-FRI'}."),
    ("document", "dsl", "The version of the workflow language: 1.0.3."),
    ("document", "namespace", "The team or area: letters, digits and hyphens."),
    ("document", "name", "The name in the namespace: letters, digits and hyphens."),
    ("document", "version", "A version such as 1.0.0. Raise it to deploy a change."),
    ("metadata", "fleet", "Fleet's own settings. Other runtimes ignore them."),
    ("metadata-fleet", "tags", "Tags that a robot must have."),
    ("metadata-fleet", "folders", "Names in `robot.folders` that a robot must have."),
    ("metadata-fleet", "site", "The site that runs the jobs."),
    ("metadata-fleet", "platform", "The operating system that a robot must have."),
    ("metadata-fleet", "priority", "Jobs with a higher priority run first. The default is normal (10)."),
    ("metadata-fleet", "cleanup", "How long a cancelled job may run its `catch` tasks, such as `5m`."),
    ("metadata-fleet", "grace", "How long running work may take to stop before the cleanup. The default is `10s`."),
    ("metadata-fleet", "maxLost", "How many robots may end in a row while they run the job. The default is 5. With 0, any lost robot ends the job."),
    ("metadata-fleet", "onLost", "The `onLost` of all tasks that change something, and have no such setting."),
    ("metadata-fleet", "repeat", "The `repeat` of each `try` that has no such setting."),
    ("metadata-fleet", "catchLost", "The `catchLost` of each `try` that has no such setting."),
    ("metadata-fleet", "onDisconnect", "Whether a disconnected robot stops the job or finishes it."),
    ("metadata-fleet", "schedule", "How the schedule starts jobs: time zone, input, overlap and missed times."),
    ("metadata-fleet", "start", "The trigger or queue that a deployment creates, such as {webhook: {}}."),
    ("metadata-fleet", "tools", "Tool servers that the robot keeps running for the job."),
    ("metadata-fleet", "connections", "The connections that a workflow in Python or TypeScript may use."),
    ("metadata-fleet", "hosts", "Further hosts that may receive secrets, such as api.example or *.api.example."),
    ("metadata-fleet", "files", "How the files of the job are stored."),
    ("metadata-fleet-schedule", "zone", "The time zone of the cron expression, such as Europe/Berlin."),
    ("metadata-fleet-of-task", "onLost", "Whether the task may run again after an unknown outcome. By default, only a read or a call with a key does."),
    ("metadata-fleet-of-task", "repeat", "Which tasks of this `try` a retry runs. With `all`, it also repeats finished ones."),
    ("metadata-fleet-of-task", "catchLost", "Whether this `try` also handles a call that got no answer, and may have happened."),
    ("metadata-fleet-of-task", "parallel", "How many iterations of this loop run at the same time."),
    ("metadata-fleet-of-task", "collect", "Whether this loop returns a list with each `item` and its `result`."),
    ("metadata-fleet-of-task", "shell", "The shell for which the command is written. The default, sh, runs only on Linux."),
    ("metadata-fleet-of-task", "encoding", "The encoding in which the program prints, such as windows-1252. The default is utf-8."),
    ("metadata-fleet-of-task", "sendFile", "The path of a file that is the body of the HTTP request."),
    ("metadata-fleet-of-task", "saveTo", "The path of a file that receives the body of the HTTP response."),
    ("metadata-fleet-of-task", "failOnWarnings", "Whether a warning of the tool fails the task: true, or some kinds."),
    ("use", "secrets", "The names of the secrets that tasks send, as in ${ $secrets[\"erp-token\"] }."),
    ("task", "if", "A condition. If it is false or null, the task is skipped."),
    ("task", "input", "The schema and the transformation of the task's input."),
    ("task", "output", "The schema and the transformation of the task's output."),
    ("task", "export", "Stores data in $context for later tasks."),
    ("task", "timeout", "The time limit of the task, such as {after: 30s}."),
    ("task", "then", "The next task: its name, continue, exit or end."),
    ("task", "call", "Calls a service, a function or a tool, or asks a person."),
    ("task", "with", "The arguments of the call."),
    ("task", "for", "Repeats the tasks in `do` for each item of a list."),
    ("task", "while", "A condition. The loop ends when it is false."),
    ("task", "do", "Tasks that run in order."),
    ("task", "emit", "Publishes an event."),
    ("task", "fork", "Runs branches at the same time."),
    ("task", "listen", "Waits for events."),
    ("task", "raise", "Fails with an error."),
    ("task", "run", "Runs a command, a script, a container or another workflow."),
    ("task", "set", "Replaces the data with this value."),
    ("task", "switch", "Selects the next task by conditions."),
    ("task", "try", "Tasks whose errors `catch` handles or retries."),
    ("task", "catch", "Which errors are caught, how often the tasks are retried, and what runs then."),
    ("task", "wait", "Waits for a duration, such as 30s, 5 min or PT2H."),
    ("for", "each", "The name of the variable with the current item. The default is item, so $item."),
    ("for", "in", "An expression that returns the list."),
    ("for", "at", "The name of the variable with the position, from 0. The default is index."),
    ("retry-policy", "delay", "The pause before a retry, such as 5s."),
    ("retry-policy", "limit", "When the retries end, such as {attempt: {count: 3}}."),
    ("with-of-call-http", "method", "get, post, put, patch, delete or another method."),
    ("with-of-call-http", "endpoint", "The address, alone or as `uri` beside `authentication`."),
    ("with-of-call-http", "body", "A text is sent as it is, any other value as JSON."),
    ("with-of-call-approval", "title", "The question to the approvers."),
    ("with-of-call-approval", "show", "The data that the approvers see: names of input fields, or values by label."),
    ("with-of-call-approval", "notify", "The message to the approvers, or a list of messages."),
    ("with-of-call-approval", "by", "The names or groups of the approvers."),
    ("with-of-call-approval", "within", "Their time for the decision, such as 24h."),
    ("with-of-call-approval", "form", "The JSON Schema of the data that the approver enters."),
    ("with-of-call-approval", "escalate", "The approvers that are asked next, in order."),
    ("with-of-call-approval", "remind", "The interval of reminders."),
    ("with-of-call-llm-agent", "connection", "The name of a connection of the type llm."),
    ("with-of-call-llm-agent", "prompt", "The task for the model."),
    ("with-of-call-llm-agent", "tools", "The functions that the model may call."),
    ("with-of-call-llm-agent", "maxSteps", "The most calls of the model. The default is 10."),
    ("with-of-call-llm-agent", "maxTokens", "The most tokens of all calls together. The default is 100,000."),
    ("tool-of-agent", "function", "A name in `use.functions`."),
    ("tool-of-agent", "description", "Tells the model what the function does."),
    ("tool-of-agent", "approval", "Whether a person must approve each call: true, or the settings of the approval."),
    ("tool-of-agent", "repeatable", "Whether an equal call runs again after the first one has changed something."),
    ("tool-of-agent", "reportErrors", "Whether the model learns of a refusal, such as a 404. Otherwise that fails the agent."),
    ("with-of-call-log", "message", "The line for the job's log."),
];

/// `schema` with the help for the field `key` of the object `name`, if there is one.
pub(super) fn added(mut schema: Value, name: &str, key: &str) -> Value {
    if let Some((_, _, help)) = HELP.iter().find(|help| (help.0, help.1) == (name, key)) {
        schema["description"] = (*help).into();
    }
    schema
}

#[cfg(test)]
mod tests {
    use super::HELP;

    #[test]
    fn every_help_belongs_to_a_field() {
        let schema = crate::dsl::json_schema::workflow(Vec::new()).to_string();
        let is_missing = |help: &&(&str, &str, &str)| !schema.contains(&serde_json::Value::from(help.2).to_string());
        assert_eq!(HELP.iter().filter(is_missing).collect::<Vec<_>>(), Vec::<&(&str, &str, &str)>::new());
    }
}
