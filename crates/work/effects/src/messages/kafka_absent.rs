//! Replaces the module `kafka` in a program without that feature.

use super::{Failure, Outgoing, Server, Subscription};
use crate::http::HttpClient;

const ABSENT: &str =
    "this robot does not support Kafka: name `kafka` as `protocol` of the call to run it on one that does";

pub(super) async fn send(_: &HttpClient, _: &Server, _: &str, _: Outgoing<'_>) -> Result<(), Failure> {
    Err(Failure::Broken(ABSENT.to_owned()))
}

pub(super) async fn subscribe(_: &HttpClient, _: &Server, _: &str, _: &str) -> Result<Box<dyn Subscription>, Failure> {
    Err(Failure::Broken(ABSENT.to_owned()))
}
