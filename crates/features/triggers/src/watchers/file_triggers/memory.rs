//! Decides which files of a directory are new, and which were removed. Pure.
//!
//! The state has the reported files, so that a restart does not repeat them. The memory of a robot has the files that
//! still change, and those that it saw last.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use fleet_core::limits::TRIGGER_STABLE_MS;
use fleet_core::{BootInstant, Digest, Timestamp};
use fleet_model::triggers::record::{FileWatch, SeenFile};

use super::listing::{Identity, Listing};

/// The time after which a missing file counts as removed. A mount can be missing briefly, and some robots see the new files of a
/// shared directory later.
const MISSING_MAX: Duration = Duration::from_secs(120);
/// The time after which a file that a writer keeps open is a problem of the trigger.
const OPEN_MAX: Duration = Duration::from_secs(60);
/// The time after which a file that keeps changing is a problem of the trigger.
const CHANGING_MAX: Duration = Duration::from_secs(600);
/// A reported file that grows after a longer pause counts as a new delivery, such as an hourly export.
const WRITER_PAUSE_MAX: Duration = Duration::from_secs(900);
/// The time for which the trigger shows that a reported file has grown, or was still open.
const DOUBT_SHOWN: Duration = Duration::from_secs(86_400);

/// The files that are not reported yet, and the reported ones that are missing.
#[derive(Debug, Default)]
pub(super) struct FileMemory {
    waiting: BTreeMap<String, Waiting>,
    /// The files that the next listing checks for writers. A check of a growing file could disturb its writer.
    pub(super) stable: Vec<String>,
    /// Since when each waiting file is held back. Further writes do not reset this time.
    held: BTreeMap<String, BootInstant>,
    missing: BTreeMap<Digest, BootInstant>,
    /// The paths that were there at the last look, or could not be seen then.
    present: BTreeMap<Digest, String>,
    /// Those of the reported files, as they were last seen.
    identities: BTreeMap<Digest, Identity>,
    /// The file system on which files were last seen.
    device: Option<u64>,
    /// The last file that has grown after it was reported, and when.
    grown: Option<(String, BootInstant)>,
    /// The last file that was reported although it had a writer, and when.
    unfinished: Option<(String, BootInstant)>,
    /// The early files of the listing, as they were at their events.
    early: BTreeMap<String, SeenFile>,
    /// The last file that has grown in a remote folder without a known writer, and when.
    remote: Option<(String, BootInstant)>,
    /// Whether a file in a remote folder has become stable.
    has_remote_event: bool,
}

#[derive(Clone, Copy, Debug)]
struct Waiting {
    file: SeenFile,
    identity: Option<Identity>,
    /// Whether it had a known writer when this size and time were first seen.
    was_open: bool,
    /// When this size and time were first seen.
    since: BootInstant,
    /// The same as wall time.
    found_at: Timestamp,
    /// When it was first seen, or last found stable.
    changing_since: BootInstant,
}

/// A file to report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct NewFile {
    pub(super) path: String,
    pub(super) file: SeenFile,
    /// When it was found. Another file at the same path has another time.
    pub(super) found_at: Timestamp,
}

impl NewFile {
    /// The last part of its path.
    pub(super) fn name(&self) -> &str {
        self.path.rsplit(std::path::is_separator).next().unwrap_or_default()
    }
}

/// Whether the writer of the `reported` file seems to have continued after a pause.
fn has_resumed(watch: &FileWatch, reported: SeenFile, current: SeenFile) -> bool {
    let pause_ms = current.modified_ms.saturating_sub(reported.modified_ms).saturating_sub(watch.stable_ms);
    current.bytes > reported.bytes && Duration::from_millis(pause_ms) < WRITER_PAUSE_MAX
}

fn is_remote(listing: &Listing, path: &str) -> bool {
    Path::new(path).parent().is_some_and(|folder| listing.remote.contains(folder))
}

