//! An S3 server with the strictest habits of the cloud services. It requires checksums, as AWS does with Object Lock. As Google
//! may, it returns short pages, and refuses to delete a missing object. It checks no signatures.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Query};
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use md5::{Digest, Md5};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use tokio::net::TcpListener;

type Reply = (u16, Vec<u8>);
type Parameters = BTreeMap<String, String>;

#[derive(Default)]
pub(crate) struct Bucket {
    /// The attribute of root elements.
    namespace: &'static str,
    objects: BTreeMap<String, Vec<u8>>,
    parts: BTreeMap<String, Vec<u8>>,
    /// Replies that replace the real ones, in this order. Each waits for a request with its query parameter and method.
    pub(crate) faults: VecDeque<(Method, &'static str, Reply)>,
}

pub(crate) fn error(status: u16, code: &str) -> Reply {
    (status, format!("<?xml version='1.0'?><Error><Code>{code}</Code></Error>").into())
}

/// The port of a new server, and its state.
pub(crate) async fn start(namespace: &'static str) -> (u16, Arc<Mutex<Bucket>>) {
    let bucket = Arc::new(Mutex::new(Bucket { namespace, ..Bucket::default() }));
    let shared = Arc::clone(&bucket);
    let handler = move |method: Method, uri: Uri, Query(query): Query<Parameters>, headers: HeaderMap, body: Bytes| {
        let key = percent_decode_str(uri.path().trim_start_matches("/bucket/")).decode_utf8_lossy();
        let (status, body) = shared.lock().expect("no panic").reply(&method, &key, &query, &headers, &body);
        std::future::ready((StatusCode::from_u16(status).expect("a status"), [("etag", "\"tag\"")], body))
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = listener.local_addr().expect("it is bound").port();
    tokio::spawn(
        axum::serve(listener, Router::new().fallback(handler).layer(DefaultBodyLimit::disable())).into_future(),
    );
    (port, bucket)
}

impl Bucket {
    fn reply(&mut self, method: &Method, key: &str, query: &Parameters, headers: &HeaderMap, body: &[u8]) -> Reply {
        let fault = self.faults.front().filter(|(wanted, name, _)| wanted == method && query.contains_key(*name));
        if let Some((_, _, reply)) = fault.cloned() {
            self.faults.pop_front();
            return reply;
        }
        let has_checksum = || headers.get("content-md5").is_some_and(|sum| *sum == STANDARD.encode(Md5::digest(body)));
        match method.as_str() {
            "PUT" if !has_checksum() => error(400, "InvalidRequest"),
            "PUT" => {
                match query.get("partNumber") {
                    Some(number) => self.parts.insert(number.clone(), body.to_vec()),
                    None => self.objects.insert(key.to_owned(), body.to_vec()),
                };
                (200, Vec::new())
            }
            "POST" if query.contains_key("uploads") => {
                self.document("InitiateMultipartUploadResult", "<UploadId>a&amp;b</UploadId>")
            }
            "POST" if query["uploadId"] == "a&b" => {
                let parts: Vec<_> = std::mem::take(&mut self.parts).into_values().collect();
                self.objects.insert(key.to_owned(), parts.concat());
                self.document("CompleteMultipartUploadResult", "<ETag>&quot;tag&quot;</ETag>")
            }
            "GET" if query.contains_key("list-type") => self.page(query.get("continuation-token")),
            "GET" if self.objects.contains_key(key) => (200, self.objects[key].clone()),
            "DELETE" if self.objects.remove(key).is_some() => (204, Vec::new()),
            _ => error(404, "NoSuchKey"),
        }
    }

    fn page(&self, after: Option<&String>) -> Reply {
        let content = match self.objects.iter().find(|(key, _)| Some(*key) > after) {
            None => "<IsTruncated>false</IsTruncated><NextContinuationToken/>".to_owned(),
            Some((key, object)) => format!(
                "<IsTruncated>true</IsTruncated><NextContinuationToken>{key}</NextContinuationToken>\n\
                 <Contents><Key>{}</Key><Generation>1</Generation><Size>{}</Size></Contents>",
                utf8_percent_encode(key, NON_ALPHANUMERIC),
                object.len()
            ),
        };
        self.document("ListBucketResult", &format!("<EncodingType>url</EncodingType>{content}"))
    }

    fn document(&self, root: &str, content: &str) -> Reply {
        (200, format!("<?xml version='1.0' encoding='UTF-8'?>\n<{root} {}>{content}</{root}>", self.namespace).into())
    }
}
