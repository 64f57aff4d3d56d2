//! Saving and discarding the changes of CasareRPA's Excel nodes. The file tools are real; a workbook is one line of text.

use std::fs;

use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::{Value, json};

use crate::casare::graph;
use crate::driver::{self, Run};

/// As the tools of `sheet`, for a workbook that has only the cell A1.
fn sheet(effect: &Effect) -> Option<Outcome> {
    let Effect::Tool(request) = effect else { return None };
    let arguments = Some(request.arguments.public()).filter(|_| request.server == "sheet")?;
    let path = arguments["path"].as_str().expect("a path");
    if request.tool == "write" {
        fs::write(path, arguments["cells"]["A1"].as_str().expect("a text")).expect("a file");
    }
    Some(match fs::read_to_string(path) {
        Ok(text) => Outcome::Ok(json!({"rows": [[text]]})),
        Err(_) => Outcome::Err(ErrorObject::standard("runtime", 404, "Tool failed", "no workbook")),
    })
}

/// Runs a file in a folder with the workbook `{{path}}`. Returns its text afterwards, and the number of other entries.
fn run(nodes: &Value, edges: &str) -> (Run, String, usize) {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("book.xlsx");
    fs::write(&path, "old").expect("a file");
    let run = driver::run_with(&graph(nodes.clone(), edges).to_string(), &json!({"path": path}), &[], sheet);
    let others = fs::read_dir(folder.path()).expect("a folder").count() - 1;
    (run, fs::read_to_string(path).expect("a file"), others)
}

fn nodes(is_read_only: bool, saves: bool) -> Value {
    json!({
        "open": ["ExcelOpen", {"file_path": "{{path}}", "read_only": is_read_only}],
        "write": ["ExcelWriteCell", {"cell": "A1", "value": "new"}], "read": ["ExcelReadCell", {"cell": "A1"}],
        "close": ["ExcelClose", {"save": saves}], "say": ["Log", {"message": "{{read.value}}", "level": "info"}],
    })
}

const CHAIN: &str = "open write read close say";

#[test]
fn discarded_changes_are_read_but_leave_the_workbook() {
    let linked = format!("{CHAIN}, open.workbook>write.workbook, open.workbook>close.workbook");
    for (is_read_only, saves, text) in
        [(true, false, "old"), (false, false, "old"), (true, true, "old"), (false, true, "new")]
    {
        for (edges, workbook) in [(CHAIN, ""), (&linked, ""), (CHAIN, "{{path}}")] {
            let mut nodes = nodes(is_read_only, saves);
            nodes["write"][1]["workbook"] = workbook.into();
            let (run, found, others) = run(&nodes, edges);
            assert_eq!((run.log(), found.as_str(), others), (vec!["info: new"], text, 0), "{nodes} {edges}: {run:?}");
        }
    }
}

#[test]
fn only_the_close_node_that_runs_decides() {
    for (condition, text) in [("True", "new"), ("False", "old")] {
        let mut nodes = nodes(false, true);
        (nodes["if"], nodes["undo"]) =
            (json!(["If", {"expression": condition}]), json!(["ExcelClose", {"save": false}]));
        let (run, found, others) = run(&nodes, "open write read if.true close say, if.false undo say");
        assert_eq!((run.log(), found.as_str(), others), (vec!["info: new"], text, 0), "{run:?}");
    }
}

#[test]
fn workbook_can_be_open_for_reading_and_for_writing() {
    let mut nodes = nodes(true, true);
    nodes["again"] = json!(["ExcelOpen", {"file_path": "{{path}}"}]);
    nodes["keep"] = json!(["SetVariable", {"variable_name": "book", "value": "{{again.workbook}}"}]);
    nodes["write"][1]["workbook"] = "{{book}}".into();
    let (run, found, _) = run(&nodes, "open again keep write read close say, open.workbook>read.workbook");
    assert_eq!((run.log(), found.as_str()), (vec!["info: old"], "new"), "{run:?}");
}

#[test]
fn lost_draft_fails_the_job_and_spares_the_workbook() {
    let mut nodes = nodes(false, true);
    nodes["undo"] = json!(["ExcelClose", {"save": false}]);
    nodes["lose"] = json!(["DeleteFile", {"file_path": "{{open.workbook}}"}]);
    for edges in ["open lose write read close undo say", "open write read lose close undo say"] {
        let (run, found, _) = run(&nodes, edges);
        assert!(run.result.is_err() && found == "old", "{edges}: {found} {run:?}");
    }
}

#[test]
fn workbook_that_could_not_be_opened_can_be_closed() {
    let mut nodes = nodes(false, false);
    nodes["open"][1]["file_path"] = "{{path}}.missing".into();
    let (run, _, others) = run(&nodes, "open write read close, open.error close say");
    assert!(run.result.is_ok() && others == 0, "{run:?}");
}

#[test]
fn workbook_without_writes_is_not_copied() {
    let mut nodes = nodes(true, false);
    nodes["write"] = json!(["Merge"]);
    let (run, ..) = run(&nodes, CHAIN);
    assert_eq!((run.log(), run.effects.len()), (vec!["info: old"], 2));
}

#[test]
fn close_nodes_warn_if_they_cannot_do_as_told() {
    let warnings = |nodes: Value, edges: &str| {
        let mut file = graph(nodes, edges);
        file["variables"]["path"] = "a.xlsx".into();
        driver::warnings(&file.to_string()).join("\n")
    };
    assert_eq!(warnings(nodes(true, false), CHAIN), "");
    assert!(warnings(nodes(true, true), CHAIN).contains("`close`: it saves nothing, because `open` has `read_only"));
    let mut two = nodes(false, false);
    two["other"] = json!(["ExcelOpen", {"file_path": "b.xlsx"}]);
    assert!(warnings(two, &format!("other {CHAIN}")).contains("`save: false` undoes nothing"));
    let mut shared = nodes(true, false);
    shared["write"] = json!(["Subflow", {"subflow_id": "fill", "book": "{{open.workbook}}"}]);
    let warnings = warnings(shared, CHAIN);
    assert!(warnings.contains("ignores `read_only`") && warnings.contains("undoes nothing"), "{warnings}");
}