impl FileMemory {
    /// The problem with a file that never becomes stable, or that only seemed to be.
    pub(super) fn unsettled(&self, watch: &FileWatch, now: BootInstant) -> Option<String> {
        let keeps_changing = |waiting: &Waiting| waiting.since.saturating_since(waiting.changing_since) >= CHANGING_MAX;
        if let Some((path, _)) = self.waiting.iter().find(|(_, waiting)| keeps_changing(waiting)) {
            let stable = Duration::from_millis(watch.stable_ms);
            return Some(format!("{path} keeps changing; it is reported when it stays the same for {stable:?}"));
        }

        if let Some((path, _)) = self.unfinished.as_ref().filter(|(_, at)| now.saturating_since(*at) < DOUBT_SHOWN) {
            let advice = "unless you intend that, let the writer rename the finished file";
            return Some(format!(
                "{path} was still open for writing at its event, so the job may have read only a part; {advice}"
            ));
        }

        let (path, _) = self.grown.as_ref().filter(|(_, at)| now.saturating_since(*at) < DOUBT_SHOWN)?;
        let advice = "unless you intend that, raise `--stable`, or let the writer rename the finished file";
        Some(format!(
            "{path} has grown after its event and may fire again, so the first job may have read only a part; {advice}"
        ))
    }

    /// The risk that a writer on another machine pauses. Nothing is known to have gone wrong.
    pub(super) fn remote_risk(&self, watch: &FileWatch, now: BootInstant) -> Option<String> {
        let risk = "a network or FUSE file system, where a writer's pause longer than `--stable` starts the job with only a part";
        if let Some((path, _)) = self.remote.as_ref().filter(|(_, at)| now.saturating_since(*at) < DOUBT_SHOWN) {
            return Some(format!(
                "{path} was written under its final name on {risk}; let the writer rename the finished file"
            ));
        }

        let advice = "set `--stable` above the longest pause, or to `1s` if all writers rename their finished files";
        (self.has_remote_event && watch.stable_ms == TRIGGER_STABLE_MS)
            .then(|| format!("the files are on {risk}; {advice}"))
    }

    /// Holds back the `new` files until a listing has found them closed. Returns the problem if one stays open.
    pub(super) fn keep_closed(
        &mut self,
        new: &mut Vec<NewFile>,
        listing: &Listing,
        now: BootInstant,
    ) -> Option<String> {
        self.stable = new.iter().map(|file| file.path.clone()).collect();
        new.retain(|file| listing.closed.contains(&file.path));

        for path in &self.stable {
            self.held.entry(path.clone()).or_insert(now);
        }
        self.held.retain(|path, _| self.waiting.contains_key(path) && !listing.closed.contains(path));

        let (path, _) = self.held.iter().find(|(_, since)| now.saturating_since(**since) >= OPEN_MAX)?;
        Some(format!("a program keeps {path} open for writing; the file is reported when that program closes it"))
    }

    /// Holds back the `new` files that are open, but only for [`OPEN_MAX`], because some writers never close their file.
    pub(super) fn delay_open(&mut self, new: &mut Vec<NewFile>, listing: &Listing, now: BootInstant) {
        let is_open = |path: &str| listing.open.contains(Path::new(path));
        self.held.retain(|path, _| self.waiting.contains_key(path) && is_open(path));

        new.retain(|file| {
            if !is_open(&file.path) {
                return true;
            }

            let since = *self.held.entry(file.path.clone()).or_insert(now);
            let is_due = now.saturating_since(since) >= OPEN_MAX;
            if is_due {
                self.unfinished = Some((file.path.clone(), now));
            }
            is_due
        });
    }

    /// Notes the files that an unknown writer has extended since the last look.
    fn note_unknown_writers(&mut self, watch: &FileWatch, listing: &Listing, now: BootInstant) {
        self.early.retain(|path, at_event| {
            let Some(current) = listing.early.get(Path::new(path)) else { return false };
            if has_resumed(watch, *at_event, *current) {
                self.grown = Some((path.clone(), now));
            }
            *current == *at_event
        });

        for (path, waiting) in &self.waiting {
            let has_grown = listing.files.get(path).is_some_and(|file| file.bytes > waiting.file.bytes);
            let is_same = listing.identities.get(path) == waiting.identity.as_ref();
            if is_remote(listing, path) && has_grown && is_same && !waiting.was_open {
                self.remote = Some((path.clone(), now));
            }
        }
    }

