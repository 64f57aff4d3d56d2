//! The bytes of commands and rows about trees of jobs, and about deleted journals.

use fleet_model::command::Action;
use fleet_model::jobs::record::tree::{Tree, TreeCancellation, TreeMember};
use fleet_store::numbered::Numbered;

use crate::encoding::{check_commands, check_in};
use crate::test_site::job_id;

#[test]
fn tree_and_deletion_commands_keep_their_bytes() {
    let actions = vec![
        ("cancel-tree", Action::CancelTree { job: job_id(1), is_forced: true }),
        ("delete-journal", Action::DeleteJournal { job: job_id(1) }),
    ];
    check_commands(include_str!("fixtures/tree-commands.txt"), actions);
}

#[test]
fn tree_rows_keep_their_bytes() {
    let rows = include_str!("fixtures/tree-rows.txt");
    check_in(rows, "tree", &Numbered(Tree { unfinished: 2, peak: 3, is_cancelled: true }));
    check_in(rows, "member", &Numbered(TreeMember::new(job_id(1), 4, true)));
    check_in(rows, "cancellation", &Numbered(TreeCancellation { after: 5, is_forced: true }));
}
