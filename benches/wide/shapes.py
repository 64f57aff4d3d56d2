"""The shapes of the inputs. A change that speeds up only one shape has been tuned to the bench.

All shapes describe a table of orders with the columns `id`, `customer`, `region`, `amount`, `paid` and `remark`, which
the rows refer to. They differ in everything else. The expressions of a row do the same kind of work in each shape, but
with other functions and syntax.
"""

from dataclasses import dataclass
from typing import Literal

# How a PDF file places its text: with one string per line, with a position per word, or with kerning between letters.
Placement = Literal["lines", "words", "letters"]


@dataclass(frozen=True)
class Shape:
    seed: int
    vocabulary: tuple[str, ...]
    remark_words: int
    # Texts that stand between the words of a remark. Some of them need quotes in CSV, or escapes in JSON and XML.
    remark_joiners: tuple[str, ...]
    further_columns: tuple[str, ...]
    separator: str
    pdf_placement: Placement
    xpath: str
    # By the name of the row. Each reduces the orders to a small value, which is compared with that of jq.
    expressions: dict[str, str]


PLAIN = Shape(
    seed=11,
    vocabulary=("amber", "birch", "cable", "delta", "engine", "flour", "gate", "harbor", "iron", "jute"),
    remark_words=4,
    remark_joiners=(" ",),
    further_columns=(),
    separator=",",
    pdf_placement="lines",
    xpath="/orders/order",
    expressions={
        "load": "length",
        "filter": "map(select(.paid and .amount >= 500) | {id, region, doubled: (2 * .amount)}) | [length, .[-1]]",
        "group": "group_by(.region) | map({region: first.region, sum: (map(.amount) | add)}) | [length, .[-1]]",
        "sort": "sort_by(.customer, .id) | [.[0].id, .[-1].id]",
        "join": "(map({key: (.id | tostring), value: .region}) | from_entries) as $regions"
                " | map($regions[.id | tostring]) | [length, .[-1]]",
        "text": 'map([.id, (.customer | ascii_upcase), (.remark | gsub(" "; "-"))] | @csv) | [length, .[-1]]',
        "keys": "map(with_entries(.key |= ascii_upcase)) | [length, .[-1]]",
    },
)

EXPORT = Shape(
    seed=23,
    vocabulary=(
        "Müller", "Straße", "café", "señal", "Århus", "garçon", "Öltank", "fjörd", "crème", "São", "Zürich", "naïve",
    ),
    remark_words=3,
    remark_joiners=(" ", ", ", "; "),
    further_columns=("cost center", "Straße", "carrier", "unit", "clerk"),
    separator=";",
    pdf_placement="words",
    xpath="//order[amount >= 250]",
    expressions={
        "load": ".[-1] | keys",
        "filter": '[.[] | select((.customer | startswith("M")) or .amount < 300) | del(.remark)] | [length, .[-1]]',
        "group": "reduce .[] as $order ({}; .[$order.region] = (.[$order.region] // 0) + $order.amount)"
                 " | [length, (to_entries | max_by([.value, .key]))]",
        "sort": "sort_by([-.amount, .id]) | .[:3] | map(.id)",
        "join": "INDEX(.id) as $orders | map(. + {partner: $orders[.id / 2 | ceil | tostring].customer})"
                " | [length, .[-1]]",
        "text": r'map("\(.id): \(.remark | split(" ") | join("+")) \(.customer | @uri)") | [length, .[-1]]',
        "keys": 'map(to_entries | map(select(.value | type == "string")) | from_entries) | [length, .[-1]]',
    },
)

TICKETS = Shape(
    seed=37,
    vocabulary=("注文", "配送", "заказ", "склад", "λάθος", "주소", "طلب", "📦", "refund", "broken", "label", "urgent"),
    remark_words=14,
    remark_joiners=(" ", " ", " ", " ", ' "', '" ', "\n", " & ", " < "),
    further_columns=("担当",),
    separator="\t",
    pdf_placement="letters",
    xpath="/orders/*[contains(remark, 'refund')]",
    expressions={
        "load": "[.[0].id, .[-1].id]",
        "filter": 'map(if .remark | test("refund|заказ") then {id, size: (.remark | length)} else empty end)'
                  " | [length, .[-1]]",
        "group": "group_by([.paid, .customer]) | map({orders: length, most: (map(.amount) | max)}) | [length, .[-1]]",
        "sort": "map(.remark) | unique | [length, .[0], .[-1]]",
        "join": "(reduce .[] as $order ({}; .[$order.customer] = $order.id)) as $latest"
                " | map({id, latest: $latest[.customer]}) | [length, .[0]]",
        "text": 'map([(.remark | sub("[a-z]+"; "*")), (.customer | @base64)] | @tsv) | [length, .[-1]]',
        "keys": "map(map_values(tostring) | {fields: keys, json: tojson}) | [length, .[-1]]",
    },
)

SHAPES = {"plain": PLAIN, "export": EXPORT, "tickets": TICKETS}
