// Reads the YAML that pnpm and Yarn write, because Node.js has no parser. Every scalar is a text. Anchors, tags and
// objects in block lists are not interpreted; the members that Fleet reads have none.

import { recordOf } from './disk.ts';

const QUOTED = String.raw`"(?:[^"\\]|\\.)*"|'(?:[^']|'')*'`;
const MEMBER = new RegExp(String.raw`^(${QUOTED}|.+?) *:(?: +(.*))?$`);
const BEFORE_COMMENT = new RegExp(String.raw`^(?:${QUOTED}|[^#]|(?<=\S)#)*`);
const FLOW_TOKEN = new RegExp(String.raw`${QUOTED}|[{}[\],]|:(?=\s)|[^\s{}[\],](?:[^{}[\],:]|:(?=\S))*`, 'g');

interface Line {
  indent: number;
  text: string;
}

/** The object in the last document of `text`. */
export function parseYaml(text: string): Record<string, unknown> {
  const document =
    text
      .replace(/^\uFEFF/, '')
      .split(/^---\s*$/m)
      .at(-1) ?? '';
  // Yarn writes a very long key as `? key`, with the value after a colon in the next line.
  const lines = document.replace(/^\? (.*)\r?\n:/gm, '$1:\n ').split(/\r?\n/);
  const contents = lines.map((line) => ({ indent: line.search(/\S/), text: withoutComment(line) }));
  return recordOf(parseBlock(contents.filter(({ text }) => text !== '')));
}

function withoutComment(line: string): string {
  return (line.includes('#') ? (BEFORE_COMMENT.exec(line)?.[0] ?? '') : line).trim();
}

function parseBlock(lines: Line[]): unknown {
  if (lines.length === 0) return undefined;
  const [first] = lines;
  if (first.text.startsWith('- ')) {
    return lines.filter(({ indent }) => indent === first.indent).map(({ text }) => parseScalar(text.slice(2)));
  }
  if (/^[{[]/.test(first.text) || !MEMBER.test(first.text)) return parseValue(lines.map(({ text }) => text));

  const members: [string, unknown][] = [];
  for (let start = 0, end = 1; start < lines.length; start = end++) {
    while (end < lines.length && (lines[end].indent > first.indent || /^(- |[}\]])/.test(lines[end].text))) end++;
    const [, key = '', rest] = MEMBER.exec(lines[start].text) ?? [];
    const below = lines.slice(start + 1, end);
    members.push([parseScalar(key), rest ? parseValue([rest, ...below.map(({ text }) => text)]) : parseBlock(below)]);
  }
  return Object.fromEntries(members);
}

function parseValue(lines: string[]): unknown {
  const text = lines.join(' ');
  return /^[{[]/.test(text) ? parseFlow(text.match(FLOW_TOKEN) ?? []) : parseScalar(text);
}

/** Takes one value from the start of `tokens`. */
function parseFlow(tokens: string[]): unknown {
  const first = tokens.shift() ?? '';
  if (first !== '{' && first !== '[') return parseScalar(first);

  const items: unknown[] = [];
  while (tokens.length > 0 && !/^[}\]]$/.test(tokens[0])) {
    if (tokens[0] === ',' || tokens[0] === ':') tokens.shift();
    else items.push(parseFlow(tokens));
  }
  tokens.shift();
  if (first === '[') return items;
  return Object.fromEntries(items.flatMap((key, index) => (index % 2 === 0 ? [[key, items[index + 1]]] : [])));
}

function parseScalar(written: string): string {
  const text = written.trim();
  if (/^".*"$/.test(text)) return text.slice(1, -1).replace(/\\(["\\])/g, '$1');
  return /^'.*'$/.test(text) ? text.slice(1, -1).replaceAll("''", "'") : text;
}
