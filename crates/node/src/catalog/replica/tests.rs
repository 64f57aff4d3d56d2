//! Property tests of the merge: replicas converge despite any order, loss and repetition of messages, also after disks
//! were wiped or restored. Deletions persist. Clocks only order concurrent writes.

use std::collections::BTreeMap;

use fleet_core::limits::{
    CATALOG_BYTES_MAX, CATALOG_CLOCK_AHEAD_MAX, CATALOG_DELETION_RETENTION, CATALOG_DELETIONS_MAX, CATALOG_ENTRIES_MAX,
};
use fleet_core::{ErrorKind, NodeId, SiteName, Timestamp, WorkflowName};
use fleet_store::{CatalogContent, CatalogEntry, CatalogKey, CatalogStamp, CatalogTime, SignedBy};
use proptest::prelude::{Strategy, prop, prop_assert_eq, proptest};

use super::super::exchange::{DeferredRows, SyncRun, answer_compare, answer_exchange, compare};
use super::super::message::{Answer, Request};
use super::super::row;
use super::super::row::Row;
use super::{EntryId, Replica};

const NOON: Timestamp = Timestamp(1_800_000_000_000);

fn node(number: u8) -> NodeId {
    NodeId::from_bytes([number; 16])
}

fn name(number: u8) -> WorkflowName {
    WorkflowName { namespace: "n".to_owned(), name: format!("w{number}"), version: "1.0.0".to_owned() }
}

fn file(text: &str) -> CatalogContent {
    row::workflow(text.as_bytes()).unwrap()
}

/// A replica with complete entries, like a store.
#[derive(Clone, Debug)]
struct Copy {
    replica: Replica,
    entries: BTreeMap<CatalogKey, CatalogEntry>,
    clock: Timestamp,
    deferred: BTreeMap<EntryId, Timestamp>,
}

impl Copy {
    fn new(number: u8) -> Self {
        let replica = Replica::new(node(number));
        Self { replica, entries: BTreeMap::new(), clock: NOON, deferred: BTreeMap::new() }
    }

    fn apply(&mut self, change: fleet_store::CatalogChange) {
        self.replica.apply(&change).unwrap();
        self.entries.extend(change.put);
        change.remove.iter().for_each(|key| drop(self.entries.remove(key)));
    }

    fn deploy(&mut self, number: u8, text: &str) -> Result<(), ErrorKind> {
        let planned = self.replica.plan_deploy(vec![(name(number), file(text))], self.clock);
        planned.map(|change| self.apply(change)).map_err(|error| error.kind)
    }

    fn delete(&mut self, number: u8) -> Result<(), ErrorKind> {
        let planned = self.replica.plan_delete(&name(number), self.clock);
        planned.map(|change| self.apply(change)).map_err(|error| error.kind)
    }

    fn merge(&mut self, rows: Vec<Row>) -> super::Merge {
        let mut merge = self.replica.plan_merge(rows, self.clock).unwrap();
        self.apply(std::mem::take(&mut merge.change));
        self.deferred.extend(merge.deferred.iter().copied());
        merge
    }

    fn deferred(&self) -> DeferredRows {
        self.deferred.iter().filter(|(_, until)| self.clock < **until).map(|(exact, _)| *exact).collect()
    }

    fn rows(&self) -> Vec<Row> {
        self.entries.iter().map(|(key, entry)| (key.clone(), entry.clone())).collect()
    }

    /// The deployed files.
    fn files(&self) -> BTreeMap<CatalogKey, CatalogContent> {
        let files = self.entries.iter().filter(|(_, entry)| matches!(entry.content, CatalogContent::Workflow { .. }));
        files.map(|(key, entry)| (key.clone(), entry.content.clone())).collect()
    }

    fn forget(&mut self) {
        let change = self.replica.plan_removal(self.clock);
        self.apply(change);
    }

    fn answer(&mut self, request: Request) -> Answer {
        match request {
            Request::Compare { root, bits } => answer_compare(&self.replica, root, bits),
            Request::Exchange(mut exchange) => {
                self.merge(std::mem::take(&mut exchange.rows));
                let (entries, deferred) = (&self.entries, self.deferred());
                answer_exchange(&self.replica, &exchange, &deferred, &|key| Ok(entries.get(key).cloned())).unwrap()
            }
            Request::Offer(rows) => {
                self.merge(rows);
                Answer::Taken
            }
        }
    }
}

