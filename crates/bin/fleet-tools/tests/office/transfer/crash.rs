//! Interrupts an upload after each of its requests, and repeats it.
//!
//! A relay passes some requests and then cuts the connection. For the server, that is a robot that was killed.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::thread;

use serde_json::json;

use super::{Partner, content, names};
use crate::client::{eventually, processes_with};
use crate::office::with;

/// Most uploads in one test.
const ROUNDS_MAX: usize = 200;

/// Passes `count` requests. It returns when the server has closed the connection.
fn relay(listener: &TcpListener, port: u16, count: usize) -> io::Result<()> {
    let (robot, server) = (listener.accept()?.0, TcpStream::connect(("127.0.0.1", port))?);
    robot.set_nodelay(true)?;
    server.set_nodelay(true)?;
    thread::scope(|scope| {
        scope.spawn(|| io::copy(&mut &server, &mut &robot).or_else(|_| io::copy(&mut &server, &mut io::sink())));
        let mut request = vec![0; 40_000];
        for number in 1..=count {
            let length = (&robot).read(&mut request).unwrap_or_default();
            if number == count || length == 0 {
                // Before the request goes on, so that its response is lost. The robot may have left already.
                drop(robot.shutdown(Shutdown::Both));
                drop((&server).write_all(&request[..length]));
                break;
            }
            (&server).write_all(&request[..length])?;
        }
        drop(server.shutdown(Shutdown::Write));
        Ok(())
    })
}

/// The ids of the processes in which OpenSSH serves SFTP.
fn sftp_processes() -> BTreeSet<String> {
    processes_with("@internal-sftp").into_iter().collect()
}

/// Waits for the end of those that are not among the `earlier` ones. They handle requests even after their connection's end.
fn wait_for_sftp_processes(earlier: &BTreeSet<String>) {
    let started = &sftp_processes() - earlier;
    eventually(|| if sftp_processes().is_disjoint(&started) { Ok(()) } else { Err(format!("{started:?} still run")) });
}

/// With `has_receipts`, the partner takes the file away whenever it sees it.
pub(super) fn check_interrupted_uploads(partner: &mut Partner, has_receipts: bool) {
    let bytes = content(70_000);
    fs::write(partner.local("a.xml"), &bytes).expect("it is ours");
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let server = format!("{}://{}", partner.tools, listener.local_addr().expect("a port"));
    let (mut partial, mut unconfirmed) = (0, 0);
    partner.make_folder("sent");
    let mut count = 0_usize;
    for round in 1..=ROUNDS_MAX {
        count += 1;
        let folder = format!("inbox-{has_receipts}-{round}");
        partner.make_folder(&folder);
        let (folder, target) = (partner.remote(&folder), format!("{folder}/a.xml"));
        let upload = json!({"from": "a.xml", "to": target, "receiptFolder": has_receipts.then_some("sent")});
        let (port, arguments) = (partner.port, with(&with(&partner.login, upload.clone()), json!({"server": server})));

        let earlier = sftp_processes();
        let first = thread::scope(|scope| {
            scope.spawn(|| relay(&listener, port, count).expect("the server is there"));
            partner.robot.outcome("upload", arguments)
        });
        wait_for_sftp_processes(&earlier);

        let delivered = fs::read(folder.join("a.xml")).ok();
        assert!(delivered.as_ref().is_none_or(|found| *found == bytes), "incomplete after {count} requests");
        partial += names(&folder).len() - usize::from(delivered.is_some());
        let is_taken = has_receipts && fs::remove_file(folder.join("a.xml")).is_ok();
        assert_eq!(partner.call("upload", upload)["uploaded"], delivered.is_none(), "after {count} requests");
        assert_eq!(names(&folder), ["a.xml"][usize::from(is_taken)..], "after {count} requests");
        assert!(is_taken || fs::read(folder.join("a.xml")).expect("it exists") == bytes);
        if first.error.is_empty() && unconfirmed > 0 {
            break;
        }
        if first.error.is_empty() {
            // On a busy machine, one read can have several requests, so the cuts may have passed over the last ones.
            count = count.saturating_sub(4);
            continue;
        }
        assert_eq!(first.error, "communication 503", "after {count} requests: {}", first.message);
        unconfirmed += usize::from(delivered.is_some());
    }
    assert!(partial > 0 && unconfirmed > 0, "the cuts have missed a state: {partial}, {unconfirmed}");
}
