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
def or_else(other): if . == null then other end;
