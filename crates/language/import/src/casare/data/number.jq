# Arithmetic and comparison with the results of Python.

def nonzero: if . == 0 then error("division by zero") else . end;
def floor_modulo($divisor): . % ($divisor | nonzero)
  | if . != 0 and (. < 0) != ($divisor < 0) then . + $divisor else . end;
def floor_quotient($divisor): (. - floor_modulo($divisor)) / $divisor | round;
# Adding 0 turns a whole number into an integer.
def finite_number: if isnan or isinfinite then error("the result is undefined or too large") else . + 0 end;

# A tie goes to the even number. `fma` shows whether the product only looks like a tie, as for 2.675 * 100.
def round_product($scale): (. * $scale) as $product | fma(.; $scale; -$product) as $rest
  | $product | if . - floor != 0.5 or $rest == 0 then rint elif $rest > 0 then ceil else floor end | floor;
def round_places($places): pow(10; $places | fabs) as $scale
  | if $places < 0 then (. / $scale | rint) * $scale elif fabs * $scale > 9e15 then .
    else round_product($scale) / $scale end;

# Forms store numbers as text, so text next to a number counts as a number.
def comparable_pair($other): [., $other]
  | if map(type) | sort == ["number", "string"] then . as $pair | try map(tonumber) catch $pair else . end;
def is_equal_to($other): comparable_pair($other) | .[0] == .[1];
def order_to($other): comparable_pair($other)
  | if (.[0] | type) != (.[1] | type) or (.[0] | IN(null, objects))
    then error("cannot compare \(.[0] | tojson) with \(.[1] | tojson)")
    elif .[0] < .[1] then -1 elif .[0] > .[1] then 1 else 0 end;
