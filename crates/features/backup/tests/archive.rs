//! An archive returns exactly what was written, or an error that names the cause.

use fleet_archives::Passphrase;
use fleet_backup::Unpacked;
use fleet_backup::archive::{Entry, Manifest, Reader, Writer};
use fleet_core::error::chain;
use fleet_core::{Digest, Error, ErrorKind, FleetId, GroupId, NodeId, SiteName, Timestamp};
use fleet_model::command::COMMAND_VERSION;
use fleet_model::site::record::{Founding, Site};
use fleet_store::codec;

const HEADER_BYTES: usize = 86;
const FRAME_BYTES: usize = 4 + 64 * 1024 + 16;

fn passphrase(text: &str) -> Option<Passphrase> {
    Passphrase::new(text)
}

fn write(entries: &[Entry], passphrase: Option<&Passphrase>) -> Vec<u8> {
    let mut writer = Writer::new(Vec::new(), passphrase).unwrap();
    entries.iter().for_each(|entry| writer.add(entry).unwrap());
    writer.finish().unwrap()
}

fn read(archive: &[u8], passphrase: Option<&Passphrase>) -> Result<Vec<Entry>, Error> {
    let mut reader = Reader::new(archive, passphrase)?;
    std::iter::from_fn(|| reader.entry().transpose()).collect()
}

/// A blob that cannot be compressed, and that fills more than two frames.
fn noise() -> Vec<u8> {
    (0..5_000_u32).flat_map(|number| Digest::of(&number.to_be_bytes()).0).collect()
}

#[test]
fn encrypted_archive_needs_its_passphrase() {
    let (entries, right) = ([Entry::Blob(noise().into())], passphrase("correct horse"));
    let archive = write(&entries, right.as_ref());
    assert_eq!(read(&archive, passphrase("correct horse\r\n").as_ref()).unwrap(), entries);
    // The same content without encryption begins with other bytes.
    let content = |archive: &[u8]| archive[HEADER_BYTES + 4..][..16].to_vec();
    assert_ne!(content(&archive), content(&write(&entries, None)));
    for (given, cause) in [("wrong horse", "the passphrase is wrong"), ("", "there is no passphrase")] {
        let error = read(&archive, passphrase(given).as_ref()).unwrap_err();
        assert_eq!((error.kind, error.message.ends_with(cause)), (ErrorKind::FailedPrecondition, true), "{error}");
    }
}

#[test]
fn every_flipped_byte_and_every_cut_is_detected() {
    let entries = [Entry::Configuration("node: {name: a}".to_owned()), Entry::Blob("content".into())];
    let archive = write(&entries, None);
    assert_eq!(read(&archive, None).unwrap(), entries);
    for position in 0..archive.len() {
        let mut flipped = archive.clone();
        flipped[position] ^= 0x10;
        assert_eq!(read(&flipped, None).unwrap_err().kind, ErrorKind::InvalidInput, "flipped byte {position}");
        assert_eq!(read(&archive[..position], None).unwrap_err().kind, ErrorKind::InvalidInput, "cut at {position}");
    }
}

#[test]
fn missing_swapped_and_added_frames_are_detected() {
    for key in [passphrase("correct horse"), None] {
        let archive = write(&[Entry::Blob(noise().into())], key.as_ref());
        let (header, frames) = archive.split_at(HEADER_BYTES);
        let frames: Vec<&[u8]> = frames.chunks(FRAME_BYTES).collect();
        let mut flipped = archive.clone();
        flipped[archive.len() - 100] ^= 1;
        for (damaged, cause) in [
            ([header, frames[0], frames[1]].concat(), "it is truncated"),
            ([header, frames[1], frames[0], frames[2]].concat(), "frame 1 has a wrong checksum"),
            ([&archive, b"x".as_slice()].concat(), "it has bytes after its end"),
            (flipped, "frame 3 has a wrong checksum"),
        ] {
            assert_eq!(chain(&read(&damaged, key.as_ref()).unwrap_err()), format!("the archive is damaged: {cause}"));
        }
    }
}

#[test]
fn header_cannot_demand_unknown_format_or_all_memory() {
    for (position, byte, cause) in [(12, 3, "unknown format 3"), (14, 0xff, "too much memory")] {
        let mut archive = write(&[], None);
        (archive[13], archive[position]) = (1, byte);
        let checksum = Digest::of(&archive[..HEADER_BYTES - 32]);
        archive[HEADER_BYTES - 32..HEADER_BYTES].copy_from_slice(&checksum.0);
        let error = chain(&read(&archive, passphrase("any").as_ref()).unwrap_err());
        assert!(error.contains(cause), "{error}");
    }
}

#[tokio::test]
async fn intact_archive_with_wrong_content_is_refused() {
    let (fleet, group, founder) = (FleetId::generate(), GroupId::generate(), NodeId::generate());
    let founding = Founding { fleet, site: SiteName::default(), group, founder, dev: false };
    let mut site = Site { founding: Some(founding.clone()), ..Site::default() };
    site.counters.jobs[0] = 1;
    let rows = Entry::Rows(vec![(vec![1].into(), codec::encode(&site).unwrap().into())]);
    let manifest = |gate| {
        let (id, release, founding) = (String::new(), "9.0.0".to_owned(), founding.clone());
        Entry::Manifest(Manifest {
            id,
            release,
            gate,
            created_at: Timestamp(1),
            founding,
            epoch: 1,
            applied: "".into(),
        })
    };
    for (entries, reserve_bytes, cause) in [
        (vec![rows.clone()], 0, "it has no manifest"),
        (vec![manifest(COMMAND_VERSION + 1)], 0, "a later release, 9.0.0"),
        (vec![manifest(1)], 0, "its state is not that of its site"),
        (vec![manifest(1), rows.clone()], 0, "jobs are missing"),
        (vec![manifest(1), rows], u64::MAX, "nearly full"),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("archive");
        std::fs::write(&file, write(&entries, None)).unwrap();
        let error = chain(&Unpacked::new(file, None, folder.path().join("node"), reserve_bytes).await.unwrap_err());
        assert!(error.contains(cause), "{error}");
    }
}
