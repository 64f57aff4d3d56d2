//! Another user for jobs (`robot.user`), so that they cannot read the files of the node.
//!
//! The node needs three capabilities for it (`capabilities(7)`), and no work of a job keeps any. Linux has a user per thread,
//! so a short-lived thread can use files as that user while the rest of the process keeps its own.

use std::{fs, io};

use rustix::process::{Gid, Uid, dumpable_behavior, geteuid, set_dumpable_behavior};
use rustix::thread::{
    CapabilitySet, CapabilitySets, capabilities, capability_is_in_ambient_set, configure_capability_in_ambient_set,
    set_capabilities, set_thread_groups, set_thread_res_gid, set_thread_res_uid,
};
use serde::{Deserialize, Serialize};

use crate::error::Error;

/// For changing the user, and for killing its processes.
const NEEDED: [CapabilitySet; 3] = [CapabilitySet::SETUID, CapabilitySet::SETGID, CapabilitySet::KILL];
const USERS_FILE: &str = "/etc/passwd";
const GROUPS_FILE: &str = "/etc/group";

/// A user of this machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    user: u32,
    group: u32,
    /// Its further groups.
    groups: Vec<u32>,
    /// Its home directory.
    pub(crate) home: String,
}

impl Account {
    /// The user with this name in `/etc/passwd`, or with the numbers `USER:GROUP`.
    ///
    /// # Errors
    /// If there is no such user, it would protect nothing, or this process may not run programs as that user.
    pub fn find(name: &str) -> Result<Self, Error> {
        let found = Self::read(name).and_then(|account| account.check().map(|()| account));
        found.map_err(|reason| Error::User { name: name.to_owned(), reason })
    }

    /// The name of the user with the id `user` in `/etc/passwd`.
    pub fn name_of(user: u32) -> Option<String> {
        fs::read_to_string(USERS_FILE).ok()?.lines().find_map(|line| match line.split(':').collect::<Vec<_>>()[..] {
            [name, _, number, ..] if id(number) == Some(user) => Some(name.to_owned()),
            _ => None,
        })
    }

    fn read(name: &str) -> Result<Self, String> {
        if let Some((user, group)) = name.split_once(':') {
            let numbers = id(user).zip(id(group));
            let (user, group) = numbers.ok_or("expected a name, or two numbers such as 1001:1001")?;
            return Ok(Self { user, group, groups: Vec::new(), home: "/".to_owned() });
        }
        let read = |path: &str| match fs::read(path) {
            Ok(bytes) => Ok(String::from_utf8_lossy(&bytes).into_owned()),
            Err(error) => Err(format!("cannot read {path}: {error}")),
        };
        let found = Self::among(name, &read(USERS_FILE)?, &read(GROUPS_FILE)?);
        found.ok_or_else(|| format!("{USERS_FILE} has no such user; create it, or give its numbers as USER:GROUP"))
    }

    /// The user `name` in the texts of `passwd(5)` and `group(5)`.
    fn among(name: &str, users: &str, groups: &str) -> Option<Self> {
        let group_of = |line: &str| match line.split(':').collect::<Vec<_>>()[..] {
            [_, _, group, members] if members.split(',').any(|member| member == name) => id(group),
            _ => None,
        };
        users.lines().find_map(|line| match line.split(':').collect::<Vec<_>>()[..] {
            [own, _, user, group, _, home, _] if own == name => {
                let groups = groups.lines().filter_map(group_of).collect();
                Some(Self { user: id(user)?, group: id(group)?, groups, home: home.to_owned() })
            }
            _ => None,
        })
    }

    fn check(&self) -> Result<(), String> {
        if self.user == 0 || self.user == geteuid().as_raw() {
            return Err("that user can read the files of the node; choose another one".to_owned());
        }
        let effective = capabilities(None).map_err(|error| error.to_string())?.effective;
        // Guards are new programs, which inherit capabilities only in these two cases.
        let is_inherited = |needed| geteuid().is_root() || capability_is_in_ambient_set(needed) == Ok(true);
        if !NEEDED.into_iter().all(|needed| effective.contains(needed) && is_inherited(needed)) {
            return Err("the node lacks the ambient capabilities CAP_SETUID, CAP_SETGID and CAP_KILL".to_owned());
        }
        as_user(Some(self), || Ok(())).map_err(|error| error.to_string())
    }

    /// Makes this process, which must have one thread, that user without a way back.
    pub(super) fn assume_for_good(&self) -> io::Result<()> {
        self.assume(Some((Uid::from_raw(self.user), Gid::from_raw(self.group))))
    }

    /// Gives this thread the rights of the user and no others. `real` also replaces its real and saved ids.
    fn assume(&self, real: Option<(Uid, Gid)>) -> io::Result<()> {
        let (user, group) = real.unzip();
        set_thread_groups(&self.groups.iter().copied().map(Gid::from_raw).collect::<Vec<_>>())?;
        set_thread_res_gid(group, Gid::from_raw(self.group), group)?;
        set_thread_res_uid(user, Uid::from_raw(self.user), user)?;
        // A change between two ordinary users keeps all capabilities.
        let none = CapabilitySet::empty();
        Ok(set_capabilities(None, CapabilitySets { effective: none, permitted: none, inheritable: none })?)
    }
}

/// The number of a user or group. For the system, the largest number means "unchanged".
fn id(text: &str) -> Option<u32> {
    text.parse().ok().filter(|number| *number != u32::MAX)
}

/// Runs `work` with the rights of `user`, or with those of this process.
pub(crate) fn as_user<T: Send>(user: Option<&Account>, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    let Some(user) = user else { return work() };
    // The change makes the files of this process in `/proc` belong to root.
    let dumpable = dumpable_behavior()?;
    let result = std::thread::scope(|scope| {
        // The thread keeps its real user, so jobs cannot send it signals.
        let thread = std::thread::Builder::new().spawn_scoped(scope, || user.assume(None).and_then(|()| work()))?;
        thread.join().map_err(|_| io::Error::other("the thread for the user of jobs has panicked"))?
    });
    // It fails for a setting that only the system can choose, which then stays.
    let _ = set_dumpable_behavior(dumpable);
    result
}

/// Keeps the next program from inheriting the capabilities for `robot.user`, if the node has them without that setting.
pub(super) fn drop_right_to_switch() -> io::Result<()> {
    if capability_is_in_ambient_set(CapabilitySet::SETUID) == Ok(true) {
        NEEDED.into_iter().try_for_each(|needed| configure_capability_in_ambient_set(needed, false))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_is_found_with_its_groups_and_home() {
        let users =
            "jobs-old:x:7:7::/:/bin/sh\njobs:x:998:997:Jobs:/var/lib/jobs:/usr/sbin/nologin\nbroken:x:a:1::/:\n";
        let groups = "jobs:x:997:\nvideo:x:44:ada,jobs\nother:x:45:jobs-old\n";
        let expected = Account { user: 998, group: 997, groups: vec![44], home: "/var/lib/jobs".to_owned() };
        assert_eq!(Account::among("jobs", users, groups), Some(expected));
        assert_eq!([Account::among("job", users, groups), Account::among("broken", users, groups)], [None, None]);
        assert!(["4294967295:1", "1:", "a:b"].iter().all(|name| Account::read(name).is_err()));
    }
}
