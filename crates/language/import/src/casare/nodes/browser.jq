# A selector of Playwright as one of the browser tools. There, `text=` without quotes and `:has-text()` match any part of a text.

def part_expression: "/" + (trim | gsub("\\s+"; " ") | gsub("(?<mark>[\\\\^$.*+?()\\[\\]{}|/\"'>])"; "\\" + .mark)) + "/i";
def browser_selector: as_text
  | gsub("(?<start>^|>>)\\s*text\\s*=\\s*(?<part>(?:[^\"'/\\s]|/[^/]*$)(?:[^>]|>[^>]|>$)*)"; .start + "text=" + (.part | part_expression))
  | gsub(":has-text\\(\\s*(?<quoted>\"(?:[^\"\\\\]|\\\\.)+\"|'(?:[^'\\\\]|\\\\.)+')\\s*\\)";
    ":has-text(" + (.quoted[1:-1] | gsub("\\\\(?<escaped>.)"; .escaped) | part_expression) + ")");
