//! The format of a client's call between sites, which has a method and one message, and its conversion from and to gRPC.

use bytes::{BufMut, Bytes, BytesMut};
use fleet_core::limits::GRPC_MESSAGE_BYTES_MAX;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::methods::Method;
use fleet_protocol::status::{error_of, failure_in};
use fleet_store::Payload;
use fleet_trust::sender::Sender;
use http_body_util::{BodyExt, Full, Limited};
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, HeaderValue, Response};

use super::rules::method_of;

/// The version of calls that need no proof of their caller.
const FORMAT: u8 = 1;
/// The version of calls with the API key of their caller, or with an empty one in a development fleet.
const FORMAT_PROVEN: u8 = 2;
/// The version of calls that name their client: the length of its JSON, that JSON, and a call in one of the other versions.
const FORMAT_NAMED: u8 = 3;
/// Bytes before a message in a gRPC body: a compression flag and the length.
const PREFIX_BYTES: usize = 5;

/// A call of a client.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Call<'a> {
    pub(super) method: Method,
    /// The API key of the client, if the site must verify it.
    pub(super) key: Option<&'a str>,
    pub(super) message: &'a [u8],
}

/// Encodes a call.
pub(super) fn write(call: &Call<'_>) -> Payload {
    let name = call.method.name();
    let mut bytes = BytesMut::with_capacity(4 + name.len() + call.message.len());
    let is_proven = call.method.rules().is_proven || call.key.is_some();
    bytes.put_u8(if is_proven { FORMAT_PROVEN } else { FORMAT });
    bytes.put_u8(u8::try_from(name.len()).unwrap_or(u8::MAX));
    bytes.put_slice(name.as_bytes());
    if is_proven {
        let key = call.key.unwrap_or_default();
        bytes.put_u16(u16::try_from(key.len()).unwrap_or(u16::MAX));
        bytes.put_slice(key.as_bytes());
    }
    bytes.put_slice(call.message);
    Payload(bytes.freeze())
}

/// The encoded `call` with the name and rights of its client.
pub(super) fn named(sender: &Sender, call: &Payload) -> Result<Payload, Error> {
    let json = sender.to_json();
    let length = u16::try_from(json.len())
        .map_err(|source| Error::new(ErrorKind::Internal, "name the client of a call").with_source(source))?;
    Ok(Payload::from([[FORMAT_NAMED].as_slice(), &length.to_be_bytes(), &json, call.as_slice()].concat()))
}

/// The client that a `message` of another site names, if any, and the encoded call.
pub(super) fn unnamed(message: &Payload) -> Result<(Option<Sender>, Payload), Error> {
    let [FORMAT_NAMED, rest @ ..] = message.as_slice() else { return Ok((None, message.clone())) };
    let parts = rest.split_first_chunk::<2>().and_then(|(length, rest)| {
        let (json, call) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
        Some((Some(Sender::from_json(json)?), Payload(message.0.slice_ref(call))))
    });
    parts.ok_or_else(|| Error::new(ErrorKind::InvalidInput, "read a call of another site: its client is malformed"))
}

/// Decodes a call from another site.
pub(super) fn read(message: &Payload) -> Result<Call<'_>, Error> {
    let malformed = |what: &str| Error::new(ErrorKind::InvalidInput, format!("read a call of another site: {what}"));
    let (format, named, rest) = match message.as_slice() {
        [format @ (FORMAT | FORMAT_PROVEN), length, rest @ ..] => {
            let (named, rest) =
                rest.split_at_checked(usize::from(*length)).ok_or_else(|| malformed("it is cut short"))?;
            (*format, named, rest)
        }
        [FORMAT | FORMAT_PROVEN] | [] => return Err(malformed("it is cut short")),
        [format, ..] => {
            return Err(Error::new(ErrorKind::Unsupported, format!("read a call of another site of format {format}")));
        }
    };
    let method = method_of(std::str::from_utf8(named).map_err(|_| malformed("its method has no name"))?)?;
    if method.rules().is_proven && format == FORMAT {
        return Err(malformed("it must have the API key of its caller"));
    }
    if format == FORMAT {
        return Ok(Call { method, key: None, message: rest });
    }
    let (length, rest) = rest.split_first_chunk::<2>().ok_or_else(|| malformed("it is cut short"))?;
    let split = rest.split_at_checked(u16::from_be_bytes(*length).into());
    let (key, message) = split.ok_or_else(|| malformed("it is cut short"))?;
    let key = std::str::from_utf8(key).map_err(|_| malformed("its API key is not text"))?;
    Ok(Call { method, key: Some(key).filter(|key| !key.is_empty()), message })
}

/// The gRPC message in `bytes`.
pub(crate) fn decode<Found: prost::Message + Default>(bytes: Bytes) -> Result<Found, Error> {
    Found::decode(bytes).map_err(|source| Error::new(ErrorKind::InvalidInput, "read a message").with_source(source))
}

/// The only message in `body`.
pub(crate) async fn only_message(body: Body) -> Result<Bytes, Error> {
    let wrong = || Error::new(ErrorKind::InvalidInput, "read the message of a call between sites");
    let body = Limited::new(body, PREFIX_BYTES + GRPC_MESSAGE_BYTES_MAX).collect().await;
    let mut bytes = body.map_err(|source| wrong().with_source(source))?.to_bytes();
    let prefix = if bytes.len() < PREFIX_BYTES { Bytes::new() } else { bytes.split_to(PREFIX_BYTES) };
    match prefix.as_ref() {
        [0, length @ ..]
            if <[u8; 4]>::try_from(length).is_ok_and(|length| u32::from_be_bytes(length) as usize == bytes.len()) =>
        {
            Ok(bytes)
        }
        _ => Err(wrong()),
    }
}

/// `message` as the body of a gRPC request or response.
pub(crate) fn body(message: &[u8]) -> Full<Bytes> {
    let mut bytes = BytesMut::with_capacity(PREFIX_BYTES + message.len());
    bytes.put_u8(0);
    bytes.put_u32(u32::try_from(message.len()).unwrap_or(u32::MAX));
    bytes.put_slice(message);
    Full::new(bytes.freeze())
}

/// A successful response with `message`.
pub(crate) fn good(message: &[u8]) -> Response<Body> {
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", HeaderValue::from_static("0"));
    let mut response = Response::new(Body::new(body(message).with_trailers(std::future::ready(Some(Ok(trailers))))));
    response.headers_mut().insert("content-type", HeaderValue::from_static("application/grpc"));
    response
}

/// The only message in the `response` of a service, or its error.
pub(crate) async fn reply(response: Response<Body>) -> Result<Bytes, Error> {
    let (head, body) = response.into_parts();
    refusal(&head.headers)?;
    let collected = body.collect().await.map_err(|status| error_of(&status))?;
    collected.trailers().map_or(Ok(()), refusal)?;
    only_message(Body::new(Full::new(collected.to_bytes()))).await
}

/// The error in `headers`, if any.
pub(super) fn refusal(headers: &HeaderMap) -> Result<(), Error> {
    failure_in(headers).map_or(Ok(()), |status| Err(error_of(&status)))
}
