# Conversions of parameters, with the rules of Python where jq has others.

def as_text: if . == null then "" elif . == true then "True" elif . == false then "False" else tostring end;
def as_number: if type == "number" then . elif . == true then 1 elif . == false or . == null then 0
  else . as $value | try (trim | tonumber) catch error("\($value | tojson) is not a number") end;
def as_integer: as_number | if . < 0 then ceil else floor end;
def is_true: IN(null, false, 0, "", [], {}) | not;
def as_flag: if type == "string" then trim | ascii_downcase | IN("", "false", "no", "off", "0", "none") | not
  else is_true end;
def as_list: if . == null or . == "" then [] else . as $value | (if type == "string" then try fromjson catch null end)
  | if type != "array" then error("\($value | tojson | .[:80]) is not a list") end end;
def as_dict: if . == null or . == "" then {} else . as $value | (if type == "string" then try fromjson catch null end)
  | if type != "object" then error("\($value | tojson | .[:80]) is not a dictionary") end end;
def or_else($other): if . == null then $other end;

# Operators and functions of expressions. Text is compared with a number as a number, because CSV files have only text.

def like($other): if type == "string" and ($other | type) == "number" then . as $text | try as_number catch $text end;
def is_equal($a; $b): ($a | like($b)) == ($b | like($a));
def ordering($a; $b): [($a | like($b)), ($b | like($a))]
  | if (.[0] | type) != (.[1] | type) then error("cannot compare \($a | type) with \($b | type)")
    elif .[0] < .[1] then -1 elif .[0] > .[1] then 1 else 0 end;
def is_in($item; $all): $all | if type == "string" then contains($item | as_text)
  elif type == "object" then has($item | as_text) else any(.[]?; is_equal(.; $item)) end;
def plus($a; $b): ($a | like($b)) + ($b | like($a));
def as_divisor: as_number | if . == 0 then error("division by zero") end;
def round_to($digits): pow(10; $digits) as $scale | . * $scale | rint / $scale;
def type_name: if type == "number" then (if . == floor then "int" else "float" end)
  else {"null": "NoneType", boolean: "bool", string: "str", array: "list", object: "dict"}[type] end;
def iso_seconds: . as $text | as_text | sub(" "; "T") | .[:19] | . + "0000-01-01T00:00:00"[length:] + "Z"
  | try fromdate catch error("\($text | tojson) is not a date");
def add_days($days): (if length > 10 then "%Y-%m-%dT%H:%M:%S" else "%Y-%m-%d" end) as $format
  | iso_seconds + $days * 86400 | strftime($format);
def parse_date($format): if $format == null then iso_seconds
  else . + " 00" * (if $format | test("%[HIT]") then 0 else 1 end)
  | strptime($format + if $format | test("%[HIT]") then "" else " %H" end) | mktime end;

# Loops, errors and commands.

def loop_entries: if type == "object" then to_entries
  else (if type == "string" then . as $text | try as_list catch ($text | split("")) elif type == "array" then .
    else [values] end) | map({value: .}) end;
def error_message: .detail // .title // "";
def error_type: (.type | split("/")[-1]) as $kind
  | if $kind == "runtime" and (.title // "" | test("^\\S+$")) then .title
    elif $kind == "timeout" then "TimeoutError" elif $kind == "authorization" then "PermissionError"
    elif .status == 404 then "FileNotFoundError" elif $kind == "communication" then "ConnectionError"
    elif .detail // "" | contains("by zero") then "ZeroDivisionError"
    elif $kind == "expression" or $kind == "validation" then "ValueError" else "RuntimeError" end;
def hide($values): reduce ($values | .. | scalars | as_text | select(. != "") | ., (tojson | .[1:-1])) as $value
  (.; split($value) | join("***"));
def command_words: [scan("(?:\"[^\"]*\"|'[^']*'|\\S)+") | gsub("\"(?<a>[^\"]*)\"|'(?<b>[^']*)'"; .a // .b // "")];
def before_arguments: trim | if . == "" or test("[;&|<>(!\\\\]$")
  then error("with `args`, the command must end with a program or its arguments") end;
# The rows in a result of `sheet.read`, with the blank ones. `$above` is the number of the row above the range.
def with_blank_rows($above): .rows as $rows | ([$above] + .rowNumbers) as $numbers
  | if $numbers[-1] - $above == ($rows | length) then $rows else [range($rows | length) as $at
    | (range($numbers[$at] + 1; $numbers[$at + 1]) | $rows[0] | map(null)), $rows[$at]] end;
# The rows of a table with its totals and notes, which CasareRPA returns as records. Web pages have no `rowNumbers`.
def with_rows_aside($has_header): . as {$columns, $rowNumbers} | (.setAside // []) as $aside
  | ($aside | map(select(.kind == "title")) | length + if $has_header then 2 else 1 end) as $first
  | reduce ($aside | map(select(.kind != "title")) | to_entries[]) as {key: $earlier, value: {$row, $cells}} (.rows;
    (if $rowNumbers then $earlier - 1 - ($rowNumbers | bsearch($row)) else [$row - $first, 0] | max end) as $at
    | .[:$at] + [if $rowNumbers and ($has_header | not) then $cells
      else [$columns | to_entries[] | {(.value): ($cells[.key] // "")}] | add end] + .[$at:]);
