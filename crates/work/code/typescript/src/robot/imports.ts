// Finds the imports of a JavaScript module without running it.

import { tokenize } from './tokens.ts';

/** An import with a literal name. */
export interface Import {
  specifier: string;
  line: number;
}

/** The imports in `code`, including those of `export … from` and `import()`. */
export function findImports(code: string): Import[] {
  const tokens = tokenize(code);
  return tokens.flatMap(({ text, index }, position) => {
    if (!/^(["'`]).*\1$/.test(text)) return [];
    const [third, second, first, , next] = [-3, -2, -1, 0, 1].map((offset) => tokens[position + offset]?.text);
    const isStatic = (first === 'import' || first === 'from') && second !== '.' && !text.startsWith('`');
    const isDynamic = first === '(' && second === 'import' && third !== '.' && (next === ')' || next === ',');
    return isStatic || isDynamic
      ? [{ specifier: text.slice(1, -1), line: code.slice(0, index).split('\n').length }]
      : [];
  });
}
