//! Checks the SVG of workflows: geometry, folding and escaping.

use std::collections::BTreeMap;
use std::path::Path;

use fleet_diagram::{Canvas, ELEMENTS_MAX, Face, Graph, Mark, View};
use serde_json::{Value, json};

/// Left, top, right and bottom.
type Area = [i32; 4];

fn graph(tasks: &Value) -> Graph {
    Graph::from_file(json!({"document": {"name": "test"}, "do": tasks}).to_string().as_bytes()).expect("it parses")
}

fn link(key: &str) -> String {
    format!("?key={key}&x")
}

fn linked<'a>() -> View<'a> {
    View { link: Some(&link), toggle_link: Some(&link), ..View::default() }
}

fn marks(states: &[(&str, &str)]) -> BTreeMap<String, Mark> {
    states
        .iter()
        .map(|(task, state)| ((*task).to_owned(), Mark { state: (*state).to_owned(), runs: 3, iteration: None }))
        .collect()
}

fn elements<'a>(svg: &'a str, start: &'a str) -> impl Iterator<Item = &'a str> {
    svg.split('<').filter(move |element| element.starts_with(start))
}

fn attribute<'a>(element: &'a str, name: &str) -> &'a str {
    element.split(&format!(" {name}=\"")).nth(1).and_then(|rest| rest.split('"').next()).expect(name)
}

fn number(element: &str, name: &str) -> i32 {
    attribute(element, name).parse().expect("a number")
}

fn rectangles(svg: &str, start: &str) -> Vec<Area> {
    let area = |element| {
        let [x, y, width, height] = ["x", "y", "width", "height"].map(|name| number(element, name));
        [x, y, x + width, y + height]
    };
    elements(svg, start).map(area).collect()
}

fn segments(svg: &str) -> Vec<Area> {
    let of_path = |element| {
        let parts = attribute(element, "d").split(['M', 'L', ' ']).skip(1);
        let numbers: Vec<i32> = parts.map(|part| part.parse().expect("a number")).collect();
        let ends = numbers.windows(4).step_by(2);
        ends.map(|n| [n[0].min(n[2]), n[1].min(n[3]), n[0].max(n[2]), n[1].max(n[3])]).collect::<Vec<_>>()
    };
    elements(svg, "path class=\"way\"").flat_map(of_path).collect()
}

fn labels(svg: &str) -> Vec<Area> {
    let area = |element: &str| {
        let length = element.split('>').nth(1).expect("a text").chars().count().min(25);
        let (x, y) = (number(element, "x"), number(element, "y"));
        [x, y - 9, x + 4 * i32::try_from(length).expect("a short text"), y + 2]
    };
    elements(svg, "text class=\"label\"").map(area).collect()
}

fn intersects(a: &Area, b: &Area) -> bool {
    a[0] < b[2] && b[0] < a[2] && a[1] < b[3] && b[1] < a[3]
}

fn contains(outer: &Area, inner: &Area) -> bool {
    outer[0] <= inner[0] && outer[1] <= inner[1] && inner[2] <= outer[2] && inner[3] <= outer[3]
}

fn check_geometry(name: &str, svg: &str) {
    let root = elements(svg, "svg").next().expect("a root");
    let image = [0, 0, number(root, "width"), number(root, "height")];
    let solid = [rectangles(svg, "rect class=\"task"), labels(svg)].concat();
    let (frames, lines) = (rectangles(svg, "rect class=\"frame"), segments(svg));
    for (index, area) in solid.iter().enumerate() {
        let hit = solid[..index].iter().chain(&lines).find(|other| intersects(area, other));
        assert_eq!(hit, None, "{name}: something covers {area:?}");
    }
    for area in solid.iter().chain(&lines).chain(&frames) {
        assert!(contains(&image, area), "{name}: {area:?} is outside the image");
        let is_cut = |frame: &&Area| intersects(frame, area) && !contains(frame, area) && !contains(area, frame);
        assert_eq!(frames.iter().find(is_cut), None, "{name}: {area:?} crosses a frame");
    }
    for (index, a) in lines.iter().enumerate() {
        assert!(a[0] == a[2] || a[1] == a[3], "{name}: {a:?} is diagonal");
        for b in &lines[..index] {
            let (across, down) = (a[2].min(b[2]) - a[0].max(b[0]), a[3].min(b[3]) - a[1].max(b[1]));
            assert!(across.min(down) < 0 || across.max(down) == 0, "{name}: {a:?} overlaps {b:?}");
        }
    }
}

fn plain(count: usize) -> Vec<Value> {
    (0..count).map(|index| json!({format!("step{index}"): {"set": {}}})).collect()
}

