//! The states in views. Each is an enum in Rust, and a string in messages and in JSON.
//!
//! Invariant: a value from a newer node is kept as `Other`, and is written again as it came. For the same reason, the
//! schema of a state is a string that lists the known values in `x-extensible-enum` and `examples`. With `enum`, a
//! generated client would refuse a value that a later release adds.

use schemars::{Schema, json_schema};

/// Declares states with the word of each variant. No response has the variants after `only_in_clients`, so the schema
/// does not list them.
macro_rules! states {
    ($(
        $(#[$about:meta])*
        $name:ident { $($variant:ident = $word:literal,)+ }
        $(+ only_in_clients { $($own_variant:ident = $own_word:literal,)+ })?
    )+) => {$(
        $(#[$about])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum $name {
            $($variant,)+
            $($($own_variant,)+)?
            /// A value that this release does not know. It is empty if the message has none.
            Other(String),
        }

        impl $name {
            /// The words that nodes of this release send.
            pub const VALUES: &'static [&'static str] = &[$($word),+];

            /// Its word in messages and in JSON.
            pub fn as_str(&self) -> &str {
                match self {
                    $(Self::$variant => $word,)+
                    $($(Self::$own_variant => $own_word,)+)?
                    Self::Other(word) => word,
                }
            }
        }

        impl From<&str> for $name {
            fn from(word: &str) -> Self {
                match word {
                    $($word => Self::$variant,)+
                    $($($own_word => Self::$own_variant,)+)?
                    other => Self::Other(other.to_owned()),
                }
            }
        }

        impl Default for $name {
            fn default() -> Self {
                Self::Other(String::new())
            }
        }

        impl AsRef<str> for $name {
            fn as_ref(&self) -> &str {
                self.as_str()
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.pad(self.as_str())
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.as_str())
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                <String as serde::Deserialize>::deserialize(deserializer).map(|word| word.as_str().into())
            }
        }

        impl schemars::JsonSchema for $name {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> std::borrow::Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
                open_schema(Self::VALUES)
            }
        }
    )+};
}

/// A string that is one of `values` in this release.
fn open_schema(values: &[&str]) -> Schema {
    json_schema!({ "type": "string", "x-extensible-enum": values, "examples": values })
}

// The states of jobs, and of what belongs to them.
states! {
    /// Whether a connection needs a person.
    ConnectionState {
        Ready = "ready",
        NeedsSignIn = "needs_sign_in",
        Refused = "refused",
    }

    /// The state of a job.
    JobState {
        Queued = "queued",
        Assigned = "assigned",
        Running = "running",
        Waiting = "waiting",
        AwaitingApproval = "awaiting_approval",
        Suspended = "suspended",
        Stopping = "stopping",
        Transferring = "transferring",
        Completed = "completed",
        Failed = "failed",
        Cancelled = "cancelled",
        TimedOut = "timed_out",
        DeadLettered = "dead_lettered",
    }

    /// The state of a row of a batch. Until its job has ended, it is the state of that job.
    RowState {
        Queued = "queued",
        Assigned = "assigned",
        Running = "running",
        Waiting = "waiting",
        AwaitingApproval = "awaiting_approval",
        Suspended = "suspended",
        Stopping = "stopping",
        Completed = "completed",
        Failed = "failed",
        Cancelled = "cancelled",
        Refused = "refused",
        Skipped = "skipped",
        Resolved = "resolved",
        Discarded = "discarded",
        Retried = "retried",
    }

    /// The state of a task, or of one of its runs. Only a run is `skipped` in a response.
    TaskState {
        Pending = "pending",
        Running = "running",
        Waiting = "waiting",
        Suspended = "suspended",
        Completed = "completed",
        Faulted = "faulted",
        Cancelled = "cancelled",
        Skipped = "skipped",
    } + only_in_clients {
        Kept = "kept",
    }

    /// What has become of a request to a job. It is `unanswered` if the job has ended without a response.
    RequestState {
        Pending = "pending",
        Responded = "responded",
        Rejected = "rejected",
        Unanswered = "unanswered",
    }

    /// The state of an approval.
    ApprovalState {
        Open = "open",
        Granted = "granted",
        Denied = "denied",
        Expired = "expired",
        Withdrawn = "withdrawn",
    }

    /// Whether the content of a job's file can be read.
    FileState {
        Available = "available",
        Unreachable = "unreachable",
        Deleted = "deleted",
    }

    /// What a tick or an event of a schedule has caused.
    OccurrenceResult {
        Started = "started",
        Pending = "pending",
        Overlapped = "overlapped",
        Missed = "missed",
        LimitReached = "limit-reached",
        Refused = "refused",
        FiredEarly = "fired-early",
    }

    /// What a request has done to a schedule.
    ScheduleChange {
        Created = "created",
        Changed = "changed",
        Unchanged = "unchanged",
        Removed = "removed",
        None = "none",
    }

    /// What has become of a request to a webhook.
    DeliveryResult {
        Accepted = "accepted",
        Answered = "answered",
        Refused = "refused",
    }

    /// The state of a reader of events.
    ConsumerState {
        Active = "active",
        Paused = "paused",
        Waiting = "waiting",
    }
}

