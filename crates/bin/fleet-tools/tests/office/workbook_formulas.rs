//! `sheet.calculate` saves the results that Excel and LibreOffice give, or none.

#[cfg(feature = "formulas")]
mod calculated;

#[test]
#[cfg(not(feature = "formulas"))]
fn calculate_is_not_offered_without_its_feature() {
    let tools = crate::client::Client::start("sheet").request("tools/list", serde_json::json!({}));
    let names = super::each(&tools["tools"], "name");
    assert_eq!(names, serde_json::json!(["sheets", "read", "write", "insertRows", "deleteRows"]));
}