/// Cost of syncing two replicas.
#[derive(Debug, Default)]
struct Cost {
    questions: usize,
    bytes: usize,
    largest: usize,
}

impl Cost {
    fn add(&mut self, message: &impl serde::Serialize) {
        let bytes = super::super::message::encode(message).unwrap().as_slice().len();
        self.bytes += bytes;
        self.largest = self.largest.max(bytes);
    }
}

/// Syncs `one` and `other` with at most `questions_max` requests.
fn sync(one: &mut Copy, other: &mut Copy, room_bytes: usize, questions_max: usize) -> Cost {
    let mut cost = Cost::default();
    let mut put = |cost: &mut Cost, request: Request| {
        cost.questions += 1;
        cost.add(&request);
        let answer = other.answer(request);
        cost.add(&answer);
        answer
    };
    for _ in 0..2 {
        let question = compare(&one.replica);
        match put(&mut cost, question) {
            Answer::Same => return cost,
            Answer::Differ { bits, sums } => {
                let mut run = SyncRun::begin(&one.replica, bits, &sums, room_bytes, &one.deferred()).unwrap();
                while cost.questions < questions_max {
                    let entries = &one.entries;
                    let question = run.next_request(&one.replica, &|key| Ok(entries.get(key).cloned())).unwrap();
                    let Some(question) = question else { break };
                    let Answer::Rows { rows, done, wanted } = put(&mut cost, question) else { unreachable!() };
                    run.handle_response(rows.len(), done, wanted).unwrap();
                    run.merged(&one.merge(rows));
                }
            }
            other => panic!("{other:?}"),
        }
    }
    cost
}

/// Compares all replicas with each other.
fn settle(copies: &mut [Copy]) {
    for _ in 0..2 {
        for one in 0..copies.len() {
            for other in 0..copies.len() {
                if one != other {
                    let mut mine = copies[one].clone();
                    sync(&mut mine, &mut copies[other], 4_096, usize::MAX);
                    copies[one] = mine;
                }
            }
            copies[one].forget();
        }
    }
}

fn entry() -> impl Strategy<Value = Row> {
    let stamp = (0_u64..3, 0_u64..3, 0_u32..2, 1_u8..4);
    (0_u8..3, stamp, prop::option::of(0_u8..3)).prop_map(|(key, (corrections, at, count, who), text)| {
        let content = match text {
            Some(text) => file(&text.to_string()),
            None => CatalogContent::Deleted { digest: fleet_core::Digest::of(b"x") },
        };
        let time = CatalogTime { at: Timestamp(NOON.0 + at), count };
        let stamp = CatalogStamp { corrections, time, node: node(who) };
        (CatalogKey::Workflow(name(key)), CatalogEntry { stamp, content, signed_by: SignedBy::Nobody })
    })
}

/// A step of a random history.
#[derive(Clone, Debug)]
enum Step {
    Deploy(usize, u8),
    Delete(usize, u8),
    /// A sync that may end after some requests.
    Sync(usize, usize, usize),
    /// Sends the current entries of one replica to another, immediately and possibly again much later.
    Tell(usize, usize),
    /// Saves the disk for a later restore.
    Keep(usize),
    PutBack(usize),
    Wipe(usize),
    /// Sends all earlier messages again.
    Repeat(usize),
    SetClock(usize, i64),
}

fn step() -> impl Strategy<Value = Step> {
    let who = 0_usize..4;
    prop::strategy::Union::new_weighted(vec![
        (3, (who.clone(), 0_u8..4).prop_map(|(who, key)| Step::Deploy(who, key)).boxed()),
        (3, (who.clone(), 0_u8..4).prop_map(|(who, key)| Step::Delete(who, key)).boxed()),
        (
            6,
            (who.clone(), who.clone(), prop::option::of(1_usize..4))
                .prop_map(|(one, other, cut)| Step::Sync(one, other, cut.unwrap_or(usize::MAX)))
                .boxed(),
        ),
        (4, (who.clone(), who.clone()).prop_map(|(one, other)| Step::Tell(one, other)).boxed()),
        (1, who.clone().prop_map(Step::Keep).boxed()),
        (1, who.clone().prop_map(Step::PutBack).boxed()),
        (1, who.clone().prop_map(Step::Wipe).boxed()),
        (1, who.clone().prop_map(Step::Repeat).boxed()),
        (1, (who, -300_000_i64..300_000).prop_map(|(who, ms)| Step::SetClock(who, ms)).boxed()),
    ])
}

