//! Refuses the invalid documents of the official conformance kit. `FLEET_CTK_DIR` is the folder of its feature files;
//! the documents are in `../../invalid` relative to it. `machine_suite` runs the scenarios.

use std::fs;
use std::path::Path;

#[test]
#[ignore = "needs FLEET_CTK_DIR"]
fn invalid_documents_of_the_kit_are_refused() {
    let folder = std::env::var_os("FLEET_CTK_DIR").expect("FLEET_CTK_DIR names the folder of the kit");
    let invalid = Path::new(&folder).join("../../invalid");
    let mut refused = 0;
    for entry in fs::read_dir(&invalid).unwrap_or_else(|error| panic!("cannot list {}: {error}", invalid.display())) {
        let path = entry.unwrap().path();
        let problems = fleet_workflow::parse(&fs::read(&path).unwrap()).expect_err("must be refused");
        println!("{}: {}", path.display(), problems[0]);
        refused += 1;
    }
    assert!(refused > 0, "no document in {}", invalid.display());
}
