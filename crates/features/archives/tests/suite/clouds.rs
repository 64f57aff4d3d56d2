//! The responses and failures of cloud services.

use std::time::Duration;

use axum::http::Method;

use crate::mock::{self, error};
use crate::{LARGE_BYTES, SECRET_KEY, assert_fails, check_round_trip, name, open, store};

#[tokio::test]
async fn locked_bucket_works_with_any_namespace() {
    let [aws, google] =
        ["xmlns='http://s3.amazonaws.com/doc/2006-03-01/'", "xmlns='http://doc.s3.amazonaws.com/2006-03-01'"];
    for namespace in [aws, google, ""] {
        check_round_trip(&open(mock::start(namespace).await.0, SECRET_KEY)).await;
    }
}

#[tokio::test]
async fn only_transient_failures_are_retried() {
    let (port, bucket) = mock::start("").await;
    let storage = open(port, SECRET_KEY);
    bucket.lock().unwrap().faults.extend([
        (Method::PUT, "partNumber", error(400, "RequestTimeout")),
        (Method::POST, "uploadId", error(200, "InternalError")),
        (Method::GET, "list-type", error(503, "SlowDown")),
        (Method::PUT, "X-Amz-Signature", error(400, "InvalidArgument")),
    ]);
    store(&storage, 1, LARGE_BYTES).await.unwrap();
    assert_eq!(storage.list().await.unwrap(), [(name(1), LARGE_BYTES as u64)]);
    assert_fails(store(&storage, 2, 100).await, "400 InvalidArgument");
}

#[tokio::test]
async fn incomplete_listing_is_an_error() {
    let (port, bucket) = mock::start("").await;
    let repeated = "<ListBucketResult><NextContinuationToken>a</NextContinuationToken></ListBucketResult>";
    for (documents, cause) in [
        (&["<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"][..], "incomplete"),
        (&[repeated, repeated], "incomplete"),
        (&["<ListBucketResult><Contents><Key>a</Key></Contents>"], "not that of S3"),
        (&["<ListBucketResult><Contents><Size>1</Size></Contents></ListBucketResult>"], "not that of S3"),
        (&["<html><body>Sign in</body></html>"], "not that of S3"),
        (&[""], "not that of S3"),
    ] {
        let faults = documents.iter().map(|document| (Method::GET, "list-type", (200, document.as_bytes().to_vec())));
        bucket.lock().unwrap().faults.extend(faults);
        assert_fails(open(port, SECRET_KEY).list().await, cause);
    }
}

#[tokio::test(start_paused = true)]
async fn silent_server_is_reported_within_a_minute() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let storage = open(silent.local_addr().unwrap().port(), SECRET_KEY);
    let stored = tokio::time::timeout(Duration::from_secs(60), store(&storage, 1, 100)).await;
    assert_fails(stored.expect("it ends within a minute of the paused clock"), "does not respond");
}

#[tokio::test]
#[ignore = "slow: waits for the second check of the server"]
async fn one_stalled_connection_ends_no_transfer() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    let server = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let storage = open(server.local_addr().unwrap().port(), SECRET_KEY);
    let serve = async {
        let (mut listing, _) = server.accept().await.unwrap();
        let (_stalled, _second) = (server.accept().await.unwrap(), server.accept().await.unwrap());
        assert!(listing.read(&mut [0; 4096]).await.unwrap() > 0);
        let body = "<ListBucketResult></ListBucketResult>";
        let response = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        listing.write_all(response.as_bytes()).await.unwrap();
        std::future::pending().await
    };
    tokio::select! {
        listed = storage.list() => assert_eq!(listed.unwrap(), []),
        () = serve => {}
    }
}
