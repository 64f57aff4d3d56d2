//! Titles, headers of several rows, and first rows that only look like one of them.

use fleet_tables::{Options, Setting, read};
use serde_json::json;

use super::{detected, refusal, rows};

#[test]
fn header_is_found_below_a_title() {
    let files = [
        ("Report,,\n,,\nid,name,sum\n1,Ada,5\n", 3),
        ("Invoice list,,Printed:,2025-03-01\n\nNo,Customer,Note,City\nA,Ada,x,Rome\n", 3),
        ("Invoice list,,Printed:,2025-03-01\nNo,Customer,Note,City\n1,Ada,x,Rome\n", 2),
        ("Account:,12345678\nBalance:,100.00\n\nDate,Text,Amount\n2025-03-01,Rent,-900.00\n", 4),
        ("Statement\nOwner;Ada\nBank;Main\n\nday;text;sum\n01.03.2025;Rent;5\n", 5),
        ("Owner,Ada\nKind,Giro\nFrom,2025-01-01\nTo,2025-12-31\n\nday,a,b,c,sum\n2025-03-04,u,v,w,5\n", 6),
        ("Printed by:,Ada\nName,City\nBo,Rome\n", 2),
        ("Report\nname;city;note\nAda;Rome;late\n", 2),
        ("Sales,Sales,Sales\n1/2025 - 3/2025,1/2025 - 3/2025,1/2025 - 3/2025\nid,name,sum\n1,Ada,5\n", 3),
        ("Report\n======\nid,sum\n---,---\n1,2\n", 3),
    ];
    for (text, header) in files {
        let found = read(text.as_bytes(), &detected()).map(|table| (table.header_row, table.rows.len()));
        assert_eq!(found, Ok((Some(header), 1)), "{text:?}");
    }
}

#[test]
fn rows_of_a_header_are_joined() {
    for text in [
        "Name,Q1,,Q2,\n,net,gross,net,gross\nAda,1,2,3,4\n",
        "Name,Q1,Q1,Q2,Q2\nName,net,gross,net,gross\nAda,1,2,3,4\n",
        "Report\n,Q1,,Q2,\nName,net,gross,net,gross\nAda,1,2,3,4\n",
    ] {
        let expected = json!([["Name", "Q1 net", "Q1 gross", "Q2 net", "Q2 gross"], ["Ada", "1", "2", "3", "4"]]);
        assert_eq!(rows(text, &detected()), expected, "{text:?}");
    }
}

#[test]
fn doubtful_header_is_refused_until_its_row_is_set() {
    let files = [
        ("Report,March\nitem,amount\na,10\n", 2),
        ("Account;DE123;Currency;EUR\nDay;Text;Sum;Balance\n01.03.2025;Rent;-5,00;1,00\n", 2),
        ("Account;Main\nOwner;Ada\nDay;Sum\n01.03.2025;5\n", 3),
        ("Report\nname;city\nAda;Rome\n", 2),
        ("Report,March,,\nfirst,last,city,team\nBo,Ray,Rome,IT\n", 2),
    ];
    for (text, header) in files {
        let error = refusal(text, &detected(), "may be a title");
        assert!(error.to_string().contains(&format!("row {header}")), "{error}");
        assert_eq!(error.setting(), Some(Setting::FirstRow));
        let table = read(text.as_bytes(), &Options { first_row: Some(header), ..detected() }).unwrap();
        assert_eq!((table.header_row, table.rows.len()), (Some(header), 1), "{text:?}");
    }
}

#[test]
fn column_of_lists_is_one_column() {
    for text in ["recipients\nada;bob\ncy\ndan;eve\n", "tags\na;b\nc;d;e\nf;g\n", "to\na@x.example;b@x.example\n"] {
        assert_eq!(rows(text, &detected()), json!(text.lines().map(|line| [line]).collect::<Vec<_>>()));
    }

    let text = "names\nDoe, John\nRoe, Jane\n";
    let error = refusal(text, &detected(), "may be a title");
    assert!(error.explain(|_| Some("separator")).ends_with("`separator` to `tab` if it has one column"));
    assert_eq!(rows(text, &Options { separator: Some("tab".to_owned()), ..detected() })[1], json!(["Doe, John"]));
}

#[test]
fn unusual_header_is_not_taken_for_a_title() {
    let files = [
        "#,name\n1,Ada\n",
        "# of items,name,note\n1,Ada,\n",
        "# of items\n5\n",
        "# of items,name,note\nmany,Bob,\nfew,Al,\n",
        "# Ticket,Owner,Status,\nINC-1,Ann,open\nINC-2,Bob,closed\n",
        "Product,2023,2024\nWidget,new,new\nBolt,5,6\n",
        "Product,2025-01,2025-02\nWidget,1,2\nBolt,5,6\n",
        "Age,1,2,3,4\nAda,7,3,9,1\n",
        "Country,ISO3166\nItaly,IT\nChad,TD\n",
        ",name,zip\nr1,Ann,SW1A 1AA\nr2,Bob,10115\n",
        "Name,Team,Team\nAnn,A,B\n\nBob,C,D\nCy,E,F\n",
        "name,2024,2025\nAda,1,2\nBo,3,4\n",
        ",name,city\nx,Ada,Rome\ny,Bo,Oslo\n",
        "name,city,\nAda,Rome,late\nBo,Oslo,\n",
        "name,city\n\nAda,Rome\nBo,Oslo\n",
        "name,min,max\nAda,n/a,NULL\nBo,1,2\n",
        "name,min,max\nAda,open,open\nBo,1,2\n",
        "Name,Ratio,Price\nAnn,#DIV/0!,#REF!\nBob,1.5,5\n",
        "Order,Qty,Price\nA1,later,on request\nA2,5,3.5\n",
        "id,sum\n1,2\nid,sum\n3,4\n",
    ];
    for text in files {
        assert_eq!(read(text.as_bytes(), &detected()).map(|table| table.header_row), Ok(Some(1)), "{text:?}");
    }
}

#[test]
fn repeated_and_empty_names_lose_no_value() {
    let expected = json!([["id", "sum", "column3", "sum_2"], ["1", "2", "3", "4"]]);
    assert_eq!(rows("id,sum,, sum ,\n1,2,3,4,\n", &detected()), expected);
}

#[test]
fn each_caller_spells_the_setting_in_its_own_way() {
    let error = refusal("Report,March\nid,sum\n1,2\n", &detected(), "may be a title");
    let spelling = |setting| (setting == Setting::FirstRow).then_some("--first-row");
    assert!(error.explain(spelling).ends_with("title; set `--first-row` to the number of the header row"));
    assert_eq!(error.explain(|_| None), error.to_string());
}

#[test]
fn first_record_does_not_become_the_header() {
    for text in [
        "1,Ada\n2,Bo\n",
        "1,Ada\n",
        "INV-10\nINV-11\nINV-12\n",
        "ada@x.example\nbo@x.example\n",
        "Ada,open\nBo,open\n",
        "Rent,2000\nPower,80\n",
        "Acme,$12.50\nGlobex,$7.00\n",
        "Ada,4 Mar 2025\nBo,5 Mar 2025\n",
    ] {
        assert_eq!(refusal(text, &detected(), "row 1 looks like a record").setting(), Some(Setting::Header));
    }
    refusal("Payments\n1,Ada,5\n2,Bo,6\n", &detected(), "row 2 looks like a record");
}
