# Functions whose results differed from those on which jq 1.6 and 1.8 agree. A name that ends with `_` is the function
# that the definition replaces.

def infinite: 1e1000;
def nan: infinite - infinite;

def range($from; $upto; $by): if $by == 0 then empty else range_($from; $upto; $by) end;
def range($from; $upto):
  if ($from | isnumber) and ($upto | isnumber) then range_($from; $upto; 1)
  else error("the bounds of `range` must be numbers") end;
def limit($count; items): if $count < 0 then error("`limit` needs a count of at least 0") else limit_($count; items) end;

def transpose: [range([.[] | length] | max // 0) as $index | [.[][$index]]];
def map_values(f): .[] |= f;
def sort_by(f): if isarray and length == 1 then [.[0] | f] as $keys | . else sort_by_(f) end;

# In jq, a key must be a string, and no entry has `k` and `v`. Workflows of earlier releases rely on both extensions.
def from_entries:
  reduce .[] as $entry ({}; . + ($entry
    | (.key // .Key // .name // .Name) as $name
    | ($name // .k // .K // if has("key") then .key else error("the entry \(.) has no key") end) as $key
    | (if has("value") then .value elif $name == null and has("v") then .v else .Value end) as $value
    | {($key | if isarray or isobject then . else tostring end): $value}));

def gmtime: (. - floor) as $fraction | trunc | gmtime_ | .[5] += $fraction;

def @base64d: tostring | . + ["", "", "==", "="][length % 4] | decode_base64;
