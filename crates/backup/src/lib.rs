//! Backups: archives, their places, verification and restore.
