//! Generated clients and handlers exchange calls with tonic's own, which encode each message themselves.

use std::convert::Infallible;
use std::sync::Arc;

use prost::Message;
use tonic::body::Body;
use tonic::codegen::http;
use tonic::{Code, Request, Response, Status};
use tonic_prost::ProstCodec;
use tower::service_fn;
use tower::util::BoxCloneSyncService;

use crate::pb::peer::secret_values_client::SecretValuesClient;
use crate::pb::peer::{OpenSecretRequest, OpenSecretResponse, secret_values_rpc};
use crate::rpc::{MessageLimits, Rpc};

const PATH: &str = "/fleet.peer.v1.SecretValues/OpenSecret";

/// Returns the name as the value, and the headers of the request as those of the response.
async fn echo(request: Request<OpenSecretRequest>) -> Result<Response<OpenSecretResponse>, Status> {
    let (metadata, extensions, message) = request.into_parts();
    match message.name.as_str() {
        "missing" => Err(Status::not_found("no such secret")),
        _ => Ok(Response::from_parts(metadata, OpenSecretResponse { value: Some(message.name) }, extensions)),
    }
}

fn named(name: &str) -> Request<OpenSecretRequest> {
    let mut request = Request::new(OpenSecretRequest { name: name.to_owned(), job: Vec::new() });
    request.metadata_mut().insert("fleet-site", "plant".parse().unwrap());
    request
}

fn assert_echoed(response: Result<Response<OpenSecretResponse>, Status>, name: &str) {
    let response = response.unwrap();
    assert_eq!(response.metadata().get("fleet-site").unwrap(), "plant");
    assert_eq!(response.into_inner().value.as_deref(), Some(name));
}

async fn call_with_tonic<Req: Message + 'static>(
    limits: MessageLimits,
    request: Request<Req>,
) -> Result<Response<OpenSecretResponse>, Status> {
    let rpc = Rpc::from(secret_values_rpc::OPEN_SECRET);
    let server = service_fn(move |request| rpc.serve(request, limits, Arc::new(|request| Box::pin(echo(request)))));
    let path = http::uri::PathAndQuery::from_static(PATH);
    tonic::client::Grpc::new(server).unary(request, path, ProstCodec::default()).await
}

fn client_of_tonic() -> SecretValuesClient {
    let server = service_fn(|request: http::Request<Body>| async move {
        assert_eq!(request.uri().path(), PATH);
        let method = service_fn(echo);
        Ok::<_, Infallible>(tonic::server::Grpc::new(ProstCodec::default()).unary(method, request).await)
    });
    SecretValuesClient::new(BoxCloneSyncService::new(server))
}

#[tokio::test]
async fn messages_headers_and_errors_arrive() {
    // The empty name gives a message without any bytes.
    for name in ["password", ""] {
        assert_echoed(call_with_tonic(MessageLimits::default(), named(name)).await, name);
        assert_echoed(client_of_tonic().open_secret(named(name)).await, name);
    }
    let at_server = call_with_tonic(MessageLimits::default(), named("missing")).await;
    for failure in [at_server.unwrap_err(), client_of_tonic().open_secret(named("missing")).await.unwrap_err()] {
        assert_eq!((failure.code(), failure.message()), (Code::NotFound, "no such secret"));
    }
}

#[tokio::test]
async fn each_limit_applies_to_its_direction() {
    // The response to this request has 10 bytes, the request itself 32.
    let request = || Request::new(OpenSecretRequest { name: "password".to_owned(), job: vec![0; 20] });
    for (request_max, response_max, expected) in
        [(32, 10, None), (31, 10, Some(Code::OutOfRange)), (32, 9, Some(Code::OutOfRange))]
    {
        let limits = MessageLimits { request: request_max, response: response_max };
        let mut client =
            client_of_tonic().max_encoding_message_size(request_max).max_decoding_message_size(response_max);
        for result in [call_with_tonic(limits, request()).await, client.open_secret(request()).await] {
            assert_eq!(result.err().map(|status| status.code()), expected, "{request_max}, {response_max}");
        }
    }
}

#[tokio::test]
async fn unreadable_message_is_refused() {
    // Field 1 is a number here, and a text in the request.
    let unreadable = call_with_tonic(MessageLimits::default(), Request::new(7_u32)).await.unwrap_err();
    assert_eq!(unreadable.code(), Code::Internal);
    assert!(unreadable.message().contains("OpenSecretRequest.name"), "{unreadable}");
}
