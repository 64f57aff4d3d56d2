//! Alerts: rules, silences, notifications and incidents.