// The states of sites and nodes, and of what operators keep there.
states! {
    /// The state of a node.
    NodeState {
        Alive = "alive",
        Suspect = "suspect",
        Draining = "draining",
        Isolated = "isolated",
        Down = "down",
        Left = "left",
    }

    /// The state of a site, as far as the responding node knows.
    SiteState {
        Alive = "alive",
        Leaderless = "leaderless",
        Silent = "silent",
        Unheard = "unheard",
        Removed = "removed",
    }

    /// Whether a site is paused for maintenance.
    PauseState {
        Active = "active",
        Paused = "paused",
        Unknown = "unknown",
    }

    /// The health of a node or a site.
    HealthStatus {
        Healthy = "healthy",
        Degraded = "degraded",
        Unhealthy = "unhealthy",
        Down = "down",
        Unknown = "unknown",
    }

    /// The result of a check. Only checklists have `manual`.
    CheckResult {
        Ok = "ok",
        Manual = "manual",
        Warn = "warn",
        Fail = "fail",
    }

    /// The state of an alert.
    AlertState {
        Firing = "firing",
        Pending = "pending",
        Silenced = "silenced",
    }

    /// How serious an alert is.
    AlertSeverity {
        Critical = "critical",
        Warning = "warning",
        Info = "info",
    }

    /// The state of an incident.
    IncidentState {
        Open = "open",
        Acknowledged = "acknowledged",
        Mitigated = "mitigated",
        Resolved = "resolved",
        Reviewed = "reviewed",
    }

    /// How serious an incident is. `SEV1` is the most serious.
    IncidentSeverity {
        Sev1 = "SEV1",
        Sev2 = "SEV2",
        Sev3 = "SEV3",
        Sev4 = "SEV4",
    }

    /// The state of a backup.
    BackupState {
        Running = "running",
        Completed = "completed",
        Failed = "failed",
    }

    /// Whether an API key or a certificate is accepted.
    KeyState {
        Valid = "valid",
        Expired = "expired",
        Revoked = "revoked",
    }
}

// The states of services, and of what belongs to them.
states! {
    /// The status of a service.
    ServiceStatus {
        Healthy = "healthy",
        Degraded = "degraded",
        Unhealthy = "unhealthy",
        Stopped = "stopped",
        Completed = "completed",
        Removing = "removing",
    }

    /// The stage of the rollout of a service.
    RolloutStage {
        Waiting = "waiting",
        Canary = "canary",
        AwaitingPromotion = "awaiting_promotion",
        Rolling = "rolling",
        RollingBack = "rolling_back",
        Paused = "paused",
    }

    /// The state of a replica.
    ReplicaState {
        Pending = "pending",
        Prepared = "prepared",
        Starting = "starting",
        Healthy = "healthy",
        Unhealthy = "unhealthy",
        Exited = "exited",
        Failed = "failed",
        Lost = "lost",
        Draining = "draining",
        Stopping = "stopping",
    }

    /// The status of a deployment of a service.
    DeploymentStatus {
        Pending = "pending",
        InProgress = "in_progress",
        Completed = "completed",
        RollingBack = "rolling_back",
        RolledBack = "rolled_back",
        Failed = "failed",
        Superseded = "superseded",
    }

    /// What a request does to a service.
    ServiceChange {
        Create = "create",
        Update = "update",
        Scale = "scale",
        Unchanged = "unchanged",
        Remove = "remove",
    }

    /// What has become of the plan for a service.
    PlanStatus {
        Running = "running",
        Pending = "pending",
        AwaitingPromotion = "awaiting_promotion",
        Completed = "completed",
        RolledBack = "rolled_back",
        Failed = "failed",
        Superseded = "superseded",
    } + only_in_clients {
        Planned = "planned",
    }

    /// The state of a circuit breaker.
    BreakerState {
        Closed = "closed",
        Open = "open",
        Tripped = "tripped",
        Deleted = "deleted",
    }
}

impl JobState {
    /// Whether the job has ended without an output, and nobody has cancelled it.
    pub const fn is_failure(&self) -> bool {
        matches!(self, Self::Failed | Self::TimedOut | Self::DeadLettered)
    }
}

#[cfg(test)]
mod tests {
    use fleet_protocol::pb::v1;
    use serde_json::json;

    use super::*;
    use crate::schema;
    use crate::views::{Job, Schedule};

    #[test]
    fn known_values_are_variants_and_keep_their_words() {
        for word in JobState::VALUES {
            let state = JobState::from(*word);
            assert!(!matches!(state, JobState::Other(_)), "{word}");
            assert_eq!(json!(state), *word);
        }
        assert_eq!(format!("{:<8}|", JobState::Queued), "queued  |");
    }

    #[test]
    fn unknown_value_survives_a_round_trip() {
        let job = Job::from(&v1::Job { state: "hibernating".to_owned(), ..v1::Job::default() });
        assert_eq!(job.state, JobState::Other("hibernating".to_owned()));

        let written = json!(job)["state"].clone();
        assert_eq!(written, "hibernating");
        assert_eq!(serde_json::from_value::<JobState>(written).unwrap(), job.state);
    }

    #[test]
    fn schema_lists_the_values_and_allows_others() {
        let optional = &schema::<Schedule>()["properties"]["lastResult"];
        assert_eq!(optional["x-extensible-enum"], json!(JobState::VALUES));
        for value in [json!("failed"), json!("hibernating"), json!(null)] {
            assert!(jsonschema::is_valid(optional, &value), "{value}");
        }
        assert!(!TaskState::VALUES.contains(&TaskState::Kept.as_str()));
    }
}
