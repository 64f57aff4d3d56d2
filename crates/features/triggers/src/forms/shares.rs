//! Divides the room for uploads among senders and forms. Pure.
//!
//! A share is measured against the room that is still free. So some stays for others, although each node counts only the
//! submissions that it has received since its start.

use std::collections::BTreeMap;
use std::net::IpAddr;

use fleet_core::{Error, ErrorKind, JobId};

/// An address must leave this many times its space free, so it gets at most a fifth.
const FREE_PER_ADDRESS_BYTE: u64 = 4;
/// A form may have this many times the free space, so it gets at most three quarters.
const FORM_BYTES_PER_FREE: u64 = 3;

/// Where a submission came from.
#[derive(Clone, Copy)]
pub(super) struct Origin {
    /// The id of the trigger.
    pub(super) form: u128,
    pub(super) client: Option<IpAddr>,
}

/// The origins of the jobs that have uploads on this node.
#[derive(Default)]
pub(super) struct Shares(BTreeMap<JobId, Origin>);

impl Shares {
    /// Counts the files of `job` for `origin`, as long as they are stored.
    pub(super) fn add(&mut self, job: JobId, origin: Origin) {
        self.0.insert(job, origin);
    }

    /// Refuses an `origin` that has used its share while `room` bytes are free.
    pub(super) fn admit(&mut self, origin: Origin, room: u64, space_of: impl Fn(JobId) -> u64) -> Result<(), Error> {
        let mut of_address = 0;
        let mut of_form = 0;
        self.0.retain(|job, earlier| {
            let space = space_of(*job);
            of_address += if earlier.client == origin.client { space } else { 0 };
            of_form += if earlier.form == origin.form { space } else { 0 };
            space > 0
        });

        let subject = if of_form > room.saturating_mul(FORM_BYTES_PER_FREE) {
            "the form"
        } else if of_address > room / FREE_PER_ADDRESS_BYTE {
            "one address"
        } else {
            return Ok(());
        };
        let message =
            format!("{subject} has used its share of the room for uploads; to allow more, raise `files.node-bytes`");
        Err(Error::new(ErrorKind::ResourceExhausted, message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn origin(form: u8, address: u8) -> Origin {
        Origin { form: form.into(), client: Some(IpAddr::from([192, 0, 2, address])) }
    }

    /// Sends 100 files of one byte to a room of 99 bytes. Returns how many were stored.
    fn flood(origin_of: impl Fn(u8) -> Origin) -> u64 {
        let mut shares = Shares::default();
        let mut stored = 0;
        for sender in (0..100).map(&origin_of) {
            if shares.admit(sender, 99 - stored, |_| 1).is_ok() {
                shares.add(JobId::generate(), sender);
                stored += 1;
            }
        }

        assert!(shares.admit(origin(200, 200), 99 - stored, |_| 1).is_ok(), "others have room");
        assert!(shares.admit(origin_of(0), 99, |_| 0).is_ok() && shares.0.is_empty(), "deleted files do not count");
        stored
    }

    #[test]
    fn no_address_or_form_takes_all_room() {
        assert_eq!(flood(|form| origin(form, 1)), 20);
        assert_eq!(flood(|address| origin(1, address)), 75);
    }
}
