# Python's `str.format`.

def fixed_text($places): round_product(pow(10; $places)) | tostring | pad_text($places + 1; "0"; 1)
  | if $places > 0 then .[:-$places] + "." + .[-$places:] else . end;
def grouped_text($mark): split(".") | .[0] |= (reversed_text | [scan(".{1,3}")] | join($mark) | reversed_text) | join(".");
def number_text($spec): (if . < 0 then "-" elif $spec.sign != "-" then $spec.sign else null end) as $sign
  | ($spec.places // 6 | tonumber) as $places | length
  | if $spec.kind == "f" then fixed_text($places) elif $spec.kind == "%" then . * 100 | fixed_text($places)
    elif $spec.places or ($spec.kind == "d" and . != floor) then error("format \(.) with `f`, as in {name:.2f}")
    else tostring end
  | (if $spec.group then grouped_text($spec.group) else . end) + ($spec.kind | select(. == "%") // "")
  | $sign + if $spec.zero then pad_text(($spec.width // 0 | tonumber) - ($sign | length); "0"; 1) else . end;
def formatted_value($format): ($format | capture("^(?:(?<fill>.)?(?<align>[<>^]))?(?<sign>[+ -])?(?<zero>0)?"
    + "(?<width>[0-9]+)?(?<group>[,_])?(?:[.](?<places>[0-9]+))?(?<kind>[sdf%])?$")
    // error("the format `\($format)` is not supported")) as $spec
  | (type == "number" or ($spec.kind | IN("d", "f", "%"))) as $is_number
  | if $is_number then as_number | number_text($spec) else as_text | .[:($spec.places | strings |= tonumber)] end
  | pad_text($spec.width // 0 | tonumber; $spec.fill // " ";
    {"<": 0, "^": 0.5, ">": 1}[$spec.align // if $is_number then ">" else "<" end]);
def format_text($values): gsub("(?<brace>[{][{]|[}][}])|[{](?<name>[^{}:!]*)(?:!s)?(?::(?<format>[^{}]*))?[}]";
  . as {$brace, $name, $format} | if $brace then $brace[:1] else $values | find_path($name | path_keys("."))
    | if . == [] or $name == "" then error("the template needs the variable `\($name)`")
      elif $format then .[0] | formatted_value($format) else .[0] | as_text end end);
