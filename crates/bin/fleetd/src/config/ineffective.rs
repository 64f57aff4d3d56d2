//! Finds settings that are valid, but have no effect. They are warnings, because earlier releases have started with them.

use fleet_alerts::settings::{Receiver, Target};
use fleet_core::Timestamp;

use super::file::FileConfig;

/// A warning for each setting of `file` that has no effect from `now` on.
pub(super) fn warnings(file: &FileConfig, now: Timestamp) -> Vec<String> {
    let schedule = file.backup.schedule.as_ref().filter(|schedule| schedule.next_after(now).is_none());
    let of_backups =
        schedule.map(|schedule| format!("backup.schedule: {schedule} has no next time, so it starts no backup"));

    let of_receivers = file.alerts.receivers.iter().flat_map(|receiver| {
        receiver_problems(receiver).map(|problem| format!("alerts.receivers: `{}` {problem}", receiver.name))
    });
    of_backups.into_iter().chain(of_receivers).collect()
}

fn receiver_problems(receiver: &Receiver) -> impl Iterator<Item = &'static str> {
    let ignores_tls =
        matches!(&receiver.target, Target::Email(email) if email.url.scheme() == "smtps" && !email.uses_tls);
    let problems = [
        receiver.kinds.is_empty().then_some("has an empty list of `kinds`, so it receives nothing"),
        ignores_tls.then_some("ignores `tls: false`, because `smtps` always uses TLS"),
    ];
    problems.into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use fleet_core::time::EARLIEST_POSSIBLE;
    use fleet_diagnostics::config::Document;

    use super::*;

    fn warnings_of(kinds: &str, scheme: &str, day: u8) -> Vec<String> {
        let text = format!(
            "alerts: {{receivers: [{{name: a, type: email, url: '{scheme}://127.0.0.1:25', tls: false, kinds: [{kinds}], \
             from: a@example.invalid, to: [b@example.invalid]}}]}}\n\
             backup: {{to: /var/backups/fleet, schedule: '0 2 {day} 2 *', encrypt: false}}"
        );
        let file = super::super::file::read(&Document::parse("fleetd.yaml", &text, &|_| None));
        assert_eq!(file.problems, Vec::<String>::new());
        warnings(&file, EARLIEST_POSSIBLE)
    }

    #[test]
    fn each_setting_without_an_effect_is_named() {
        assert_eq!(warnings_of("alert", "smtp", 28), Vec::<String>::new());

        let found = warnings_of("", "smtps", 30);
        let expected = ["starts no backup", "receives nothing", "always uses TLS"];
        assert!(found.len() == 3 && found.iter().zip(expected).all(|(text, end)| text.ends_with(end)), "{found:?}");
    }
}