fn shown(svg: &str) -> usize {
    svg.matches(" data-task=").count()
}

/// A list with all kinds of nesting and jumps. The seed determines it.
fn random_list(seed: &mut u64, depth: u32) -> Value {
    fn below(seed: &mut u64, limit: u64) -> u64 {
        *seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (*seed >> 33) % limit
    }
    fn then(seed: &mut u64) -> &'static str {
        ["end", "exit", "continue", "t0", "t1", "t2", "t3", "t4"][below(seed, 8) as usize]
    }
    let count = below(seed, 8);
    let task = |index| {
        let mut body = match below(seed, if depth == 0 { 4 } else { 8 }) {
            0 => json!({"raise": {}}),
            1 => {
                let cases =
                    (0..below(seed, 6)).map(|case| json!({format!("case{case}"): {"when": "x", "then": then(seed)}}));
                json!({"switch": cases.collect::<Vec<_>>()})
            }
            2 | 3 => json!({"call": "http"}),
            4 => json!({"do": random_list(seed, depth - 1)}),
            5 => json!({"for": {}, "do": random_list(seed, depth - 1)}),
            6 => json!({"try": random_list(seed, depth - 1), "catch": {"do": random_list(seed, depth - 1)}}),
            _ => json!({"fork": {"branches": random_list(seed, depth - 1)}}),
        };
        match below(seed, 6) {
            0 | 1 => body["then"] = then(seed).into(),
            2 => body["if"] = ".x".into(),
            _ => {}
        }
        json!({format!("t{index}"): body})
    };
    (0..count).map(task).collect()
}

#[test]
fn examples_have_no_overlaps() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/examples");
    let mut count = 0;
    for entry in std::fs::read_dir(directory).expect("the examples") {
        let path = entry.expect("an entry").path();
        if path.extension().is_some_and(|extension| extension == "yaml") {
            let graph = Graph::from_file(&std::fs::read(&path).expect("a file")).expect("it parses");
            let svg = graph.svg(&linked());
            assert_eq!(shown(&svg), graph.len(), "{path:?}");
            check_geometry(&path.display().to_string(), &svg);
            count += graph.len();
        }
    }
    assert!(count > 40, "only {count} tasks");
}

#[test]
fn random_workflows_have_no_overlaps() {
    let mut largest = 0;
    for seed in 0..150 {
        let graph = graph(&random_list(&mut { seed }, 3));
        largest = largest.max(graph.len());
        check_geometry(&format!("seed {seed}, open"), &graph.svg(&View::default()));
        check_geometry(&format!("seed {seed}, folded"), &graph.svg(&linked()));
        check_geometry(&format!("seed {seed}, narrow"), &graph.narrow().svg(&View::default()));
    }
    assert!(largest > 60, "the largest has {largest} tasks");
}

