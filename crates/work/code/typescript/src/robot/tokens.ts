// Splits JavaScript or TypeScript into tokens, because Node.js offers no parser. That is enough to skip comments, texts
// and regular expressions.

/** A word, a literal or a sign, with its position in the code. */
export interface Token {
  text: string;
  index: number;
}

const SPACE = /(?:\s+|\/\/.*|^#!.*|\/\*[^]*?\*\/)+/y;
const TOKEN = /[\p{ID_Continue}$#]+|"(?:[^"\\\n]|\\[^])*"|'(?:[^'\\\n]|\\[^])*'|\.\.\.|\+\+|--|[^]/uy;
const PATTERN = /\/(?:[^/\\[\n]|\\.|\[(?:[^\]\\\n]|\\.)*\])+\//y;
/** A part of a template: from its start or the end of an expression, to its end or the next expression. */
const TEMPLATE = /[`}](?:[^`\\$]|\\[^]|\$(?!\{))*(?:`|\$\{)/y;
const ENDS_VALUE = /(?:[\p{ID_Continue}$)\]'"`]|\+\+|--|.\/)$/u;
const BEFORE_VALUE = /^(?:return|typeof|case|in|of|void|delete|throw|else|do|yield|await|default)$/;
const BEFORE_CONDITION = /^(?:if|while|for)$/;

/** The tokens of `code`, without its comments. */
export function tokenize(code: string): Token[] {
  const tokens: Token[] = [];
  /** For each open bracket: `${`, or else the token before it. */
  const open: string[] = [];
  let index = 0;
  // Whether a slash starts a regular expression, and not a division.
  let expectsValue = true;
  const match = (pattern: RegExp): string | undefined => {
    pattern.lastIndex = index;
    return pattern.exec(code)?.[0];
  };
  while ((index += match(SPACE)?.length ?? 0) < code.length) {
    const first = code[index] as string;
    const closed = ')}'.includes(first) ? open.pop() : undefined;
    const special = first === '`' || closed === '${' ? TEMPLATE : first === '/' && expectsValue ? PATTERN : TOKEN;
    const text: string = match(special) ?? first;
    if (text.endsWith('${')) open.push('${');
    else if (text === '(' || text === '{') open.push(text === '(' ? (tokens.at(-1)?.text ?? '') : '');
    // TypeScript's `!` may directly follow a value.
    const endsValue: boolean = text === '!' ? !expectsValue && /\S/.test(code[index - 1]) : ENDS_VALUE.test(text);
    expectsValue = !endsValue || BEFORE_VALUE.test(text) || BEFORE_CONDITION.test(closed ?? '');
    tokens.push({ text, index });
    index += text.length;
  }
  return tokens;
}
