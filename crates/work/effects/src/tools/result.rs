//! Turns the response of a tool server into the report of its task: the output or error, the files, and whether the
//! session holds state. Pure.

use base64::Engine;
use base64::engine::general_purpose::STANDARD_PAD_INDIFFERENT;
use fleet_core::Digest;
use fleet_core::limits::JOB_FILE_BYTES_MAX;
use fleet_core::text::cut;
use fleet_effect_api::EffectReport;
use fleet_tool_api::protocol::{ERROR, FILE_URI, HAS_STATE};
use fleet_workflow::machine::effect::tool::ToolRequest;
use fleet_workflow::machine::event::{ErrorObject, JobFile, Outcome, ToolSession};
use serde_json::{Value, json};

use crate::secrets::Mask;
use crate::{mcp, rpc};

// The toolkit has its own constant, because it uses no other crate of this project.
const _: () = assert!(fleet_tool_api::FILE_BYTES_MAX == JOB_FILE_BYTES_MAX);

/// Most files in one result.
const FILES_MAX: usize = 64;
const NAME_BYTES_MAX: usize = 200;
const MEDIA_TYPE_BYTES_MAX: usize = 127;
const BINARY: &str = "application/octet-stream";

/// The error types that a server may choose, each with its title.
const ERRORS: [(&str, &str); 6] = [
    ("validation", "wrong input for a tool"),
    ("authorization", "access denied"),
    ("timeout", "timed out"),
    ("communication", "server not reachable"),
    ("lost", "tool session lost"),
    ("runtime", "tool failed"),
];

/// The report of `request`, to which the server of `session` sent `response`. `mask` removes secrets from text files.
pub(super) fn report(request: &ToolRequest, session: &str, mut response: Value, mask: &Mask) -> EffectReport {
    let name = format!("{}.{}", request.server, request.tool);
    // Without a copy, because files make it large.
    let result = response.get_mut("result").map(Value::take);
    let (outcome, files, has_state) = match rpc::result(&response).map(|_| result.unwrap_or_default()) {
        Ok(mut result) => {
            let has_state = result["_meta"][HAS_STATE] != false;
            match take_files(request, &mut result, mask) {
                Ok(files) => (outcome(&name, result), files, has_state),
                Err(why) => (Outcome::Err(mcp::failed(&name, &why)), Vec::new(), has_state),
            }
        }
        Err(why) => (Outcome::Err(mcp::failed(&name, &why)), Vec::new(), request.session.is_some()),
    };
    let is_lost = matches!(&outcome, Outcome::Err(error) if error.is_lost());
    let is_open = has_state && !request.is_stateless && !is_lost;
    let session = Some(if is_open { ToolSession::Open(session.to_owned()) } else { ToolSession::Stateless });
    EffectReport { session, files, ..EffectReport::of(outcome) }
}

fn outcome(name: &str, mut result: Value) -> Outcome {
    if result["resultType"] == "input_required" {
        return Outcome::Err(mcp::failed(name, "the server requires input, which workflows cannot provide"));
    }
    let content = result.get_mut("content").and_then(Value::as_array_mut).map(std::mem::take).unwrap_or_default();
    let text = content.iter().filter_map(|item| item["text"].as_str()).collect::<Vec<_>>().join("\n");
    if result["isError"] == true {
        let error = &result["_meta"][ERROR];
        let known = ERRORS.into_iter().find(|(kind, _)| error["type"] == *kind);
        let (kind, title) = known.unwrap_or(("runtime", "tool failed"));
        let status = error["status"].as_u64().and_then(|status| u16::try_from(status).ok()).unwrap_or(500);
        return Outcome::Err(ErrorObject::standard(kind, status, title, format!("{name}: {text}")));
    }
    match result.get_mut("structuredContent") {
        Some(value) if !value.is_null() => Outcome::Ok(value.take()),
        _ => Outcome::Ok(json!({"text": text, "content": content})),
    }
}

