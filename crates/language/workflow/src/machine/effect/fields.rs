//! Finds the [`Redacted`] fields of an effect.
//!
//! The lists below name every field and variant of every type in an effect. The compiler reports one that is missing.

use serde_json::Value;

use super::approval::ApprovalQuestion;
use super::call::{A2aRequest, Address, Agent, GrpcRequest, McpRequest, McpTransport};
use super::code::{CodeRequest, Past};
use super::redacted::{Insertable, Pairs, Redacted, RedactedField};
use super::tool::{FileRules, ToolRequest};
use super::{
    Authentication, ContainerRequest, Effect, HttpFiles, HttpOutput, HttpRequest, OutputEncoding, ProcessRequest,
    ProcessReturn, Program, PullPolicy, ResourcePart, ResourceRequest, ScriptLanguage, ScriptSource, TokenRequest,
    TokenSource, WorkflowRequest,
};
use crate::asyncapi::{Bindings, Protocol};
use crate::cloud_event::CloudEvent;
use crate::machine::message::{MessageRequest, MessageStep};
use crate::machine::secret::SecretEffect;
use crate::platform::WindowsShell;

/// Redacted fields, each with its JSON pointer in the effect.
type Found<'a> = Vec<(String, &'a mut dyn RedactedField)>;

impl Effect {
    /// Its redacted fields in their order, each with its JSON pointer.
    pub(in crate::machine) fn redacted_fields(&mut self) -> Found<'_> {
        let mut found = Vec::new();
        self.find("", &mut found);
        found
    }
}

/// A part of an effect.
trait Part {
    /// Adds the redacted fields of this part, which is at `pointer`. Without a body of its own: there are none.
    fn find<'a>(&'a mut self, _pointer: &str, _found: &mut Found<'a>) {}
}

impl<T: Insertable> Part for Redacted<T> {
    fn find<'a>(&'a mut self, pointer: &str, found: &mut Found<'a>) {
        found.push((pointer.to_owned(), self));
    }
}

impl<T: Part> Part for Option<T> {
    fn find<'a>(&'a mut self, pointer: &str, found: &mut Found<'a>) {
        if let Some(part) = self {
            part.find(pointer, found);
        }
    }
}

impl<T: Part> Part for Box<T> {
    fn find<'a>(&'a mut self, pointer: &str, found: &mut Found<'a>) {
        (**self).find(pointer, found);
    }
}

impl Part for bool {}
impl Part for u16 {}
impl Part for u32 {}
impl Part for u64 {}
impl Part for String {}
impl Part for Vec<usize> {}
impl Part for Pairs {}
impl Part for Value {}
impl Part for ApprovalQuestion {}
impl Part for Bindings {}
impl Part for CloudEvent {}
impl Part for FileRules {}
impl Part for HttpFiles {}
impl Part for HttpOutput {}
impl Part for OutputEncoding {}
impl Part for Past {}
impl Part for ProcessReturn {}
impl Part for Protocol {}
impl Part for WindowsShell {}
impl Part for PullPolicy {}
impl Part for ResourcePart {}
impl Part for ScriptLanguage {}
impl Part for SecretEffect {}

macro_rules! structs {
    ($($type:ident { $($field:ident),* })*) => {$(
        impl Part for $type {
            fn find<'a>(&'a mut self, pointer: &str, found: &mut Found<'a>) {
                let Self { $($field),* } = self;
                $($field.find(&format!("{pointer}/{}", stringify!($field)), found);)*
            }
        }
    )*};
}

macro_rules! enums {
    ($($type:ident { $($variant:ident $(($content:ident))? $({ $($field:ident),* })?),* })*) => {$(
        impl Part for $type {
            fn find<'a>(&'a mut self, pointer: &str, found: &mut Found<'a>) {
                match self {
                    $(Self::$variant $(($content))? $({ $($field),* })? => {
                        let pointer = format!("{pointer}/{}", stringify!($variant));
                        $($content.find(&pointer, found);)?
                        $($($field.find(&format!("{pointer}/{}", stringify!($field)), found);)*)?
                    })*
                }
            }
        }
    )*};
}

structs! {
    HttpRequest { method, uri, headers, query, body, output, redirect, authentication, files }
    TokenRequest { source, fields, client, is_json, issuers }
    ResourceRequest { uri, authentication, part }
    WorkflowRequest { namespace, name, version, input, awaits }
    ProcessRequest { program, arguments, stdin, environment, returns, awaits, encoding }
    ContainerRequest { image, name, command, ports, volumes, pull, is_removed, removed_after_ms }
    Address { uri, authentication }
    GrpcRequest { proto, service, method, host, port, is_tls, authentication, arguments }
    McpRequest { protocol_version, client, method, parameters, timeout_ms, transport }
    ToolRequest { server, transport, tool, arguments, session, idle_ms, total_ms, is_stateless, files }
    CodeRequest { step, attempt, once, limit_ms, secrets, past }
    A2aRequest { agent, method, parameters }
    MessageRequest { protocol, server, address, exchange, bindings, authentication, step }
}

enums! {
    Effect {
        Http(request), Grpc(request), Mcp(request), A2a(request), Process(request), Emit(event), Resource(request),
        Message(request), Workflow(request), Secret(request), Approval(question), Tool(request), Log(line),
        Code(request)
    }
    Authentication { Basic { username, password }, Bearer { token }, Digest { username, password }, Token(request) }
    TokenSource { Endpoint(uri), Authority(uri), Settings { settings, is_discovered } }
    Program {
        Shell { command, is_strict }, WindowsShell { shell, command, typed_arguments }, Script { language, source },
        Container(request)
    }
    ScriptSource { Code(code), Uri { uri, authentication } }
    McpTransport { Http { endpoint, headers }, Stdio { command, arguments, environment } }
    Agent { Card(address), Server(address) }
    MessageStep {
        Send { payload, headers }, Receive { subscription, count_max, until_ms }, Acknowledge { subscription, ends }
    }
}
