//! The rows below the header: records, what is set aside, and what stays doubtful.

use fleet_tables::{Doubtful, Header, Options, Row, Search, Setting, find, read};
use serde_json::json;

use super::{detected, refusal, rows};

#[test]
fn decorations_leave_the_records_of_the_clean_file() {
    let files = [
        ("item,sum\na,10\nb,20\nTotal,30\n", "total"),
        ("item,sum\na,10\nb,20\nTransactions Total,$30.00\n", "total"),
        ("item,sum\na,10\nb,20\nSubtotal,30\nVAT 20%,6\nTotal,36\n", "total total total"),
        ("item,sum\na,10\nb,20\nNet,30\nVAT,6\nGross,36\n", "total total total"),
        ("item,sum\na,10\nb,20\nTotal,30\nAverage,15\n", "total total"),
        ("item,sum\na,10\nb,20\nBase imponible,30\nIVA 20%,6\nA pagar,36\n", "total total total"),
        ("item,sum\na,10\nb,20\nTotal,30\nPayable within 14 days.,\n", "total note"),
        ("item,sum\nGrand total,30\na,10\nb,20\n", "total"),
        ("item,sum\na,10\nb,20\n\n,30\n", "total"),
        ("item,sum\na,10\nITEM, Sum\nb,20\n", "header"),
        ("item,sum\na,10\n\u{feff}item,sum\nb,20\n", "header"),
        ("item,sum\n----,---\na,10\nb,20\n\n(2 rows affected)", "line note"),
        ("item,sum\n,EUR\na,10\nb,20\n", "units"),
        ("item,sum\na,10\nb,20\n\nGenerated on 2025-03-31\n", "note"),
        ("item,sum\na,10\nb,20\nTotal,30\n,\nSource: our shop,\nPrinted by:,Ada\n", "total note note"),
        ("Sales\n\nitem,sum\na,10\n\nSales\n\nitem,sum\nb,20\n", "title title header"),
    ];
    for (text, kinds) in files {
        assert_eq!(rows(text, &detected()), json!([["item", "sum"], ["a", "10"], ["b", "20"]]), "{text:?}");
        let table = read(text.as_bytes(), &detected()).unwrap();
        let found: Vec<_> = table.set_aside.iter().map(|aside| aside.kind.name()).collect();
        assert_eq!(found.join(" "), kinds, "{text:?}");
    }
}

#[test]
fn subtotals_are_confirmed_by_their_groups() {
    let text = "id;sum\nA;1.000\nB;2,50\nSumme;1.002,50\nC;4\nD;5\nSumme;9\nGesamt;1.011,50\n";
    let numbers: Vec<_> = read(text.as_bytes(), &detected()).unwrap().rows.iter().map(|row| row.number).collect();
    assert_eq!(numbers, [2, 3, 5, 6]);
}

#[test]
fn person_named_max_is_not_set_aside_as_a_summary() {
    for name in ["Max", "Min Lee", "Iva"] {
        let text = format!("name,pay\nAda,100\nBo,200\nSubtotal,300\n{name},150\n");
        refusal(&text, &detected(), "row 5 follows a total");
    }
}

#[test]
fn charge_after_a_subtotal_is_doubtful() {
    refusal("item,sum\na,10\nb,20\nSubtotal,30\nShipping,6\nTotal,36\n", &detected(), "row 5 follows a total");

    let groups = "item,count,price,sum\na,1,10,10\nb,1,20,20\nSubtotal,,,30\nc,2,3,6\n";
    assert_eq!(read(groups.as_bytes(), &detected()).map(|table| table.rows.len()), Ok(3));
}

#[test]
fn single_record_may_have_a_total_or_a_note() {
    for end in ["Total,,,2,10", "Total,,,,10", "Please keep this statement private,,,,"] {
        let text = format!("day,item,unit,count,sum\n2025-03-04,a,kg,2,10\n{end}\n");
        assert_eq!(rows(text, &detected()).as_array().map(Vec::len), Some(2), "{end}");
    }
}