/// Replaces images, sounds and binary resources in `result` with their descriptions, and returns them as files.
fn take_files(request: &ToolRequest, result: &mut Value, mask: &Mask) -> Result<Vec<(JobFile, Vec<u8>)>, String> {
    let (mut files, mut total) = (Vec::new(), 0);
    for item in result.get_mut("content").and_then(Value::as_array_mut).into_iter().flatten() {
        let (part, data) = match item["type"].as_str() {
            Some("image" | "audio") => (&*item, "data"),
            Some("resource") => (&item["resource"], "blob"),
            _ => continue,
        };
        let Some(data) = part[data].as_str() else { continue };
        if files.len() == FILES_MAX {
            return Err(format!("the result has more than {FILES_MAX} files"));
        }
        let mut bytes =
            STANDARD_PAD_INDIFFERENT.decode(data).map_err(|error| format!("a file is not Base64: {error}"))?;
        total += bytes.len();
        if total > JOB_FILE_BYTES_MAX {
            return Err(format!("the files of the result have more than {JOB_FILE_BYTES_MAX} bytes"));
        }
        let media_type = part["mimeType"].as_str().filter(|text| is_media_type(text)).unwrap_or(BINARY).to_owned();
        // Other formats would be damaged.
        if media_type.starts_with("text/") || media_type == "application/json" {
            mask.bytes(&mut bytes);
        }
        let mut name = part["uri"].as_str().map(name_in).unwrap_or_default();
        mask.text(&mut name);
        let extension = media_type.split(['/', '+', ';']).nth(1).unwrap_or("bin");
        let name = plain_name(&name).or_else(|| plain_name(&format!("{}.{extension}", request.tool)));
        let file = JobFile {
            name: name.unwrap_or_else(|| "file".to_owned()),
            media_type,
            size: bytes.len() as u64,
            sha256: Digest::of(&bytes).to_string(),
            replicated: request.files.is_replicated,
            keep_ms: request.files.keep_ms,
        };
        *item = json!({"type": "file", "name": file.name, "mimeType": file.media_type, "size": file.size});
        files.push((file, bytes));
    }
    Ok(files)
}

fn is_media_type(text: &str) -> bool {
    text.len() <= MEDIA_TYPE_BYTES_MAX && text.contains('/') && text.bytes().all(|byte| matches!(byte, b' '..=b'~'))
}

/// The last segment of `uri`, decoded.
fn name_in(uri: &str) -> String {
    let path = uri.strip_prefix(FILE_URI).unwrap_or(uri).split(['?', '#']).next().unwrap_or_default();
    let segment = path.rsplit('/').next().unwrap_or_default();
    percent_encoding::percent_decode_str(segment).decode_utf8_lossy().into_owned()
}

/// `name` without folders and control characters; `None` if nothing is left.
fn plain_name(name: &str) -> Option<String> {
    let name = name.replace(|character: char| character.is_control() || matches!(character, '/' | '\\'), "_");
    let name = cut(name.trim(), NAME_BYTES_MAX);
    name.contains(|character| character != '.').then(|| name.to_owned())
}

#[cfg(test)]
mod tests {
    use fleet_workflow::machine::effect::tool::FileRules;

    use super::*;

    fn reported(result: Value) -> EffectReport {
        let request = ToolRequest {
            server: "web".to_owned(),
            transport: None,
            tool: "shot".to_owned(),
            arguments: json!({}).into(),
            session: None,
            idle_ms: 1,
            total_ms: 1,
            is_stateless: false,
            files: FileRules { is_replicated: true, keep_ms: None },
        };
        report(&request, "s", json!({"id": 1, "result": result}), &Mask::of([json!("hunter2")].iter()))
    }

    #[test]
    fn other_servers_give_text_and_files_and_hold_state() {
        let image = json!({"type": "image", "mimeType": "image/png", "data": "YWJj"});
        let report = reported(json!({"content": [{"type": "text", "text": "done"}, image]}));
        let described = json!({"type": "file", "name": "shot.png", "mimeType": "image/png", "size": 3});
        let output = json!({"text": "done", "content": [{"type": "text", "text": "done"}, described]});
        assert_eq!(
            (report.outcome, report.session),
            (Ok(Outcome::Ok(output)), Some(ToolSession::Open("s".to_owned())))
        );
        let [(file, bytes)] = report.files.as_slice() else { panic!("{:?}", report.files) };
        assert_eq!((bytes.as_slice(), &file.sha256[..8], file.replicated), (b"abc".as_slice(), "ba7816bf", true));
    }

    #[test]
    fn failure_keeps_its_type_and_files_without_secrets() {
        let blob = STANDARD_PAD_INDIFFERENT.encode("password: hunter2");
        let page = json!({"uri": "fleet-file:..%2Fp%C3%A4ge%0A.txt", "mimeType": "text/plain", "blob": blob});
        let content = json!([{"type": "text", "text": "no button"}, {"type": "resource", "resource": page}]);
        let meta = json!({ERROR: {"type": "timeout", "status": 408}, HAS_STATE: false});
        let report = reported(json!({"isError": true, "content": content, "_meta": meta}));
        let error = ErrorObject::standard("timeout", 408, "timed out", "web.shot: no button");
        assert_eq!((report.outcome, report.session), (Ok(Outcome::Err(error)), Some(ToolSession::Stateless)));
        let (file, bytes) = &report.files[0];
        assert_eq!((file.name.as_str(), bytes.as_slice()), (".._päge_.txt", b"password: ***".as_slice()));
    }

    #[test]
    fn results_of_any_shape_are_reported() {
        for result in [json!(null), json!(3), json!([]), json!({"content": [1, null, {"type": "resource"}]})] {
            assert!(matches!(reported(result).outcome, Ok(Outcome::Ok(_))));
        }
        let damaged = reported(json!({"content": [{"type": "image", "data": "!"}]}));
        assert!(matches!(damaged.outcome, Ok(Outcome::Err(_))));
    }
}
