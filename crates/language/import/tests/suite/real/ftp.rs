//! Nodes for FTP, with vsftpd. CasareRPA uses Python's ftplib, so that library judges the listing.

use std::fs;
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;

use serde_json::json;

use super::{Process, check, eventually, run};
use crate::casare::python;

/// A server that lets anybody change the folder.
fn serve(folder: &Path) -> (Process, u16) {
    let port = TcpListener::bind("127.0.0.1:0").and_then(|socket| socket.local_addr()).expect("a free port").port();
    let enabled = "listen run_as_launching_user write_enable anonymous_enable anon_upload_enable anon_mkdir_write_enable \
        anon_other_write_enable";
    let mut settings: String = enabled.split(' ').map(|name| format!("{name}=YES\n")).collect();
    settings += &format!("listen_address=127.0.0.1\nlisten_port={port}\nanon_root={}\n", folder.display());
    let path = folder.join(".settings");
    fs::write(&path, settings + "anon_world_readable_only=NO\nseccomp_sandbox=NO\nbackground=NO\n").expect("a file");
    let process = Process(Command::new("/usr/sbin/vsftpd").arg(path).spawn().expect("vsftpd"));
    eventually("vsftpd listens", || TcpStream::connect(("127.0.0.1", port)).is_ok());
    (process, port)
}

#[test]
#[ignore = "needs fleet-tools and vsftpd"]
fn ftp_nodes_transfer_and_arrange_files() {
    let [remote, local] = [(); 2].map(|()| tempfile::tempdir().expect("a folder"));
    let (_server, port) = serve(remote.path());
    let (sent, received) = (local.path().join("sent"), local.path().join("new/received"));
    fs::write(&sent, b"\0\r\n\xff").expect("a file");
    let connect = json!(["FTPConnect", {"host": "127.0.0.1", "port": port}]);
    let upload = |path: &str| json!(["FTPUpload", {"local_path": sent, "remote_path": path, "create_dirs": true}]);
    let on = |kind: &str, path: &str| json!([kind, {"remote_path": path}]);
    let nodes = json!({
        "connect": connect, "put": upload("in/a"), "other": upload("in/b"), "third": upload("in/c"),
        "make": ["FTPMakeDir", {"remote_path": "old/empty", "parents": true}],
        "remove": ["FTPRemoveDir", {"remote_path": "old/empty"}],
        "rename": ["FTPRename", {"old_path": "in/a", "new_path": "in/ä b"}],
        "delete": ["FTPDelete", {"remote_path": "in/b"}],
        "get": ["FTPDownload", {"remote_path": "in/ä b", "local_path": received}],
        "size": on("FTPGetSize", "in/c"), "gone": on("FTPGetSize", "in/b"), "end": ["FTPDisconnect"],
    });
    let expected = json!({
        "connect.connected": true, "put.bytes_sent": 4, "remove.removed": true, "rename.renamed": true, "delete.deleted": true,
        "get.bytes_received": 4, "size.size": 4, "gone.found": false, "end.disconnected": true,
    });
    check(nodes, &expected);
    assert_eq!(fs::read(received).expect("a file"), b"\0\r\n\xff");
    let judge = "import ftplib\nftp = ftplib.FTP()\nftp.connect('127.0.0.1', data)\nftp.login()
result = {'top.items': ftp.nlst('.'), 'in.items': ftp.nlst('in'), 'old.items': ftp.nlst('old')}";
    let nodes = json!({"connect": connect, "top": ["FTPList"], "in": on("FTPList", "in"), "old": on("FTPList", "old")});
    check(nodes, &python(judge, &json!(port)));
    let rename = json!(["FTPRename", {"old_path": "in/a", "new_path": "in/c"}]);
    for (nodes, cause) in [
        (json!({"connect": connect, "rename": rename}), "in/a does not exist"),
        (json!({"connect": connect, "remove": on("FTPRemoveDir", "in/c")}), "in/c is not a folder"),
        (json!({"connect": connect, "delete": on("FTPDelete", "old")}), "old is not a file"),
        (json!({"connect": connect, "end": ["FTPDisconnect"], "list": ["FTPList"]}), "there is no FTP connection"),
        (json!({"connect": ["FTPConnect", {"host": "127.0.0.1", "port": port, "use_tls": true}]}), "TLS"),
    ] {
        let error = run(nodes, "").error();
        assert!(error.contains(cause), "{error}");
    }
}
