//! The states of services, and of what belongs to them.

use crate::output::states::states;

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
