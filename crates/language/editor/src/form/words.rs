//! The labels of fields, and their line of help.

/// The task's word in the palette (empty for all tasks), the field, its label and its help. Unless its label ends with `…`, a
/// field is always shown.
#[rustfmt::skip]
const FIELDS: &[(&str, &str, &str, &str)] = &[
    ("", "/if", "Run only if", "Otherwise the task is skipped, and passes its input on."),
    ("", "/timeout/after", "Time limit", "For example `30s` or `5 min`. After it, the task fails."),
    ("", "/timeout", "Time limit…", "The name of a limit in `use.timeouts`."),
    ("", "/then", "Continue with…", "The next task, unless it is the one below."),
    ("", "/input/from", "Change the input…", "An expression that gives the task another input."),
    ("", "/input/schema", "Schema of the input…", "The task fails if its input does not fit."),
    ("", "/output/as", "Change the output…", "An expression on the result. The next task receives its value."),
    ("", "/output/schema", "Schema of the output…", "The task fails if its output does not fit."),
    ("", "/export/as", "Remember for later tasks…", "The new `$context`, for example `$context + {id: .id}`."),
    ("", "/export/schema", "Schema of the context…", "The task fails if the new context does not fit."),
    ("", "/metadata", "Metadata…", "Your own notes, and Fleet's settings below `fleet`."),
    ("", "/call", "Kind of call…", "A protocol, a function or a tool."),
    ("", "/with", "Arguments", "The values that the call receives."),
    ("http", "/with/method", "Method", "`get` reads. The others change something."),
    ("http", "/with/endpoint", "URL", "The address, for example `https://example.com/orders/${ .id | @uri }`."),
    ("http", "/with/endpoint/uri", "URL", "The address."),
    ("http", "/with/body", "Body", "The values that are sent, as JSON."),
    ("http", "/with/headers", "Headers", "For a token, write `Bearer ${ $secrets.NAME }`."),
    ("http", "/with/query", "Query parameters…", "They are added to the URL."),
    ("http", "/with/output", "Result…", "`content` is the body. `response` also has the status and the headers."),
    ("http", "/with/connection", "Connection", "It has the server and the credential. The URL may then be a path."),
    ("http", "/with/redirect", "Follow redirects…", "Whether a status from 300 to 399 counts as a success."),
    ("approval", "/with/title", "Question", "What the person decides, for example `Pay ${ $item.amount }?`."),
    ("approval", "/with/description", "Details", "More text below the question."),
    ("approval", "/with/by", "Approvers", "Users or roles, such as `finance`. Without them, every approver may decide."),
    ("approval", "/with/within", "Decide within", "For example `24h`. After it, the approval expires and the task fails."),
    ("approval", "/with/form", "Ask for these fields…", "The values that the person enters."),
    ("approval", "/with/show", "Show these fields", "The data that the person needs for the decision."),
    ("approval", "/with/notify", "Notify by", "The messages to the approvers."),
    ("approval", "/with/notify/via", "Notify by", "The message has the question, the shown fields and a link."),
    ("approval", "/with/notify/connection", "Connection", ""),
    ("approval", "/with/notify/to", "Send to", "An address, a channel or a chat."),
    ("approval", "/with/notify/from", "From", "Without it, the sender is the user of the connection."),
    ("log", "/with/message", "Message", "The text for the job's log."),
    ("", "/for/in", "List", "The items, for example `.invoices`, or `.` if the input is the list."),
    ("", "/for/each", "Name of the item…", "The tasks inside read the current item as `$item`, or by this name."),
    ("", "/for/at", "Name of the position…", "The tasks inside read the position, from 0, as `$index`."),
    ("", "/metadata/fleet/collect", "Collect the results", "The next task then receives each item with its result. Inside the loop, `.` then begins as the item, so check the paths there."),
    ("", "/metadata/fleet/parallel", "Items at the same time…", "Without a number, the items take turns."),
    ("", "/while", "Repeat only while…", "Checked before each item."),
    ("", "/set", "Values", "They replace the data: the next task receives only these. To filter, sort or sum rows, add a task of the group Lists."),
    ("", "/wait", "Wait for", "For example `30s`, `5 min` or `2h`."),
    ("", "/fork/compete", "First branch wins", "If true, the other branches are cancelled when one completes."),
    ("", "/catch/errors", "Errors to catch…", "For example `with: {status: 503}`. Without it, all errors."),
    ("", "/catch/when", "Catch only if…", "A condition about `$error`."),
    ("", "/catch/exceptWhen", "Do not catch if…", "A condition about `$error`."),
    ("", "/catch/as", "Name of the error…", "The tasks that handle it read it as `$error`, or by this name."),
    ("", "/catch/retry", "Retry policy", "For example `{delay: 5s, limit: {attempt: {count: 3}}}`."),
    ("", "/catch/retry/delay", "Wait before a retry", "For example `5s`."),
    ("", "/catch/retry/limit/attempt/count", "Number of retries", "How often the tasks run again after an error."),
    ("", "/catch/retry/backoff/exponential", "Double each delay…", "`{}` turns it on."),
    ("", "/raise/error/title", "Title", "A short name of the problem."),
    ("", "/raise/error/detail", "Detail", "What happened in this case."),
    ("", "/raise/error/status", "Status", "A number as in HTTP: 400 for wrong data, 500 for a fault."),
    ("", "/raise/error/type", "Type", "An address that names this kind of error."),
    ("", "/emit/event/with/type", "Event type", "Listeners and schedules select events by it."),
    ("", "/emit/event/with/source", "Event source", "An address that names the sender."),
    ("", "/emit/event/with/data", "Event data", "The values that listeners receive."),
    ("", "/listen/to/one/with/type", "Event type", "The task waits for an event of this type."),
    ("", "/run/shell/command", "Command", "It runs on the robot, which must allow shell commands."),
    ("", "/run/shell/environment", "Environment", "Data for the command. `sh` reads a value as `\"$name\"`, with the quotes."),
    ("", "/run/script/environment", "Environment", "Data for the code, which reads `os.environ` or `process.env`."),
    ("", "/run/container/environment", "Environment", "Data for the command."),
    ("", "/run/script/language", "Language", "The robot must have it, and allow scripts."),
    ("", "/run/script/code", "Code", "What it prints is the result."),
    ("", "/run/container/image", "Image", "For example `alpine:3`."),
    ("", "/run/container/command", "Command", "It replaces the command of the image."),
    ("", "/run/workflow/namespace", "Namespace", "The first part of the other workflow's name."),
    ("", "/run/workflow/name", "Workflow", "It must be deployed."),
    ("", "/run/workflow/version", "Version", "A version, or `latest`."),
    ("", "/run/workflow/input", "Input of the workflow", "The values that its job receives."),
];

