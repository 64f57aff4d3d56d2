//! The section `backup`: where and when the leader stores backups.

use std::path::PathBuf;

use fleet_backup::{Folder, KEEP_MAX, Schedule, Settings};

use super::Section;

pub(super) fn read(mut backup: Section<'_>) -> Settings {
    let default = Settings::default();
    let to = backup.string("to").map(|text| Settings::parse_place(&text));
    let zone = read_zone(&mut backup).unwrap_or_else(|| "UTC".to_owned());
    let schedule = backup.string("schedule").map(|expression| Schedule::new(expression, zone));
    let included = backup.strings_of("include", &Folder::ALL.map(Folder::name));
    let has_place = to.is_some();
    let settings = Settings {
        to: to.and_then(|to| to.map_err(|problem| backup.problems.push(format!("backup.to: {problem}"))).ok()),
        schedule: schedule.and_then(|schedule| {
            schedule.map_err(|problem| backup.problems.push(format!("backup.schedule: {problem}"))).ok()
        }),
        keep: backup.number("keep", 1, KEEP_MAX).and_then(|keep| keep.try_into().ok()).unwrap_or(default.keep),
        deletes_old: backup.boolean("delete-old").unwrap_or(default.deletes_old),
        passphrase_file: backup.string("passphrase-file").map(PathBuf::from),
        encrypt: backup.boolean("encrypt").unwrap_or(default.encrypt),
        includes: Folder::ALL.into_iter().filter(|folder| included.iter().any(|name| name == folder.name())).collect(),
        credentials: default.credentials,
    };
    if settings.schedule.is_some() && !has_place {
        backup.problems.push("backup.schedule: it needs `backup.to`".to_owned());
    }
    if has_place && settings.encrypt && settings.passphrase_file.is_none() {
        backup.problems.push("backup.to: it needs `backup.passphrase-file`, or `backup.encrypt: false`".to_owned());
    }
    backup.finish();
    settings
}

/// The key `zone` of `section`, if it is a time zone.
pub(super) fn read_zone(section: &mut Section<'_>) -> Option<String> {
    let (zone, key) = (section.string("zone")?, section.key("zone"));
    Schedule::check_zone(&zone).map_err(|problem| section.problems.push(format!("{key}: {problem}"))).ok()?;
    Some(zone)
}
