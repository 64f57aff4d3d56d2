// Finds the imports of a JavaScript module without running it.

import { isBuiltin } from 'node:module';
import { tokenize } from './tokens.ts';

/** An import with a literal name. */
export interface Import {
  specifier: string;
  line: number;
}

/**
 * What code can open apart from its literal imports: no file, files that it reads, also modules that it loads by their
 * paths, or even modules whose names it computes.
 */
export const REACH = { nothing: 0, data: 1, modules: 2, names: 3 } as const;

const READING_BUILT_INS = /^(fs|fs\/promises|sqlite|wasi)$/;
const LOADING_BUILT_INS = /^(child_process|cluster|worker_threads)$/;

/** The reach of the module `code` itself. A library that it imports may read files too. */
export function reachOf(code: string): number {
  const words = tokenize(code).map(({ text }) => text);
  const isComputedImport = (at: number): boolean =>
    words[at + 1] === '(' && !(/^(["'`]).*\1$/.test(words[at + 2]) && [')', ','].includes(words[at + 3]));
  const imports = words.flatMap((word, at) => (word === 'import' && words[at - 1] !== '.' ? at : []));
  const metaMembers = imports.flatMap((at) => (words[at + 1] === '.' ? words[at + 4] : []));
  const specifiers = findImports(code).map(({ specifier }) => specifier);
  const builtIns = specifiers.filter(isBuiltin).map((name) => name.replace('node:', ''));

  if (imports.some(isComputedImport) || metaMembers.includes('resolve') || builtIns.includes('module'))
    return REACH.names;
  const hasOwnPath = metaMembers.some((member) => member !== 'main');
  const loads = words.includes('getBuiltinModule') || builtIns.some((name) => LOADING_BUILT_INS.test(name));
  if (hasOwnPath || loads) return REACH.modules;
  const reads = words.includes('loadEnvFile') || builtIns.some((name) => READING_BUILT_INS.test(name));
  return reads ? REACH.data : REACH.nothing;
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