proptest! {
    #[test]
    fn merge_is_commutative_associative_and_idempotent(
        rows in prop::collection::vec(entry(), 0..12),
        turned in 0_usize..12,
        cut in 0_usize..12,
    ) {
        let mut straight = Copy::new(9);
        straight.merge(rows.clone());
        let mut other = Copy::new(8);
        let mut order = rows.to_vec();
        let length = order.len().max(1);
        order.rotate_left(turned % length);
        order.reverse();
        let (first, second) = order.split_at(cut.min(order.len()));
        other.merge(second.to_vec());
        other.merge(first.to_vec());
        other.merge(second.to_vec());
        prop_assert_eq!(&straight.entries, &other.entries);
        prop_assert_eq!(straight.replica.sums(), other.replica.sums());
        // A third replica that merges both in parts gets the same result.
        let mut third = Copy::new(7);
        third.merge(other.rows());
        third.merge(straight.rows());
        prop_assert_eq!(&third.entries, &straight.entries);
    }

    #[test]
    fn replicas_converge_to_the_latest_entries(
        steps in prop::collection::vec(step(), 0..60),
    ) {
        let mut copies: Vec<Copy> = (1..=4).map(Copy::new).collect();
        let mut kept = copies.clone();
        let (mut told, mut nodes): (Vec<Vec<Row>>, u8) = (Vec::new(), 4);
        for step in steps {
            match step {
                // A version never changes, so its text is determined by key and member.
                Step::Deploy(who, key) => drop(copies[who].deploy(key, &format!("{key} of {who}"))),
                Step::Delete(who, key) => drop(copies[who].delete(key)),
                Step::Sync(one, other, questions) if one != other => {
                    let mut mine = copies[one].clone();
                    sync(&mut mine, &mut copies[other], 600, questions);
                    copies[one] = mine;
                }
                Step::Tell(one, other) => {
                    let rows = copies[one].rows();
                    copies[other].merge(rows.clone());
                    told.push(rows);
                }
                Step::Keep(who) => kept[who] = copies[who].clone(),
                Step::PutBack(who) => copies[who] = kept[who].clone(),
                Step::Wipe(who) => {
                    nodes += 1;
                    copies[who] = Copy::new(nodes);
                }
                Step::Repeat(who) => told.clone().into_iter().for_each(|rows| drop(copies[who].merge(rows))),
                Step::SetClock(who, ms) => copies[who].clock = Timestamp(NOON.0.saturating_add_signed(ms)),
                Step::Sync(..) => {}
            }
        }
        copies.iter_mut().for_each(|copy| copy.clock = Timestamp(NOON.0 + 3_600_000));
        let mut latest = Copy { clock: Timestamp(NOON.0 + 3_600_000), ..Copy::new(0) };
        copies.iter().for_each(|copy| drop(latest.merge(copy.rows())));
        settle(&mut copies);
        for copy in &copies {
            prop_assert_eq!(&copy.entries, &latest.entries, "replicas must agree on the latest entries");
        }
        // A deleted entry does not return, regardless of messages still in transit.
        told.clone().into_iter().for_each(|rows| drop(copies[0].merge(rows)));
        for key in 0..4 {
            let _ = copies[0].delete(key);
        }
        settle(&mut copies);
        for copy in &mut copies {
            told.clone().into_iter().for_each(|rows| drop(copy.merge(rows)));
            prop_assert_eq!(copy.files().len(), 0, "a deleted workflow came back");
        }
    }
}

