//! Finds a file that a workflow writes only to lose it. A relative path begins in the job's folder, which is deleted when the job
//! completes. That suits a file for a later task, but not a report for people, or a list that grows with each job.
//!
//! A node does not deploy such a workflow, and fails its jobs before their first task. For `validate` it is a warning, because
//! `fleetctl run` begins relative paths in the current folder.
//!
//! Each replay asks again, so a stricter rule needs a new version of the interpreter.

use serde_json::Value;

use crate::dsl::Workflow;
use crate::dsl::call::Call;
use crate::dsl::call::playbook::FUNCTIONS_SERVER;
use crate::dsl::call::tool::ToolCall;
use crate::dsl::reader::Reader;
use crate::dsl::run::RunTarget;
use crate::dsl::task::{Task, TaskKind};
use crate::problem::Severity;
use crate::source::Node;

const NEXT_STEP: &str =
    "to keep it, give it an absolute path in a folder that is named in `robot.folders` of the node's fleetd.yaml";

/// A call that writes to a relative path.
struct Write<'a> {
    task: &'a Task,
    path: &'a str,
    kind: WriteKind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum WriteKind {
    Replaces,
    Appends,
    /// `CREATE TABLE IF NOT EXISTS`, which expects the database of an earlier job.
    ContinuesDatabase,
}

/// Why `workflow` cannot run on a node, with the pointer of the first such task.
pub fn refusal(workflow: &Workflow) -> Option<String> {
    lost_writes(workflow).first().map(|write| format!("{}: {}", write.task.pointer, write.explanation()))
}

pub(super) fn check(root: &Node, workflow: &Workflow, reader: &mut Reader) {
    for write in lost_writes(workflow) {
        let position = root.at(&write.task.pointer).unwrap_or(root).position;
        let message = format!("only `fleetctl run` accepts this: {}", write.explanation());
        reader.note(write.task.pointer.clone(), position, Severity::Warning, message);
    }
}

fn lost_writes(workflow: &Workflow) -> Vec<Write<'_>> {
    let tasks = workflow.callable_tasks();
    let writes = tasks.iter().enumerate().filter_map(|(position, task)| Some((position, Write::of(task)?)));
    writes.filter(|(position, write)| !is_used(workflow, write, &tasks, *position)).map(|(_, write)| write).collect()
}

/// Whether another one of `tasks`, which are in the order of the file, can use what the one at `position` writes.
fn is_used(workflow: &Workflow, write: &Write<'_>, tasks: &[&Task], position: usize) -> bool {
    let text_of = |task: &Task| workflow.task_definition(&task.pointer).map(Value::to_string).unwrap_or_default();
    let is_reader = |task: &Task| {
        let is_same_kind = write.kind == WriteKind::ContinuesDatabase && is_sql(task);
        task.pointer != write.task.pointer && !is_same_kind && may_read_files(workflow, task)
    };
    if tasks.iter().any(|task| is_reader(task) && text_of(task).contains(write.fixed_name())) {
        return true;
    }

    // A function may be called before any task.
    let later = if write.task.pointer.starts_with("/do/") { &tasks[position + 1..] } else { tasks };
    let definition = workflow.task_definition(&write.task.pointer).unwrap_or(&Value::Null);
    let passes_path_on = ["export", "output"].iter().any(|stage| definition[*stage].to_string().contains(".path"))
        || later.first().is_some_and(|next| text_of(next).contains("${ .path"));
    match write.kind {
        WriteKind::Replaces => later.iter().any(|task| is_reader(task)),
        WriteKind::Appends => passes_path_on && later.iter().any(|task| is_reader(task)),
        WriteKind::ContinuesDatabase => false,
    }
}

fn is_sql(task: &Task) -> bool {
    matches!(&task.kind, TaskKind::Call(Call::Tool(call)) if call.server == "sql")
}

fn may_read_files(workflow: &Workflow, task: &Task) -> bool {
    if let Some(write) = Write::of(task) {
        return write.kind == WriteKind::ContinuesDatabase;
    }
    match &task.kind {
        TaskKind::Run(run) => !matches!(run.target, RunTarget::Workflow(_)),
        TaskKind::Call(Call::Tool(call)) if call.server == "browser" => call.tool == "upload",
        TaskKind::Call(Call::Tool(call)) => call.server != FUNCTIONS_SERVER,
        TaskKind::Call(Call::Http(_)) => workflow
            .task_definition(&task.pointer)
            .is_some_and(|definition| definition["metadata"]["fleet"].get("sendFile").is_some()),
        TaskKind::Call(Call::Mcp(_) | Call::Code(_) | Call::Function(_)) => true,
        _ => false,
    }
}

