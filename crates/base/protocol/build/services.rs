//! Generates the client of each service and the descriptions of its methods, as thin wrappers of `src/rpc.rs`.

use prost_build::{Method, Service, ServiceGenerator};

/// Writes the modules `NAME_client` and `NAME_rpc`, and the methods of the client that repeats calls.
pub(crate) struct Generator;

impl ServiceGenerator for Generator {
    fn generate(&mut self, service: Service, code: &mut String) {
        code.push_str(&client(&service));
        code.push_str(&server(&service));
        if service.package == "fleet.v1" {
            code.extend(service.methods.iter().filter_map(|method| wrapper(&service, method)));
        }
    }
}

fn client(service: &Service) -> String {
    let (name, module) = (&service.name, snake_case(&service.name));
    let methods: String = service.methods.iter().map(|method| client_method(service, method)).collect();
    format!(
        "pub mod {module}_client {{
            use crate::rpc;

            #[derive(Clone, Debug)]
            pub struct {name}Client(rpc::Client);

            impl {name}Client {{
                pub fn new(transport: impl Into<rpc::Transport>) -> Self {{ Self(rpc::Client::new(transport.into())) }}
                pub fn max_decoding_message_size(self, bytes: usize) -> Self {{ Self(self.0.receiving_at_most(bytes)) }}
                pub fn max_encoding_message_size(self, bytes: usize) -> Self {{ Self(self.0.sending_at_most(bytes)) }}
                {methods}
            }}

            impl From<rpc::Client> for {name}Client {{
                fn from(client: rpc::Client) -> Self {{ Self(client) }}
            }}
        }}\n"
    )
}

fn client_method(service: &Service, method: &Method) -> String {
    let Method { name, input_type, output_type, .. } = method;
    let (input, output) = (rust_path(input_type), rust_path(output_type));
    let variant = format!("crate::methods::Method::{}{}", service.proto_name, method.proto_name);
    let (docs, kind) = (docs(method), kind(method));
    let output = if method.server_streaming { format!("tonic::Streaming<{output}>") } else { output };
    if method.client_streaming {
        return format!(
            "{docs} pub fn {name}(&mut self, request: impl tonic::IntoStreamingRequest<Message = {input}>)
                -> rpc::Reply<{output}> {{ self.0.{kind}({variant}, request.into_streaming_request()) }}\n"
        );
    }
    // The inner function is not generic, so only this crate compiles the encoding of the messages.
    format!(
        "{docs} pub fn {name}(&mut self, request: impl tonic::IntoRequest<{input}>) -> rpc::Reply<{output}> {{
            fn call(client: &rpc::Client, request: tonic::Request<{input}>) -> rpc::Reply<{output}> {{
                client.{kind}({variant}, request)
            }}
            call(&self.0, request.into_request())
        }}\n"
    )
}

/// The method of `client::FleetConnection` that calls `method`, unless it is written by hand.
fn wrapper(service: &Service, method: &Method) -> Option<String> {
    let Method { name, input_type, output_type, .. } = method;
    let wrapper = match (service.name.as_str(), name.as_str()) {
        ("Fleet", "change_jobs" | "watch_job") => return None,
        ("Outbox", "list") => "list_outbox",
        ("Outbox", "abandon") => "abandon_move",
        ("Outbox", "recall") => "recall_job",
        (_, name) => name,
    };
    let (docs, module, service) = (docs(method), snake_case(&service.name), &service.name);
    Some(format!(
        "impl crate::client::FleetConnection {{
            {docs} pub async fn {wrapper}(&self, request: {input_type}) -> Result<{output_type}, fleet_core::Error> {{
                self.call({module}_client::{service}Client::{name}, request).await
            }}
        }}\n"
    ))
}

fn server(service: &Service) -> String {
    let module = snake_case(&service.name);
    let full_name = full_name(service);
    let methods: String = service.methods.iter().map(|method| server_method(service, method)).collect();
    format!(
        "pub mod {module}_rpc {{
            use crate::rpc;

            pub const SERVICE_NAME: &str = {full_name:?};

            {methods}
        }}
"
    )
}

/// The description of `method` for its handler. It is a static, so only this crate compiles the encoding of the messages.
fn server_method(service: &Service, method: &Method) -> String {
    let input = rust_path(&method.input_type);
    let output = rust_path(&method.output_type);
    let input = if method.client_streaming { format!("tonic::Streaming<{input}>") } else { input };
    let output = if method.server_streaming { format!("rpc::Messages<{output}>") } else { output };

    let docs = docs(method);
    let name = method.name.to_uppercase();
    let variant = format!("crate::methods::Method::{}{}", service.proto_name, method.proto_name);
    match kind(method) {
        "unary" => format!(
            "{docs} pub static {name}: rpc::Unary<{input}, {output}> = rpc::Unary::new({variant});
"
        ),
        kind => format!(
            "{docs} pub static {name}: rpc::Rpc<{input}, {output}> = rpc::Rpc::new({variant}, rpc::Call::{kind});
"
        ),
    }
}

/// The function of `rpc::Client` and `rpc::Call` for this method.
fn kind(method: &Method) -> &'static str {
    match (method.client_streaming, method.server_streaming) {
        (false, false) => "unary",
        (false, true) => "server_streaming",
        (true, false) => "client_streaming",
        (true, true) => "streaming",
    }
}

fn docs(method: &Method) -> String {
    let mut docs = String::new();
    method.comments.append_with_indent(0, &mut docs);
    docs
}

fn full_name(service: &Service) -> String {
    crate::service_name(&service.package, &service.proto_name)
}

/// The path of a message from inside a generated module.
fn rust_path(message: &str) -> String {
    format!("super::{message}")
}

fn snake_case(name: &str) -> String {
    let words = name.chars().flat_map(|letter| [letter.is_uppercase().then_some('_'), Some(letter)]);
    words.flatten().skip(1).collect::<String>().to_lowercase()
}
