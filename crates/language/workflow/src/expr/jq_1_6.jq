# Functions of jq 1.6 that jaq does not have, and those for which jaq returns other results.

def IN(wanted): any(wanted == .; .);
def IN(source; wanted): any(source == wanted; .);
def INDEX(rows; key): reduce rows as $row ({}; . + {($row | key | tostring): $row});
def INDEX(key): INDEX(.[]; key);
def JOIN($index; key): [.[] | [., $index[key]]];
def JOIN($index; rows; key): rows | [., $index[key]];
def JOIN($index; rows; key; combine): rows | [., $index[key]] | combine;

def recurse_down: recurse;
def scalars_or_empty: select(if isarray or isobject then length == 0 else true end);
def flatten($depth):
  if $depth < 0 then error("the depth of `flatten` must not be negative")
  else [.[] | if isarray and $depth > 0 then flatten($depth - 1)[] else . end] end;
def flatten: flatten(1000);
def walk(f): def node: (if isarray then map(node) elif isobject then map_values(node) else . end) | f; node;
def nth($n; items): if $n < 0 then error("`nth` needs an index of at least 0") else first(skip($n; items)) end;

def delpaths($paths): delete_paths_($paths);
def del(f): delpaths([path(f)]);

def ltrimstr($part): if isstring and ($part | isstring) and startswith($part) then .[($part | length):] else . end;
def rtrimstr($part): if isstring and ($part | isstring) and endswith($part) then .[:(length - ($part | length))] else . end;
def match($re): if $re | isarray then match($re[0]; $re[1]) else match($re; null) end;
def test($re): if $re | isarray then test($re[0]; $re[1]) else test($re; null) end;
def capture($re): if $re | isarray then capture($re[0]; $re[1]) else capture($re; null) end;
def scan($re; $flags): match($re; "g" + $flags) | if .captures == [] then .string else [.captures[].string] end;
def scan($re): scan($re; null);
def format($name):
  if $name == "text" then @text elif $name == "json" then @json elif $name == "csv" then @csv
  elif $name == "tsv" then @tsv elif $name == "html" then @html elif $name == "uri" then @uri
  elif $name == "sh" then @sh elif $name == "base64" then @base64 elif $name == "base64d" then @base64d
  else error("`\($name)` is not a format") end;

def todateiso8601: strftime("%Y-%m-%dT%H:%M:%SZ");
def mktime: if isarray then strftime("%s") | tonumber else error("`mktime` needs an array") end;

def gamma: lgamma;
def lgamma_r: [lgamma, if . < 0 and floor % 2 != 0 then -1 else 1 end];
def nearbyint: rint;
def isnormal: isnumber and (fabs | isfinite and . >= 2.2250738585072014e-308);

def tostream:
  def events($path):
    if (isarray or isobject) and length > 0
    then (keys_unsorted[] as $key | .[$key] | events($path + [$key])), [$path + [keys_unsorted[-1]]]
    else [$path, .] end;
  events([]);
def fromstream(events):
  foreach events as $event ({value: null, is_done: false};
    (if .is_done then {value: null} else . end)
    | if $event | length == 2 then .value |= setpath($event[0]; $event[1]) | .is_done = ($event[0] == [])
      else .is_done = ($event[0] | length == 1) end;
    if .is_done then .value else empty end);
def truncate_stream(events): . as $depth | null | events | select(.[0] | length > $depth) | .[0] |= .[$depth:];
