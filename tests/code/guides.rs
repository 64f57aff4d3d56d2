//! The guides work as printed, and so does the README's workflow in Python.

use super::language::Language;
use super::programs::PATH;
use crate::operator::manual::{Reader, follow_with};

async fn guide_works_as_printed(language: Language) {
    let name = language.name();
    let reader = follow_with(&format!("code-guide-{name}"), &format!("docs/guides/{name}.md"), &PATH).await;
    if matches!(language, Language::Python) {
        readme_works(&reader).await;
    }
}

/// The README's own test runs without Python, so this command stands in its text.
async fn readme_works(reader: &Reader) {
    let command = r#"fleetctl submit refund.py --input '{"amount": 40}' --wait"#;
    let page = super::programs::read("README.md".as_ref());
    assert!(page.contains(command));
    let (_, code) = page.split_once("```python\n").expect("the README has Python");
    reader.save(code.split("```").next().unwrap_or_default());
    reader.run(command, "paid 40.0 EUR with the key").await.unwrap_or_else(|why| panic!("{why}"));
}

in_each_language! {
    #[ignore = "needs Python 3.11 and Node.js 26"]
    guide_works_as_printed
}