#[test]
fn long_list_opens_only_at_important_tasks() {
    let graph = graph(&plain(200).into());
    let closed = graph.svg(&linked());
    assert_eq!((graph.len(), shown(&closed), closed.matches("data-hidden").count()), (200, 0, 200));
    assert_eq!(shown(&graph.svg(&View::default())), 200, "without links nobody could open a group");
    let states = marks(&[("/do/0/step0", "completed"), ("/do/100/step100", "faulted")]);
    let svg = graph.svg(&View { marks: states, selected: Some("/do/199/step199"), ..linked() });
    assert!(svg.contains(r#"<g class="faulted" data-task="/do/100/step100""#) && svg.contains(">failed, 3 runs<"));
    assert!(svg.contains(r#"data-name="step199" data-selected"#));
    assert_eq!(shown(&svg), 29);
    assert!(!svg.contains("completed"), "one completed task does not complete its group");
    check_geometry("200 tasks", &svg);
}

#[test]
fn opened_group_stays_open_when_the_job_reaches_it() {
    let graph = graph(&json!([{"big": {"do": plain(5)}}, {"all": {"fork": {"branches": plain(40)}}}]));
    let count = |toggled: &[&str], states: &[(&str, &str)]| {
        let toggled = toggled.iter().map(|key| (*key).to_owned()).collect();
        shown(&graph.svg(&View { toggled, marks: marks(states), ..linked() }))
    };
    let running = [("/do/1/all/fork/branches/3/step3", "running")];
    assert_eq!([count(&[], &[]), count(&["/do/0/big"], &[]), count(&["/do/1/all"], &[])], [7, 2, 47]);
    assert_eq!([count(&[], &running), count(&["/do/1/all"], &running), count(&["/do/1/all/-"], &running)], [47, 47, 7]);
    assert!(graph.svg(&View { marks: marks(&running), ..linked() }).contains("?key=/do/1/all/-&amp;x"));
}

#[test]
fn every_kind_has_a_note_and_a_pointer() {
    let inner = json!([{"a/b~": {"wait": "PT1S"}}]);
    let svg = graph(&json!([
        {"a": {"call": "http"}}, {"b": {"do": inner}}, {"c": {"emit": {}}}, {"d": {"for": {"each": "row"}, "do": inner}},
        {"e": {"fork": {"branches": inner}}}, {"f": {"listen": {}, "foreach": {"do": inner}}}, {"g": {"raise": {}}},
        {"h": {"run": {"shell": {}}}}, {"i": {"set": {}}}, {"j": {"switch": [{"big": {"then": "nowhere"}}]}},
        {"k": {"try": inner, "catch": {"do": inner}}}, 7, {"l": null},
    ]))
    .svg(&View::default());
    let notes = "call http,do,emit,for each row,fork,listen,raise,run shell,set,switch,try,wait PT1S,incomplete";
    for note in notes.split(',').chain(["big", "unknown: nowhere"]) {
        assert!(svg.contains(&format!(">{note}</text>")), "{note}");
    }
    for list in ["1/b/do", "3/d/do", "4/e/fork/branches", "5/f/foreach/do", "10/k/try", "10/k/catch/do"] {
        assert!(svg.contains(&format!("data-task=\"/do/{list}/0/a~1b~0\"")), "{list}");
    }
    assert!(svg.contains("data-task=\"/do/12/l\"") && svg.contains("role=\"img\""));
}

#[test]
fn user_text_is_never_markup() {
    let name = format!("<script>\"'&\u{202e}\u{1}שלום{}", "x".repeat(10_000));
    let graph = graph(&json!([{&name: {"call": name}}, {"b": {"switch": [{&name: {"then": name}}]}}]));
    let svg = graph.svg(&View { marks: marks(&[("/do/1/b", "\"><script>")]), ..linked() });
    for forbidden in ["<script", "\u{1}", "style", "role=\"img\""] {
        assert!(!svg.contains(forbidden), "{forbidden}");
    }
    for text in elements(&svg, "text") {
        assert!(text.len() < 250 && !text.contains('\u{202e}'), "{text}");
        assert!(!text.contains('ש') || text.contains(">\u{2068}"), "{text}");
    }
    check_geometry("long names", &svg);
}

#[test]
fn ritual_states_are_tasks() {
    let file = "id: echo\nstates:\n- {name: a, type: task, action: {functionRef: {refName: echo}}, transition: c}\n\
                - {name: b, end: true}\n- {name: c, transition: {nextState: b}}";
    let svg = Graph::from_file(file.as_bytes()).expect("it parses").svg(&View::default());
    assert!(svg.contains("Graph of echo: 3 tasks") && svg.contains(">task echo<") && svg.contains("/states/2"));
    assert_eq!(svg.matches("stroke-dasharray").count(), 3);
    check_geometry("ritual", &svg);
}

#[test]
fn deepest_nesting_fits_a_small_stack() {
    let tasks = (0..31).fold(Value::from(plain(1)), |inner, _| json!([{"a": {"do": inner}}]));
    let draw = move || shown(&graph(&tasks).svg(&View::default()));
    let thread = std::thread::Builder::new().stack_size(1 << 20).spawn(draw).expect("a thread");
    assert_eq!(thread.join().expect("it draws"), 32);
}

#[test]
fn broken_and_huge_files_are_refused() {
    assert_eq!(Graph::from_file(b"a: 1\ndo: [").expect_err("a syntax error").len(), 1);
    let huge = json!({"do": plain(ELEMENTS_MAX + 1)}).to_string();
    assert!(Graph::from_file(huge.as_bytes()).expect_err("too large")[0].message.contains("maximum"));
    let long_pointers = json!({"do": [{"x".repeat(100_000): {"do": plain(1000)}}]}).to_string();
    assert!(Graph::from_file(long_pointers.as_bytes()).expect_err("too large")[0].message.contains("too long"));
    check_geometry("empty", &Graph::from_file(b"do: 3").expect("it parses").svg(&View::default()));
}

#[test]
fn canvas_has_no_overlaps_and_escapes_its_texts() {
    let face = |_: &str| Face { title: "<b>".to_owned(), summary: "<b>".repeat(200), ..Face::default() };
    let canvas = Canvas { start: face(""), face: &face };
    for seed in 0..40 {
        let svg = graph(&random_list(&mut { seed }, 2)).narrow().svg(&View { canvas: Some(&canvas), ..linked() });
        check_geometry(&format!("seed {seed}"), &svg);
        assert!(svg.contains("&lt;b&gt;") && !svg.contains("<b>"));
    }
}