impl<'a> Write<'a> {
    fn of(task: &'a Task) -> Option<Self> {
        let TaskKind::Call(Call::Tool(call)) = &task.kind else { return None };
        let text = |name: &str| call.arguments.get(name).and_then(Value::as_str);
        let appends = call.arguments.get("append") == Some(&Value::Bool(true));
        let (path, kind) = match (call.server.as_str(), call.tool.as_str()) {
            ("files", "append") => (text("path")?, WriteKind::Appends),
            ("files", "writeCsv") | ("sheet", "write") if appends => (text("path")?, WriteKind::Appends),
            ("files", "write" | "writeCsv") | ("sheet", "write") => (text("path")?, WriteKind::Replaces),
            ("sql", "execute") if continues_database(call) => {
                (text("url")?.strip_prefix("sqlite:")?, WriteKind::ContinuesDatabase)
            }
            _ => return None,
        };

        // A colon belongs to a drive, an upload or `:memory:`, and an expression at the beginning may give an absolute path.
        let first = path.split(['/', '\\', '$']).next().unwrap_or_default();
        let is_relative = !first.is_empty() && !first.contains([':', '%']);
        is_relative.then_some(Self { task, path, kind })
    }

    /// The last part of the path that no expression changes.
    fn fixed_name(&self) -> &'a str {
        let fixed = self.path.split("${").next().unwrap_or_default();
        fixed.rsplit(['/', '\\']).find(|part| !part.is_empty()).unwrap_or_default()
    }

    fn explanation(&self) -> String {
        let otherwise = match self.kind {
            WriteKind::Replaces => "or store it with `files.keep`",
            WriteKind::Appends => "or, if only this job needs it, write its name in the task that uses it",
            WriteKind::ContinuesDatabase => "or, if only this job needs it, remove `IF NOT EXISTS`",
        };
        format!(
            "`{}` would be deleted with the job's folder when the job completes; {NEXT_STEP}, {otherwise}",
            self.path
        )
    }
}

fn continues_database(call: &ToolCall) -> bool {
    let sql = call.arguments.get("sql").and_then(Value::as_str).unwrap_or_default().to_ascii_lowercase();
    sql.split_whitespace().collect::<Vec<_>>().array_windows().any(|words| *words == ["table", "if", "not", "exists"])
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn refusal_of(tasks: &[Value]) -> Option<String> {
        let document = json!({"dsl": "1.0.3", "namespace": "a", "name": "b", "version": "1.0.0"});
        let tasks: Vec<Value> = tasks.iter().zip(["one", "two"]).map(|(task, name)| json!({name: task})).collect();
        let parsed = crate::parse(json!({"document": document, "do": tasks}).to_string().as_bytes()).unwrap();
        let has_warning = parsed.notes.iter().any(|note| note.message.contains("would be deleted"));

        let refusal = refusal(&parsed.workflow);
        assert_eq!(has_warning, refusal.is_some());
        refusal
    }

    #[test]
    fn file_is_refused_only_if_no_task_can_use_it() {
        let call = |tool: &str, with: Value| json!({"call": tool, "with": with});
        let append = |path: &str| call("sheet.write", json!({"path": path, "rows": [], "append": true}));
        let write = |path: &str| call("files.write", json!({"path": path, "content": "1"}));
        let sql = |url: &str, sql: &str| call("sql.execute", json!({"url": url, "sql": sql}));
        let archive = call("files.move", json!({"from": "${ .path }", "to": "/srv/archive/"}));
        let command = |text: &str| json!({"run": {"shell": {"command": text}}});

        for lost in [
            vec![write("report.txt")],
            vec![call("browser.open", json!({"url": "https://shop.example"})), write("out/${ .day }.txt")],
            vec![
                append("./ledger.xlsx"),
                call("files.move", json!({"from": "${ $context.path }", "to": "/srv/archive/"})),
            ],
            vec![call("sheet.read", json!({"path": "/srv/orders.xlsx"})), write("report.txt")],
            vec![append("ledger.xlsx"), append("ledger.xlsx")],
            vec![append("~/ledger.xlsx")],
            vec![sql("sqlite:paid.db", "CREATE TABLE\n IF NOT EXISTS paid (id)")],
        ] {
            assert!(refusal_of(&lost).is_some_and(|reason| reason.contains("`robot.folders`")), "{lost:?}");
        }
        for used in [
            vec![write("/srv/report.txt"), append("C:\\ledger.xlsx")],
            vec![write("${ .folder }/report.txt")],
            vec![write("report.txt"), archive.clone()],
            vec![append("ledger.xlsx"), archive],
            vec![
                write("ca.pem"),
                call("sql.query", json!({"url": "postgres://db/shop", "sql": "SELECT 1", "caFile": "ca.pem"})),
            ],
            vec![
                sql("sqlite:day.db", "create table if not exists a (id)"),
                call("files.keep", json!({"path": "day.db"})),
            ],
            vec![write("report.txt"), command("lp *")],
            vec![append("out/ledger.xlsx"), call("files.keep", json!({"path": "out/ledger.xlsx"}))],
            vec![append("rows/${ .day }.xlsx"), command("tar c rows")],
            vec![
                sql("sqlite:join.db", "CREATE TABLE a (id)"),
                sql("sqlite::memory:", "create table if not exists a (id)"),
            ],
        ] {
            assert_eq!(refusal_of(&used), None, "{used:?}");
        }
    }
}
