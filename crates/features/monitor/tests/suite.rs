//! The pure parts of the monitor.

mod suite {
    mod history;
    mod machine;
    mod performance;
}
