//! Likely mistakes are refused or get warnings, and correct files get none. Errors show the correct form.

use fleet_workflow::{Severity, parse, parse_definition, parse_without_advice};

const HEAD: &str = "document: {dsl: 1.0.3, namespace: n, name: w, version: 1.0.0}\n";
const PAY: &str = "- pay: {call: http, with: {method: post, endpoint: 'https://bank.example/', body: '${ $item }'}}";

/// The warnings about a valid workflow with these tasks, as `pointer message`.
fn warnings(tasks: &str) -> Vec<String> {
    let notes = parse(format!("{HEAD}do:\n{tasks}").as_bytes()).expect(tasks).notes;
    let warnings = notes.into_iter().filter(|note| note.severity == Severity::Warning);
    warnings.map(|warning| format!("{} {}", warning.pointer, warning.message)).collect()
}

/// The only warning about these tasks.
fn warning(tasks: &str) -> String {
    let mut found = warnings(tasks);
    assert_eq!(found.len(), 1, "{tasks}: {found:?}");
    found.remove(0)
}

/// The message of the first error in a file with the rest `rest`.
fn error(rest: &str) -> String {
    parse(format!("{HEAD}{rest}").as_bytes()).expect_err(rest).remove(0).message
}

/// The only error in these tasks, as `pointer message`.
fn refusal(tasks: &str) -> String {
    let problems = parse(format!("{HEAD}do:\n{tasks}").as_bytes()).expect_err(tasks);
    assert_eq!(problems.len(), 1, "{tasks}: {problems:?}");
    format!("{} {}", problems[0].pointer, problems[0].message)
}

/// A loop over invoices with these tasks, one in each line.
fn each(tasks: &str) -> String {
    format!("- each:\n    for: {{in: .invoices}}\n    do:\n    {}", tasks.replace('\n', "\n    "))
}

#[test]
fn correct_loops_get_no_warning() {
    for tasks in [
        each("- add: {set: {sum: '${ .sum + $item.amount }'}}"),
        each("- add: {set: {amount: '${ .amount + $item.amount }'}}"),
        each("- count: {set: '${ .count += 1 }'}"),
        each("- note: {call: log, with: {message: '${ .customer }: ${ $item.id }'}}"),
        each(&format!("- note: {{call: log, with: {{message: '${{ .last // 0 }}'}}}}\n{PAY}")),
        each(&format!(
            "{PAY}\n- note: {{call: log, with: {{message: '${{ .id }}'}}}}\n- id: {{set: '${{ $item.id }}'}}"
        )),
        each("- note: {input: {from: $item}, call: log, with: {message: '${ .amount }'}}"),
        format!("- first: {{set: {{invoices: [], limit: 5}}}}\n{}", each("- stop: {if: .limit > 1, wait: PT1S}")),
        "- pages: {for: {in: '[range(9)]'}, do: [{get: {call: http, with: {method: get, endpoint: '${ .next }'}}}]}"
            .to_owned(),
    ] {
        assert_eq!(warnings(&tasks), [""; 0], "{tasks}");
    }
}

#[test]
fn member_that_a_set_has_dropped_is_refused() {
    let read = "- b: {set: {to: '${ .customer }'}}";
    let expected = "/do/2/b/set/to `.customer` is missing here, because the output of `a` replaces the data; add it there, \
                    or read it from a variable, as in `$workflow.input.customer`";
    for test in [".customer == null", ".customer + [1]", "if .customer then .customer else 0 end", ".customer?"] {
        assert_eq!(warnings(&format!("- first: {{set: {{total: 1}}}}\n{}", storing(test))), [""; 0], "{test}");
    }
    assert_eq!(refusal(&format!("- a: {{set: {{total: 1}}}}\n- pause: {{wait: PT1S}}\n{read}")), expected);
    for before in [
        "- a: {set: {customer: Ada}}",
        "- a: {set: '${ . + {total: 1} }'}",
        "- a: {if: .small, set: {total: 1}}",
        "- a: {set: {total: 1}, output: {as: $input + .}}",
        "- s: {switch: [{known: {when: .customer, then: b}}]}\n- a: {set: {total: 1}}",
    ] {
        assert_eq!(warnings(&format!("{before}\n{read}")), [""; 0], "{before}");
    }
}

