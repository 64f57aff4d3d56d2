//! Builds CasareRPA files for tests, and checks tables of cases for node types.

use serde_json::{Map, Value, json};

use crate::driver;

/// A file. `nodes` maps ids to `[type, config]`, with types without `Node`. `edges` has chains, separated by commas:
/// `a b.true c` connects control ports, `exec_out` by default, and `a.result>b.value` connects data ports.
pub(crate) fn graph(nodes: Value, edges: &str) -> Value {
    let node = |(id, node): (&String, &Value)| {
        let node_type = format!("{}Node", node[0].as_str().expect("a type"));
        let config = node.get(1).cloned().unwrap_or(json!({}));
        (id.clone(), json!({"node_id": id, "node_type": node_type, "config": config, "position": [0, 0]}))
    };
    let nodes: Map<String, Value> = nodes.as_object().expect("nodes by id").iter().map(node).collect();
    let edge = |source: &str, target: &str, target_port: &str| {
        let (source, source_port) = source.split_once('.').unwrap_or((source, "exec_out"));
        json!({"source_node": source, "source_port": source_port, "target_node": target, "target_port": target_port})
    };
    let mut connections = Vec::new();
    for chain in edges.split(',').map(str::trim) {
        if let Some((source, target)) = chain.split_once('>') {
            let (target, port) = target.split_once('.').expect("a port");
            connections.push(edge(source, target, port));
        }
        for pair in chain.split_whitespace().collect::<Vec<_>>().windows(2) {
            connections.push(edge(pair[0], pair[1].split('.').next().expect("an id"), "exec_in"));
        }
    }
    json!({"metadata": {"name": "Test"}, "nodes": nodes, "connections": connections, "variables": {}, "settings": {}})
}

/// A file that runs one node, and stores each of these ports in a variable of the same name.
pub(crate) fn single(node_type: &str, config: &Value, ports: &[&str]) -> String {
    let mut nodes = json!({"node": [node_type.trim_end_matches("Node"), config]});
    let mut chain = "node".to_owned();
    for port in ports {
        let config = json!({"variable_name": port, "value": format!("{{{{node.{port}}}}}")});
        nodes[format!("store_{port}")] = json!(["SetVariable", config]);
        chain.push_str(&format!(" store_{port}"));
    }
    graph(nodes, &chain).to_string()
}

/// Checks that these ports of a node are known, and that a setting, an input and an output of no node type are named.
pub(crate) fn check_warnings(node_type: &str, config: &Value, ports: &[&str]) {
    let mut file: Value = serde_json::from_str(&single(node_type, config, &[ports, &["odd"]].concat())).expect("JSON");
    file["nodes"]["node"]["config"]["strange"] = false.into();
    let connection = json!({"source": "store_odd.value", "target": "node.alien"});
    file["connections"].as_array_mut().expect("connections").push(connection);
    let warnings = driver::warnings(&file.to_string());
    let is_named = |name: &str| warnings.iter().any(|warning| warning.contains(&format!("`{name}`")));
    // The outputs of a trigger are the job's input.
    let is_complete = is_named("strange") && is_named("alien") && (is_named("odd") || node_type.contains("Trigger"));
    let unknown = warnings.iter().filter(|warning| warning.contains("has no output") && !warning.contains("`odd`"));
    assert!(is_complete && unknown.count() == 0, "{node_type} {config}: {warnings:#?}");
}

/// Checks an array of cases `[type, config, expected]`. `expected` is an object with the values of ports, or a part of the
/// message with which the job fails or the file is refused.
///
/// A case with ports runs twice: with constants, and with references to the job's input in their place. The second run is
/// left out for parameters that must be constants.
pub(crate) fn check(cases: &Value) {
    for case in cases.as_array().expect("cases") {
        let (node_type, config) = (case[0].as_str().expect("a type"), &case[1]);
        let Some(expected) = case[2].as_object() else {
            let file = single(node_type, config, &[]);
            let message = match fleet_import::parse(file.as_bytes()) {
                Ok(_) => driver::run(&file, &json!({})).error(),
                Err(problems) => problems[0].message.clone(),
            };
            assert!(message.contains(case[2].as_str().expect("a message")), "{case}: {message}");
            continue;
        };
        let ports: Vec<&str> = expected.keys().map(String::as_str).collect();
        check_warnings(node_type, config, &ports);
        let (mut referring, mut input) = (config.clone(), json!({}));
        for (name, value) in config.as_object().expect("a config") {
            let mut changed = referring.clone();
            changed[name] = json!(format!("{{{{in_{name}}}}}"));
            let is_plain = !["{{", "@{"].iter().any(|mark| value.to_string().contains(mark)) && *value != "";
            if is_plain
                && !["variable_name", "port_name"].contains(&name.as_str())
                && fleet_import::parse(single(node_type, &changed, &[]).as_bytes()).is_ok()
            {
                (referring, input[format!("in_{name}")]) = (changed, value.clone());
            }
        }
        for (config, input) in [(config, json!({})), (&referring, input)] {
            let result = driver::run(&single(node_type, config, &ports), &input).result;
            let output = result.unwrap_or_else(|error| panic!("{node_type} {config}: {error:?}"));
            for (port, value) in expected {
                assert_eq!(&output[port], value, "port `{port}` of {node_type} {config}");
            }
        }
    }
}

/// Runs Python code that computes `result` from `data`.
pub(crate) fn python(code: &str, data: &Value) -> Value {
    let program = format!("import json, sys\ndata = json.loads(sys.argv[1])\n{code}\nprint(json.dumps(result))");
    let output =
        std::process::Command::new("python3").args(["-c", &program, &data.to_string()]).output().expect("Python");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).expect("JSON")
}
