# A time is `{wall, offset}`: the reading of a clock in microseconds since 1970, and the clock's distance from UTC in
# seconds. A time without an offset is local.

def time_of_seconds: {wall: (. * 1000000 | round), offset: null};
def time_instant: .wall - (.offset // 0) * 1000000;
def time_seconds: time_instant / 1000000;
# `$offsets` has pairs of a start in seconds and the offset from then on.
def time_in_zone($offsets): time_seconds as $seconds | ([$offsets[] | select(.[0] <= $seconds)][-1][1]) as $offset
  | {wall: (time_instant + $offset * 1000000), offset: $offset};

# `$context.zone` has such pairs for the robot. A workflow asks for them only if it uses these functions.
def local_offset: floor as $seconds | $context.zone | .[[-2 - bsearch([$seconds, 1000000]), 0] | max][1];
def local_time: . + local_offset | time_of_seconds;
def local_text($format): floor | . + local_offset | strftime($format);
# As in Python, a local time that a clock change repeats or skips has the offset from before the change.
def local_seconds: if .offset then time_seconds else time_seconds
  | (. - 86400 | local_offset) as $before | (. + 86400 | local_offset) as $after
  | . - if (. - $before | local_offset) != $before and (. - $after | local_offset) == $after then $after else $before end end;

def offset_text($colon): if . == null then ""
  else (if . < 0 then "-" else "+" end) + (length | strftime("%H\($colon)%M")) end;
def time_text($format): . as {$wall, $offset} | ($wall / 1000000 | floor) as $seconds
  | {f: ($wall - $seconds * 1000000 + 1000000 | tostring | .[1:]), z: ($offset | offset_text("")),
    Z: (if $offset == null then "" elif $offset == 0 then "UTC" else "UTC" + ($offset | offset_text(":")) end),
    c: "%a %b %e %H:%M:%S %Y", x: "%m/%d/%y", X: "%H:%M:%S"} as $codes
  | $seconds | strftime($format | gsub("%(?<code>.)"; $codes[.code] // "%" + .code));
def iso_text: time_text("%Y-%m-%dT%H:%M:%S" + if .wall % 1000000 == 0 then "" else ".%f" end)
  + (.offset | offset_text(":"));
def time_ports: {timestamp: time_seconds} + (.wall / 1000000 | floor | {day_of_week: strftime("%A")}
  + (gmtime | {year: .[0], month: (.[1] + 1), day: .[2], hour: .[3], minute: .[4], second: .[5]}));

# The input has the text of each code of `strptime`.
def time_of_codes: ({Y, y, m, d, H, I, M, S} | map_values(strings | reduce explode[] as $code (0; . * 10 + $code - 48))) as $n
  | (if .b then .b[:3] | ascii_downcase as $name | "jan feb mar apr may jun jul aug sep oct nov dec" / " " | index($name)
    else ($n.m // 1) - 1 end) as $month
  | ($n.Y // if $n.y then $n.y + (if $n.y < 69 then 2000 else 1900 end) else 1900 end) as $year
  | (if $n.I then $n.I % 12 + (if .p // "" | test("p"; "i") then 12 else 0 end) else $n.H // 0 end) as $hour
  | {wall: (([$year, $month, $n.d // 1, $hour, $n.M // 0, $n.S // 0] | mktime) * 1000000
      + ("1\(.f // "")000000"[:7] | tonumber) - 1000000),
    offset: (.z | if . == null then null elif length == 1 then 0 else ("\(.[:1])1" | ltrimstr("+") | tonumber)
      * ("1\(.[1:] | split(":") | add)00"[:5] | tonumber - 10000 | (. / 100 | floor) * 3600 + (. % 100) * 60) end)};
def time_pattern: gsub("%(?<code>.)|(?<space>\\s+)|(?<other>[^%\\s]+)"; if .space then "\\s+"
  elif .other then .other | regex_literal elif .code == "%" then "%"
  elif .code | inside("mdHIMS") then "(?<\(.code)>[0-9]{1,2})"
  else {Y: "(?<Y>[0-9]{4})", y: "(?<y>[0-9]{2})", f: "(?<f>[0-9]{1,6})", b: "(?<b>[a-z]+)", B: "(?<b>[a-z]+)", a: "[a-z]+",
    A: "[a-z]+", Z: "(?:UTC|GMT)", p: "(?<p>[ap]m)", z: "(?<z>Z|[+-][0-9]{2}:?[0-9]{2})"}[.code]
    // error("the code %\(.code) is not supported for reading") end);
def time_in_format($format): as_text | trim | . as $text | ($format | time_pattern) as $pattern
  | (try (capture("^\($pattern)$"; "i") | time_of_codes) catch null)
  // error("\($text | tojson) is not a date in the format \($format)");
# ISO 8601, or a date with the year last. There the day is first, unless the second number is above 12.
def as_time: as_text | trim | . as $text
  | ("(?:[T ](?<H>[0-9]{1,2}):?(?<M>[0-9]{2})(?::?(?<S>[0-9]{2})(?:[.,](?<f>[0-9]+))?)?"
    + " ?(?<z>Z|[+-][0-9]{2}(?::?[0-9]{2})?)?)?$") as $clock
  | (try (capture("^(?<Y>[0-9]{4})[-/]?(?<m>[0-9]{1,2})[-/]?(?<d>[0-9]{1,2})" + $clock; "i")
      // (capture("^(?<d>[0-9]{1,2})[-/.](?<m>[0-9]{1,2})[-/.](?<Y>[0-9]{4})" + $clock; "i")
        | if (.m | length == 2) and .m > "12" then . + {d: .m, m: .d} else . end) | time_of_codes) catch null)
      // error("\($text | tojson) is not a date; write it like 2024-12-31 23:59:00");
# The same, or a timestamp.
def as_moment: if type == "number" or (as_text | trim | test("^[0-9]{9,}([.][0-9]+)?$")) then as_number | local_time
  else as_time end;

def time_difference($later): if (.offset == null) != ($later.offset == null)
  then error("only one of the two times has an offset from UTC; give both or neither an offset") end
  | (($later | time_instant) - time_instant) / 1000000 | (length | floor) as $whole
  | {total_seconds: ., total_minutes: (. / 60), total_hours: (. / 3600), total_days: (. / 86400),
    days: (($whole / 86400 | floor) * (if . < 0 then -1 else 1 end)), hours: ($whole / 3600 | floor % 24),
    minutes: ($whole / 60 | floor % 60), seconds: ($whole % 60)};