#[test]
fn unusual_records_stay_records() {
    for text in [
        "item,sum\na,1\nb,2\nc,3\n",
        "id,count,sum\nA0,,\nA1,1,5\nA2,2,6\nA3,3,11\n",
        "item,sum\na,-\nb,2\n",
        "supplier,city,sum\nShell,Rome,1\nTotal,Paris,7\nBP,Oslo,2\n",
        "supplier,sum\nShell,1\nTotal SE,7\nBP,2\n",
        "name,city\nAda,Rome\n\nBo,Oslo\n\nCy Young,\n",
        "day,text,count,sum\n4/1/2025,a,1,2\n4/2/2025 as of 4/1/2025,b,,3\n4/3/2025,c,4,9\n",
        "day,supplier,sum\n4/1/2025,Shell,5\n4/1/2025,BP,6\n4/2/2025,Total,70\n",
    ] {
        let count = text.lines().filter(|line| !line.is_empty()).count() - 1;
        assert_eq!(read(text.as_bytes(), &detected()).map(|table| table.rows.len()), Ok(count), "{text:?}");
    }
}

#[test]
fn doubtful_row_is_refused_until_the_caller_decides() {
    let files = [
        ("item,sum\na,10\nb,20\nTotal,31\n", "row 4 is labelled as a total", 1),
        ("item,count\nSoap,1\nComb,1\nDim Sum,2\n", "row 4 may be the total", 1),
        ("item,unit,sum\na,kg,10\nb,kg,20\nTotal,kg,30\n", "row 4 may be the total", 1),
        ("land,men,women\nA,1,5\nB,2,6\nC,4,7\nAll,7,18\n", "row 5 may be the total", 1),
        ("item,sum\na,10\nb,20\n\nname,city\nNorth,Berlin\n", "row 5 looks like the header of a second table", 2),
        ("item,count,sum\na,1,10\nTools,,\nb,2,20\n", "row 3 may be a heading", 1),
        ("year,sum\n2020,1\n2021,2\n2022,4\n2023,8\n\nLast months,5\n", "row 7 may be a heading, a summary", 1),
        ("year,sex,count\n2020,male,5\n2020,female,6\n2020,total,11\n", "row 4 may be the total", 1),
        ("item,count,price\nPen,10,5\nInk,20,7\nSoap Total,30,3\nPad,4,4\n", "row 4 may be the total", 1),
        ("firm,staff,sales\nA,1,20\nB,2,30\nFirst Bank of the North,,\nC,,\n", "row 4 may be a note", 2),
        ("item,count,price\nPen,1,20\nInk,2,30\nNote pad,,\n", "row 4 may be a heading", 1),
        ("id,name,count,price,state\n1,A,3,4,ok\n2,B,4,5,ok\nNEW,C,,,\n", "row 4 may be a note", 1),
        ("id,sum,note\n,pending review,\n1,5,a\n2,6,b\n", "row 2 may give a unit", 1),
        ("item,sum\na,10\nb,20\nAverage,15\n", "row 4 is labelled as a total", 1),
        ("a,b,c\n1,2,3\n4,5", "middle of row 3", 1),
    ];
    for (text, cause, doubtful_rows) in files {
        assert_eq!(refusal(text, &detected(), cause).setting(), Some(Setting::Doubtful));
        let count = |doubtful| read(text.as_bytes(), &Options { doubtful, ..detected() }).unwrap().rows.len();
        let all = text.lines().filter(|line| !line.is_empty()).count() - 1;
        assert_eq!([count(Doubtful::Keep), count(Doubtful::Skip)], [all, all - doubtful_rows], "{text:?}");
    }
}

#[test]
fn known_header_is_taken_as_it_is() {
    let cells = [["1", "2"], ["3", "4"], ["5", "6"], ["Total", "10"]];
    let rows = (1..).zip(cells).map(|(number, texts)| Row::of_texts(number, texts)).collect();
    let found = find(rows, &Search { header: Header::First, ..Search::default() }).unwrap();
    assert_eq!((found.columns, found.rows.len()), (Some(vec!["1".to_owned(), "2".to_owned()]), 2));
}
