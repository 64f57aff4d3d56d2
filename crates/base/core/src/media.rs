//! What the content type of an HTTP message says about its body.

/// How far to look for the encoding in an XML declaration, bytes.
const XML_DECLARATION_BYTES_MAX: usize = 128;
/// The same for a `meta` element, as in the HTML standard.
const HTML_HEAD_BYTES_MAX: usize = 1024;

/// The media type without its parameters, lower case.
pub fn essence(content_type: &str) -> String {
    content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase()
}

/// The name of the encoding of `body`: the parameter `charset`, or else the name in an XML declaration or a page's `meta` element.
pub fn charset(content_type: &str, body: &[u8]) -> Option<String> {
    let parameter = content_type.split(';').skip(1).find_map(|parameter| {
        let (name, value) = parameter.split_once('=')?;
        name.trim().eq_ignore_ascii_case("charset").then(|| value.trim().trim_matches(['"', '\'']).to_owned())
    });
    let of_page = || html_encoding(body).filter(|_| essence(content_type) == "text/html");
    // A declaration that can be read as ASCII is not in UTF-16, whatever it says.
    let is_possible = |label: &String| !label.to_ascii_lowercase().starts_with("utf-16");
    parameter.or_else(|| xml_encoding(body).or_else(of_page).filter(is_possible))
}

fn html_encoding(body: &[u8]) -> Option<String> {
    let start = String::from_utf8_lossy(&body[..body.len().min(HTML_HEAD_BYTES_MAX)]).to_ascii_lowercase();
    let (_, value) = start.split("<meta").skip(1).find_map(|tag| tag.split('>').next()?.split_once("charset="))?;
    value.split(['"', '\'', ' ', ';', '/']).find(|word| !word.is_empty()).map(str::to_owned)
}

fn xml_encoding(body: &[u8]) -> Option<String> {
    let start = String::from_utf8_lossy(&body[..body.len().min(XML_DECLARATION_BYTES_MAX)]);
    let (declaration, _) = start.strip_prefix("<?xml")?.split_once("?>")?;
    let (_, value) = declaration.split_once("encoding")?;
    let value = value.trim_start().strip_prefix('=')?.trim_start();
    let quote = value.chars().next().filter(|quote| matches!(quote, '"' | '\''))?;
    value[1..].split_once(quote).map(|(name, _)| name.to_owned())
}
