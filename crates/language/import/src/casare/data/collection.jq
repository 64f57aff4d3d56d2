# Lists, dictionaries and JSON.

def path_keys($separator): split("[") | join($separator) | split("]") | join("") | split($separator) - [""];
# `[value]`, or `[]` if the path does not exist.
def find_path($keys): reduce $keys[] as $key ([.]; map(
  if type == "object" then select(has($key))[$key]
  elif type == "array" then (($key | tonumber?) as $at | select($at >= -length and $at < length)[$at]) else empty end));
def value_at($path): if $path == "" then . else find_path($path / ".")[0] end;
def found_or($default): {found: (length > 0), value: (. + [$default])[0]};

def list_item($at): if $at >= -length and $at < length then .[$at]
  else error("index \($at) is out of range for a list of \(length) items") end;
def list_slice($start; $stop; $step): if $step == 1 or $step == 0 then .[$start:$stop]
  else (if $step > 0 then .[$start:$stop] else reverse | .[($start | numbers |= -1 - .):($stop | numbers |= -1 - .)] end)
    | [.[range(0; length; $step | length)]] end;
def list_insert($items; $at): .[:$at] + $items + .[$at:];
# Equal items keep their order, also in a descending list.
def list_sort($path; $descending):
  if $descending then reverse | sort_by(value_at($path)) | reverse else sort_by(value_at($path)) end;
def list_unique: . as $list | [range(length)] | unique_by($list[.]) | sort | map($list[.]);
def join_text($separator): map(as_text) | join($separator);

# Python's `json.dumps`. `walk` visits the items first, so they are already text when their container is written.
def json_text($indent; $sorted): (if $indent then "\n" + " " * $indent else null end) as $margin
  | def enclosed($open; $close): if . == [] or $margin == null then $open + join(", ") + $close
      else $open + $margin + (join(",\n") | split("\n") | join($margin)) + "\n" + $close end;
  walk(if type == "array" then enclosed("["; "]")
    elif type == "object" then [(if $sorted then keys else keys_unsorted end)[] as $key | "\($key | tojson): \(.[$key])"]
      | enclosed("{"; "}")
    else tojson end);
def ascii_json: reduce wide_codes as $code (.; split([$code] | implode) | join([$code
  | if . > 65535 then 55232 + (. / 1024 | floor), 56320 + . % 1024 else . end
  | "\\u", ((. / (4096, 256, 16, 1) | floor % 16) as $digit | "0123456789abcdef"[$digit:$digit + 1])] | add));
def parsed_json: if type == "string" or . == null then ltrimstr("\ufeff") // "" | trim
  | if . == "" then error("the JSON text is empty") else fromjson end else . end;