#[test]
fn deletion_reaches_a_node_away_for_years_then_expires() {
    let mut copies: Vec<Copy> = (1..=3).map(Copy::new).collect();
    copies[0].deploy(1, "old").unwrap();
    settle(&mut copies);
    let mut away = copies.pop().unwrap();
    copies[1].delete(1).unwrap();
    settle(&mut copies);
    let years = NOON.saturating_add(CATALOG_DELETION_RETENTION);
    copies.iter_mut().for_each(|copy| copy.clock = years);
    away.clock = years;
    away.deploy(2, "written while away").unwrap();
    copies.push(away);
    settle(&mut copies);
    for copy in &copies {
        let files: Vec<_> = copy.files().into_keys().collect();
        assert_eq!((files, copy.replica.deletions()), (vec![CatalogKey::Workflow(name(2))], 1));
    }
    // The retention does not end everywhere at once. A replica that removed the deletion rejects it, and it is not sent
    // repeatedly.
    copies[0].clock = years.saturating_add(std::time::Duration::from_millis(1));
    copies[0].forget();
    assert_eq!((copies[0].replica.deletions(), copies[1].replica.deletions()), (0, 1));
    let (mut ahead, mut behind) = (copies[0].clone(), copies[1].clone());
    sync(&mut ahead, &mut behind, 4_096, usize::MAX);
    let cost = sync(&mut ahead, &mut behind, 4_096, usize::MAX);
    assert_eq!((ahead.replica.deletions(), behind.replica.deletions()), (0, 1));
    assert!(cost.bytes < 500, "{cost:?}");
    behind.clock = ahead.clock;
    behind.forget();
    assert_eq!(behind.entries, ahead.entries);
    // The name can be reused, also for another file.
    ahead.deploy(1, "new").unwrap();
    assert_eq!(ahead.files().len(), 2);
}

#[test]
fn entries_survive_a_restored_disk() {
    let [mut put_back, mut other, mut third] = [1, 2, 3].map(Copy::new);
    put_back.deploy(1, "first").unwrap();
    let earlier = put_back.clone();
    put_back.deploy(2, "lost").unwrap();
    sync(&mut third, &mut put_back, 4_096, usize::MAX);
    // It repeats its earlier writes, and they are still distinguishable.
    put_back = earlier;
    other.deploy(3, "same").unwrap();
    put_back.clock = Timestamp(NOON.0 + 1);
    put_back.deploy(3, "same").unwrap();
    sync(&mut other, &mut put_back, 4_096, usize::MAX);
    let mut copies = [put_back, other, third];
    settle(&mut copies);
    for copy in &copies {
        assert_eq!(copy.files().len(), 3, "all replicas have all entries, including its lost write");
        assert_eq!(copy.entries, copies[0].entries);
    }
}

#[test]
fn removed_node_does_not_block_the_others() {
    let mut copies: Vec<Copy> = (1..=3).map(Copy::new).collect();
    copies[2].deploy(1, "x").unwrap();
    settle(&mut copies);
    let mut removed = copies.pop().unwrap();
    removed.deploy(2, "unsent").unwrap();
    removed.delete(1).unwrap();
    let told = removed.rows().into_iter().filter(|(key, _)| *key == CatalogKey::Workflow(name(1))).collect();
    copies[0].merge(told);
    settle(&mut copies);
    assert!(copies.iter().all(|copy| copy.files().is_empty()));
}

/// `count` rows of `content`, written by another node.
fn filler(count: usize, content: &CatalogContent) -> Vec<Row> {
    let other = Copy::new(2);
    let row = |number: usize| {
        let key = match content {
            CatalogContent::Revocation => CatalogKey::RevokedSerial(SiteName::default(), None, number.to_string()),
            _ => CatalogKey::Workflow(WorkflowName { name: number.to_string(), ..name(0) }),
        };
        other.replica.row(key, content.clone(), SignedBy::Nobody, Timestamp(NOON.0 + number as u64 / 1_000))
    };
    (0..count).map(row).collect()
}

#[test]
fn full_catalog_rejects_new_entries_but_not_revocations() {
    const LIMIT: usize = CATALOG_ENTRIES_MAX + CATALOG_ENTRIES_MAX / 8;
    let mut copy = Copy::new(1);
    copy.merge(filler(CATALOG_ENTRIES_MAX, &file("x")));
    assert_eq!(copy.deploy(1, "x"), Err(ErrorKind::ResourceExhausted));
    let mut late = Copy::new(3);
    late.deploy(1, "x").unwrap();
    assert_eq!(copy.merge(late.rows()).no_room, 0, "other replicas accepted it before the limit");
    assert_eq!(copy.merge(filler(LIMIT, &file("x"))).no_room, 1);
    assert_eq!(copy.merge(filler(10, &CatalogContent::Revocation)).no_room, 0, "revocations always have space");
    late.deploy(2, "y").unwrap();
    assert_eq!(copy.merge(late.rows()).no_room, 1);
    copy.delete(1).unwrap();
    assert_eq!(copy.merge(late.rows()).no_room, 0, "deletions free space");
}