#[test]
fn expressions_of_other_languages_are_refused() {
    let ask = |title: &str| each(&format!("- ask: {{call: approval, with: {{title: '{title}'}}}}"));
    for (tasks, end) in [
        (
            ask("Refund {{ item.amount }}?"),
            "`{{ item.amount }}` is plain text; write an expression such as `${ $item.amount }`",
        ),
        (ask("Hello {{name|upper}}"), "`{{name|upper}}` is plain text; write an expression such as `${ .name }`"),
        (ask("$item.title"), "`$item.title` is plain text here; write `${ $item.title }` for its value"),
        (
            "- a: {if: '.state = \"paid\"', wait: PT1S}".to_owned(),
            "/do/0/a/if `=` assigns a value; write `==` to compare",
        ),
    ] {
        assert!(refusal(&tasks).contains(end), "{}", refusal(&tasks));
    }
    for task in [
        "run: {shell: {command: 'docker ps --format \"{{.ID}} {{json .Names}}\"'}}",
        "run: {script: {language: python, code: 'print(f\"{{name}}\")'}}",
        "set: {text: '${ \"{{ name }}\" }', price: '$5', json: '{{\"a\": 1}}'}",
        "set: $workflow.input",
    ] {
        assert_eq!(warnings(&format!("- a: {{{task}}}")), [""; 0], "{task}");
    }
}

#[test]
fn number_that_a_tool_would_write_otherwise_has_a_warning() {
    let typed = warning("- a: {call: desktop.type, with: {text: 12.50}}");
    assert!(typed.starts_with("/do/0/a/with/text `12.50` is a number, so the tool gets 12.5; "), "{typed}");
    let filled = warning("- a: {call: pdf.fill, with: {path: a, to: b, values: {zip: 01234}}}");
    assert!(filled.starts_with("/do/0/a/with/values/zip `01234` is a number, so the tool gets 1234; "), "{filled}");

    for arguments in ["text: '12.50'", "text: 12.5", "text: a, timeoutSeconds: 1.50"] {
        assert_eq!(warnings(&format!("- a: {{call: desktop.type, with: {{{arguments}}}}}")), [""; 0], "{arguments}");
    }
}

#[test]
fn names_and_arguments_of_standard_tools_are_checked() {
    for (task, expected) in [
        ("call: browser.clik", "call the standard server `browser` has no tool `clik`; did you mean `click`?"),
        ("call: files.read", "call `files.read` needs the argument `path`; add it to `with`"),
        ("call: browser.open, with: {ulr: x}", "with/ulr `browser.open` has no argument `ulr`; did you mean `url`?"),
        (
            "call: browser.open, with: {waitUntil: lod}",
            "with/waitUntil `browser.open` refuses this value of `waitUntil`: did you mean `load`?",
        ),
        (
            "call: browser.open, with: {headless: 'no'}",
            "with/headless `browser.open` refuses this value of `headless`: ",
        ),
    ] {
        let found = warning(&format!("- a: {{{task}}}"));
        assert!(found.starts_with(&format!("/do/0/a/{expected}")), "{found}");
    }
    assert_eq!(warnings("- a: {call: browser.open, with: {headless: '${ .hidden }', url: a}}"), [""; 0]);
    assert!(warning("- a: {call: browser.open, with: {url: null}}").contains("refuses null as `url`"));
    assert_eq!(warnings("- a: {call: browser.click, with: {text: a, index: null}}"), [""; 0]);
    let own = "metadata: {fleet: {tools: {browser: {stdio: {command: mine}}}}}";
    let file = format!(
        "document: {{dsl: 1.0.3, namespace: n, name: w, version: 1.0.0, {own}}}\ndo: [{{a: {{call: browser.fly}}}}]"
    );
    assert_eq!(parse(file.as_bytes()).unwrap().notes, []);
}

