//! The task types that this version supports: compiles and runs each of them.

pub(super) mod a2a;
pub(super) mod approval;
pub(super) mod asyncapi;
pub(super) mod child;
pub(super) mod code;
mod container;
pub(super) mod emit;
pub(super) mod extension;
pub(super) mod foreign;
pub(super) mod fork;
pub(super) mod function;
pub(super) mod grpc;
pub(super) mod http;
mod list;
pub(super) mod listen;
pub(super) mod log;
pub(super) mod r#loop;
pub(super) mod mcp;
mod oauth;
pub(super) mod openapi;
pub(super) mod parallel;
mod process;
pub(super) mod raise;
pub(super) mod retry;
pub(super) mod sequence;
pub(super) mod set;
pub(super) mod switch;
pub(super) mod tool;
pub(super) mod r#try;
pub(super) mod wait;

use std::sync::Arc;

use self::a2a::A2a;
use self::approval::Approval;
use self::asyncapi::AsyncApi;
use self::child::Child;
use self::emit::Emit;
use self::foreign::ExternalCall;
use self::fork::Fork;
use self::function::Function;
use self::grpc::Grpc;
use self::http::Http;
use self::list::List;
use self::listen::{Each, Listen};
use self::log::Log;
use self::r#loop::For;
use self::mcp::Mcp;
use self::openapi::OpenApi;
use self::process::Process;
use self::raise::Raise;
use self::switch::Switch;
use self::tool::Tool;
use self::r#try::Try;
use super::Machine;
use super::effect::code::CodeProgram;
use super::event::ErrorObject;
use super::plan::{BlockId, Builder, Delay, optional};
use super::state::ActivationId;
use super::variables::Stage;
use crate::dsl::call::Call;
use crate::dsl::task::{Task, TaskKind};
use crate::expr::Template;

/// A compiled task type.
#[derive(Debug)]
pub(super) enum Kind {
    A2a(Box<A2a>),
    Approval(Box<Approval>),
    AsyncApi(Box<AsyncApi>),
    Child(Box<Child>),
    Code(Arc<CodeProgram>),
    Do(BlockId),
    Emit(Emit),
    For(Box<For>),
    Foreign(Box<ExternalCall>),
    Fork(Fork),
    Function(Box<Function>),
    Grpc(Box<Grpc>),
    Http(Box<Http>),
    List(List),
    Listen(Box<Listen>),
    Log(Log),
    Mcp(Box<Mcp>),
    OpenApi(Box<OpenApi>),
    Process(Box<Process>),
    Raise(Box<Raise>),
    Set(Template),
    Step(Option<Delay>),
    Switch(Switch),
    Tool(Box<Tool>),
    Try(Box<Try>),
    Wait(Delay),
}

