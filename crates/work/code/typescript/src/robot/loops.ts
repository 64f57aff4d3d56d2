// Finds steps that see only the last value of a variable.
//
// No step runs before the workflow waits. So if a loop never waits, all its steps start after its last iteration.

import { tokenize } from './tokens.ts';

const NAME = /^[\p{ID_Start}$_]/u;
const ASSIGNMENT = /^(\+\+|--|[-+*/]?=[^=>])/;
/** After these, a step may run before the next iteration. */
const PAUSES = ['await', 'yield', 'return', 'break'];

interface SharedVariable {
  name: string;
  /** The line of the loop. */
  line: number;
}

/** The variables that a loop in `code` changes before the steps that use them can start. */
export function findSharedVariables(code: string): SharedVariable[] {
  const tokens = tokenize(code);
  const words = tokens.map(({ text }) => text);
  return tokens.flatMap(({ text, index }, at) => {
    if (!['for', 'while'].includes(text) || words[at + 1] !== '(' || words[at - 1] === '.') return [];

    const body = until(words, at + 2) + 1;
    const end = words[body] === '{' ? until(words, body + 1) : until(words, words.indexOf('(', body) + 1);
    if (words[body] !== '{' && until(words, body, ';') < end) return [];

    return sharedIn(words.slice(at, end)).map((name) => ({ name, line: code.slice(0, index).split('\n').length }));
  });
}

/** The names that the function `code` may take from outside, with their members: `a.b[c]` is `['a', '.b', 'c']`. */
export function freePaths(code: string): string[][] {
  const words = tokenize(code).map(({ text }) => text);
  // The code has no types, so a colon after a bracket follows no parameter list.
  const withoutColons = words.map((word, at) => (word === ':' && words[at - 1] === ')' ? '?' : word));
  const own = localNames(withoutColons, ['let', 'const', 'var']);
  const membersAt = (at: number): string[] => {
    if (words[at] === '?' && words[at + 1] === '.') return membersAt(at + 1);
    if (words[at] === '.') return [`.${words[at + 1]}`, ...membersAt(at + 2)];
    if (words[at] !== '[' || words[at + 2] !== ']' || own.has(words[at + 1])) return [];
    return [words[at + 1].replace(/^\d/, '.$&'), ...membersAt(at + 3)];
  };
  return words.flatMap((word, at) => {
    const isKey = words[at + 1] === ':' && ['{', ','].includes(words[at - 1]);
    return isVariable(words, at) && !isKey && !own.has(word) ? [[word, ...membersAt(at + 1)]] : [];
  });
}

function sharedIn(loop: string[]): string[] {
  const outside: string[] = [];
  const used = new Set<string>();
  for (let at = 0; at < loop.length; at++) {
    outside.push(loop[at]);
    if (loop.slice(at - 2, at + 1).join('') !== '.step(') continue;

    const start = until(loop, at + 1, ',') + 1;
    const body = loop.slice(start, until(loop, start, ','));
    if (loop[start - 1] !== ',' || !isFunction(body)) continue;

    const own = localNames(body, ['let', 'const', 'var']);
    const reads = body.filter((word, index) => isVariable(body, index) && body[index + 1] !== ':' && !own.has(word));
    reads.forEach((name) => used.add(name));
    outside.push(...loop.slice(at + 1, start));
    at = start + body.length - 1;
  }
  if (outside.some((word) => PAUSES.includes(word))) return [];

  const own = localNames(outside, ['let', 'const']);
  return [...used].filter((name) => !own.has(name) && outside.some((word, at) => word === name && isSet(outside, at)));
}

function isFunction(words: string[]): boolean {
  return ['async', 'function'].includes(words[0]) || words[until(words, 0, '=') + 1] === '>';
}

function isVariable(words: string[], at: number): boolean {
  return NAME.test(words[at]) && words[at - 1] !== '.';
}

function isSet(words: string[], at: number): boolean {
  const isAssigned = words[at + 1] === 'of' || ASSIGNMENT.test(words.slice(at + 1, at + 4).join(''));
  const isCounted = ['++', '--'].includes(words[at - 1]) && [')', ';', ']'].includes(words[at + 1]);
  return isVariable(words, at) && words[at - 1] !== ':' && (isAssigned || isCounted || words[at - 1] === 'var');
}

/** The words in parameter lists, and in the declarations that begin with one of `keywords`. */
function localNames(words: string[], keywords: string[]): Set<string> {
  const isArrow = (at: number): boolean => words[at] === '=' && words[at + 1] === '>';
  const names = words.flatMap((word, at) => {
    if (keywords.includes(word)) return declared(words, at);
    if (word !== '(') return isArrow(at + 1) ? [word] : [];

    const end = until(words, at + 1);
    const isList = isArrow(end + 1) || words[end + 1] === ':' || [words[at - 1], words[at - 2]].includes('function');
    return isList ? words.slice(at, end) : [];
  });
  return new Set(names);
}

/** The words that are declared after the keyword or comma at `at`. */
function declared(words: string[], at: number): string[] {
  const next = until(words, at + 1, ',', ';');
  const names = words.slice(at + 1, until(words, at + 1, '=', 'of', 'in', ',', ';'));
  return words[next] === ',' ? [...names, ...declared(words, next)] : names;
}

/** The position of the first of `ends` outside inner brackets, or else of the bracket that closes around `start`. */
function until(words: string[], start: number, ...ends: string[]): number {
  let depth = 0;
  for (let at = start; at < words.length; at++) {
    if (depth === 0 && ends.includes(words[at])) return at;
    if (/^[)\]}]/.test(words[at]) && --depth < 0) return at;
    if (/[([{]$/.test(words[at])) depth++;
  }
  return words.length;
}
