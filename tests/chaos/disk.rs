//! A disk for one node: an ext4 file system in an image, small enough to fill, with a simulated power cut.
//!
//! The file system itself cuts the power (`EXT4_IOC_SHUTDOWN` without a flush of its log, as in the tests of Linux file
//! systems): afterwards no write reaches the image, unsynced data is lost, and the next mount replays the log. This
//! does not simulate a drive that reports a flush too early.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use crate::chaos::leftovers;
use crate::chaos::tools::{run, try_run};

/// Size of the image: enough for a store and its reserve.
const IMAGE_BYTES: u64 = 160 << 20;
/// Time limit for processes to close their files after their node was killed.
const RELEASE_BOUND: Duration = Duration::from_secs(10);
/// Cuts the power of the file system that contains the folder in the first argument.
const CUT: &str = "import fcntl, os, struct, sys\n\
                   fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack('I', 2))\n";

/// A mounted disk.
pub(crate) struct Disk {
    folder: PathBuf,
}

impl Disk {
    /// Creates and mounts an empty disk.
    pub(crate) fn new() -> Self {
        let folder = std::env::temp_dir().join(leftovers::fresh_name());
        std::fs::create_dir_all(folder.join("mount")).expect("the temporary directory is writable");
        let disk = Self { folder };
        let image = File::create(disk.image()).expect("the image can be made");
        image.set_len(IMAGE_BYTES).expect("the image can be sparse");
        run("mkfs.ext4", &["-q", "-F", "-m", "0", &disk.image().display().to_string()]);
        disk.mount();
        std::fs::create_dir(disk.data()).expect("the new disk is writable");
        File::open(disk.mounted()).and_then(|folder| folder.sync_all()).expect("the new disk can be synced");
        disk
    }

    fn image(&self) -> PathBuf {
        self.folder.join("image")
    }

    fn mounted(&self) -> PathBuf {
        self.folder.join("mount")
    }

    fn ballast(&self) -> PathBuf {
        self.mounted().join("ballast")
    }

    /// The folder for the node's data.
    pub(crate) fn data(&self) -> PathBuf {
        self.mounted().join("data")
    }

    fn mount(&self) {
        let (image, folder) = (self.image().display().to_string(), self.mounted().display().to_string());
        run("mount", &["-o", "loop", &image, &folder]);
    }

    /// Its free bytes.
    pub(crate) fn free_bytes(&self) -> u64 {
        let space = rustix::fs::statvfs(self.mounted()).expect("the disk is mounted");
        space.f_bavail * space.f_frsize
    }

    /// Fills all free space.
    pub(crate) fn fill(&self) {
        let mut file = File::create(self.ballast()).expect("a disk that is not full takes a file");
        for bytes in [1 << 20, 4 << 10, 1] {
            let block = vec![0x5A_u8; bytes];
            // The loop ends when no block of this size fits.
            while file.write_all(&block).is_ok() && file.sync_data().is_ok() {}
        }
    }

    /// Frees the space that [`Self::fill`] took.
    pub(crate) fn free(&self) {
        std::fs::remove_file(self.ballast()).expect("the ballast is there");
    }

    /// Cuts the power: later writes fail, and unsynced data is lost.
    pub(crate) fn cut_power(&self) {
        run("python3", &["-c", CUT, &self.mounted().display().to_string()]);
    }

    /// Mounts the disk again once no process has it open.
    pub(crate) fn power_on(&self) {
        let folder = self.mounted().display().to_string();
        let deadline = Instant::now() + RELEASE_BOUND;
        while let Err(error) = try_run("umount", &[&folder]) {
            assert!(Instant::now() < deadline, "waited {RELEASE_BOUND:?}: {error}");
            std::thread::sleep(Duration::from_millis(20));
        }
        self.mount();
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        if let Err(error) = try_run("umount", &["-l", &self.mounted().display().to_string()]) {
            eprintln!("{error}");
        }
        if std::thread::panicking() {
            eprintln!("the disk is kept in {}", self.image().display());
        } else {
            let _ = std::fs::remove_dir_all(&self.folder);
        }
    }
}

/// Whether a file with `text` is at `path`.
fn has(path: &Path, text: &str) -> bool {
    std::fs::read_to_string(path).is_ok_and(|found| found == text)
}

/// Checks the simulation itself: if unsynced data survived, no run could show that nodes sync their data.
pub(crate) fn check_that_a_power_cut_loses_unsynced_data() {
    let disk = Disk::new();
    let (synced, unsynced) = (disk.data().join("synced"), disk.data().join("unsynced"));
    std::fs::write(&synced, "synced").expect("the disk takes a file");
    File::open(&synced).and_then(|file| file.sync_all()).expect("it can be synced");
    File::open(disk.data()).and_then(|folder| folder.sync_all()).expect("its folder can be synced");
    std::fs::write(&unsynced, "unsynced").expect("the disk takes a file");
    assert!(has(&synced, "synced") && has(&unsynced, "unsynced"));
    disk.cut_power();
    assert!(std::fs::write(disk.data().join("late"), "late").is_err(), "a disk without power accepts no write");
    disk.power_on();
    assert!(has(&synced, "synced"), "synced data survives");
    assert!(!has(&unsynced, "unsynced"), "unsynced data is lost");

    disk.fill();
    assert!(std::fs::write(disk.data().join("more"), "more").is_err(), "a full disk accepts no write");
    disk.free();
    std::fs::write(disk.data().join("more"), "more").expect("a disk with free space accepts writes");
}
