//! Expressions that were written for Quartz or AWS, where Sunday is 1 and not 0.
//!
//! Those systems require `?` in a day field, but other systems allow it and count as Fleet does. So `?` only leads to a note,
//! and never changes the meaning of an expression.

use super::{Cron, WEEKDAY, Weekdays, fields, has, weekday_name};

const ORDINALS: [&str; 5] = ["first", "second", "third", "fourth", "fifth"];

/// Names the weekdays of `expression` in Fleet and in Quartz, if it is valid, looks like one for Quartz, and the days differ.
pub fn quartz_note(expression: &str) -> Option<String> {
    let here = Cron::parse(expression).ok()?.weekdays;
    let [_, _, _, "?", _, field] = fields(expression).ok()? else { return None };
    let named = field.split(',').map(with_names).collect::<Option<Vec<_>>>()?.join(",");
    let there = Weekdays::parse(&named).ok().filter(|there| *there != here)?;
    let (here, there) = (in_words(&here), in_words(&there));
    Some(format!(
        "`{field}` means {here} in Fleet, but {there} in Quartz and AWS; if you mean the latter, write `{named}`"
    ))
}

/// A part of the weekday field with names for the numbers of Quartz. `None` if it has 0, which Quartz refuses.
fn with_names(part: &str) -> Option<String> {
    let (days, rest) = part.split_at(part.find(['/', '#', 'L', 'l']).unwrap_or(part.len()));
    let name = |day: &str| match day.parse::<usize>() {
        Ok(number @ 1..=7) => Some(weekday_name(number - 1)),
        Ok(_) => None,
        Err(_) => Some(day.to_owned()),
    };
    Some(days.split('-').map(name).collect::<Option<Vec<_>>>()?.join("-") + rest)
}

fn in_words(weekdays: &Weekdays) -> String {
    let names = |bits: u64| {
        let days = (0..).zip(WEEKDAY.names).filter(move |(day, _)| has(bits, *day));
        days.map(|(_, name)| name[..1].to_ascii_uppercase() + &name[1..])
    };
    let mut parts: Vec<String> = names(weekdays.listed).collect();
    if let [first, _, .., last] = &parts[..]
        && (weekdays.listed >> weekdays.listed.trailing_zeros()).trailing_ones() == weekdays.listed.count_ones()
    {
        parts = vec![format!("{first} to {last}")];
    }
    let numbered = (0..).step_by(7).zip(ORDINALS).map(|(shift, ordinal)| (ordinal, weekdays.numbered >> shift));
    for (ordinal, bits) in numbered.chain([("last", weekdays.last)]) {
        parts.extend(names(bits).map(|name| format!("the {ordinal} {name} of the month")));
    }
    match &parts[..] {
        [others @ .., last] if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => parts.concat(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn note_names_the_days_of_both_systems() {
        for (field, here, there, named) in [
            ("2-6", "Tuesday to Saturday", "Monday to Friday", "MON-FRI"),
            ("6L", "the last Saturday of the month", "the last Friday of the month", "FRIL"),
            ("2#1", "the first Tuesday of the month", "the first Monday of the month", "MON#1"),
            ("1,7", "Sunday and Monday", "Sunday and Saturday", "SUN,SAT"),
            ("2/2", "Tuesday, Thursday and Saturday", "Monday, Wednesday and Friday", "MON/2"),
            ("mon,4", "Monday and Thursday", "Monday and Wednesday", "mon,WED"),
        ] {
            let expected = format!(
                "`{field}` means {here} in Fleet, but {there} in Quartz and AWS; if you mean the latter, write `{named}`"
            );
            for expression in [format!("0 9 ? * {field}"), format!("0 0 9 ? * {field}"), format!("0 0 9 ? * {field} *")]
            {
                assert_eq!(quartz_note(&expression).as_ref(), Some(&expected));
            }
            let advised = format!("0 0 9 ? * {named}");
            assert!(Cron::parse(&advised).is_ok() && quartz_note(&advised).is_none(), "{advised}");
        }
    }

    #[test]
    fn unambiguous_and_invalid_expressions_have_no_note() {
        for field in ["MON-FRI", "*", "?", "*/2", "1-7", "0-4", "0,6", "8", ""] {
            assert_eq!(quartz_note(&format!("0 0 9 ? * {field}")), None, "{field}");
        }
        for expression in ["0 9 * * 2-6", "0 0 9 1 * ?", "0 0 25 ? * 2", "@weekdays"] {
            assert_eq!(quartz_note(expression), None, "{expression}");
        }
    }
}
