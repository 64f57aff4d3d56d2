//! Corrects the lookups and the functions with criteria. The library mistakes empty cells and errors in their ranges.

use super::corrections::{Corrections, TEXT_ORDER};

const UNSORTED: &str = "searches a list that is not sorted, or searches a sorted one for something other than a number";
const NOT_NUMBERS: &str = "searches for the nearest value among something other than numbers";
const EMPTY_KEY: &str = "searches cells of which some are empty for 0 or an empty value, or returns several cells";
const UNEQUAL: &str = "applies a criterion with `<>` or a bare `=` to cells of which some are empty or errors";
const FORMATTED: &str = "has a criterion with a formatted number such as `10%`";
/// The library reads no number with one of these in a criterion.
const SIGNS: [char; 6] = ['%', '$', '€', ',', ':', ' '];
const SIZES: &str = "has ranges of different sizes";

impl Corrections {
    /// The call of a lookup or of a function with criteria; `None` for other functions.
    pub(super) fn search(&self, name: &str, arguments: &[String]) -> Result<Option<String>, String> {
        let is_sorted = |mode: &[String]| match mode.first().map(String::as_str) {
            None | Some("1E0" | "TRUE" | "TRUE()") => Ok(true),
            Some("" | "0E0" | "FALSE" | "FALSE()") => Ok(false),
            Some(_) => Err(format!("{name} is supported with 0, 1, FALSE or TRUE as its last argument")),
        };
        Ok(Some(match (name, arguments) {
            ("MATCH", [key, list, mode @ ..]) => self.position(key, list, is_sorted(mode)?),
            ("LOOKUP", [key, list, results]) => {
                format!("_xlfn.SINGLE(INDEX({results},{}))", self.position(key, list, true))
            }
            ("VLOOKUP" | "HLOOKUP", [key, table, number, mode @ ..]) => {
                let (first, place) = if name == "VLOOKUP" { ("0,1", "found_,part_") } else { ("1,0", "part_,found_") };
                // `INDEX` gives one cell as a value, in which the library cannot search.
                let (list, length) =
                    (format!("INDEX({table},{first})"), if name == "VLOOKUP" { "ROWS" } else { "COLUMNS" });
                let list = format!("IF({length}({table})=1,MAP({list},LAMBDA(entry_,entry_)),{list})");
                let found = self.position(key, &list, is_sorted(mode)?);
                format!("LET(found_,{found},part_,{number}+0,IF(part_<1,#VALUE!,_xlfn.SINGLE(INDEX({table},{place}))))")
            }
            ("XLOOKUP", [key, list, results, rest @ ..]) => {
                let is_one_of = |at: usize, known: &[&str]| rest.get(at).is_none_or(|it| known.contains(&it.as_str()));
                if !is_one_of(1, &["", "0E0", "1E0", "(-1E0)", "2E0"]) || !is_one_of(2, &["", "1E0", "(-1E0)"]) {
                    return Err("XLOOKUP is supported with constant modes, and without a binary search".to_owned());
                }
                let mut arguments = arguments.to_vec();
                if let Some(mode) = arguments.get_mut(4).filter(|mode| ["1E0", "(-1E0)"].contains(&mode.as_str())) {
                    let is_upwards = std::mem::replace(mode, "0".to_owned()) == "1E0";
                    arguments[0] = self.nearest(key, list, is_upwards);
                }
                let key = &arguments[0];
                let is_vague =
                    format!(r#"IF(ISBLANK(key_),COUNTIF({list},0),IF(OR(key_=0,key_=""),COUNTBLANK({list}),0))>0"#);
                let checked = self.guard(&format!("OR({is_vague},{})", differ(list, results)), EMPTY_KEY, "key_");
                format!("XLOOKUP(LET(key_,{key},{checked}),{})", arguments[1..].join(","))
            }
            ("COUNTIF" | "COUNTIFS", pairs) => self.with_criteria(name, arguments, None, pairs),
            ("SUMIF" | "AVERAGEIF", _) => {
                self.with_criteria(name, arguments, arguments.get(2).or(arguments.first()), &arguments[..2])
            }
            ("SUMIFS" | "AVERAGEIFS" | "MAXIFS" | "MINIFS", [values, pairs @ ..]) => {
                self.with_criteria(name, arguments, Some(values), pairs)
            }
            _ => return Ok(None),
        }))
    }

    /// The number in `list` that is nearest to `key` on one side, or `key` if there is none. An exact search then finds it.
    fn nearest(&self, key: &str, list: &str, is_upwards: bool) -> String {
        let (sign, extreme) = if is_upwards { (">=", "MIN") } else { ("<=", "MAX") };
        let better = format!("IF(entry_{sign}wanted_,IF(ISNUMBER(best_),{extreme}(best_,entry_),entry_),best_)");
        let found =
            format!(r#"LET(near_,REDUCE("",{list},LAMBDA(best_,entry_,{better})),IF(ISNUMBER(near_),near_,wanted_))"#);
        let has_others = format!("OR(NOT(ISNUMBER(wanted_)),COUNT({list})<ROWS({list})*COLUMNS({list}))");
        format!("LET(wanted_,{key},IF(ISERROR(wanted_),wanted_,{}))", self.guard(&has_others, NOT_NUMBERS, &found))
    }

    /// The position of a key in a list. In a sorted one, it is that of the last number that is not larger.
    fn position(&self, key: &str, list: &str, is_sorted: bool) -> String {
        if !is_sorted {
            return format!("MATCH(LET(key_,{key},IF(ISBLANK(key_),0,key_)),{list},0)");
        }
        let sides = format!("MAP({list},LAMBDA(entry_,IF(ISNUMBER(entry_),IF(entry_<=key_,1,2),0)))");
        let places = "SCAN(0,sides_,LAMBDA(count_,entry_,count_+1))";
        let is_unclear = "OR(NOT(ISNUMBER(key_)),SUM((sides_=2)*(places_<last_))>0)";
        let found = self.guard(is_unclear, UNSORTED, "IF(last_=0,NA(),last_)");
        format!(
            "LET(key_,{key},sides_,{sides},places_,{places},last_,MAX((sides_=1)*places_),IF(ISERROR(key_),key_,{found}))"
        )
    }

    /// `pairs` are the ranges and their criteria, and `values` is the range that the function adds up.
    fn with_criteria(&self, name: &str, arguments: &[String], values: Option<&String>, pairs: &[String]) -> String {
        let mut call = format!("{name}({})", arguments.join(","));
        for pair in pairs.as_chunks::<2>().0 {
            let (range, criterion) = (&pair[0], &pair[1]);
            let is_plain = criterion
                .strip_prefix('"')
                .is_some_and(|text| !text.starts_with(['<', '>', '=']) && !text.contains(SIGNS));
            if !is_plain {
                // A criterion and its opposite must cover all cells that matter. They may overlap: as in Excel,
                // the text `007` meets both `=7` and `<>7`.
                let (filled, all) = match values {
                    Some(values) => (format!(r#",{values},"<>""#), format!(r#"COUNTIF({values},"<>")"#)),
                    None => (String::new(), format!("ROWS({range})*COLUMNS({range})")),
                };
                let covered =
                    format!(r#"COUNTIFS({range},test_{filled})+COUNTIFS({range},"="&MID(test_,3,999){filled})"#);
                let misses = format!(r#"IF(AND(LEFT(test_,2)="<>",LEN(test_)>2),{covered}<{all},test_="=")"#);
                let limit = r#"MID(test_,1+OR(LEFT(test_)={"<",">","="})+OR(LEFT(test_,2)={"<=",">=","<>"}),999)"#;
                let signs = SIGNS.map(|sign| format!(r#"ISNUMBER(FIND("{sign}",test_))"#)).join(",");
                let is_formatted = format!("IF(ISNUMBER({limit}+0),OR({signs}))");
                let has_limit = format!(r#"AND(OR(LEFT(test_)="<",LEFT(test_)=">"),LEFT(test_,2)<>"<>",{limit}<>"")"#);
                let checked = match name {
                    "COUNTIF" => {
                        let rest = format!(
                            r#"IF(test_="=",{all}-COUNTIF({range},"<>"),{all}-COUNTIF({range},"="&MID(test_,3,999)))"#
                        );
                        format!("IF({misses},{rest},{call})")
                    }
                    _ => self.guard(&misses, UNEQUAL, &call),
                };
                let checked = self.guard(&is_formatted, FORMATTED, &checked);
                let checked = self.guard(&format!("IF({has_limit},ISERROR({limit}+0))"), TEXT_ORDER, &checked);
                call = format!(r#"LET(given_,{criterion},test_,IF(ISTEXT(given_),given_,""),{checked})"#);
            }
            if let Some(values) = values.or(pairs.first()).filter(|values| *values != range) {
                call = self.guard(&differ(range, values), SIZES, &call);
            }
        }
        call
    }
}

/// The condition that two ranges have different sizes.
fn differ(one: &str, other: &str) -> String {
    format!("OR(ROWS({one})<>ROWS({other}),COLUMNS({one})<>COLUMNS({other}))")
}
