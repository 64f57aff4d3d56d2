//! A shell command that calls a webhook as its sender would.

use super::Webhook;

const BODY: &str = r#"{"order": 7}"#;
const SHA256: &str = r#"openssl dgst -sha256 -hmac "$SECRET" -r | cut -c 1-64"#;
/// The key of Standard Webhooks is binary.
const STANDARD_KEY: &str = r#"$(printf %s "${SECRET#whsec_}" | openssl base64 -d -A | od -An -v -tx1 | tr -d ' \n')"#;
const BASE64: &str = "-binary | openssl base64";

impl Webhook {
    /// The command for the address `url`. The secret is in the variable `SECRET`. Callers on other machines also need the key
    /// in `FLEET_API_KEY`, unless the webhook is public.
    pub fn curl(&self, url: &str) -> String {
        let method = self.methods.first().filter(|_| self.methods.iter().all(|method| method != "POST"));
        let method = method.map(|method| format!(" -X {method}")).unwrap_or_default();
        // The name of a header may have characters that a shell interprets.
        let header = self.header.as_deref().unwrap_or_default().replace('$', "\\$").replace('`', "\\`");
        let signed = |before: &str, sign: &str| format!(r#"$(printf %s {before}'{BODY}' | {sign})"#);
        let (mut start, mut data) = ("", format!("-H 'Content-Type: application/json' -d '{BODY}'"));
        let sender = self.sender.as_deref().unwrap_or_default();
        if matches!(sender, "stripe" | "slack" | "standard") {
            start = "t=$(date +%s); ";
        }
        let auth = match (sender, self.auth.as_deref().unwrap_or_default()) {
            ("stripe", _) => format!(r#" -H "{header}: t=$t,v1={}""#, signed("$t.", SHA256)),
            ("slack", _) => {
                format!(r#" -H "x-slack-request-timestamp: $t" -H "{header}: v0={}""#, signed("v0:$t:", SHA256))
            }
            ("standard", _) => {
                let sign = format!("openssl dgst -sha256 -mac HMAC -macopt hexkey:{STANDARD_KEY} {BASE64}");
                format!(
                    r#" -H "webhook-id: $t" -H "webhook-timestamp: $t" -H "{header}: v1,{}""#,
                    signed("$t.$t.", &sign)
                )
            }
            ("twilio", _) => {
                "-d order=7".clone_into(&mut data);
                format!(r#" -H "{header}: $(printf %s '{url}order7' | openssl dgst -sha1 -hmac "$SECRET" {BASE64})""#)
            }
            (_, "basic") => r#" -u "$SECRET""#.to_owned(),
            (_, "header") => format!(r#" -H "{header}: $SECRET""#),
            (_, "hmac") => format!(r#" -H "{header}: {}""#, signed("", SHA256)),
            (_, "jwt") => r#" -H "Authorization: Bearer $TOKEN""#.to_owned(),
            _ => String::new(),
        };
        let key = match self.auth.as_deref() {
            _ if self.public || !url.starts_with("https:") => "",
            Some("basic" | "jwt") => r#" -H "X-API-Key: $FLEET_API_KEY""#,
            _ => r#" -H "Authorization: Bearer $FLEET_API_KEY""#,
        };
        format!("{start}curl{method}{key}{auth} {data} {url}")
    }
}
