//! Tests of excerpts, between two stores.

use std::collections::BTreeSet;

use fleet_core::{GroupId, JobId, Timestamp};
use fleet_journal::lifecycle::TaskMilestone;
use fleet_model::events::tables::LISTENERS;
use fleet_model::jobs::tables::LEFT_ALONE;
use fleet_model::schedules::tables::FOLLOWING_SCHEDULES;
use fleet_model::tables::LAYOUTS;
use fleet_model::{events, jobs};
use fleet_store::{Error, ExcerptMark, ExcerptUpdate, StateRead, Store};

const GROUP: GroupId = GroupId::from_bytes([7; 16]);
const JOB: JobId = JobId::from_bytes([1; 16]);

fn mark(index: u64) -> ExcerptMark {
    ExcerptMark { index, voter_sets: Vec::new(), learners: BTreeSet::new() }
}

/// A whole state at the index 5, with 100 rows of one table of the excerpt.
fn whole() -> Store {
    let store = Store::in_memory().unwrap();
    let filled = store.apply(GROUP, |state| {
        for number in 0..100 {
            state.put(&FOLLOWING_SCHEDULES, &format!("{number:02}"), &())?;
        }
        state.put(&LEFT_ALONE, &JOB, &())?;
        state.put(&LISTENERS, &("order".to_owned(), 0, JOB), &())?;
        state.put(&LISTENERS, &(TaskMilestone::ALL[0].type_name(), 0, JOB), &())?;
        state.put_applied(&[5])
    });
    filled.wait().unwrap();
    store
}

/// Returns the number of rows that it has sent.
fn send_excerpt(from: &Store, to: &Store, index: u64) -> usize {
    let reader = from.reader(GROUP).unwrap();
    let mut after = None;
    let mut count = 0;
    loop {
        let chunk = reader.excerpt_chunk(&LAYOUTS, after.as_deref(), 10).unwrap();
        let Some((last, _)) = chunk.rows.last() else { break };
        after = Some(last.clone());
        count += chunk.rows.len();
        to.spool(GROUP, chunk).wait().unwrap();
    }
    to.install_excerpt(GROUP, mark(index), |applied| Ok(Some(applied[0].into()))).wait().unwrap();
    count
}

fn names(store: &Store) -> Vec<(String, ())> {
    store.reader(GROUP).unwrap().scan(&FOLLOWING_SCHEDULES, &(), None, usize::MAX).unwrap()
}

#[test]
fn excerpt_refuses_queries_about_jobs() {
    let leader = whole();
    let node = whole();
    assert_eq!(send_excerpt(&leader, &node, 5), 101);

    let reader = node.reader(GROUP).unwrap();
    assert_eq!(names(&node), names(&leader));
    assert!(events::wants_tasks(&reader, Timestamp(1)).unwrap());
    assert_eq!(reader.applied().unwrap(), Some(vec![5]));
    assert!(matches!(jobs::job(&reader, JOB), Err(Error::NoCopy)));
    assert!(matches!(reader.scan(&LISTENERS, &(), None, 9), Err(Error::NoCopy)));
    assert!(matches!(reader.chunk(None, 9), Err(Error::NoCopy)), "it must not become a snapshot or a backup");
}

#[test]
fn late_excerpt_does_not_replace_a_newer_copy() {
    let node = whole();
    send_excerpt(&whole(), &node, 4);
    assert_eq!(node.reader(GROUP).unwrap().get(&LEFT_ALONE, &JOB).unwrap(), Some(()));
}

#[test]
fn update_applies_only_to_the_excerpt_that_it_fits() {
    let leader = whole();
    let node = Store::in_memory().unwrap();
    send_excerpt(&leader, &node, 5);
    let before = names(&node);

    let changed = leader.apply(GROUP, |state| {
        state.put(&FOLLOWING_SCHEDULES, &"new".to_owned(), &())?;
        state.remove(&FOLLOWING_SCHEDULES, &"01".to_owned())?;
        state.take(&FOLLOWING_SCHEDULES, &"02".to_owned())?;
        state.remove(&LEFT_ALONE, &JOB)?;
        Ok(state.take_excerpt_changes())
    });
    let keys = changed.wait().unwrap();
    assert_eq!(keys.len(), 3);
    let rows = leader.reader(GROUP).unwrap().changed_rows(&LAYOUTS, keys, 1_000).unwrap().unwrap();
    let after_update = |since, index| {
        node.update_excerpt(GROUP, ExcerptUpdate { since, mark: mark(index), rows: rows.clone() }).wait().unwrap();
        names(&node)
    };

    assert_eq!(after_update(6, 9), before, "the changes of one entry are missing");
    assert_eq!(after_update(1, 4), before, "it is older");
    assert_eq!(after_update(5, 9), names(&leader));
}
