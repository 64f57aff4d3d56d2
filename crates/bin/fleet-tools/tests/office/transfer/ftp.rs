//! `ftp` with vsftpd, which has no `MLSD` and demands the reuse of TLS sessions, and with pyftpdlib.

use std::fs;

use serde_json::json;

use super::{DENIED, INVALID, Partner, common, crash, names};
use crate::office::daemon::{Daemon, find, free_port};

/// It names a wrong address for its transfers, as a server behind a router does.
const SETTINGS: &str = "listen=YES listen_address=127.0.0.1 background=NO run_as_launching_user=YES \
    seccomp_sandbox=NO anonymous_enable=YES anon_root=~/files write_enable=YES anon_upload_enable=YES \
    anon_mkdir_write_enable=YES anon_other_write_enable=YES anon_world_readable_only=NO anon_umask=022 \
    pasv_address=127.0.0.2";
const TLS: &str = "ssl_enable=YES allow_anon_ssl=YES force_anon_logins_ssl=YES force_anon_data_ssl=YES \
    require_ssl_reuse=YES strict_ssl_read_eof=YES rsa_cert_file=~/cert.pem rsa_private_key_file=~/key.pem";

fn vsftpd(settings: &str) -> Partner {
    let (mut daemon, port) = (Daemon::new(), free_port());
    let lines: Vec<_> = SETTINGS.split_whitespace().chain(settings.split_whitespace()).collect();
    daemon.write("vsftpd.conf", &format!("listen_port={port}\n{}\n", lines.join("\n")));
    daemon.start(daemon.command(&find("vsftpd"), "~/vsftpd.conf"), "TERM", port, "");
    Partner::new("ftp", daemon, port, json!({"caFile": settings.contains(TLS).then_some("ca.pem")}))
}

#[test]
#[ignore = "needs vsftpd"]
fn tools_work_with_explicit_tls() {
    let mut partner = vsftpd(TLS);
    common::check_all(&mut partner);
    partner.fails("list", json!({"caFile": null, "tls": true}), DENIED, "`caFile`");
    partner.fails("list", json!({"server": format!("ftps://127.0.0.1:{}", partner.port)}), INVALID, "use ftp://");
}

#[test]
#[ignore = "needs vsftpd"]
fn transfers_work_with_implicit_tls() {
    let mut partner = vsftpd(&format!("{TLS} implicit_ssl=YES"));
    partner.login["server"] = format!("ftps://127.0.0.1:{}", partner.port).into();
    common::check_transfers(&mut partner);
}

#[test]
#[ignore = "needs python3-pyftpdlib"]
fn tools_work_with_mlsd_and_a_password() {
    let mut partner = Partner::python("ftp", "");
    common::check_all(&mut partner);
    partner.fails("list", json!({"password": "wrong"}), DENIED, "log in `robot`");
    partner.fails("list", json!({"tls": true}), DENIED, "does not offer TLS");
    let command = "x\r\nDELE /in/new/empty\r\nNOOP";
    for arguments in [json!({"path": command}), json!({"path": "x", "user": command})] {
        partner.fails("info", arguments, INVALID, "line break");
    }
    assert!(partner.remote("in/new/empty").exists());
}

#[test]
#[ignore = "needs python3-pyftpdlib"]
fn file_that_loses_bytes_never_gets_its_name() {
    let mut partner = Partner::python("ftp", "lossy");
    partner.fails("upload", json!({"content": "whole", "to": "a"}), "runtime 500", "stored 1 of 5 bytes");
    assert_eq!(names(&partner.remote("")), [""; 0]);
    partner.daemon.write("files/a", "whole");
    partner.fails("download", json!({"from": "a", "to": "got/"}), "communication 503", "incomplete");
    assert_eq!(fs::read_dir(partner.local("got")).unwrap().count(), 0);
}

/// The reply is that of Pure-FTPd.
#[test]
#[ignore = "needs python3-pyftpdlib"]
fn truncated_listing_fails() {
    let mut partner = Partner::python("ftp", "truncated");
    partner.fails("list", json!({}), INVALID, "lists only a part");
    assert_eq!(partner.call("upload", json!({"content": "x", "to": "a"}))["uploaded"], true);
}

/// The server of rclone behaves like this.
#[test]
#[ignore = "needs python3-pyftpdlib"]
fn upload_ends_while_the_server_keeps_its_socket() {
    let mut partner = Partner::python("ftp", "open");
    partner.call("upload", json!({"content": "x", "to": "a"}));
    assert_eq!(fs::read(partner.remote("a")).unwrap(), b"x");
}

#[test]
#[ignore = "needs python3-pyftpdlib"]
fn file_that_the_server_hands_out_once_is_not_lost() {
    let mut partner = Partner::python("ftp", "mailbox");
    for _ in 0..2 {
        partner.call("upload", json!({"content": "new", "to": "a"}));
        assert_eq!(names(&partner.remote("")), ["a"]);
    }
    partner.daemon.write("a", "old");
    let message = partner.fails("download", json!({"from": "a", "to": "a"}), INVALID, "it is kept as");
    assert_eq!(fs::read(partner.local(message.rsplit('`').nth(1).unwrap())).unwrap(), b"new");
    assert_eq!(fs::read(partner.local("a")).unwrap(), b"old");
}

#[test]
#[ignore = "needs vsftpd"]
fn forbidden_file_does_not_count_as_missing() {
    for (commands, tool) in [("SIZE,LIST", "info"), ("SIZE,DELE", "delete")] {
        let mut partner = vsftpd(&format!("cmds_denied={commands} hide_file=a"));
        partner.daemon.write("files/a", "x");
        partner.fails(tool, json!({"path": "a"}), DENIED, "Permission denied");
    }
}

#[test]
#[ignore = "needs vsftpd"]
fn interrupted_upload_is_delivered_once() {
    let mut partner = vsftpd("");
    crash::check_interrupted_uploads(&mut partner, false);
    crash::check_interrupted_uploads(&mut partner, true);
}

#[test]
#[ignore = "needs vsftpd and openssl"]
fn own_certificate_of_the_server_is_trusted() {
    let own = Daemon::new();
    own.run(&find("openssl"), "req -x509 -newkey rsa:2048 -nodes -keyout own.key -out own.pem -subj /CN=partner");
    let folder = own.path().display();
    let mut partner = vsftpd(&format!("{TLS} rsa_cert_file={folder}/own.pem rsa_private_key_file={folder}/own.key"));

    partner.fails("list", json!({}), DENIED, "`caFile`");
    assert_eq!(partner.call("list", json!({"caFile": own.path().join("own.pem")}))["count"], 0);
}

#[test]
#[ignore = "needs python3-pyftpdlib"]
fn absence_in_a_folder_without_a_listing_is_an_error() {
    assert_eq!(Partner::python("ftp", "").call("info", json!({"path": "a"}))["exists"], false);
    Partner::python("ftp", "unlisted").fails("info", json!({"path": "a"}), "validation 400", "it may exist");
}
