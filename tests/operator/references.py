"""Generates the references of commands, settings, routes and tools: `references.py OPENAPI PROGRAM...`.

OPENAPI is the address of a node's OpenAPI document. The script prints the pages that are out of date. With
FLEET_WRITE_REFERENCES=1, it writes them instead.
"""

import json
import os
import re
import subprocess
import sys
import urllib.request
from pathlib import Path

import yaml

COMMAND = "FLEET_WRITE_REFERENCES=1 cargo test --test system -- --ignored references_are_current"
SHARED_FLAGS = ("--endpoint", "--credential", "-o, --output", "-V, --version")
TYPES = {
    "string": "text",
    "integer": "whole number",
    "boolean": "true or false",
    "array": "list",
    "number": "number",
    "object": "object",
}


def page(title, source, introduction, parts):
    note = f"<!-- Generated. Change {source}, then run: {COMMAND} -->"
    return "\n\n".join([f"# {title}", note, introduction, *parts]) + "\n"


def prose(text):
    """`text` in one line, in which Markdown takes nothing outside of backticks for markup."""
    parts = " ".join(text.split()).split("`")
    parts[::2] = [re.sub(r"([<*\[])", r"\\\1", part) for part in parts[::2]]
    return "`".join(parts)


def sentence(text):
    return prose(text).rstrip(".") + "."


def sections(help_text):
    """The description of a command, and the indented lines below each heading or sentence of its help."""
    description, rest = help_text.split("\nUsage: ", 1)
    found = {"Usage": []}
    lines = found["Usage"]
    for index, line in enumerate(rest.splitlines()):
        if index and line and not line.startswith(" "):
            lines = found.setdefault(line.removesuffix(":"), [])
        else:
            lines.append(line)
    return description.strip(), found


def parameters(lines):
    """The name and the description of each argument or flag."""
    found = []
    for line in lines:
        if re.match(r" {2}[-<\[]| {6}--", line):
            name, *text = re.split(r" {2,}", line.strip(), maxsplit=1)
            found.append((name, text))
        elif line.strip():
            found[-1][1].append(line.strip())
    return [(name, join_paragraphs(text)) for name, text in found]


def join_paragraphs(lines):
    text = " ".join(f"{line[2:]};" if line.startswith("- ") else line for line in lines)
    text = re.sub(r"(\w) (Possible values:)", r"\1. \2", text).replace("=]", "]").replace("; [", " [").rstrip(";")
    return re.sub(r"\[((?:default|env|possible values|alias|aliases): .*?)\](?= \[|$)", r"(\1)", text)


def command_parts(program, path):
    command = [program, *path, "--help"]
    description, found = sections(subprocess.run(command, env={}, check=True, capture_output=True, text=True).stdout)
    if path:
        yield f"{'#' * min(len(path) + 1, 3)} {' '.join([program.name, *path])}"
    yield "\n\n".join(sentence(paragraph) for paragraph in description.split("\n\n"))

    subcommands = []
    for heading, lines in found.items():
        text = "\n".join(line.removeprefix("  ") for line in lines).strip()
        if not text:
            yield prose(heading)
        elif heading.lower().endswith("commands"):
            subcommands += [line.split()[0] for line in lines if re.match(r"  \w", line)]
        elif re.match(r" {2}[-<\[]| {6}--", lines[0]) and heading != "Usage":
            left_out = ("-h, --help", *(SHARED_FLAGS if path and program.name == "fleetctl" else ()))
            own = [(name, text) for name, text in parameters(lines) if name.split(" <")[0] not in left_out]
            if own:
                yield "\n".join(f"- `{name}`: {sentence(text)}" for name, text in own)
        else:
            yield f"```text\n{text}\n```" if heading == "Usage" else f"{prose(heading)}:\n\n```text\n{text}\n```"

    for name in sorted(set(subcommands) - {"help"}):
        yield from command_parts(program, [*path, name])


def commands(program):
    introduction = f"This page has the same text as `{program.name} --help` and the help of each command."
    return page(program.name, "the help of the program", introduction, command_parts(program, []))