    /// Compares the files of `listing` with the `reported` ones. Returns the files to report and those to forget.
    pub(super) fn compare(
        &mut self,
        watch: &FileWatch,
        listing: &Listing,
        reported: &BTreeMap<Digest, SeenFile>,
        (wall, now): (Timestamp, BootInstant),
    ) -> (Vec<NewFile>, Vec<Digest>) {
        self.note_unknown_writers(watch, listing, now);

        let (mut new, mut replaced, listed) = (Vec::new(), BTreeSet::new(), &listing.files);
        self.identities.retain(|digest, _| reported.contains_key(digest));
        if !listed.is_empty() {
            self.device = listing.device;
        }
        // An empty directory on another file system is the place of a lost mount.
        let is_unmounted = self.device.zip(listing.device).is_some_and(|(before, now)| before != now);
        self.present.retain(|_, path| {
            is_unmounted || listing.unreadable.iter().any(|place| Path::new(path).starts_with(place))
        });
        self.waiting.retain(|path, _| listed.contains_key(path));
        for (path, file) in listed {
            let digest = Digest::of(path.as_bytes());
            let identity = listing.identities.get(path);
            let is_other = self.identities.get(&digest).is_some_and(|known| Some(known) != identity);
            if is_other && !watch.is_shared && self.missing.contains_key(&digest) {
                // It is reported after the removed one is forgotten.
                replaced.insert(digest);
                continue;
            }
            self.identities.extend(identity.map(|identity| (digest, *identity)));
            self.present.insert(digest, path.clone());
            // In a shared directory, another robot may have reported a later state of the file.
            let is_known = |known: &SeenFile| known == file || watch.is_shared && file.modified_ms <= known.modified_ms;
            let is_early = listing.early.get(Path::new(path)) == Some(file);
            if reported.get(&digest).is_some_and(is_known) {
                self.early.extend(is_early.then(|| (path.clone(), *file)));
                self.waiting.remove(path);
                continue;
            }

            // Only the first change tells a file that has grown from one that was replaced.
            let is_last_seen = |known: &&SeenFile| self.waiting.get(path).is_none_or(|own| own.file == **known);
            let before = reported.get(&digest).filter(is_last_seen);
            if !is_other && before.is_some_and(|known| has_resumed(watch, *known, *file)) {
                self.grown = Some((path.clone(), now));
            }

            let was_open = listing.open.contains(Path::new(path));
            let found = Waiting {
                file: *file,
                identity: identity.copied(),
                was_open,
                since: now,
                found_at: wall,
                changing_since: now,
            };
            let waiting = self.waiting.entry(path.clone()).or_insert(found);
            if waiting.file != *file {
                *waiting = Waiting { changing_since: waiting.changing_since, ..found };
            }
            if now.saturating_since(waiting.since) >= Duration::from_millis(watch.stable_ms) {
                waiting.changing_since = now;
                self.early.extend((is_early && !was_open).then(|| (path.clone(), *file)));
                new.push(NewFile { path: path.clone(), file: *file, found_at: waiting.found_at });
            }
        }
        self.has_remote_event &= !listing.remote.is_empty();
        self.has_remote_event |= new.iter().any(|file| is_remote(listing, &file.path));

        let gone = reported.keys().filter(|digest| !self.present.contains_key(*digest));
        self.missing = gone.map(|digest| (*digest, self.missing.get(digest).copied().unwrap_or(now))).collect();
        let removed = self
            .missing
            .iter()
            .filter(|(digest, since)| replaced.contains(*digest) || now.saturating_since(**since) >= MISSING_MAX);
        (new, removed.map(|(digest, _)| *digest).collect())
    }
}

#[cfg(test)]
mod tests {
    use fleet_effects::Reach;
    use fleet_os::disk::Writers;

    use super::super::listing::list_with_writers;
    use super::*;

    fn watch(is_shared: bool) -> FileWatch {
        FileWatch {
            directory: "/in".to_owned(),
            patterns: vec!["*".to_owned()],
            is_recursive: false,
            tags: Vec::new(),
            stable_ms: 2_000,
            is_shared,
        }
    }

