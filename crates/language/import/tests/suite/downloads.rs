//! CasareRPA's `DownloadFile` node, with and without a browser. The file tools are real.

use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::json;

use crate::casare::{graph, single};
use crate::driver::{self, Run};

/// Runs a file. Each HTTP call saves two bytes, and `browser.download` has this outcome.
fn serve(file: &str, download: &Outcome) -> (Run, Vec<String>) {
    let mut requests = Vec::new();
    let run = driver::run_with(file, &json!({}), &[], |effect| match effect {
        Effect::Http(request) => {
            requests.push(request.uri.public().to_string());
            Some(Outcome::Ok(json!({"path": request.files.save, "size": 2})))
        }
        Effect::Tool(request) if request.server == "browser" => {
            Some(if request.tool == "download" { download.clone() } else { Outcome::Ok(json!({})) })
        }
        _ => None,
    });
    (run, requests)
}

fn failure(kind: &str) -> Outcome {
    Outcome::Err(ErrorObject::standard(kind, 500, "Tool failed", "no"))
}

#[test]
fn file_without_a_browser_downloads_directly() {
    for (address, save_path, name, expected) in [
        ("/a.csv", "/got.csv", "", "got.csv"),
        ("/in/my%20file.csv?next=/b#c", "", "", "my file.csv"),
        ("/a.csv", "/new/", "b.csv", "new/b.csv"),
        ("/..%2F..%2Fa.csv", "", "", "a.csv"),
        ("", "/", "", "download"),
    ] {
        let folder = tempfile::tempdir().expect("a folder");
        let (url, path) = (format!("https://shop.example{address}"), folder.path().join(expected));
        let config =
            json!({"url": url, "save_path": format!("{}{save_path}", folder.path().display()), "filename": name});
        let (run, requests) = serve(&single("DownloadFile", &config, &["path", "size"]), &failure("runtime"));
        assert_eq!((run.output(), requests), (json!({"path": path, "size": 2}), vec![url]));
    }
}

#[test]
fn lost_browser_is_not_replaced_by_a_direct_request() {
    let folder = tempfile::tempdir().expect("a folder");
    for (first, use_browser) in [("LaunchBrowser", None), ("LaunchBrowser", Some(false)), ("Merge", Some(true))] {
        let config = json!({"url": "https://shop.example/a", "save_path": folder.path(), "use_browser": use_browser});
        let size = json!(["SetVariable", {"variable_name": "size", "value": "{{get.size}}"}]);
        let nodes = json!({"first": [first], "get": ["DownloadFile", config], "size": size});
        let file = graph(nodes, "first get size").to_string();
        let (run, requests) = serve(&file, &Outcome::Ok(json!({"size": 7})));
        assert_eq!((run.output(), requests.len()), (json!({"size": 7}), 0));
        let (run, requests) = serve(&file, &failure("lost"));
        assert_eq!((run.error().as_str(), requests.len()), ("Tool failed: no", 0));
    }
    assert_eq!(std::fs::read_dir(folder.path()).expect("a folder").count(), 0);
}
