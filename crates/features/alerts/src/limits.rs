//! The bounds of this crate. They keep one change, with a notification for each receiver, within one log entry.

use std::time::Duration;

/// Most rules.
pub(crate) const RULES_MAX: usize = 500;
/// Most words and signs of an expression. This also bounds its depth.
pub(crate) const TOKENS_MAX: usize = 200;
/// Longest range of `rate` and `increase`.
pub(crate) const RANGE_MAX: Duration = Duration::from_secs(3_600);
/// Most series that one node reports.
pub(crate) const SAMPLES_MAX: usize = 5_000;
/// Most alerts of one rule.
pub(crate) const ALERTS_PER_RULE_MAX: usize = 100;
/// Most alerts that fire.
pub(crate) const ALERTS_MAX: usize = 500;
/// Most labels of a rule, and most matchers of a silence.
pub(crate) const LABELS_MAX: usize = 12;
/// Longest name, label or id, bytes.
pub(crate) const NAME_BYTES_MAX: usize = 128;
/// Longest title, summary or comment, bytes.
pub(crate) const TITLE_BYTES_MAX: usize = 500;
/// Longest description, note or message, bytes.
pub(crate) const TEXT_BYTES_MAX: usize = 2_000;
/// Most receivers.
pub(crate) const RECEIVERS_MAX: usize = 10;
/// Largest settings of a stored receiver, bytes.
pub(crate) const RECEIVER_BYTES_MAX: usize = 16 * 1024;
/// Most rules about failures.
pub(crate) const FAILURE_RULES_MAX: usize = 500;
/// Most notifications that wait for one receiver. A further one replaces the oldest.
pub(crate) const OUTBOX_MAX: usize = 500;
/// Most silences.
pub(crate) const SILENCES_MAX: usize = 100;
/// Most stored incidents. A further one replaces the oldest that is resolved.
pub(crate) const INCIDENTS_MAX: usize = 200;
/// Size of a timeline from which its oldest entries are dropped, bytes.
pub(crate) const TIMELINE_BYTES_MAX: usize = 32 * 1024;
/// The oldest open approvals that notify. Later ones wait for their turn.
pub(crate) const APPROVALS_MAX: usize = 1_000;
/// Most deletions in one command.
pub(crate) const DELETIONS_MAX: usize = 200;