impl Kind {
    /// Compiles the body of a task. Returns `None` after recording an error.
    pub(super) fn compile<'a>(builder: &mut Builder<'a>, task: &'a Task, names: &[&str]) -> Option<Self> {
        let pointer = task.pointer.as_str();
        match &task.kind {
            TaskKind::Do(block) => Some(Self::Do(builder.block(&block.tasks))),
            TaskKind::Emit(definition) => emit::compile(builder, pointer, definition).map(Self::Emit),
            TaskKind::For(definition) => r#loop::compile(builder, pointer, definition).map(Box::new).map(Self::For),
            TaskKind::Fork(definition) => Some(Self::Fork(fork::compile(builder, definition))),
            TaskKind::Call(Call::Http(call)) => http::compile(builder, pointer, call).map(Box::new).map(Self::Http),
            TaskKind::Listen(definition) => {
                listen::compile(builder, pointer, definition).map(Box::new).map(Self::Listen)
            }
            TaskKind::Call(Call::OpenApi(call)) => {
                openapi::compile(builder, pointer, call).map(Box::new).map(Self::OpenApi)
            }
            TaskKind::Call(Call::Grpc(call)) => {
                grpc::compile(builder, pointer, call, task.tls).map(Box::new).map(Self::Grpc)
            }
            TaskKind::Call(Call::Mcp(call)) => mcp::compile(builder, pointer, call).map(Box::new).map(Self::Mcp),
            TaskKind::Call(Call::A2a(call)) => a2a::compile(builder, pointer, call).map(Box::new).map(Self::A2a),
            TaskKind::Call(Call::AsyncApi(call)) => {
                asyncapi::compile(builder, pointer, call, &task.metadata).map(Box::new).map(Self::AsyncApi)
            }
            TaskKind::Call(Call::Approval(call)) => {
                approval::compile(builder, pointer, call).map(Box::new).map(Self::Approval)
            }
            TaskKind::Call(Call::List(call)) => list::compile(builder, pointer, call).map(Self::List),
            TaskKind::Call(Call::Log(call)) => log::compile(builder, pointer, call).map(Self::Log),
            TaskKind::Call(Call::Tool(call)) => tool::compile(builder, pointer, call).map(Box::new).map(Self::Tool),
            TaskKind::Call(Call::Code(call)) => code::compile(builder, pointer, call).map(Self::Code),
            TaskKind::Call(Call::Step(limit)) => {
                optional(limit.as_ref(), |limit| builder.delay(Stage::TaskBody, pointer, limit)).map(Self::Step)
            }
            TaskKind::Call(Call::Function(call)) => function::compile(builder, pointer, call),
            TaskKind::Run(run) => process::compile(builder, pointer, run),
            TaskKind::Raise(definition) => raise::compile(builder, pointer, definition).map(Box::new).map(Self::Raise),
            TaskKind::Set(definition) => set::compile(builder, pointer, definition).map(Self::Set),
            TaskKind::Switch(definition) => switch::compile(builder, pointer, definition, names).map(Self::Switch),
            TaskKind::Try(definition) => r#try::compile(builder, pointer, definition).map(Box::new).map(Self::Try),
            TaskKind::Wait(wait) => builder.delay(Stage::TaskBody, pointer, &wait.duration).map(Self::Wait),
        }
    }

    /// The tasks for each received event or message.
    pub(super) fn each(&self) -> Option<&Each> {
        match self {
            Self::AsyncApi(plan) => plan.each(),
            Self::Listen(plan) => plan.each.as_ref(),
            _ => None,
        }
    }
}

impl Machine {
    /// Starts the task's own work after its input has been prepared.
    pub(super) fn perform(&mut self, id: ActivationId) -> Result<(), ErrorObject> {
        let workflow = Arc::clone(&self.workflow);
        let task = &workflow.tasks[self.activation(id)?.task];
        if self.answer_equal_call(id) {
            return Ok(());
        }
        match &task.kind {
            Kind::A2a(plan) => self.start_a2a(id, plan),
            Kind::Approval(plan) => self.start_approval(id, plan),
            Kind::AsyncApi(plan) => self.start_asyncapi(id, plan),
            Kind::Child(plan) => self.start_child(id, plan),
            Kind::Code(program) => self.start_code(id, program),
            Kind::Do(block) => self.start_do(id, *block),
            Kind::Emit(plan) => self.emit(id, plan),
            Kind::For(plan) => self.start_for(id, plan),
            Kind::Foreign(plan) => self.start_foreign(id, plan),
            Kind::Fork(plan) => self.start_fork(id, plan),
            Kind::Function(plan) => self.start_function(id, plan),
            Kind::Grpc(plan) => self.start_grpc(id, plan),
            Kind::Http(plan) => self.start_http(id, plan),
            Kind::List(plan) => self.compute_list(id, plan),
            Kind::Listen(plan) => self.start_listen(id, plan),
            Kind::Log(plan) => self.start_log(id, plan),
            Kind::Mcp(plan) => self.start_mcp(id, plan),
            Kind::OpenApi(plan) => self.start_openapi(id, plan),
            Kind::Process(plan) => self.start_process(id, plan),
            Kind::Raise(plan) => self.raise(id, plan),
            Kind::Set(template) => self.set(id, template),
            Kind::Step(limit) => self.start_step(id, limit.as_ref()),
            Kind::Switch(plan) => self.switch(id, plan),
            Kind::Tool(plan) => self.start_tool(id, plan),
            Kind::Try(plan) => self.start_try(id, plan),
            Kind::Wait(delay) => self.start_wait(id, delay),
        }
    }
}