    fn mounted() -> Listing {
        Listing { device: Some(1), ..Listing::default() }
    }

    /// A directory with at most the file `/in/a`, and the reported files.
    struct Directory {
        watch: FileWatch,
        memory: FileMemory,
        reported: BTreeMap<Digest, SeenFile>,
        /// The next listing, without its files.
        listing: Listing,
    }

    impl Directory {
        fn new(is_shared: bool) -> Self {
            Self {
                watch: watch(is_shared),
                memory: FileMemory::default(),
                reported: BTreeMap::new(),
                listing: mounted(),
            }
        }

        /// Looks at this second, when the file has this size and time. Returns the numbers of new and removed files.
        fn look(&mut self, second: u64, file: Option<(u64, u64)>) -> (usize, usize) {
            let file = file.map(|(bytes, modified_ms)| ("/in/a".to_owned(), SeenFile { bytes, modified_ms }));
            let now = (Timestamp(second * 1_000), BootInstant(Duration::from_secs(second)));
            self.listing.files = file.into_iter().collect();
            let (new, removed) = self.memory.compare(&self.watch, &self.listing, &self.reported, now);
            self.reported.extend(new.iter().map(|new| (Digest::of(new.path.as_bytes()), new.file)));
            self.reported.retain(|path, _| !removed.contains(path));
            (new.len(), removed.len())
        }

        fn risk(&self, second: u64) -> String {
            self.memory.remote_risk(&self.watch, BootInstant(Duration::from_secs(second))).unwrap_or_default()
        }

        fn problem(&self, second: u64) -> String {
            self.memory.unsettled(&self.watch, BootInstant(Duration::from_secs(second))).unwrap_or_default()
        }
    }

    #[test]
    fn slowly_written_file_is_reported_once() {
        let mut directory = Directory::new(false);
        for second in 0..5 {
            assert_eq!(directory.look(second, Some((second, 0))), (0, 0), "it grows");
        }
        assert_eq!(directory.look(5, Some((4, 0))), (0, 0));
        assert_eq!(directory.look(6, Some((4, 0))), (1, 0));
        assert_eq!(directory.look(60, Some((4, 0))), (0, 0));
        directory.memory = FileMemory::default();
        assert_eq!(directory.look(70, Some((4, 0))), (0, 0), "not after a restart either");
        assert_eq!(directory.look(80, Some((4, 9))), (0, 0));
        assert_eq!(directory.look(82, Some((4, 9))), (1, 0), "it was written again");
    }

    #[test]
    fn file_that_grows_soon_after_its_event_is_a_problem() {
        for (inode, file, warns) in
            [(7, (2, 9), true), (8, (2, 9), false), (7, (1, 9), false), (7, (2, 3_600_000), false)]
        {
            let mut directory = Directory::new(false);
            directory.listing.identities.insert("/in/a".to_owned(), (7, None));
            assert_eq!([0, 2].map(|second| directory.look(second, Some((1, 1)))), [(0, 0), (1, 0)]);

            directory.listing.identities.insert("/in/a".to_owned(), (inode, None));
            assert_eq!([9, 11].map(|second| directory.look(second, Some(file))), [(0, 0), (1, 0)]);
            assert_eq!(directory.problem(11).starts_with("/in/a has grown"), warns, "{inode} {file:?}");
            assert_eq!(directory.problem(9 + DOUBT_SHOWN.as_secs()), "");
        }
    }

    #[test]
    fn early_file_that_grows_after_its_removal_is_a_problem() {
        let root = tempfile::tempdir().expect("a directory");
        let watch = FileWatch { directory: root.path().display().to_string(), stable_ms: 0, ..watch(false) };
        let upload = std::fs::File::create(root.path().join("a")).expect("it is created");
        let mut writers = Writers::default();
        let mut memory = FileMemory::default();
        let mut look = || {
            let now = (Timestamp(0), BootInstant(Duration::ZERO));
            let listing = list_with_writers(&watch, &Reach::Outside(Default::default()), Vec::new(), &mut writers);
            let (new, _) = memory.compare(&watch, &listing.expect("it can be read"), &BTreeMap::new(), now);
            (new.len(), memory.unsettled(&watch, now.1))
        };
        assert_eq!(look(), (1, None));

        std::fs::remove_file(root.path().join("a")).expect("it is removed");
        assert_eq!(look(), (0, None));
        upload.set_len(1).expect("it grows");
        assert!(look().1.is_some_and(|problem| problem.contains("has grown")));
    }