#[test]
fn definition_of_a_job_is_not_searched_for_mistakes() {
    let parsed = parse(format!("{HEAD}do: [{{a: {{call: browser.clik}}}}]").as_bytes()).unwrap();
    assert_eq!((parsed.notes.len(), parsed.warnings.len()), (1, 0), "a job can still be submitted");
    assert_eq!(parse_definition(parsed.workflow.source.to_string().as_bytes()).unwrap().notes, []);
}

#[test]
fn errors_show_the_correct_form() {
    let zone = "write `metadata: {fleet: {schedule: {zone: Asia/Tokyo}}}` in `document`";
    for (rest, end) in [
        (
            "do: [{a: {set: {x: '${ $secrets.erp-token }'}}}]",
            "for a name with a hyphen, write `$secrets[\"erp-token\"]`",
        ),
        ("do: [{a: {set: {x: 'Hi ${ .first-name }'}}}]", "for a name with a hyphen, write `.[\"first-name\"]`"),
        ("do: [{a: {wait: 1s, timeout: 30s}}]", "for a duration, write `timeout: {after: 30s}`"),
        ("do: []\nschedule: daily", "such as `schedule: {cron: '0 9 * * *'}`"),
        ("do: []\nschedule: '*/5 * * * *'", "such as `schedule: {cron: '*/5 * * * *'}`"),
        ("do: []\nschedule: every 5 min", "such as `schedule: {every: 5 min}`"),
        ("do: []\nschedule: {cron: '0 9 * * *', timezone: Asia/Tokyo}", zone),
        ("do: []\ntimezone: Asia/Tokyo", zone),
    ] {
        assert!(error(rest).ends_with(end), "{rest}: {}", error(rest));
    }
    // `keys` is a function, so this is valid jq.
    let file = format!("{HEAD}do: [{{a: {{call: files.read, with: {{path: '${{ $secrets.api-keys }}'}}}}}}]");
    assert!(parse(file.as_bytes()).unwrap().warnings[0].message.ends_with("write `$secrets[\"api-keys\"]`"));
}

#[test]
fn syntax_errors_advise_quotes_around_expressions() {
    for (text, line, column, end) in [
        (
            "body:\n {\"id\": ${ $item.id }, \"n\": ${ .n }}",
            2,
            9,
            "put the whole value in quotes, as in '${ $item.id }'",
        ),
        ("a: [1,\n  '${ .a }', Pay ${ .b }]", 2, 18, "put the whole value in quotes, as in '${ .b }'"),
        ("a: {b: ${ \"x\" + .c | @uri }}", 1, 8, "as in '${ \"x\" + .c | @uri }'"),
        ("a: ${ {b: 1} }", 1, 4, "with `: ` needs quotes; put the whole value in quotes, as in '${ {b: 1} }'"),
        ("{\"id\": ${ .id }}", 1, 8, "put the whole value in double quotes"),
        ("a: {{ b }}", 1, 5, "an expression is written `${ .name }`, not `{{ name }}`"),
    ] {
        let error = fleet_workflow::source::parse(text.as_bytes()).expect_err(text);
        let is_right = (error.position.line, error.position.column) == (line, column) && error.message.ends_with(end);
        assert!(is_right, "{text}: {error:?}");
    }
    let other = fleet_workflow::source::parse(b"a: {b: '${ .c }' d}").unwrap_err();
    assert!(!other.message.contains("needs quotes"), "{other:?}");
}

#[test]
fn parse_without_advice_gives_the_same_workflow() {
    let file = format!("{HEAD}do:\n- note: {{set: {{text: '${{ .items[] }}'}}}}");
    let (advised, plain) = (parse(file.as_bytes()).unwrap(), parse_without_advice(file.as_bytes()).unwrap());
    assert_eq!((advised.notes.len(), plain.notes.len()), (1, 0));
    assert_eq!(advised.workflow.source, plain.workflow.source);
}

