# Checks of the fields that were read from a document.

def field_names: (if type == "string" and (ltrim | .[:1]) != "[" then split(",") | map(trim) else as_list end)
  | if . == [] then error("`required_fields` is empty") end;
# What is wrong with a value.
def broken_rules($rule):
  (select(($rule.type | IN("number", "string")) and type != $rule.type) | "is not a \($rule.type)"),
  (numbers | select($rule.min != null and . < $rule.min) | "is less than \($rule.min)"),
  (numbers | select($rule.max != null and . > $rule.max) | "is greater than \($rule.max)"),
  (strings | select($rule.pattern != null and (test("^(?:\($rule.pattern))") | not)) | "does not match its pattern");
def checked_fields($required; $rules; $threshold): (if . == {} then error("`extraction` is empty") end) as $fields
  | [($required[] | select($fields[.] == null) | {name: ., status: "missing", fault: "is missing"}),
    ($rules | keys_unsorted[] as $name | $fields | select(has($name))[$name]
      | {name: $name, status: "invalid", fault: broken_rules($rules[$name])})] as $faults
  | (reduce ($required[] | {name: ., status: "valid"}) as $field ({}; .[$field.name] = $field.status)
    | reduce $faults[] as $field (.; .[$field.name] = $field.status)) as $status
  | (([$status[] | select(. == "valid")] | length) / ($status | length)) as $score
  | {is_valid: ($faults == []), needs_review: ($faults != [] or $score < $threshold), confidence_score: $score,
    validation_errors: [$faults[] | "Field '\(.name)' \(.fault)"], field_status: $status};
