//! Rotation, cleanup and archives.

use std::fs::{self, File};
use std::io::{ErrorKind, Read};
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use fleet_core::{JobId, Timestamp};
use fleet_logs::Level;
use fleet_logs::files::{Folder, Kind, Log, LogFile, archive, expired};
use fleet_logs::settings::Limits;

use crate::support::{DAY, Disk, append, line, now, numbers, set_modified};

#[test]
fn full_files_rotate_and_five_of_them_stay() {
    let disk = Disk::new();
    let mut folder = disk.open();
    fs::write(disk.path("application.log.notes"), "of an operator").unwrap();
    for start in (0..1_000).step_by(125) {
        append(&mut folder, start..start + 125);
    }
    let names = disk.names("application.log.2");
    assert_eq!(names.len(), 5, "{names:?}");
    for name in names.iter().map(String::as_str).chain(["application.log"]) {
        let metadata = fs::metadata(disk.path(name)).unwrap();
        assert!(metadata.len() <= 4_096, "{name} has {} bytes", metadata.len());
        assert_eq!(metadata.permissions().mode() & 0o777, 0o600);
    }
    assert_eq!(fs::metadata(disk.path("")).unwrap().permissions().mode() & 0o777, 0o700);
    let texts = disk.all_texts();
    assert!(texts.len() > 300, "{} lines", texts.len());
    assert_eq!(texts, numbers(1_000 - texts.len() as u32..1_000), "the newest lines stay, in order");
    assert!(disk.path("application.log.notes").exists(), "other files are not touched");
}

#[test]
fn file_of_another_day_rotates_also_after_a_clock_jump() {
    let disk = Disk::new();
    let mut folder = disk.open();
    // 2 January and 1 January 2100: the clock was ahead, and is set back twice.
    for (number, day) in [(0, 47_483), (1, 47_482)] {
        append(&mut folder, number..number + 1);
        set_modified(&disk.path("application.log"), Timestamp(day * 86_400_000));
    }
    append(&mut folder, 2..3);
    assert_eq!(disk.names("app"), ["application.log", "application.log.2100-01-01.2", "application.log.2100-01-02.1"]);
    assert_eq!(disk.all_texts(), numbers(0..3));
}

#[test]
fn logs_leave_the_reserve_of_the_store_alone() {
    let mut disk = Disk::new();
    disk.setup.reserve_bytes = u64::MAX / 2;
    let error = disk.open().append(Log::Application, &[line(Level::Error, "lost")], now()).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::StorageFull);
    assert_eq!(fs::read(disk.path("application.log")).unwrap(), b"");
}

#[test]
fn second_process_cannot_write_to_the_folder() {
    let disk = Disk::new();
    let _first = disk.open();
    let error = Folder::open(disk.setup.clone(), now()).err().expect("the folder is locked");
    assert!(error.to_string().contains("another fleetd"), "{error}");
}

#[test]
fn cleanup_keeps_the_age_count_and_total_limits() {
    let file = |name: &str, kind, mib: u64, days: u32| LogFile {
        path: name.into(),
        kind,
        bytes: mib << 20,
        modified: now().saturating_sub(DAY * days),
    };
    let deleted = |files: &[LogFile], limits: &Limits| -> Vec<String> {
        expired(files.to_vec(), limits, now()).iter().map(|path| path.display().to_string()).collect()
    };
    let files = [
        file("current", Kind::Current, 10, 400),
        file("recent", Kind::Rotated(Log::Audit, 2), 10, 1),
        file("old", Kind::Rotated(Log::Audit, 1), 1, 91),
        file("job", Kind::Job, 10, 2),
        file("old job", Kind::Job, 1, 92),
        file("archive", Kind::Archive, 10, 300),
    ];
    assert_eq!(deleted(&files, &Limits::default()), ["old", "old job"]);
    let small = Limits { total_bytes: 25 << 20, ..Limits::default() };
    assert_eq!(deleted(&files, &small), ["old", "old job", "job", "archive"]);
    let days: Vec<_> = (1..=60).map(|day| file("day", Kind::Rotated(Log::Errors, day.into()), 0, 61 - day)).collect();
    assert!(deleted(&days, &Limits::default()).is_empty(), "small daily files do not count as full ones");
    assert_eq!(deleted(&vec![file("job", Kind::Job, 0, 1); 10_007], &Limits::default()).len(), 7);
}

#[test]
fn archive_has_the_old_files_and_only_they_are_deleted() {
    let (disk, job) = (Disk::new(), JobId::generate());
    let mut folder = disk.open();
    append(&mut folder, 0..150);
    folder.append(Log::Job(job), &[line(Level::Info, "step")], now()).unwrap();
    let rotated = disk.names("application.log.");
    let old = [rotated[0].clone(), format!("by-job/{job}.log")];
    let contents = old.clone().map(|name| (name.clone(), fs::read_to_string(disk.path(&name)).unwrap()));
    for (name, days) in old.iter().zip([32, 31]) {
        set_modified(&disk.path(name), now().saturating_sub(DAY * days));
    }

    let first = archive(&disk.setup, DAY * 30, now()).unwrap().expect("two files are old");
    let mut tar = tar::Archive::new(flate2::read::GzDecoder::new(File::open(&first.path).unwrap()));
    let read = |mut entry: tar::Entry<'_, _>| {
        let mut text = String::new();
        entry.read_to_string(&mut text).unwrap();
        (entry.path().unwrap().display().to_string(), text)
    };
    assert_eq!(tar.entries().unwrap().map(Result::unwrap).map(read).collect::<Vec<_>>(), contents);
    assert_eq!(fs::metadata(&first.path).unwrap().permissions().mode() & 0o777, 0o600);
    assert!(old.iter().all(|name| !disk.path(name).exists()));
    assert_eq!(disk.names("application.log."), rotated[1..]);
    assert!(archive(&disk.setup, DAY * 30, now()).unwrap().is_none());

    let second = archive(&disk.setup, Duration::ZERO, now()).unwrap().expect("a rotated file is left");
    assert!(second.path != first.path && first.path.exists(), "an archive is never replaced");
    assert_eq!(disk.names("app"), ["application.log"]);
}