#[test]
fn revocations_do_not_count_towards_the_limit() {
    let mut copy = Copy::new(1);
    copy.merge(filler(CATALOG_ENTRIES_MAX, &CatalogContent::Revocation));
    assert_eq!((copy.replica.len(), copy.deploy(1, "x")), (CATALOG_ENTRIES_MAX, Ok(())));
}

#[test]
fn replacement_by_a_larger_file_needs_space() {
    let [mut full, mut other] = [1, 2].map(Copy::new);
    full.deploy(1, "x").unwrap();
    other.clock = Timestamp(NOON.0 + 1);
    other.deploy(1, &definition(1)).unwrap();
    let others_bytes = CATALOG_BYTES_MAX + CATALOG_BYTES_MAX / 8 - full.replica.size.bytes;
    full.replica.size.bytes += others_bytes;
    assert_eq!(full.merge(other.rows()).no_room, 1);
    assert_eq!(other.merge(full.rows()).newer_here.len(), 1);
    // After a deletion frees space, the row is accepted and the replicas agree.
    full.replica.size.bytes -= others_bytes;
    full.merge(other.rows());
    assert_eq!(full.entries, other.entries);
    // A row that does not increase the size is accepted by a full replica.
    full.replica.size.bytes += 2 * CATALOG_BYTES_MAX;
    other.delete(1).unwrap();
    assert_eq!(full.merge(other.rows()).rejected, []);
    assert!(full.files().is_empty());
}

#[test]
fn oversized_entries_and_surplus_deletions_are_rejected() {
    let deleted = CatalogContent::Deleted { digest: fleet_core::Digest::of(b"x") };
    let mut copy = Copy::new(1);
    for content in [&deleted, &CatalogContent::Revocation] {
        let mut padded = filler(1, content);
        padded[0].1.signed_by = SignedBy::Root(vec![0; 4_096].into());
        assert_eq!(copy.merge(padded).no_room, 1, "{content:?}");
    }
    assert_eq!(copy.merge(filler(2 * CATALOG_DELETIONS_MAX + 10, &deleted)).no_room, 10);
    assert_eq!(copy.replica.deletions(), 2 * CATALOG_DELETIONS_MAX);
}

#[test]
fn deletion_stamped_1970_is_kept() {
    let mut copies = [1, 2, 3].map(Copy::new);
    copies[0].deploy(1, "x").unwrap();
    settle(&mut copies);
    copies[1].clock = Timestamp(60_000);
    copies[1].delete(1).unwrap();
    copies[1].clock = NOON;
    copies[1].forget();
    settle(&mut copies);
    for copy in &copies {
        assert_eq!((copy.files().len(), copy.replica.deletions()), (0, 1));
    }
    // It sorts before expired deletions and must not protect them.
    copies[0].deploy(2, "y").unwrap();
    copies[0].delete(2).unwrap();
    copies[0].clock = NOON.saturating_add(CATALOG_DELETION_RETENTION + std::time::Duration::from_secs(1));
    copies[0].forget();
    assert_eq!(copies[0].entries.keys().cloned().collect::<Vec<_>>(), [CatalogKey::Workflow(name(1))]);
}

#[test]
fn surplus_deletions_are_removed_oldest_first() {
    let deletions =
        filler(CATALOG_DELETIONS_MAX + 1_000, &CatalogContent::Deleted { digest: fleet_core::Digest::of(b"x") });
    let [mut one, mut other] = [1, 3].map(Copy::new);
    one.merge(deletions.clone());
    other.merge(deletions.iter().rev().cloned().collect());
    for copy in [&mut one, &mut other] {
        copy.forget();
        assert_eq!(copy.replica.deletions(), CATALOG_DELETIONS_MAX);
        assert_eq!(copy.merge(deletions[..1_000].to_vec()).rejected.len(), 1_000, "removed deletions are rejected");
    }
    assert!(one.replica.sums() == other.replica.sums());
    one.deploy(1, "x").unwrap();
}

