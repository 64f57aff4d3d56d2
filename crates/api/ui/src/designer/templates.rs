//! Examples from the manual that a new workflow can begin with.

/// The name, title and file of an example.
macro_rules! example {
    ($name:literal, $title:literal) => {
        ($name, $title, include_str!(concat!("../../../../../docs/examples/", $name, ".yaml")))
    };
}

pub(super) const ALL: [(&str, &str, &str); 9] = [
    example!("hello", "Say hello"),
    example!("http-retry", "Call a service, with retries"),
    example!("for-loop", "Repeat for each item"),
    example!("switch", "Choose by a condition"),
    example!("approval-form", "Ask a person to fill in a form"),
    example!("invoices", "Check and book invoices"),
    example!("schedule-cron", "Run every morning"),
    example!("robots/nightly-report", "Send a report from a database"),
    example!("robots/fill-form", "Fill in a web form from a workbook"),
];

/// The file of a template, without the commands for a terminal at its top.
pub(super) fn file(name: &str) -> Option<String> {
    let (.., file) = ALL.iter().find(|(other, ..)| *other == name)?;
    Some(file.split_inclusive('\n').skip_while(|line| line.starts_with('#')).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_template_is_valid() {
        for (name, ..) in ALL {
            assert!(fleet_import::parse(file(name).unwrap().as_bytes()).is_ok(), "{name}");
        }
    }
}
