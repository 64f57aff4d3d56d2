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

fn warnings(nodes: &Value, edges: &str) -> String {
    let mut file = graph(nodes.clone(), edges);
    file["variables"]["path"] = "a.xlsx".into();
    driver::warnings(&file.to_string()).join("\n")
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
        for (edges, workbook) in [(CHAIN, ""), (&linked, ""), (CHAIN, "{{open.workbook}}")] {
            let mut nodes = nodes(is_read_only, saves);
            nodes["write"][1]["workbook"] = workbook.into();
            let (run, found, others) = run(&nodes, edges);
            assert_eq!((run.log(), found.as_str(), others), (vec!["info: new"], text, 0), "{nodes} {edges}: {run:?}");
        }
    }
}

fn refusal(nodes: &Value, edges: &str) -> String {
    driver::refusal(&graph(nodes.clone(), edges).to_string()).join("\n")
}

#[test]
fn only_a_node_that_saves_changes_the_workbook() {
    for (condition, text) in [("True", "new"), ("False", "old")] {
        let mut nodes = nodes(false, true);
        nodes["if"] = json!(["If", {"expression": condition}]);
        nodes["undo"] = json!(["ExcelClose", {"save": false}]);
        let edges = "open write read if.true close say, if.false undo say";
        let (run, found, others) = run(&nodes, edges);
        assert_eq!((run.log(), found.as_str(), others), (vec!["info: new"], text, 0), "{run:?}");
        assert_eq!(warnings(&nodes, edges), "");
    }
}

#[test]
fn draft_does_not_replace_a_workbook_that_has_changed() {
    let mut nodes = nodes(false, true);
    nodes["other"] = json!(["WriteFile", {"file_path": "{{path}}", "content": "theirs"}]);
    nodes["if"] = json!(["If", {"expression": "True"}]);
    nodes["undo"] = json!(["ExcelClose", {"save": false}]);
    let (run, found, others) = run(&nodes, "open write read other if.true close say, if.false undo say");
    assert_eq!((found.as_str(), others), ("theirs", 1), "{run:?}");
    assert!(format!("{:?}", run.result).contains("has changed since it was opened"), "{run:?}");
}

#[test]
fn write_by_path_that_may_be_discarded_is_refused() {
    for (name, value) in
        [("workbook", "{{path}}"), ("file_path", "{{path}}"), ("workbook", "{{open.workbook}}{{nothing}}")]
    {
        for (is_read_only, saves, problem) in [(true, true, "`open`: writes"), (false, false, "`close`: writes")] {
            let mut nodes = nodes(is_read_only, saves);
            nodes["write"][1][name] = value.into();
            assert!(refusal(&nodes, CHAIN).contains(problem), "{nodes}");
        }
    }
}

#[test]
fn unnamed_workbook_among_several_is_refused() {
    let mut nodes = nodes(false, false);
    nodes["other"] = json!(["ExcelOpen", {"file_path": "b.xlsx"}]);
    for link in ["open.workbook>close.workbook", "open.workbook>write.workbook"] {
        assert!(refusal(&nodes, &format!("other {CHAIN}, {link}")).contains("despite `save: false`"));
    }
}

#[test]
fn discarded_draft_spares_the_writes_of_another_handle() {
    let mut nodes = nodes(true, false);
    nodes["again"] = json!(["ExcelOpen", {"file_path": "{{path}}"}]);
    nodes["keep"] = json!(["ExcelWriteCell", {"cell": "A1", "value": "kept", "workbook": "{{again.workbook}}"}]);
    for node in ["write", "read", "close"] {
        nodes[node][1]["workbook"] = "{{open.workbook}}".into();
    }
    let (run, found, others) = run(&nodes, "open again keep write read close say");
    assert_eq!((run.log(), found.as_str(), others), (vec!["info: new"], "kept", 0), "{run:?}");
}

#[test]
fn missing_workbook_is_created_only_on_request() {
    for creates in [true, false] {
        let mut nodes = nodes(false, true);
        nodes["open"][1] = json!({"file_path": "{{path}}.new", "create_if_missing": creates});
        let (run, _, others) = run(&nodes, CHAIN);
        assert_eq!((run.result.is_ok(), others), (creates, usize::from(creates)), "{run:?}");
    }

    let mut nodes = nodes(false, false);
    nodes["open"][1]["create_if_missing"] = true.into();
    assert!(refusal(&nodes, CHAIN).contains("remove `create_if_missing`"));
}

#[test]
fn lost_draft_fails_the_job_and_spares_the_workbook() {
    let mut nodes = nodes(false, false);
    nodes["lose"] = json!(["DeleteFile", {"file_path": "{{open.workbook}}"}]);
    for edges in ["open lose write read close say", "open close write read lose say"] {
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
fn subflow_that_gets_only_values_needs_no_draft() {
    let mut nodes = nodes(true, false);
    nodes["write"] = json!(["Subflow", {"subflow_id": "book", "value": "{{read.value}}"}]);
    assert!(!warnings(&nodes, "open read write close say").contains("`close`"));
}

#[test]
fn workbook_that_another_file_may_get_is_refused() {
    for (sharer, link) in [
        (json!(["Subflow", {"subflow_id": "fill", "book": "{{open.workbook}}"}]), ""),
        (json!(["ExecuteWorkflow", {"subflow_id": "fill", "book": "{{book}}"}]), ""),
        (json!(["Subflow", {"subflow_id": "fill"}]), ", open.workbook>via.in, via.out>write.book"),
        (json!(["SubflowOutput", {"value": "{{book}}"}]), ""),
    ] {
        let mut nodes = nodes(true, false);
        nodes["keep"] = json!(["SetVariable", {"variable_name": "book", "value": "{{open.workbook}}"}]);
        (nodes["write"], nodes["via"]) = (sharer, json!(["Reroute"]));
        let problems = refusal(&nodes, &format!("open keep write read close say{link}"));
        assert!(problems.contains("despite `read_only`") && problems.contains("despite `save: false`"), "{nodes}");
    }
}