/// The end of a call, an argument, and the help that replaces the one from its schema.
#[rustfmt::skip]
const ARGUMENTS: &[(&str, &str, &str)] = &[
    ("mail.send", "html", "HTML, which suits tables. Mail programs show it in place of the text."),
    ("", "rows", "The columns of one row. For many rows, click into the first value, and insert a list “as a table”."),
    ("llm.extract", "prompt", "The text in which the model finds the fields."),
    ("llm.extract", "schema", "The next task receives them below `data`. A model may invent a required field that the text lacks."),
    ("llm.agent", "tools", "A list with `function` and `description`. Write the functions in the source, below `use.functions`."),
];

/// The help for an argument, if the designer has its own.
pub(super) fn of_argument(call: &str, name: &str) -> Option<&'static str> {
    ARGUMENTS.iter().find(|(end, argument, _)| call.ends_with(end) && *argument == name).map(|(.., help)| *help)
}

/// Where data belongs instead, if the field holds code. `call` is empty for other tasks.
pub(super) fn advice_for_data(call: &str, pointer: &str) -> Option<&'static str> {
    Some(match (call, pointer) {
        (_, "/with/sql") => "A value could run as SQL here. Write a placeholder, and add the value to “Parameters”.",
        ("browser.evaluate", "/with/script") => "A value could run as code here. Add it to “Argument”.",
        ("desktop.start", "/with/program") => "A value could start any program here. Add it to “Arguments”.",
        ("xml.query", "/with/xpath") => "A value could change the query here. Write $name, and add it to “Variables”.",
        (_, "/run/shell/command" | "/run/container/command" | "/run/script/code") => {
            "A value could run as code here. Add it to “Environment”."
        }
        _ => return None,
    })
}

/// Keys that only group others.
const GROUPS: [&str; 8] = ["with", "run", "for", "fork", "catch", "emit", "raise", "listen"];

/// The label and the help of a field, and whether it is always shown. `word` is the value of `call`, if any.
pub(super) fn of(word: &str, pointer: &str) -> (String, &'static str, bool) {
    match FIELDS.iter().find(|(of, field, ..)| *field == pointer && (of.is_empty() || *of == word)) {
        Some((_, _, label, help)) => (label.trim_end_matches('…').to_owned(), help, !label.ends_with('…')),
        None => (spelled(pointer), "", false),
    }
}

/// `Wait until` for `/with/waitUntil`.
fn spelled(pointer: &str) -> String {
    let keys: Vec<&str> = pointer.split('/').skip(1).collect();
    let keys = if keys.len() > 1 && GROUPS.contains(&keys[0]) { &keys[1..] } else { &keys[..] };
    let mut label = String::new();
    for letter in keys.join(" ").chars() {
        label.extend(letter.is_uppercase().then_some(' '));
        label.push(if label.is_empty() { letter.to_ascii_uppercase() } else { letter.to_ascii_lowercase() });
    }
    if ["Url", "Tls", "Css"].contains(&label.as_str()) { label.to_uppercase() } else { label }
}
