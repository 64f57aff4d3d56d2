//! Explains why Fleet cannot run a node type, and what can replace it.

use super::types;

/// Types without `Node`, and the explanation. `*` at the start or end of a name stands for any text.
const FAMILIES: &[(&str, &str)] = &[
    (
        "ExpandTreeItem ScrollElement",
        "Fleet cannot expand or scroll an element; click it with `DesktopClickElement`, and use `SendKeys`",
    ),
    ("CaptureElementImage", "Fleet takes no image of an element; use `CaptureScreenshot` with a `region`"),
    (
        "ImageClick YOLOFindElement CompareImages",
        "Fleet has no tool for similar images; use a selector on a web page, and `desktop.find` for an exact image on \
         the screen",
    ),
    ("WordReplaceText", "Fleet replaces only placeholders such as `{{name}}`; use `word.fill`"),
    ("Outlook*", "Fleet cannot operate Outlook; use `SendEmail` and `ReadEmails`, or the connector `microsoft`"),
    (
        "ClassifyDocument ExtractInvoice ExtractForm ExtractTable",
        "pass the text of `ReadPDFText` to `LLMExtractData` or `LLMClassify`, or use `llm.extract` with `images`",
    ),
    (
        "AI* Embedding Vector* RAG PromptTemplate ListTemplates GetTemplateInfo SmartSelector* RefineSelector",
        "use `LLMCompletion`, `LLMClassify` or `llm.agent`, or `call: http` with a connection to the model",
    ),
    ("DetectCaptcha SolveCaptcha*", "Fleet does not solve CAPTCHAs; use the site's API, or a saved sign-in"),
    (
        "OAuth2CallbackServer",
        "a job cannot listen on a port; use `OAuth2TokenExchange` with the grant `client_credentials` or `refresh_token`",
    ),
    (
        "DriveTrigger SheetsTrigger",
        "Fleet's triggers do not know what has changed; poll `google.drive.list` or `google.sheets.read` for new items",
    ),
    (
        "Google* Gmail* Sheets* Drive* Docs* Calendar* Telegram* WhatsApp*",
        "Fleet has no node for this operation; use a connector, or `call: http` with a connection to the service",
    ),
    ("PDFToImages ImageConvert", "Fleet has no tool that converts images; start a program with `RunCommand`"),
    ("QRCode", "Fleet has no node for QR codes; start a program with `RunCommand`"),
    (
        "*Dialog MessageBox Tooltip Snackbar BalloonTip SplashScreen ScreenRegionPicker AudioAlert Beep TextToSpeech \
         VolumeControl HotkeyWait WebcamCapture",
        "nobody sits at a robot; to ask a person, use an approval",
    ),
    ("*Trigger FileWatcher", "create a trigger or a schedule of Fleet instead"),
    ("DataCompare", "use the nodes for lists"),
    ("LogToFile", "use `AppendFile`"),
    ("AssertSystem", "use `Assert`"),
];

/// One sentence for each family among these types. Each begins with the period that ends the text before it.
pub(super) fn reasons<'a>(names: impl Iterator<Item = &'a str> + Clone) -> String {
    let explain = |(patterns, reason): &(&str, &str)| {
        let members: Vec<&str> = names.clone().filter(|name| is_among(types::stem(name), patterns)).collect();
        (!members.is_empty()).then(|| format!(". {}: {reason}", members.join(", ")))
    };
    FAMILIES.iter().filter_map(explain).collect()
}

fn is_among(stem: &str, patterns: &str) -> bool {
    patterns.split(' ').any(|pattern| match pattern.split_once('*') {
        Some((start, end)) => stem.starts_with(start) && stem.ends_with(end),
        None => pattern == stem,
    })
}