#[test]
fn no_message_can_exhaust_the_correction_counter() {
    let (mut copy, mut other) = (Copy::new(1), Copy::new(2));
    other.deploy(1, "x").unwrap();
    let (key, good) = other.rows().remove(0);
    let end = NOON.saturating_add(CATALOG_CLOCK_AHEAD_MAX);
    let with = |corrections, time| {
        let stamp = CatalogStamp { corrections, time, ..good.stamp };
        vec![(key.clone(), CatalogEntry { stamp, ..good.clone() })]
    };
    assert_eq!(copy.merge(with(u64::MAX, good.stamp.time)).implausible, 1);
    assert_eq!(copy.merge(with(end.0 + 1, good.stamp.time)).implausible, 1);
    let last = CatalogTime { at: end, count: u32::MAX };
    assert_eq!(copy.merge(with(end.0, CatalogTime { at: Timestamp(end.0 + 1), count: 0 })).ahead.len(), 1);
    assert!(copy.entries.is_empty());
    // The highest plausible counter: honest writes still get a greater one.
    assert_eq!(copy.merge(with(end.0, last)).rejected, []);
    copy.delete(1).unwrap();
    other.clock = Timestamp(NOON.0 + 1);
    other.merge(copy.rows());
    assert!(other.files().is_empty());
    copy.deploy(1, "x").unwrap();
    other.merge(copy.rows());
    assert_eq!(other.files().len(), 1);
}

#[test]
fn wrong_clock_affects_only_concurrent_writes() {
    let (mut fast, mut right) = (Copy::new(1), Copy::new(2));
    fast.clock = Timestamp(NOON.0 + 500_000);
    fast.deploy(1, "fast").unwrap();
    right.deploy(1, "right").unwrap();
    let merge = right.merge(fast.rows());
    assert_eq!(merge.conflicts, [name(1)], "the discarded file is reported");
    assert_eq!(right.files(), fast.files(), "clocks order concurrent writes");
    right.delete(1).unwrap();
    fast.merge(right.rows());
    assert!(fast.files().is_empty(), "the deletion wins although its clock is behind");
}

#[test]
fn entry_stamped_too_far_ahead_is_deferred() {
    let (mut fast, mut right) = (Copy::new(1), Copy::new(2));
    let ahead = u64::try_from(CATALOG_CLOCK_AHEAD_MAX.as_millis()).unwrap();
    fast.clock = Timestamp(NOON.0 + ahead + 1);
    fast.deploy(1, "x").unwrap();
    let merge = right.merge(fast.rows());
    assert_eq!((merge.ahead.len(), merge.rejected.len(), right.files().len()), (1, 1, 0));
    let cost = sync(&mut right, &mut fast, 4_096, 100);
    assert!(right.files().is_empty());
    assert!(cost.bytes < 500, "deferred rows are not sent again: {cost:?}");
    let cost = sync(&mut fast, &mut right, 4_096, 100);
    assert!(right.files().is_empty() && cost.bytes < 500, "{cost:?}");
    right.clock = Timestamp(NOON.0 + 1);
    sync(&mut right, &mut fast, 4_096, 100);
    assert_eq!(right.files().len(), 1, "the row is accepted at its time");
    // After the clock is corrected, deploying again corrects the earlier write.
    let mut another = Copy::new(3);
    fast.clock = Timestamp(NOON.0 - 10);
    fast.deploy(1, "x").unwrap();
    another.merge(fast.rows());
    assert_eq!(another.files().len(), 1);
    right.merge(fast.rows());
    assert_eq!(right.entries, fast.entries, "the correction wins although its time is earlier");
}

#[test]
fn version_is_immutable_even_after_deletion() {
    let mut copy = Copy::new(1);
    copy.deploy(1, "x").unwrap();
    assert_eq!((copy.deploy(1, "x"), copy.deploy(1, "y")), (Ok(()), Err(ErrorKind::Conflict)));
    copy.delete(1).unwrap();
    assert_eq!((copy.delete(1), copy.delete(2)), (Ok(()), Err(ErrorKind::NotFound)));
    assert_eq!((copy.deploy(1, "y"), copy.deploy(1, "x")), (Err(ErrorKind::Conflict), Ok(())));
    assert_eq!(copy.files().len(), 1);
}