/// A task that stores the result of this expression.
fn storing(expression: &str) -> String {
    format!("- a: {{set: {{x: '${{ {expression} }}'}}}}")
}

#[test]
fn long_expression_gets_the_same_warnings() {
    let sum = " + 1".repeat(60);
    assert_eq!(warnings(&storing(&format!(".total{sum}"))), [""; 0]);
    assert!(warning(&storing(&format!(".items[]{sum}"))).contains("several results"));

    let after_set = format!("- first: {{set: {{y: 1}}}}\n{}", storing(&format!(".total{sum}")));
    assert!(refusal(&after_set).contains("`.total` is missing here"));

    let address = format!("${{ [.base{}] | add }}", ", .id".repeat(60));
    let call = format!("- a: {{call: http, with: {{method: get, endpoint: '{address}'}}}}");
    assert!(refusal(&call).contains("cannot encode them"));
}

#[test]
fn expression_with_several_results_is_warned_about() {
    for expression in [".items[]", ".a, .b", ".rows[] | select(.paid) | .id", "{id: .rows[].id}", "range(3) + 1"] {
        let found = warning(&storing(expression));
        assert!(found.starts_with("/do/0/a/set/x the expression can have several results"), "{expression}: {found}");
    }
    for expression in [
        "[.items[]]",
        "first(.items[])",
        "any(.rows[]; .paid)",
        ".rows[].paid = true",
        "reduce .items[] as $x (0; . + $x)",
        ".state | IN(1, 2)",
        "del(.a, .b)",
    ] {
        assert_eq!(warnings(&storing(expression)), [""; 0], "{expression}");
    }
}

#[test]
fn path_without_braces_in_data_is_refused() {
    for (task, pointer) in [
        ("{call: http, with: {method: post, endpoint: 'http://h', body: {a: .amount}}}", "with/body/a"),
        ("{set: {a: 1}, output: {as: {a: .amount}}}", "output/as/a"),
        ("{set: {a: [.amount]}}", "set/a/0"),
    ] {
        let expected = format!("/do/0/a/{pointer} `.amount` is plain text here; write `${{ .amount }}` for its value");
        assert!(refusal(&format!("- a: {task}")).starts_with(&expected), "{task}");
    }
    for task in [
        "{set: {ending: .pdf, folder: ./out, here: ., more: ...}}",
        "{call: browser.click, with: {selector: .price}}",
        "{set: {a: 1}, output: {as: .a}}",
    ] {
        assert_eq!(warnings(&format!("- a: {task}")), [""; 0], "{task}");
    }
}

#[test]
fn constant_credential_is_warned_about_but_not_shown() {
    let mail = |password: &str| {
        format!("- a: {{call: email.send, with: {{server: 'smtp://h', password: {password}, to: a@h, subject: s}}}}")
    };
    let call = |with: &str| format!("- a: {{call: http, with: {{method: get, {with}}}}}");
    for (tasks, pointer) in [
        (mail("Winter-2026"), "password"),
        (call("endpoint: 'http://h', headers: {Authorization: Bearer Winter}"), "headers/Authorization"),
        (call("endpoint: {uri: 'http://h', authentication: {bearer: {token: Winter}}}"), "bearer/token"),
        (call("endpoint: 'http://h', headers: {X-API-Key: Winter}, query: {pageToken: a}"), "headers/X-API-Key"),
        (call("endpoint: 'http://h', body: {users: [{client_secret: Winter}]}"), "users/0/client_secret"),
        ("- a: {run: {shell: {command: psql, environment: {PGPASSWORD: Winter}}}}".to_owned(), "PGPASSWORD"),
        ("- a: {run: {shell: {command: psql, environment: {URL: 'postgres://ada:Winter@h'}}}}".to_owned(), "URL"),
    ] {
        let found = warning(&tasks);
        assert!(found.contains(&format!("/{pointer} everyone who can read")) && !found.contains("Winter"), "{found}");
    }
    assert_eq!(warnings(&format!("{}\nuse: {{secrets: [mail]}}", mail("'${ $secrets.mail }'"))), [""; 0]);
}