    #[test]
    fn event_on_a_share_is_a_risk_until_a_stable_time_is_chosen() {
        for (share, warns) in [("/in", true), ("/out", false)] {
            let mut directory = Directory::new(false);
            directory.listing.remote.insert(share.into());
            directory.look(0, Some((1, 1)));
            assert_eq!(directory.risk(0), "");

            assert_eq!(directory.look(2, Some((1, 1))), (1, 0));
            directory.look(3, None);
            assert_eq!(directory.risk(3).contains("set `--stable`"), warns);
            assert_eq!(directory.problem(3), "");

            directory.watch.stable_ms = 1_000;
            assert_eq!(directory.risk(3), "");
        }
    }

    #[test]
    fn unknown_writer_on_a_share_is_a_risk() {
        for (share, open, inode, warns) in [
            ("/in", "/in/b", 7, true),
            ("/out", "/in/b", 7, false),
            ("/in", "/in/a", 7, false),
            ("/in", "/in/b", 8, false),
        ] {
            let mut directory = Directory::new(false);
            directory.listing.remote.insert(share.into());
            directory.listing.open.insert(open.into());
            directory.listing.identities.insert("/in/a".to_owned(), (7, None));
            directory.look(0, Some((1, 1)));

            directory.listing.identities.insert("/in/a".to_owned(), (inode, None));
            directory.look(1, Some((2, 2)));
            assert_eq!(directory.problem(1), "");
            assert_eq!(directory.risk(1).contains("final name"), warns, "{share} {open} {inode}");
        }
    }

    #[test]
    fn file_that_keeps_changing_is_a_problem_until_it_is_stable() {
        let mut directory = Directory::new(false);
        for second in 0..=600 {
            directory.look(second, Some((second, 0)));
            assert_eq!(directory.problem(second).starts_with("/in/a keeps changing"), second == 600);
        }
        assert_eq!(directory.look(602, Some((600, 0))), (1, 0));
        assert_eq!(directory.problem(602), "");
    }

    #[test]
    fn stable_file_waits_until_it_is_closed() {
        let mut memory = FileMemory::default();
        let mut listing = mounted();
        listing.files.insert("/in/a".to_owned(), SeenFile { bytes: 1, modified_ms: 1 });

        let counts = [(0, false), (2, false), (15, false), (16, true)].map(|(second, is_closed)| {
            if is_closed {
                listing.closed.extend(memory.stable.iter().cloned());
            }
            let now = (Timestamp(0), BootInstant(Duration::from_secs(second)));
            let (mut new, _) = memory.compare(&watch(false), &listing, &BTreeMap::new(), now);
            assert_eq!(memory.keep_closed(&mut new, &listing, now.1), None);
            new.len()
        });
        assert_eq!(counts, [0, 0, 0, 1]);
    }

    #[test]
    fn file_that_stays_open_is_a_problem_until_it_is_closed_or_removed() {
        for is_removed in [false, true] {
            let mut memory = FileMemory::default();
            let mut look = |second: u64, listing: &Listing| {
                let now = (Timestamp(0), BootInstant(Duration::from_secs(second)));
                let (mut new, _) = memory.compare(&watch(false), listing, &BTreeMap::new(), now);
                memory.keep_closed(&mut new, listing, now.1)
            };

            let mut listing = mounted();
            for (second, bytes) in [(0, 1), (2, 1), (61, 1), (62, 1), (63, 2), (65, 2)] {
                listing.files.insert("/in/a".to_owned(), SeenFile { bytes, modified_ms: 1 });
                let is_named = look(second, &listing).is_some_and(|problem| problem.contains("/in/a"));
                assert_eq!(is_named, second >= 62, "{second}");
            }

            if is_removed {
                listing.files.clear();
            } else {
                listing.closed.insert("/in/a".to_owned());
            }
            assert_eq!(look(66, &listing), None);
        }
    }