/// A definition of about 1 KiB compressed: half of its text is random.
fn definition(number: usize) -> String {
    let mut text = String::with_capacity(2_048);
    let mut state = number as u64 + 1;
    while text.len() < 1_230 {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        text.push(char::from(b' ' + u8::try_from((state >> 33) % 90).unwrap()));
    }
    text
}

#[test]
fn sync_over_a_slow_link_is_efficient_and_resumes() {
    const COUNT: usize = 10_000;
    let (mut plant, mut office) = (Copy::new(1), Copy::new(2));
    let mut deflated = 0;
    for number in 0..COUNT {
        let content = file(&definition(number));
        let CatalogContent::Workflow { deflated: bytes, .. } = &content else { unreachable!() };
        deflated += bytes.as_slice().len();
        let workflow =
            WorkflowName { namespace: "shop".to_owned(), name: format!("flow-{number}"), version: "1.0.0".to_owned() };
        let change = plant.replica.plan_deploy(vec![(workflow, content)], NOON).unwrap();
        plant.apply(change);
    }
    assert!((1_024..1_400).contains(&(deflated / COUNT)), "{} bytes each", deflated / COUNT);
    let frame = fleet_core::limits::CATALOG_FRAME_BYTES;
    let first = sync(&mut office, &mut plant, frame, 200);
    assert!(office.entries.len() > 1_000 && office.entries.len() < COUNT);
    let second = sync(&mut office, &mut plant, frame, usize::MAX);
    assert_eq!(office.entries, plant.entries);
    let (bytes, questions) = (first.bytes + second.bytes, first.questions + second.questions);
    let beside = bytes - deflated;
    // 256 kbit/s are 32,000 bytes per second; each request takes one round trip of 100 ms.
    let seconds = bytes as f64 / 32_000.0 + questions as f64 * 0.1;
    // 5 % packet loss: each lost packet is sent again and delays its message until the sender notices. Also counts the
    // pauses between requests, an eighth of each request's duration.
    let lost = bytes as f64 / 1_460.0 * 0.05;
    let with_losses = (seconds + lost * (0.3 + 1_460.0 / 32_000.0)) * 1.12;
    println!(
        "{COUNT} definitions, {} bytes each compressed: {bytes} bytes in {questions} requests, {} overhead per definition, \
         largest message {}, {seconds:.0} s at 256 kbit/s and 100 ms, {with_losses:.0} s with pauses and 5 % loss",
        deflated / COUNT,
        beside / COUNT,
        first.largest.max(second.largest),
    );
    assert!(beside < COUNT * 200, "{beside} bytes of overhead");
    assert!(first.largest.max(second.largest) <= frame + 4_096);
    assert!(with_losses < 900.0, "{with_losses} s is longer than fifteen minutes");

    // A single difference is cheap.
    plant.deploy(1, "one more").unwrap();
    let third = sync(&mut office, &mut plant, frame, usize::MAX);
    assert_eq!(office.entries, plant.entries);
    assert!(third.bytes < 16 * 1024 && third.questions <= 4, "{third:?}");
}

#[test]
fn replaced_entry_stays_until_its_successor_is_accepted() {
    let [mut one, mut other, mut fast] = [1, 2, 3].map(Copy::new);
    one.deploy(1, "one").unwrap();
    other.merge(one.rows());
    // Another file with the same version and a wrong clock: it wins, but replicas with correct clocks defer it.
    fast.clock = Timestamp(NOON.0 + 1_000_000);
    fast.deploy(1, "fast").unwrap();
    one.clock = fast.clock;
    one.merge(fast.rows());
    assert_eq!(one.files(), fast.files());
    let told = one.merge(other.rows());
    assert_eq!(told.newer_here.len(), 1);
    sync(&mut other, &mut one, 4_096, usize::MAX);
    assert_eq!(other.files().len(), 1, "it keeps its file until it accepts the other one");
    assert!(other.deploy(1, "third").is_err(), "the version is still taken");
    other.clock = fast.clock;
    other.deferred.clear();
    sync(&mut other, &mut one, 4_096, usize::MAX);
    assert_eq!(other.entries, one.entries);
}
