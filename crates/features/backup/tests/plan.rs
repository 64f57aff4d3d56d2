//! The schedule and the retention.

use fleet_archives::{ArchiveName, Origin};
use fleet_backup::Schedule;
use fleet_backup::plan::{Attempt, due, expired};
use fleet_core::{GroupId, SiteName, Timestamp};

fn minute(number: u64) -> Timestamp {
    Timestamp(number * 60_000)
}

fn name(group: u8, at: u64, origin: Origin) -> ArchiveName {
    ArchiveName::new(SiteName::default(), GroupId::from_bytes([group; 16]), minute(at), origin)
}

#[test]
fn backup_is_due_once_after_outage_and_soon_after_failure() {
    let hourly = Schedule::new("0 * * * *".to_owned(), "UTC".to_owned()).unwrap();
    let attempt = |at, is_good| Attempt { at: minute(at), is_good };
    for (attempts, now, expected) in [
        (vec![], 20, 60),
        (vec![attempt(61, true)], 500, 120),
        (vec![attempt(61, true), attempt(501, true)], 502, 540),
        (vec![attempt(61, true), attempt(121, false)], 122, 136),
        (vec![attempt(61, true), attempt(9_000, true)], 70, 120),
    ] {
        assert_eq!(due(&hourly, &attempts, minute(10), minute(now)), Some(minute(expected)), "{attempts:?}");
    }
}

#[test]
fn retention_keeps_good_backups_and_those_of_others() {
    let own = |at| name(1, at, Origin::Scheduled);
    let others = [name(2, 0, Origin::Scheduled), name(1, 0, Origin::Requested), name(1, 0, Origin::Exported)];
    let archives = || (1..=5).rev().map(own).chain(others.clone());
    assert_eq!(expired(archives(), &own(5), |_| false, 3), [own(2), own(1)]);
    assert_eq!(expired(archives(), &own(5), |name| [own(4), own(3)].contains(name), 2), [own(1)]);
    // The clock was set back, so the new archive has the oldest name.
    assert_eq!(expired(archives(), &own(1), |_| true, 1), [own(5), own(4), own(3), own(2)]);
    // Two archives are from a clock that was ahead. They do not displace the two before the new one.
    assert_eq!(expired(archives(), &own(3), |_| false, 3), [own(5), own(4)]);
}
