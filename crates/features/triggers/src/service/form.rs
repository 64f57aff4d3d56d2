//! The settings of public forms, as messages and as stored.

use fleet_core::Error;
use fleet_core::limits::JOB_FILE_BYTES_MAX;
use fleet_model::triggers::record::FormLimits;
use fleet_operations::triggers::Settings;
use fleet_protocol::pb::v1;
use fleet_workflow::machine::on_big_stack;

use super::settings::refused;

const BYTES_MIN: u64 = 1_024;
const PER_HOUR_MAX: u32 = 100_000;

pub(super) fn stored(settings: &v1::TriggerSettings) -> Result<FormLimits, Error> {
    let bytes_max = settings.body_bytes_max.unwrap_or(Settings::FORM_BYTES);
    if !(BYTES_MIN..=JOB_FILE_BYTES_MAX as u64).contains(&bytes_max) {
        return Err(refused(format!("`--max-body` of a form must be {BYTES_MIN} to {JOB_FILE_BYTES_MAX} bytes")));
    }

    let per_hour = settings.per_hour.unwrap_or(Settings::PER_HOUR);
    if !(1..=PER_HOUR_MAX).contains(&per_hour) {
        return Err(refused(format!("`--per-hour` must be 1 to {PER_HOUR_MAX}")));
    }
    Ok(FormLimits { bytes_max, per_hour })
}

/// The `common` settings of triggers with those of a form.
pub(super) fn message(limits: &FormLimits, common: v1::TriggerSettings) -> v1::TriggerSettings {
    v1::TriggerSettings {
        source: Some("form".to_owned()),
        body_bytes_max: Some(limits.bytes_max),
        per_hour: Some(limits.per_hour),
        ..common
    }
}

/// Refuses a workflow `file` from which no form can be made. The trigger's schedule reports all its other problems.
pub(super) async fn check_workflow(file: Vec<u8>) -> Result<(), Error> {
    let check = move || match fleet_workflow::source::parse(&file) {
        Ok(tree) => crate::forms::layout_of(&tree.root.to_value()).map(drop),
        Err(_) => Ok(()),
    };
    let Ok(Ok(checked)) = tokio::task::spawn_blocking(|| on_big_stack(check)).await else {
        return Err(Error::new(fleet_core::ErrorKind::Internal, "read the workflow"));
    };
    checked
}
