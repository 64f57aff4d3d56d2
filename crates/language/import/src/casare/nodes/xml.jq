# XML as Python's ElementTree shows it.

def xpath_name($name; $uri): [($name | select(. != "*") | "local-name()='\(.)'"),
    ($uri | select(. != "*") | "namespace-uri()=\"\(.)\"")] | if . == [] then "*" else "*[\(join(" and "))]" end;
# The XPath for a path of ElementTree, which starts at the root element and writes a namespace as `{uri}name`.
def element_xpath: if gsub("'[^']*'|\"[^\"]*\"|[{][^}]*[}]"; "") | gsub("\\[[^\\]]*\\]"; "") | test("^/|[@(|:]")
    then error("\(tojson) is not a path from the root to elements, such as .//item[@id='7']") end
  | gsub("(?<kept>'[^']*'|\"[^\"]*\"|last[(])|(?:[{](?<uri>[^}]*)[}])?(?<name>[\\pL_][\\w.-]*|[*])";
    .kept // xpath_name(.name; .uri // if .name == "*" then "*" else "" end))
  | "(/*/\(.))[self::*]";
def with_attributes: "\(.) | \(.)/@*";
def xml_name: if .uri == "" then .name else "{\(.uri)}\(.name)" end;
# The elements in the rows of a query. The rows of the attributes follow that of their element.
def xml_elements: .rows as $rows | ($rows | length) as $count | [range($count) | select($rows[.].isElement)] + [$count]
  | . as $starts | [range(length - 1) as $at | $rows[$starts[$at]] | . + {tag: xml_name, text: (.text | add // ""),
    attrib: ($rows[$starts[$at] + 1:$starts[$at + 1]] | map({key: xml_name, value}) | from_entries)}];
# Elements with the same name become a list.
def named_children: to_entries | group_by(.value.tag) | sort_by(.[0].key)
  | map({key: .[0].value.tag, value: (map(.value.value) | if length == 1 then .[0] end)}) | from_entries;
def element_value($children; $has_attributes; $text_key): (.text | trim) as $text
  | (if $has_attributes and .attrib != {} then {"@attributes": .attrib} else {} end)
  | if . == {} and $children == [] then $text
    else . + (if $text == "" then {} else {($text_key): $text} end) + ($children | named_children) end;
# A function cannot be recursive, so this one converts the levels of all elements, from the deepest to the root.
def xml_json($has_attributes; $text_key): group_by(.depth)
  | reduce reverse[] as $level ([]; . as $below | [foreach $level[] as $element ({to: 0};
      {from: .to, to: (.to + $element.children)}; $below[.from:.to] as $children
      | $element | {tag, value: element_value($children; $has_attributes; $text_key)})])
  | named_children;
# The `value` of `xml.write` for the content of an element.
def xml_value: def listed: if type == "array" then {item: .} end;
  walk(if type == "array" then map(listed) elif type != "object" then as_text
    else (.["@attributes"] // {} | with_entries(.key |= "@" + .)) + (del(.["@attributes"])
      | if has("#text") and length > 1 then {"#content": [.["#text"], del(.["#text"])]} end) end) | listed;
def without_declaration: ltrimstr("\ufeff") | sub("^<[?]xml\\s[^>]*>\\s*"; "");
