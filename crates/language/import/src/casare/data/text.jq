# Text and regular expressions with the results of Python.

# Capital letters of the Latin, Greek, Cyrillic and Armenian scripts: first, last, distance to the small letter, step.
def capital_ranges: [[192,214,32,1],[216,222,32,1],[256,302,1,2],[306,310,1,2],[313,327,1,2],[330,374,1,2],
  [376,376,-121,1],[377,381,1,2],[399,399,202,1],[416,420,1,2],[431,431,1,1],[461,475,1,2],[478,494,1,2],[504,542,1,2],
  [546,562,1,2],[902,902,38,1],[904,906,37,1],[908,908,64,1],[910,911,63,1],[913,929,32,1],[931,939,32,1],
  [1024,1039,80,1],[1040,1071,32,1],[1120,1152,1,2],[1162,1214,1,2],[1232,1326,1,2],[1329,1366,48,1],[7680,7828,1,2],
  [7840,7934,1,2]];
# The distinct characters beyond ASCII. Replacing each everywhere takes fewer steps than visiting all characters.
def wide_codes: split("[\\x00-\\x7f]+"; null) | add | explode | unique[];
def change_case($to_capital; $special): if utf8bytelength == length then . else capital_ranges as $ranges
  | reduce wide_codes as $code (.; ([$code] | implode) as $letter
    | split($letter) | join($special[$letter] // first(($ranges[] as [$from, $to, $distance, $step]
      | ($code - $distance * $to_capital) | select(. >= $from and . <= $to and (. - $from) % $step == 0)
      | [. + $distance * (1 - $to_capital)] | implode), $letter))) end;
def upper_text: ascii_upcase | change_case(1; {"ß": "SS", "ı": "I", "ς": "Σ", "µ": "Μ"});
def lower_text: if contains("Σ") then gsub("(?<before>\\pL)Σ\\b"; .before + "ς") else . end
  | ascii_downcase | change_case(0; {"İ": "i̇"});
def capitalized_text: (.[:1] | upper_text) + (.[1:] | lower_text);
def title_text: lower_text | gsub("(?<first>\\p{Ll})(?<rest>\\p{Ll}*)"; (.first | upper_text) + .rest);
def swapped_text: gsub("(?<big>\\p{Lu}+)|(?<small>\\p{Ll}+)"; if .big then .big | lower_text else .small | upper_text end);

def text_words: split("\\s+"; null) - [""];
def text_lines: split("\\r\\n|[\\n\\r\\v\\f\\x85\\u2028\\u2029]"; null) | if .[-1] == "" then .[:-1] else . end;
def split_text($separator; $limit):
  if $separator == "" and $limit < 0 then text_words
  elif $separator == "" then text_words[:$limit]
    + [ltrim | split_matches("\\s+"; "g")[2 * $limit:] | map(strings // .[0].string) | add | select(. > "")]
  elif . == "" then [""]
  else split($separator) | if $limit < 0 or $limit >= length then . else .[:$limit] + [.[$limit:] | join($separator)] end
  end;
def replace_text($old; $new; $limit): (if $old == "" then [.] else split_text($old; $limit) end)
  | {result: join($new), count: (length - 1)};
def search_text($part): if $part == "" then {contains: true, position: 0, count: (length + 1)}
  else split_text($part; -1) | {contains: (length > 1), position: (if length > 1 then .[0] | length else -1 end),
    count: (length - 1)} end;
def strip_start($characters): if $characters == "" then ltrim else explode as $codes | ($characters | explode) as $set
  | .[first((range(length) | select($codes[.] | IN($set[]) | not)), length):] end;
def reversed_text: explode | reverse | implode;
def strip_end($characters): if $characters == "" then rtrim else reversed_text | strip_start($characters) | reversed_text end;
# `$share` is the part of the filling that goes to the left.
def pad_text($width; $fill; $share): ([$width - length, 0] | max) as $gap | ($gap * $share | floor) as $left
  | $fill * $left + . + $fill * ($gap - $left);
def center_text($width; $fill): pad_text($width - (($width - length) % 2) * ($width % 2); $fill; 0.5)
  | pad_text($width; $fill; 1);

def regex_literal: gsub("(?<mark>[.+*?()|\\[\\]{}^$\\\\])"; "\\" + .mark);
# Interpreters before version 6 leave out groups that did not match. They have no `IN`, so they do not get the job.
def with_all_groups: select(IN(.));
def regex_matches($pattern; $flags): with_all_groups
  | [match($pattern; $flags) | {text: .string, groups: [.captures[].string]}];
# The parts of a replacement: text, or `[group]` with the number or name of a group.
def replacement_parts: with_all_groups
  | [scan("\\\\g<([^>]*)>|\\\\([1-9][0-9]?)|\\\\(.)|([^\\\\]+)"; "s") | (.[0] // .[1]) as $group
  | if $group then [$group | tonumber? // $group]
    elif .[2] then {n: "\n", r: "\r", t: "\t", "\\": "\\"}[.[2]] // "\\" + .[2] else .[3] end];
def regex_group($group): (if $group | type == "number" then .[$group] else first(.[] | select(.name == $group)) end
  // error("the pattern has no group \($group)")) | .string // "";
def regex_replace($pattern; $flags; $replacement; $limit): ($replacement | replacement_parts) as $parts
  | split_matches($pattern; "g" + $flags) as $pieces
  | ([($pieces | length - 1) / 2, ($limit | select(. > 0))] | min) as $count
  | {count: $count, result: ([range($pieces | length) as $at | $pieces[$at] | . as $groups
    | if $at % 2 == 0 then . elif $at > 2 * $count then .[0].string
      else $parts[] | strings // (.[0] as $group | $groups | regex_group($group)) end] | add)};
