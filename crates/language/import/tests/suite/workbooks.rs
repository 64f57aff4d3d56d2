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

#[test]
fn workbook_that_a_node_may_save_gets_every_write() {
    for condition in ["True", "False"] {
        let mut nodes = nodes(false, true);
        nodes["if"] = json!(["If", {"expression": condition}]);
        nodes["undo"] = json!(["ExcelClose", {"save": false}]);
        let edges = "open write read if.true close say, if.false undo say";
        let (run, found, others) = run(&nodes, edges);
        assert_eq!((run.log(), found.as_str(), others), (vec!["info: new"], "new", 0), "{run:?}");
        assert!(warnings(&nodes, edges).contains("`undo`: `save: false` undoes nothing"));
    }
}

#[test]
fn write_by_path_is_kept_and_both_settings_are_named() {
    let names = [
        ("workbook", "{{path}}"),
        ("file_path", "{{path}}"),
        ("workbook", "@{replace(path, 'book.xlsx', './book.xlsx')}"),
        ("workbook", "{{open.workbook}}{{nothing}}"),
    ];
    for (name, value) in names {
        for (saves, other) in [(true, "ExcelOpen"), (true, "Merge"), (false, "ExcelOpen"), (false, "Merge")] {
            let mut nodes = nodes(!saves, saves);
            nodes["write"][1][name] = value.into();
            nodes["other"] = json!([other, {"file_path": "other.xlsx"}]);
            nodes["undo"] = json!(["ExcelClose", {"save": false, "workbook": "{{open.workbook}}"}]);
            let edges =
                format!("other {CHAIN}, write.error undo, open.workbook>read.workbook, open.workbook>close.workbook");
            let (run, found, others) = run(&nodes, &edges);
            assert_eq!((run.log(), found.as_str(), others), (vec!["info: new"], "new", 0), "{nodes}: {run:?}");
            let warnings = warnings(&nodes, &edges);
            assert!(warnings.contains("`undo`: `save: false` undoes nothing"), "{nodes}: {warnings}");
            assert_eq!(warnings.contains("ignores `read_only`"), !saves, "{nodes}: {warnings}");
        }
    }
}

#[test]
fn write_without_a_name_is_kept_among_several_workbooks() {
    let mut nodes = nodes(true, false);
    nodes["other"] = json!(["ExcelOpen", {"file_path": "{{path}}", "read_only": true}]);
    let edges = format!("other {CHAIN}, open.workbook>close.workbook");
    assert_eq!(run(&nodes, &edges).1, "new");
    assert!(warnings(&nodes, &edges).contains("`open`: Fleet ignores `read_only`"));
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
fn missing_workbook_is_created_on_request() {
    for saves in [true, false] {
        let mut nodes = nodes(false, saves);
        nodes["open"][1] = json!({"file_path": "{{path}}.new", "create_if_missing": true});
        nodes["undo"] = json!(["ExcelClose", {"save": false}]);
        let edges = format!("{CHAIN}, write.error undo");
        let (run, _, others) = run(&nodes, &edges);
        assert_eq!((run.log(), others), (vec!["info: new"], 1), "{run:?}");
        assert!(warnings(&nodes, &edges).contains("`undo`: `save: false` undoes nothing"));
    }
}

#[test]
fn open_warns_that_a_write_creates_the_workbook() {
    let mut nodes = nodes(false, true);
    nodes["open"][1]["create_if_missing"] = false.into();
    assert!(warnings(&nodes, CHAIN).contains("`open`: the first write creates a missing workbook"));
    nodes["write"] = json!(["Merge"]);
    assert_eq!(warnings(&nodes, CHAIN), "");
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
fn close_nodes_warn_if_they_cannot_do_as_told() {
    assert_eq!(warnings(&nodes(true, false), CHAIN), "");
    assert!(warnings(&nodes(true, true), CHAIN).contains("`close`: it saves nothing, because `open` has `read_only"));
    let mut two = nodes(false, false);
    two["other"] = json!(["ExcelOpen", {"file_path": "b.xlsx"}]);
    let edges = format!("other {CHAIN}, open.workbook>write.workbook");
    assert!(warnings(&two, &edges).contains("`save: false` undoes nothing"));
}

#[test]
fn workbook_that_another_file_may_get_has_warnings() {
    for (sharer, link) in [
        (json!(["Subflow", {"subflow_id": "fill", "book": "{{open.workbook}}"}]), ""),
        (json!(["ExecuteWorkflow", {"subflow_id": "fill", "book": "{{book}}"}]), ""),
        (json!(["Subflow", {"subflow_id": "fill"}]), ", open.workbook>via.in, via.out>write.book"),
        (json!(["SubflowOutput", {"value": "{{book}}"}]), ""),
    ] {
        let mut nodes = nodes(true, false);
        nodes["keep"] = json!(["SetVariable", {"variable_name": "book", "value": "{{open.workbook}}"}]);
        (nodes["write"], nodes["via"]) = (sharer, json!(["Reroute"]));
        let warnings = warnings(&nodes, &format!("open keep write read close say{link}"));
        assert!(warnings.contains("ignores `read_only`") && warnings.contains("undoes nothing"), "{nodes} {warnings}");
    }
}
