//! The examples of the manual, and the completeness of the manual and the tests.

use std::fs;
use std::path::Path;

use fleet_workflow::machine::event::Outcome;
use serde_json::json;

use crate::{driver, tools};

const DISCOUNTS: &str = include_str!("../../../../../docs/examples/casare/discounts.json");
const SALES_REPORT: &str = include_str!("../../../../../docs/examples/casare/sales-report.json");
const PRICE_CHECK: &str = include_str!("../../../../../docs/examples/casare/price-check.json");

#[test]
fn examples_have_no_warnings() {
    for file in [DISCOUNTS, SALES_REPORT, PRICE_CHECK] {
        assert_eq!(driver::warnings(file), Vec::<String>::new());
    }
}

#[test]
fn discounts_example_adds_up_its_orders() {
    assert_eq!(driver::run(DISCOUNTS, &json!({})).output()["total"], 355);
    assert_eq!(driver::run(DISCOUNTS, &json!({"limit": 1_000})).output()["total"], 380);
}

#[test]
fn sales_example_writes_a_report_or_logs_the_error() {
    let folder = tempfile::tempdir().expect("a folder");
    let input = json!({"folder": folder.path()});
    assert!(driver::run(SALES_REPORT, &input).log()[0].starts_with("error: No report (FileNotFoundError)"));
    fs::write(folder.path().join("sales.csv"), "\u{feff}shop;amount\r\nNorth;12.5\r\nSouth;30\r\n").expect("a file");
    assert_eq!(driver::run(SALES_REPORT, &input).log(), Vec::<&str>::new());
    let report = fs::read_to_string(folder.path().join("report-2023-11-14.txt")).expect("a report");
    assert_eq!(report, "2 sales, total 42.5\n");
}

#[test]
fn price_example_writes_one_cell_for_each_row() {
    let result = json!({"rows": [["lamp"], ["desk"]], "rowNumbers": [2, 4], "value": "9.50"});
    let (run, calls) = tools::serve(PRICE_CHECK, &Outcome::Ok(result));
    assert!(run.result.is_ok(), "{run:?}");
    let written: Vec<_> = calls.iter().filter(|call| call[0] == "sheet.write").map(|call| &call[1]["cells"]).collect();
    assert_eq!(json!(written), json!([{"B2": 9.5}, {"B4": 9.5}]));
}

fn sources(folder: &Path) -> String {
    let paths = fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path());
    paths.map(|path| if path.is_dir() { sources(&path) } else { fs::read_to_string(path).expect("a file") }).collect()
}

#[test]
fn every_node_type_has_a_test_and_is_in_the_manual() {
    let tests = sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests"));
    let manual = include_str!("../../../../../docs/guides/casare.md");
    let stems = fleet_import::casare_node_types().into_iter().map(|names| names[0].trim_end_matches("Node"));
    let is_covered = |stem: &&str| {
        let is_tested = [format!("\"{stem}Node\""), format!("[\"{stem}\""), format!("(\"{stem}\"")];
        is_tested.iter().any(|mention| tests.contains(mention)) && manual.contains(&format!("`{stem}`"))
    };
    assert_eq!(stems.filter(|stem| !is_covered(stem)).collect::<Vec<_>>(), Vec::<&str>::new());
}

/// The names of types that Fleet accepts although CasareRPA's registry does not list them.
const UNREGISTERED: &str = "DelayNode DeleteDirectoryNode EvaluateExpressionNode ForEachNode ForLoopNode GetCurrentUrlNode \
    GetPageSourceNode LogMessageNode ManualTriggerNode NavigateNode ParseJSONNode ReadJSONNode WhileLoopNode WriteJSONNode";

#[test]
fn manual_states_the_number_of_supported_types() {
    let names = fleet_import::casare_node_types().concat();
    let registered = names.iter().filter(|name| UNREGISTERED.split(' ').all(|other| other != **name)).count();
    let manual = include_str!("../../../../../docs/guides/casare.md");
    assert!(manual.contains(&format!("Fleet runs {registered} of the 468 node types")), "it runs {registered}");
}