#[test]
fn text_in_a_filter_that_is_a_pattern_is_refused() {
    let listen =
        |subject: &str| format!("- a: {{listen: {{to: {{one: {{with: {{type: t, subject: '{subject}'}}}}}}}}}}");
    let found = refusal(&listen("south|7"));
    assert!(
        found.contains("subject `south|7` could be a text or a regular expression")
            && found.contains("`${ \"south|7\" }`"),
        "{found}"
    );

    for subject in ["south-7", "^(south|north)$", "^south.*$", "${ \"south|7\" }"] {
        assert_eq!(warnings(&listen(subject)), [""; 0], "{subject}");
    }
}

#[test]
fn remaining_differences_from_jq_are_reported() {
    let notes =
        |expression: &str| parse(format!("{HEAD}do:\n{}", storing(expression)).as_bytes()).expect(expression).notes;
    for (expression, part) in [
        (".a = .b // 1", "`(a = b) // c` in jq"),
        ("try tonumber catch .", "other words than in jq"),
        ("[foreach .[] as $x (0; select($x))]", "`foreach` ends at a step without a result"),
        (r#"strptime("%Y-%m")"#, "needs a year, a month and a day"),
        ("nan", "equal to itself"),
        ("test(\"a(?=b)\")", "no look-around"),
        ("test(\"a.b\"; \"s\")", "the flag `s`"),
    ] {
        let found = notes(expression);
        assert!(found.len() == 1 && found[0].message.contains(part), "{expression}: {found:?}");
    }
    for expression in [
        ".a = (.b // 1)",
        ".a = 1 | .b // 2",
        ". as $x | try tonumber catch ($x | tojson)",
        "split(\"(\")",
        "test(\"\\\\d\")",
    ] {
        assert_eq!(notes(expression), [], "{expression}");
    }
}

const LISTEN: &str = "{listen: {to: {one: {with: {type: paid}}}}}";

#[test]
fn too_many_parallel_listeners_are_warned_about() {
    let parallel = |count: usize, task: &str| {
        format!("- each: {{for: {{in: .orders}}, metadata: {{fleet: {{parallel: {count}}}}}, do: [{{a: {task}}}]}}")
    };
    let both = format!("[{{b: {LISTEN}}}, {{c: {LISTEN}}}]");

    for (tasks, count) in [
        (parallel(65, LISTEN), 65),
        (parallel(33, &format!("{{fork: {{branches: {both}}}}}")), 66),
        (format!("{}\nuse: {{functions: {{payment: {LISTEN}}}}}", parallel(65, "{call: payment}")), 65),
    ] {
        assert!(warning(&tasks).starts_with(&format!("/do/0/each up to {count} tasks listen at once")), "{tasks}");
    }
    for tasks in
        [parallel(64, &format!("{{do: {both}}}")), format!("{}\n- last: {LISTEN}", parallel(65, "{wait: PT1S}"))]
    {
        assert_eq!(warnings(&tasks), Vec::<String>::new(), "{tasks}");
    }
}

#[test]
fn pausing_listener_beside_another_is_warned_about() {
    let fork = |to: &str, task: &str, other: &str| {
        let first = format!("{{listen: {{to: {to}}}, foreach: {{do: [{{work: {task}}}]}}}}");
        format!("- both: {{fork: {{branches: [{{a: {first}}}, {{b: {other}}}]}}}}")
    };
    let several = "{any: [{with: {type: ordered}}], until: '${ length > 2 }'}";
    let wait = "{wait: PT1S}";

    assert!(warning(&fork(several, wait, LISTEN)).starts_with("/do/0/both a `listen` takes no event"));
    for tasks in [
        fork(several, wait, wait),
        fork(several, "{set: {seen: true}}", LISTEN),
        fork("{one: {with: {type: ordered}}}", wait, LISTEN),
    ] {
        assert_eq!(warnings(&tasks), Vec::<String>::new(), "{tasks}");
    }
}