def settings():
    introduction, body = Path("config/fleetd.yaml").read_text("utf-8").split("\n\n", 1)
    parts = []
    path = []
    comment = []
    for line in filter(str.strip, body.splitlines()):
        if line.strip().startswith("#"):
            comment.append(line.strip()[2:])
            continue
        indentation, key, default = re.fullmatch(r"( *)([\w-]+):(.*)", line).groups()
        path[len(indentation) // 2 :] = [key]
        value = f" (default `{default.strip()}`)" if default else ""
        text = comment_text(comment)
        if indentation or default:
            parts.append(f"**`{'.'.join(path)}`**{value}{': ' if text else ''}{text}")
        else:
            parts += [f"## {key}", *([text] if text else [])]
        comment = []
    if comment:
        parts.append(comment_text(comment))
    introduction = prose(" ".join(line[2:] for line in introduction.splitlines()))
    return page("Settings", "config/fleetd.yaml", introduction, parts)


def comment_text(lines):
    """A comment of the settings. From its first indented line on, it is an example."""
    start = next((index for index, line in enumerate(lines) if line.startswith(" ")), len(lines))
    example = "\n\n```yaml\n" + "\n".join(lines[start:]) + "\n```" if lines[start:] else ""
    return prose(" ".join(lines[:start])) + example


def type_name(schema):
    if "enum" in schema or "const" in schema:
        return " or ".join(f"`{word}`" for word in schema.get("enum", [schema.get("const")]) if word is not None)
    kinds = schema.get("type", [])
    names = [TYPES[kind] for kind in ([kinds] if isinstance(kinds, str) else kinds) if kind != "null"]
    names += [type_name(choice) for choice in schema.get("anyOf", schema.get("oneOf", []))]
    return " or ".join(dict.fromkeys(part for name in names for part in name.split(" or ") if part))


def members(schema, indentation=""):
    """A line for each member of an object, and below it those of its own members."""
    for name, member in schema.get("properties", {}).items():
        if member.get("deprecated"):
            continue
        facts = [type_name(member), "required" if name in schema.get("required", []) else ""]
        facts = ", ".join(filter(None, facts))
        description = f": {sentence(member['description'])}" if "description" in member else ""
        yield f"{indentation}- `{name}`{f' ({facts})' if facts else ''}{description}"
        inner = member.get("items", member)
        if isinstance(inner, dict):
            yield from members(inner, indentation + "  ")


def tools():
    source = Path("crates/language/workflow/src/dsl/tools/standard.json")
    parts = []
    for server, offered in json.loads(source.read_text("utf-8")).items():
        parts.append(f"## {server}")
        for tool in offered:
            parts += [f"### {server}.{tool['name']}", prose(tool["description"])]
            parts += filter(None, ["\n".join(members(tool["inputSchema"]))])
    introduction = "These are the standard tools and their arguments, as `fleet-tools describe` prints them."
    return page("All tools and arguments", "the declarations in fleet-tools", introduction, parts)


def connectors():
    parts = []
    for path in sorted(Path("crates/language/workflow/connectors").glob("*.yaml")):
        connector = yaml.safe_load(path.read_text("utf-8"))
        connection = connector["connection"]
        defaults = [f"- `{key}`: `{value}`" if value else f"- `{key}`" for key, value in connection.items()]
        parts += [f"## {connector['name']}", "Its connections have these default settings:", "\n".join(defaults)]
        for name, operation in connector["operations"].items():
            for member in operation["input"]["properties"].values():
                if "default" in member:
                    member["description"] += f" Default: {json.dumps(member.pop('default'))}."
            parts += [f"### {connector['name']}.{name}", prose(operation["description"])]
            parts.append("\n".join(members(operation["input"])))
    introduction = (
        "These are the built-in [connectors](../guides/connectors.md). Each operation also takes `connection`."
    )
    return page("Connectors and their arguments", "the files of the connectors", introduction, parts)


def route_parts(method, path, operation):
    yield f"### {method.upper()} {path.replace('{', '`{').replace('}', '}`')}"
    yield f"{sentence(operation['summary'])} {prose(operation.get('description', ''))}".strip()

    given = operation.get("parameters", [])
    described = {one["name"]: one["schema"] | {key: one[key] for key in one.keys() & {"description"}} for one in given}
    required = [one["name"] for one in given if one.get("required")]
    body = operation.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema", {})
    for title, schema in ("Parameters", {"properties": described, "required": required}), ("Body", body):
        if lines := "\n".join(members(schema)):
            yield f"{title}:\n\n{lines}"


def routes(address):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(address) as response:
        document = json.load(response)
    groups = {}
    for path, operations in sorted(document["paths"].items()):
        for method, operation in operations.items():
            groups.setdefault(path.split("/")[1], []).extend(route_parts(method, path, operation))
    introduction = (
        "All paths begin with `/api/v1`. [HTTP API](../guides/http-api.md) explains signing in, errors and paging. "
        "Each node serves the schemas of the responses at `/api/v1/openapi.json`."
    )
    parts = [part for name, group in groups.items() for part in [f"## {name}", *group]]
    return page("HTTP routes", "the operations in crates/api", introduction, parts)


def main():
    openapi, *programs = sys.argv[1:]
    pages = {f"commands/{program.name}.md": commands(program) for program in map(Path, programs)}
    pages |= {"settings.md": settings(), "routes.md": routes(openapi), "tools/arguments.md": tools()}
    pages["connectors.md"] = connectors()
    for name, text in pages.items():
        path = Path("docs/reference", name)
        if os.environ.get("FLEET_WRITE_REFERENCES") == "1":
            path.parent.mkdir(exist_ok=True)
            path.write_text(text, "utf-8")
        elif not path.exists() or path.read_text("utf-8") != text:
            print(f"{path} is out of date; run: {COMMAND}")


main()
