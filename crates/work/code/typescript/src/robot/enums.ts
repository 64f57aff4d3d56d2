// Replaces each `enum` with code that builds the same object. Node.js only removes types: version 26 has no other mode.
// Every member stays on its line, so stack traces need no source map.

import { type Token, tokenize } from './tokens.ts';

/** Follows the members, and defines the function that adds one. A number also leads back to its name. */
const ENDING =
  ';} var __last; function __add(name, value) { __enum[name] = value;' +
  " if (typeof value !== 'string') __enum[value] = name; return (__last = value); } return __enum; })({});";

type Edits = Map<Token, string>;

/** The TypeScript `source` without enums. It must have no syntax error. */
export function replaceEnums(source: string): string {
  const tokens = tokenize(source);
  const edits: Edits = new Map();
  for (const [position, keyword] of tokens.entries()) {
    if (keyword.text !== 'enum') continue;
    const [name, brace] = tokens.slice(position + 1, position + 3);
    const isConst = tokens[position - 1]?.text === 'const';
    const before = tokens[position - (isConst ? 2 : 1)]?.text;
    if (brace?.text !== '{' || !/^[\p{ID_Start}$_]/u.test(name.text) || ['declare', '.'].includes(before)) continue;

    edits.set(keyword, isConst ? '' : 'const');
    edits.set(brace, `= ((__enum, ${name.text} = __enum) => {{`);
    replaceMembers(readMembers(tokens.slice(position + 3), edits), edits);
  }

  let code = '';
  let end = 0;
  for (const token of tokens.filter((item) => edits.has(item))) {
    code += source.slice(end, token.index) + edits.get(token);
    end = token.index + token.text.length;
  }
  return code + source.slice(end);
}

/** The tokens of each member up to the closing brace. Replaces that brace and the commas. */
function readMembers(tokens: Token[], edits: Edits): Token[][] {
  const members: Token[][] = [[]];
  let depth = 0;
  for (const token of tokens) {
    if (depth === 0 && token.text === '}') {
      edits.set(token, ENDING);
      break;
    }
    if (depth === 0 && token.text === ',') {
      edits.set(token, ';');
      members.push([]);
      continue;
    }

    // A part of a template can both close and open an expression.
    depth += Number(/[([{]$/.test(token.text)) - Number(/^[)\]}]/.test(token.text));
    members[members.length - 1].push(token);
  }
  return members.filter((member) => member.length > 0);
}

function replaceMembers(members: Token[][], edits: Edits): void {
  // Only a member that another one mentions becomes a variable, because its name may be a reserved word.
  const operands = members.flatMap((member) =>
    member.filter((_, index) => index > 1 && member[index - 1].text !== '.'),
  );
  const mentioned = new Set(operands.map(({ text }) => text).filter((text) => /^[\p{ID_Start}$_]/u.test(text)));

  for (const [index, [name, equals, ...value]] of members.entries()) {
    const isQuoted = /^["']/.test(name.text);
    const bare = isQuoted ? name.text.slice(1, -1) : name.text;
    const call = `${mentioned.has(bare) ? `const ${bare} = ` : ''}__add(${isQuoted ? name.text : `'${bare}'`},`;
    const last = value.at(-1);
    if (last === undefined) edits.set(name, `${call} ${index === 0 ? '0' : '__last + 1'})`);
    else edits.set(name, call).set(equals, '').set(last, `${last.text})`);
  }
}