    #[test]
    fn open_file_is_delayed_and_its_problem_outlasts_it() {
        for (closed_at, expected) in [(61, [0, 0, 1, 1]), (99, [0, 0, 0, 1])] {
            let mut memory = FileMemory::default();
            let at = |second: u64| (Timestamp(0), BootInstant(Duration::from_secs(second)));
            let counts = [0, 2, 61, 62].map(|second: u64| {
                let mut listing = mounted();
                listing.files.insert("/in/a".to_owned(), SeenFile { bytes: 1, modified_ms: 1 });
                if second < closed_at {
                    listing.open.insert("/in/a".into());
                }
                let (mut new, _) = memory.compare(&watch(false), &listing, &BTreeMap::new(), at(second));
                memory.delay_open(&mut new, &listing, at(second).1);
                new.len()
            });
            assert_eq!(counts, expected);

            memory.compare(&watch(false), &mounted(), &BTreeMap::new(), at(63));
            assert_eq!(memory.unsettled(&watch(false), at(63).1).is_some(), closed_at == 99);
        }
    }

    #[test]
    fn file_that_returns_late_is_reported_again() {
        let mut directory = Directory::new(false);
        directory.look(0, Some((1, 1)));
        assert_eq!(directory.look(2, Some((1, 1))), (1, 0));
        let briefly = [(3, None), (6, Some((1, 1))), (9, Some((1, 1))), (10, None)];
        assert_eq!(briefly.map(|(second, file)| directory.look(second, file)), [(0, 0); 4]);
        assert_eq!(directory.look(130, None), (0, 1));
        assert_eq!(directory.look(131, Some((1, 1))), (0, 0));
        assert_eq!(directory.look(133, Some((1, 1))), (1, 0));
    }

    #[test]
    fn other_file_with_the_same_size_and_time_is_reported() {
        let (mut directory, file) = (Directory::new(false), Some((1, 1)));
        directory.listing.identities.insert("/in/a".to_owned(), (7, None));
        let looks = [(0, file), (2, file), (3, None), (4, file), (9, file), (10, None)];
        assert_eq!(looks.map(|(second, file)| directory.look(second, file)).map(|(new, _)| new), [0, 1, 0, 0, 0, 0]);
        directory.listing.identities.insert("/in/a".to_owned(), (8, None));
        assert_eq!([11, 12, 14, 20].map(|second| directory.look(second, file)), [(0, 1), (0, 0), (1, 0), (0, 0)]);
    }

    #[test]
    fn file_that_cannot_be_seen_is_not_removed() {
        let lost_mount = Listing { device: Some(7), ..Listing::default() };
        for hiding in [lost_mount, Listing { unreadable: vec!["/in".into()], ..mounted() }] {
            let mut directory = Directory::new(false);
            directory.look(0, Some((1, 1)));
            assert_eq!(directory.look(2, Some((1, 1))), (1, 0));
            directory.listing = hiding;
            assert_eq!([directory.look(3, None), directory.look(9_000, None)], [(0, 0); 2]);
            directory.listing = mounted();
            assert_eq!([directory.look(9_001, None), directory.look(9_121, None)], [(0, 0), (0, 1)]);
        }
    }

    #[test]
    fn shared_directory_may_look_older_to_some_robots() {
        let mut directory = Directory::new(true);
        let path = Digest::of(b"/in/a");
        directory.reported.insert(path, SeenFile { bytes: 5, modified_ms: 5 });
        assert_eq!(directory.look(0, None), (0, 0), "another robot sees it already");
        assert_eq!(directory.look(60, Some((3, 3))), (0, 0), "an older state");
        assert_eq!(directory.look(90, Some((3, 3))), (0, 0));
        assert_eq!(directory.look(100, None), (0, 0));
        assert_eq!(directory.look(219, None), (0, 0));
        assert_eq!(directory.look(220, None), (0, 1));
    }
}
