# A form with a file, as `multipart/form-data`.

def form_name: as_text | gsub("(?<mark>[\"\\r\\n])"; .mark | @uri);
def media_type: {csv: "text/csv", gif: "image/gif", html: "text/html", jpeg: "image/jpeg", jpg: "image/jpeg",
    json: "application/json", pdf: "application/pdf", png: "image/png", txt: "text/plain", xml: "text/xml",
    zip: "application/zip", xlsx: "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
    docx: "application/vnd.openxmlformats-officedocument.wordprocessingml.document"}[split(".")[-1] | ascii_downcase]
  // "application/octet-stream";
# The body in base64, from the file in base64. jq has no bytes, so the parts are joined in groups of three bytes: spaces
# in a header fill the group before the file, and the line break after the file fills its last group.
def multipart($boundary; $field; $name; $others):
  "--\($boundary)\r\nContent-Disposition: form-data; name=\"" as $start
  | ["\($start)\($field | form_name)\"; filename=\"\($name | form_name)\"\r\nContent-Type: ",
    "\($name | media_type)\r\n\r\n"] as $head
  | ([$others | to_entries[] | "\r\n\($start)\(.key | form_name)\"\r\n\r\n\(.value | as_text)"]
    + ["\r\n--\($boundary)--\r\n"] | add) as $tail
  | ($head | join(["", "  ", " "][$head | add | utf8bytelength % 3]) | @base64)
    + if endswith("==") then rtrimstr("==") + "0K" + ($tail[2:] | @base64)
      elif endswith("=") then rtrimstr("=") + "N" + ($tail[1:] | @base64) else . + ($tail | @base64) end;
