# Numbers that look random and depend only on a seed, so a replay gives the same ones.

# Four hashes of the seed are the keys of four rounds that permute a counter. Cubing is a permutation modulo this prime,
# and no product exceeds 63 bits. The numbers are at least 0 and below 1.
def random_numbers($count): 2147483579 as $prime | (tojson | explode) as $codes
  | [(48271, 69621, 16807, 39373) as $factor | reduce $codes[] as $code (1; (. * $factor + $code) % $prime)] as $keys
  | [range($count) | reduce $keys[] as $key (.; (. + $key) % $prime | (((. * .) % $prime) * .) % $prime) / $prime];
def random_between($low; $high): $low + random_numbers(1)[0] * ($high - $low);
def random_integer($low; $high): ([$low, $high] | sort) as [$low, $high] | random_between($low; $high + 1) | floor;
def random_items($items; $count): random_numbers($count) | map($items[. * ($items | length) | floor]);
def random_order($items): random_numbers($items | length) as $ranks
  | [range($items | length)] | sort_by($ranks[.]) | map($items[.]);
def random_uuid: random_items("0123456789abcdef" / ""; 32) | add
  | "\(.[:8])-\(.[8:12])-4\(.[13:16])-\(.[16:17] as $digit | "0123456789abcdef" | index($digit) % 4
    | ["8", "9", "a", "b"][.])\(.[17:20])-\(.[20:])";
