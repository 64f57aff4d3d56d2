//! `run: shell`, `run: script` and `run: container`: an effect that contains the process with all expressions
//! evaluated.

use super::super::Machine;
use super::super::effect::{
    Effect, OutputEncoding, ProcessRequest, ProcessReturn, Program, ScriptLanguage, ScriptSource,
};
use super::super::event::ErrorObject;
use super::super::plan::{Builder, ShellText, optional};
use super::super::state::ActivationId;
use super::container::Container;
use super::http::{Endpoint, Pairs, compile_endpoint};
use super::{Kind, child, container};
use crate::dsl::run::{Run, RunTarget, Script, ScriptCode, Shell};
use crate::expr::template::to_text;
use crate::expr::{Demand, Template, Val};
use crate::platform::{Platform, WindowsShell, is_for_sh};

/// A process.
#[derive(Debug)]
pub(in super::super) struct Process {
    program: Source,
    arguments: Vec<Template>,
    stdin: Option<Template>,
    environment: Pairs,
    returns: ProcessReturn,
    encoding: Option<String>,
    pub(in super::super) awaits: bool,
}

/// The program to run.
#[derive(Debug)]
enum Source {
    Shell(ShellText),
    WindowsShell(WindowsShell, String),
    Code(ScriptLanguage, Template),
    Uri(ScriptLanguage, Box<Endpoint>),
    Container(Box<Container>),
}

pub(super) fn compile(builder: &mut Builder<'_>, pointer: &str, run: &Run) -> Option<Kind> {
    let (program, arguments, stdin, environment) = match &run.target {
        RunTarget::Shell(shell) => {
            (compile_command(builder, pointer, shell)?, &shell.arguments, &shell.stdin, &shell.environment)
        }
        RunTarget::Script(script) => {
            let source = compile_script(builder, pointer, script)?;
            (source, &script.arguments, &script.stdin, &script.environment)
        }
        RunTarget::Workflow(workflow) => {
            return child::compile(builder, pointer, workflow, run.awaits).map(Box::new).map(Kind::Child);
        }
        RunTarget::Container(container) => {
            let source = Source::Container(Box::new(container::compile(builder, pointer, container)?));
            (source, &container.arguments, &container.stdin, &container.environment)
        }
    };
    let arguments = arguments.iter().map(|text| builder.text(pointer, text)).collect::<Option<_>>()?;
    let stdin = optional(stdin.as_ref(), |text| builder.text(pointer, text))?;
    let environment = environment.iter().map(|(name, value)| Some((name.clone(), builder.value(pointer, value)?)));
    Some(Kind::Process(Box::new(Process {
        program,
        arguments,
        stdin,
        environment: Pairs::Entries(environment.collect::<Option<_>>()?),
        returns: run.returns,
        encoding: run.encoding.clone(),
        awaits: run.awaits,
    })))
}

fn compile_command(builder: &mut Builder<'_>, pointer: &str, shell: &Shell) -> Option<Source> {
    let command = builder.command(pointer, &shell.command)?;
    let workflow = builder.workflow;

    let problem = match (shell.windows_shell, workflow.document.fleet.platform) {
        (None, Some(Platform::Windows)) => {
            "Windows has no `sh`; set `shell: cmd` or `shell: powershell` in `metadata.fleet` of this task"
        }
        (None, _) => return Some(Source::Shell(command)),
        (Some(_), Some(Platform::Linux)) => "this shell needs Windows, but the workflow has `platform: linux`",
        (Some(_), None) if workflow.callable_tasks().into_iter().any(is_for_sh) => {
            "no robot has both this shell and `sh`, which another task needs; move one of them to a child workflow"
        }
        (Some(_), _) if !matches!(command, ShellText::Whole(Template::Literal(_))) => {
            "a command for Windows takes no expression; pass data in `arguments`, `environment` or `stdin`"
        }
        (Some(windows_shell), _) => return Some(Source::WindowsShell(windows_shell, shell.command.clone())),
    };
    builder.error(pointer, problem.to_owned());
    None
}

fn compile_script(builder: &mut Builder<'_>, pointer: &str, script: &Script) -> Option<Source> {
    let language = match script.language.as_str() {
        "python" => ScriptLanguage::Python,
        "js" | "javascript" => ScriptLanguage::Js,
        other => {
            builder.error(pointer, format!("there is no interpreter for scripts in `{other}`"));
            return None;
        }
    };
    Some(match &script.code {
        ScriptCode::Inline(code) => Source::Code(language, builder.script(pointer, code)?),
        ScriptCode::Source(resource) => {
            Source::Uri(language, Box::new(compile_endpoint(builder, pointer, &resource.endpoint)?))
        }
    })
}

impl Machine {
    pub(super) fn start_process(&mut self, id: ActivationId, plan: &Process) -> Result<(), ErrorObject> {
        let effect = self.make_effect(|machine| machine.process_request(id, plan).map(Effect::Process))?;
        self.start_effect(id, effect);
        Ok(())
    }

    fn process_request(&self, id: ActivationId, plan: &Process) -> Result<ProcessRequest, ErrorObject> {
        let text = |template: &Template| self.evaluate_text(id, template);
        let mut values = Vec::new();
        let mut program = match &plan.program {
            Source::Shell(command) => {
                let command = self.evaluate_command(id, command)?;
                values = command.variables;
                Program::Shell { command: command.text, is_strict: self.is_strict() }
            }
            Source::WindowsShell(shell, command) => {
                Program::WindowsShell { shell: *shell, command: command.clone(), typed_arguments: Vec::new() }
            }
            Source::Code(language, code) => {
                Program::Script { language: *language, source: ScriptSource::Code(text(code)?) }
            }
            Source::Uri(language, endpoint) => {
                let (uri, authentication) = self.evaluate_endpoint(id, endpoint)?;
                Program::Script { language: *language, source: ScriptSource::Uri { uri: uri.into(), authentication } }
            }
            Source::Container(plan) => Program::Container(Box::new(self.container_request(id, plan, &mut values)?)),
        };

        let argument = |template: &Template| self.evaluate_for(Demand::Text, id, template);
        let arguments: Vec<Val> = plan.arguments.iter().map(argument).collect::<Result<_, _>>()?;
        if let Program::WindowsShell { typed_arguments, .. } = &mut program {
            let is_typed = |position: &usize| !matches!(arguments[*position], Val::Str(_) | Val::Arr(_) | Val::Obj(_));
            typed_arguments.extend((0..arguments.len()).filter(is_typed));
        }
        let stdin = plan.stdin.as_ref().map(text).transpose()?;
        let mut environment = self.evaluate_pairs(id, Some(&plan.environment), "environment")?;
        environment.append(&mut values);
        let unstated = if self.is_strict() { OutputEncoding::Unstated } else { OutputEncoding::Tolerant };
        Ok(ProcessRequest {
            program,
            arguments: arguments.iter().map(to_text).collect::<Vec<_>>().into(),
            stdin: stdin.into(),
            environment: environment.into(),
            returns: plan.returns,
            awaits: plan.awaits,
            encoding: plan.encoding.clone().map_or(unstated, OutputEncoding::Stated),
        })
    }
}
