//! The features that a definition can use, and the interpreter version that has introduced each.
//!
//! A job that uses one goes only to robots that know it. A feature changes no result of an earlier job; such a change is a field
//! of [`fleet_semantics::Semantics`].

/// A part of the language that the first interpreter lacks.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Feature {
    /// The authentications `oauth2` and `oidc`.
    OAuth,
    /// `call: openapi`.
    OpenApi,
    /// `use.functions`.
    Functions,
    /// `use.secrets`.
    Secrets,
    /// `use.extensions`.
    Extensions,
    /// `emit` and `listen`.
    Events,
    /// Calls of `asyncapi`, `grpc`, `a2a` and `mcp`.
    ProtocolCalls,
    /// Calls of functions outside the workflow.
    ExternalFunctions,
    /// `run.container`.
    Containers,
    /// `run.workflow`.
    SubWorkflows,
    /// `evaluate.mode: loose`.
    LooseEvaluation,
    /// Settings for OAuth from a secret.
    OAuthFromSecret,
    /// The protocol `kafka`.
    Kafka,
    /// A schema from a resource.
    ExternalSchemas,
    /// `cleanup: eventually` of a container.
    EventualCleanup,
    /// `call: approval`.
    Approvals,
    /// `jetstream` of a subscription.
    JetStream,
    /// `$secrets` in the parameters of `call: openapi`.
    SecretsInOpenApi,
    /// `schedule` and its settings.
    Schedules,
    /// The functions of jq 1.6 that the first versions lack.
    JqFunctions,
    /// Tool servers, rules for files, and `call: log`.
    Tools,
    /// The built-in functions of playbooks.
    BuiltInFunctions,
    /// Workflows in code.
    Code,
    /// Calls of graphs.
    Graphs,
    /// The standard servers that came after the first tools, without a declaration.
    LaterToolServers,
    /// Durations such as `24h`.
    DurationSpellings,
    /// `parallel` of a loop.
    ParallelLoops,
    /// `sendFile` and `saveTo`.
    HttpFiles,
    /// `show` and `notify` of an approval.
    ApprovalDetails,
    /// A project of code.
    Projects,
    /// Connections.
    Connections,
    /// `branch` and `get-newest` of a graph.
    GraphBranches,
    /// Calls of `state`.
    State,
    /// The cleanup of a workflow.
    Cleanup,
    /// `metadata.fleet.start`.
    Start,
    /// `failOnWarnings`.
    FailOnWarnings,
    /// `collect` of a loop.
    Collect,
    /// `platform` and `shell`.
    Platforms,
    /// The functions of jq that came with its exact results.
    ExactJqFunctions,
    /// `repeat`, `catchLost`, `onLost` of a workflow, and `repeatable` of an agent's tool.
    Repetition,
    /// `folders` in `metadata.fleet`.
    Folders,
    /// `metadata.fleet.hosts`.
    NamedHosts,
    /// `raw`, and `strict` and `encoding` in `metadata.fleet`.
    Values,
    /// `extraBody` of an agent, and `reportErrors` of its tools.
    AgentOptions,
    /// Binary files, aliases and workspaces in a project of code.
    WholeProjects,
    /// The functions for lists.
    Lists,
}

impl Feature {
    /// The first interpreter version that knows it.
    pub(crate) const fn interpreter(self) -> u32 {
        match self {
            Self::OAuth | Self::OpenApi | Self::Functions | Self::Secrets | Self::Extensions => 2,
            Self::Events => 3,
            Self::ProtocolCalls | Self::ExternalFunctions | Self::Containers | Self::SubWorkflows => 4,
            Self::LooseEvaluation
            | Self::OAuthFromSecret
            | Self::Kafka
            | Self::ExternalSchemas
            | Self::EventualCleanup => 5,
            Self::Approvals | Self::JetStream | Self::SecretsInOpenApi | Self::Schedules | Self::JqFunctions => 6,
            Self::Tools => 7,
            Self::BuiltInFunctions => 8,
            Self::Code
            | Self::Graphs
            | Self::LaterToolServers
            | Self::DurationSpellings
            | Self::ParallelLoops
            | Self::HttpFiles => 9,
            Self::ApprovalDetails
            | Self::Projects
            | Self::Connections
            | Self::GraphBranches
            | Self::State
            | Self::Cleanup
            | Self::Start
            | Self::FailOnWarnings
            | Self::Collect
            | Self::Platforms
            | Self::ExactJqFunctions => 10,
            Self::Repetition
            | Self::Folders
            | Self::NamedHosts
            | Self::Values
            | Self::AgentOptions
            | Self::WholeProjects
            | Self::Lists => 11,
        }
    }
}
